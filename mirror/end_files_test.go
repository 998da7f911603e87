package mirror

import (
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// TestMoveStartStopsAtFailure checks that the index of an empty copy stays if the step before its
// removal fails.
func TestMoveStartStopsAtFailure(t *testing.T) {
	mem := vfstest.NewMem()
	opts := &partition.Options{FS: mem}
	add(t, "/from", opts, 5, 5)
	_, err := Copy(t.Context(), "/from", "/to", &Options{fs: mem})
	require.NoError(t, err)
	add(t, "/from", opts, 5, 10)
	add(t, "/from", opts, 5, 0)

	old := segment.PairAt("/to", 5)
	var moving atomic.Bool
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRemove && filepath.Base(op.Path) == filename.Partition {
			moving.Store(true)
		}
		if moving.Load() && op.Path == old.Search() {
			return syscall.EIO
		}
		return nil
	})
	_, err = Copy(t.Context(), "/from", "/to", &Options{fs: fault})
	require.ErrorIs(t, err, syscall.EIO)
	_, err = mem.Stat(old.Index)
	require.NoError(t, err)

	_, err = Copy(t.Context(), "/from", "/to", &Options{fs: mem})
	require.NoError(t, err)
	requireSame(t, mem, "/from", "/to")
}
