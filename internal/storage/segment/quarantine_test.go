package segment

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// failingCopy recovers a log with a torn tail while the operations that fail
// says fail.
func failingCopy(t *testing.T, fail func(op vfstest.Op) error) (*vfstest.Mem, error) {
	mem := vfstest.NewMem()
	s := state{recs: three + "torn", idx: []uint64{0, 8, 16, 24}, meta: always(24)}
	s.put(t, mem)
	a, _, _, err := recoverState(vfstest.NewFault(mem, fail), s.meta)
	if err == nil {
		require.NoError(t, a.Close())
	}
	return mem, err
}

func isCopy(op vfstest.Op) bool { return strings.Contains(op.Path, filename.TornInfix) }

// TestCopyFails: torn bytes that could not be set aside are not cut, and half
// a copy does not keep its name from the whole one.
func TestCopyFails(t *testing.T) {
	for _, kind := range []vfstest.OpKind{vfstest.OpOpen, vfstest.OpWriteAt, vfstest.OpWrite, vfstest.OpTruncate, vfstest.OpSync, vfstest.OpClose, vfstest.OpSyncDir} {
		seen := false
		mem, err := failingCopy(t, func(op vfstest.Op) error {
			if op.Kind == kind && (isCopy(op) || kind == vfstest.OpSyncDir) {
				seen = true
				return syscall.ENOSPC
			}
			return nil
		})
		if !seen {
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, syscall.ENOSPC, "%v", kind)
		require.Equal(t, three+"torn", read(t, mem, PairAt("p", 0).Records), "%v", kind)
		a, _, report, err := recoverState(mem, always(24))
		require.NoError(t, err)
		require.NoError(t, a.Close())
		require.Equal(t, PairAt("p", 0).tornStem()+"24", report.TornPath, "%v", kind)
		require.Equal(t, "torn", read(t, mem, report.TornPath))
		names, err := mem.List("p")
		require.NoError(t, err)
		require.Len(t, names, 4, "%v: %v", kind, names)
	}
}

// TestReusedCopyIsSynced: a copy that a killed recovery left may be in the page
// cache only.
func TestReusedCopyIsSynced(t *testing.T) {
	mem := vfstest.NewMem()
	s := state{recs: three + "torn", idx: []uint64{0, 8, 16, 24}, meta: always(24)}
	s.put(t, mem)
	require.NoError(t, mem.SyncDir("."))
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && isCopy(op) {
			return vfstest.ErrCrashed // it was killed just before
		}
		return nil
	})
	// Such a kill does not remove the copy either.
	_, _, _, err := recoverState(keepNames{fault}, s.meta)
	require.ErrorIs(t, err, vfstest.ErrCrashed)
	a, _, report, err := recoverState(mem, s.meta)
	require.NoError(t, err)
	require.NoError(t, a.Close())
	require.Equal(t, "torn", read(t, mem.Crash(vfstest.CrashConfig{}), report.TornPath))
}

// keepNames removes nothing.
type keepNames struct{ vfs.FS }

func (keepNames) Remove(string) error { return vfstest.ErrCrashed }
