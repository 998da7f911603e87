package vfs_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestOpenRegular: a directory can be opened, and is not what is to be read.
func TestOpenRegular(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("d", 0o700))
	for name, fsys := range map[string]vfs.FS{"d": mem, t.TempDir(): vfs.OS} {
		_, _, err := vfs.OpenRegular(fsys, name)
		require.ErrorIs(t, err, vfs.ErrNotRegular)
		require.ErrorContains(t, err, name)
	}
	require.NoError(t, vfs.ReplaceFile(mem, "d/f", []byte("x"), 0o600))
	f, info, err := vfs.OpenRegular(mem, "d/f")
	require.NoError(t, err)
	require.Equal(t, int64(1), info.Size)
	require.NoError(t, f.Close())
}

// TestLockRefusesAtOnce: who comes second does not wait.
func TestLockRefusesAtOnce(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, vfs.ReplaceFile(vfs.OS, dir+"/f", nil, 0o600))
	for _, name := range []string{dir, dir + "/f"} {
		lock, err := vfs.OS.Lock(name)
		require.NoError(t, err)
		second := make(chan error, 1)
		go func() {
			_, err := vfs.OS.Lock(name)
			second <- err
		}()
		select {
		case err := <-second:
			require.ErrorIs(t, err, vfs.ErrLocked)
		case <-time.After(5 * time.Second):
			require.Fail(t, "it waits")
		}
		require.NoError(t, lock.Close())
	}
}
