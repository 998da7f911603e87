package vfs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

func TestParent(t *testing.T) {
	for path, want := range map[string]string{
		"log": ".", "log/": ".", "log//": ".", "log/.": ".", "./log/": ".", "a/log/": "a",
		"/log/": "/", "/": "/", ".": "..", "./": "..", "..": "../..", "a/..": "..",
	} {
		require.Equal(t, filepath.FromSlash(want), vfs.Parent(filepath.FromSlash(path)), path)
	}
}

// TestSyncParentOfALink: it is the directory above the log that has its name.
func TestSyncParentOfALink(t *testing.T) {
	above, elsewhere := t.TempDir(), t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(above, "log"), 0o700))
	link := filepath.Join(elsewhere, "log")
	testplan.Symlink(t, filepath.Join(above, "log"), link)
	var synced vfs.Info
	fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) (err error) {
		if op.Kind == vfstest.OpSyncDir {
			synced, err = vfs.OS.Stat(op.Path)
		}
		return err
	})
	require.NoError(t, vfs.SyncParent(fsys, link))
	want, err := vfs.OS.Stat(above)
	require.NoError(t, err)
	require.True(t, synced.Same(want))
}
