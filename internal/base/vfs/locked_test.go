package vfs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

func TestLocked(t *testing.T) {
	testplan.SkipWine(t, "a lock does not block reads")
	dir := t.TempDir()
	requireLocked := func(want bool) {
		t.Helper()
		locked, err := vfs.OS.Locked(dir)
		require.NoError(t, err)
		require.Equal(t, want, locked)
	}
	requireLocked(false)
	lock, err := vfs.OS.Lock(dir)
	require.NoError(t, err)
	requireLocked(true)
	requireLocked(true) // The test itself must not release the lock.
	require.NoError(t, lock.Close())
	requireLocked(false)
}
