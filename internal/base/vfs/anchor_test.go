package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestAnchorOutlastsChdir(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	fsys := Anchor(nil, "d")
	require.True(t, fsys == Anchor(OS, "e"), "handles in one directory share a descriptor")
	require.Equal(t, "d", Reach(fsys, "d"))
	t.Chdir(t.TempDir())
	require.True(t, fsys == Anchor(fsys, "d"))
	require.True(t, fsys == Base(Like(Rationed(fsys))))

	require.NoError(t, Like(fsys).Mkdir("d", 0o700))
	require.NoError(t, ReplaceFile(fsys, "d/a", []byte("text"), 0o600))
	require.NoError(t, fsys.Link("d/a", "d/b"))
	require.NoError(t, fsys.Rename("d/b", "c"))
	require.NoError(t, CheckRemove(fsys, "d/a"))
	require.NoError(t, fsys.Remove("d/a"))
	lock, err := fsys.Lock("d")
	require.NoError(t, err)
	require.NoError(t, lock.Close())
	_, err = fsys.(Networker).Network("d")
	require.NoError(t, err)
	f, err := fsys.Open("c", os.O_RDWR, 0)
	require.NoError(t, err)
	require.Equal(t, "c", f.Name())
	require.NoError(t, errors.Join(f.SyncModTime(time.Now()), f.Close()))
	if mapper, ok := fsys.(Mapper); ok {
		_, err := mapper.Map("c")
		require.NoError(t, err)
	}
	require.FileExists(t, filepath.Join(home, "c"))
	require.FileExists(t, Reach(fsys, "c"))
	strays, err := OS.List(".")
	require.NoError(t, err)
	require.Empty(t, strays)

	var failure *fs.PathError
	require.ErrorAs(t, fsys.Remove("missing"), &failure)
	require.Equal(t, "missing", failure.Path)
}

func TestAnchorNeedsRelativePath(t *testing.T) {
	require.True(t, OS == Anchor(nil, t.TempDir(), "nats://host/log"))
}

func TestAnchorIsTheDirectoryItself(t *testing.T) {
	testplan.NeedUnix(t, "Windows resolves .. by name, and does not let a working directory be renamed or removed")
	t.Chdir(t.TempDir())
	require.NoError(t, errors.Join(os.MkdirAll("real/home", 0o700), os.WriteFile("real/log", nil, 0o600), os.Symlink("real/home", "link")))
	root := Anchor(nil, ".")
	t.Chdir("link")
	fsys, log := Anchor(nil, "../log"), Absolute("../log")
	require.FileExists(t, log)

	require.NoError(t, root.Rename("real", "moved"))
	_, err := fsys.Stat("../log")
	require.NoError(t, err)

	// A working directory that was removed has no path.
	require.NoError(t, root.Remove("moved/home"))
	_, err = Anchor(nil, "log").Stat("log")
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.Equal(t, "log", Absolute("log"))
}
