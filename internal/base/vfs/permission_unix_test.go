//go:build linux || darwin

package vfs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
)

func TestNoPermission(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("root may do everything")
	}
	onEach(t, func(t *testing.T, fsys vfs.FS, dir string) {
		name := filepath.Join(dir, "f")
		f, err := fsys.Open(name, os.O_RDWR|os.O_CREATE, 0o400)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		_, err = fsys.Open(name, os.O_RDWR, 0)
		require.ErrorIs(t, err, fs.ErrPermission)
		_, err = fsys.Open(name, os.O_RDONLY, 0)
		require.NoError(t, err)
	})
}
