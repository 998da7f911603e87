package vfs_test

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
)

func TestDesktopFilesDoNotCount(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{".DS_Store", "._a.jsonl", "Desktop.ini", ".hidden"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600))
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "thumbs.db"), 0o700))
	names, err := vfs.OS.List(dir)
	require.NoError(t, err)
	require.Equal(t, []string{".hidden", "thumbs.db"}, names)

	for _, name := range names {
		require.ErrorIs(t, vfs.OS.Remove(dir), fs.ErrExist)
		require.FileExists(t, filepath.Join(dir, ".DS_Store"))
		require.NoError(t, vfs.OS.Remove(filepath.Join(dir, name)))
	}
	require.NoError(t, vfs.OS.Remove(dir))
	require.NoDirExists(t, dir)
}

func TestOpenOSAllowsRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.log")
	require.NoError(t, os.WriteFile(path, []byte("old"), 0o600))
	f, err := vfs.OpenOS(path)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, os.Rename(path, path+".1"))
	require.NoError(t, os.WriteFile(path, []byte("new"), 0o600))
	require.NoError(t, os.Remove(path+".1"))
	got, err := io.ReadAll(f)
	require.NoError(t, err)
	require.Equal(t, "old", string(got))
}

func TestStatBesideClose(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	for range 50 {
		f, err := vfs.OS.Open(path, os.O_RDONLY, 0)
		require.NoError(t, err)
		closed := make(chan error, 1)
		go func() { closed <- f.Close() }()
		for err == nil {
			_, err = f.Stat()
		}
		require.ErrorIs(t, err, fs.ErrClosed)
		require.NoError(t, <-closed)
	}
}
