package vfs_test

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

func TestClaimed(t *testing.T) {
	testplan.SkipWine(t, "a lock does not block reads")
	dir := t.TempDir()
	requireClaimed := func(want bool) {
		t.Helper()
		claimed, err := vfs.OS.Claimed(dir)
		require.NoError(t, err)
		require.Equal(t, want, claimed)
	}
	requireClaimed(false)
	lock, err := vfs.OS.Lock(dir)
	require.NoError(t, err)
	requireClaimed(runtime.GOOS != "linux")
	lock.Claim()
	requireClaimed(true)
	_, err = vfs.OS.Lock(dir)
	require.ErrorIs(t, err, vfs.ErrLocked)
	requireClaimed(true) // Neither the test itself nor a failed attempt releases the claim.
	require.NoError(t, lock.Close())
	requireClaimed(false)
}
