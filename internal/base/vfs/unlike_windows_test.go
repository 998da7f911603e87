package vfs_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/windows"

	"example.com/jlq/internal/base/vfs"
)

// asUnix is the error by which the other systems say the same.
func asUnix(err error) error {
	no, _ := errors.AsType[syscall.Errno](err)
	switch no {
	case windows.ERROR_DIRECTORY:
		return syscall.ENOTDIR
	case windows.ERROR_DIR_NOT_EMPTY:
		return syscall.ENOTEMPTY
	case windows.ERROR_INVALID_FUNCTION:
		return syscall.EISDIR
	case windows.ERROR_INVALID_PARAMETER:
		return syscall.EINVAL
	}
	return err
}

// TestFileForDirectory: it is not said to be absent, as by ERROR_PATH_NOT_FOUND,
// which syscall.ENOTDIR is here.
func TestFileForDirectory(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	require.NoError(t, vfs.ReplaceFile(vfs.OS, name, nil, 0o600))
	_, err := vfs.OS.List(name)
	require.ErrorIs(t, err, windows.ERROR_DIRECTORY)
	require.NotErrorIs(t, err, fs.ErrNotExist)
	require.NotErrorIs(t, vfs.OS.SyncDir(name), fs.ErrNotExist)
}

// Wine shows the host's files on drive Z, including a device that is always full.
func TestFullDiskUnderWine(t *testing.T) {
	f, err := os.OpenFile(`Z:\dev\full`, os.O_WRONLY, 0)
	if err != nil {
		t.Skip("needs Wine on Linux:", err)
	}
	defer f.Close()
	_, err = f.WriteString("1\n")
	require.True(t, vfs.IsDiskFull(err), "%v", err)
}

func TestRemoveCustomizedDirectory(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "desktop.ini"), nil, 0o600))
	require.NoError(t, os.Chmod(dir, 0o500)) // as Explorer does
	require.NoError(t, vfs.OS.Remove(dir))
	require.NoDirExists(t, dir)
}
