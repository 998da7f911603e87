package writer

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

// The tests of this file are about the order of steps and about what must not
// happen between them. Without such a line nothing goes wrong in a test that
// looks at results alone: it takes a crash or another program at that moment.

// changes summarizes the operations that change or sync the records, the index or partition.json, such as "sync index".
func changes(ops []vfstest.Op) (out []string) {
	names := map[string]string{pair.Records: "records", pair.Index: "index", filepath.Join(dir, filename.Partition): "meta"}
	for _, op := range ops {
		path := op.Path
		if op.Kind == vfstest.OpRename {
			path = op.To
		}
		if name := names[path]; name != "" && op.Kind.Changes() && op.Kind != vfstest.OpOpen {
			out = append(out, fmt.Sprintf("%v %s", op.Kind, name))
		}
	}
	return out
}

// With SyncAlways, index entries are written only after their records are synced, so readers see only durable records.
func TestOrderOfCommit(t *testing.T) {
	fsys := vfstest.NewFault(vfstest.NewMem(), nil)
	w, _ := mustOpen(t, fsys, Options{})
	before := len(fsys.Ops())
	_, err := w.AppendBatch(recs(0, 3))
	require.NoError(t, err)
	require.Equal(t, []string{"write records", "sync records", "write index"}, changes(fsys.Ops()[before:]))
	require.NoError(t, w.Close())
}

// Sync and Close sync the records, then the index, and only then save the durable watermark in partition.json. The
// watermark therefore never covers data that a power loss could remove.
func TestOrderOfSync(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		for name, do := range map[string]func(*Writer) error{"Sync": (*Writer).Sync, "Close": (*Writer).Close} {
			synctest.Test(t, func(t *testing.T) { // The fake clock keeps the publisher's timer from firing.
				fsys := vfstest.NewFault(vfstest.NewMem(), nil)
				w, _ := mustOpen(t, fsys, Options{Sync: sync})
				before := len(fsys.Ops())
				_, err := w.AppendBatch(recs(0, 3))
				require.NoError(t, err)
				require.NoError(t, do(w))
				want := []string{"write records", "write index", "sync records", "sync index", "rename meta"}
				if sync == SyncAlways {
					want = slices.Insert(want, 1, "sync records")
				}
				require.Equal(t, want, changes(fsys.Ops()[before:]), name)
				if name == "Sync" {
					require.NoError(t, w.Close())
				}
			})
		}
	})
}

// The writer of a plain file labels the index as matching its records only after both files are synced, and not if
// either sync fails.
func TestOrderOfVouching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &switched{}
		fsys := vfstest.NewFault(vfstest.NewMem(), s.hook)
		w, _ := mustOpenPlain(t, fsys, Options{Sync: SyncOS})
		before := len(fsys.Ops())
		_, err := w.AppendBatch(recs(0, 3))
		require.NoError(t, err)
		require.NoError(t, w.Sync())
		want := []string{"write records", "write index", "sync records", "sync index", "label index"}
		require.Equal(t, want, changes(fsys.Ops()[before:]))
		for _, failing := range []string{pair.Records, pair.Index} {
			s.set(on(vfstest.OpSync, failing, syscall.EIO))
			before = len(fsys.Ops())
			_, err = w.AppendBatch(recs(3, 6))
			require.NoError(t, err)
			require.ErrorIs(t, w.Sync(), syscall.EIO)
			require.NotContains(t, changes(fsys.Ops()[before:]), "label index")
			require.Error(t, w.Close())
			s.set(nil)
			w, _ = mustOpenPlain(t, fsys, Options{Sync: SyncOS})
		}
		require.NoError(t, w.Close())
	})
}

// A failed write is not truncated if another program has appended meanwhile, because that would remove its lines too.
func TestCutSpares(t *testing.T) {
	for _, sync := range []SyncMode{SyncAlways, SyncOS} {
		w, s, mem := openFaulty(t, Options{Sync: sync})
		s.set(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && op.Path == pair.Records {
				grow(t, mem, pair.Records)
				return vfstest.ShortWrite{N: 5, Err: syscall.ENOSPC}
			}
			return nil
		})
		_, err := w.Append(rec(1))
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.ErrorIs(t, err, segment.ErrForeignWrite)
		require.ErrorIs(t, err, ErrPoisoned)
		require.Contains(t, readFile(t, mem, pair.Records), string(rec(0))+"\n{}\n")
		s.set(nil)
		require.ErrorIs(t, w.Close(), ErrPoisoned)
	}
}

// The writer detects another program's write before its own fsync, which would make that write durable.
func TestForeignWriteEarly(t *testing.T) {
	mem := vfstest.NewMem()
	fsys := vfstest.NewFault(mem, nil)
	w, _ := mustOpen(t, fsys, Options{})
	grow(t, mem, pair.Records)
	before := len(fsys.Ops())
	_, err := w.Append(rec(0))
	require.ErrorIs(t, err, segment.ErrForeignWrite)
	require.Equal(t, []string{"write records"}, changes(fsys.Ops()[before:]))
	require.ErrorIs(t, w.Close(), ErrPoisoned)
}

// If another program extends or replaces the records file during an fsync, the batch is neither acknowledged nor
// published.
func TestForeignWriteDuringFsync(t *testing.T) {
	for want, do := range map[error]func(mem *vfstest.Mem){
		segment.ErrForeignWrite: func(mem *vfstest.Mem) { grow(t, mem, pair.Records) },
		segment.ErrReplaced: func(mem *vfstest.Mem) {
			data := readFile(t, mem, pair.Records)
			require.NoError(t, vfs.ReplaceFile(mem, pair.Records, []byte(" "+data), 0o600))
		},
	} {
		w, s, mem := openFaulty(t, Options{})
		s.set(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && op.Path == pair.Records {
				do(mem)
			}
			return nil
		})
		index := readFile(t, mem, pair.Index)
		_, err := w.Append(rec(1))
		require.ErrorIs(t, err, want)
		require.ErrorIs(t, err, ErrPoisoned)
		require.Equal(t, index, readFile(t, mem, pair.Index))
		s.set(nil)
		require.ErrorIs(t, w.Close(), ErrPoisoned)
	}
}

// If the truncation of a failed write cannot be synced, the outcome is unknown, because those bytes could return after
// a power loss.
func TestCutSyncFails(t *testing.T) {
	w, s, _ := openFaulty(t, Options{})
	s.set(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync {
			return syscall.EIO
		}
		return on(vfstest.OpWrite, pair.Records, vfstest.ShortWrite{N: 5, Err: syscall.ENOSPC})(op)
	})
	_, err := w.Append(rec(1))
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorIs(t, err, ErrPoisoned)
	batch, ok := errors.AsType[*BatchError](err)
	require.True(t, ok && batch.Unknown)
	s.set(nil)
	require.ErrorIs(t, w.Close(), ErrPoisoned)
}

// If a partial index entry cannot be truncated, the writer is poisoned, because all later entries would be misaligned.
func TestIndexCutFails(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		w, s, _ := openFaulty(t, Options{Sync: sync})
		require.NoError(t, w.Sync())
		s.set(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpTruncate && op.Path == pair.Index {
				return syscall.EIO
			}
			return on(vfstest.OpWrite, pair.Index, vfstest.ShortWrite{N: 3, Err: syscall.ENOSPC})(op)
		})
		_, err := w.Append(rec(1))
		if err == nil {
			err = w.Sync()
		}
		require.ErrorIs(t, err, ErrPoisoned)
		s.set(nil)
		require.ErrorIs(t, w.Close(), ErrPoisoned)
	})
}

// Close returns an error from closing the records file or the index.
func TestCloseErrors(t *testing.T) {
	for _, path := range []string{pair.Records, pair.Index} {
		w, s, _ := openFaulty(t, Options{})
		s.set(on(vfstest.OpClose, path, syscall.EIO))
		require.ErrorIs(t, w.Close(), syscall.EIO)
	}
}

// With SyncAlways, no group commit exceeds the batch limit in partition.json. Recovery treats all data that is further
// than that from the end as acknowledged.
func TestGroupsAreBounded(t *testing.T) {
	reached, release := make(chan struct{}), make(chan struct{})
	s := &switched{}
	fsys := vfstest.NewFault(vfstest.NewMem(), s.hook)
	w, _ := mustOpen(t, fsys, Options{})
	w.batchLimit = 32 // Each line has 8 bytes.
	first := true
	s.set(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && op.Path == pair.Records && first {
			first = false
			close(reached)
			<-release
		}
		return nil
	})
	errs := make(chan error)
	go func() { _, err := w.Append(rec(0)); errs <- err }()
	<-reached
	for n := range 9 {
		go func() { _, err := w.Append(rec(n)); errs <- err }()
	}
	for w.gathered() < 4 {
	}
	close(release)
	for range 10 {
		require.NoError(t, <-errs)
	}
	for _, op := range fsys.Ops() {
		require.False(t, op.Kind == vfstest.OpWrite && op.Path == pair.Records && op.Size > 32, "%d bytes at once", op.Size)
	}
	require.NoError(t, w.Close())
}

// If a group commit is only partly stored, each caller gets the result for its own records.
func TestGroupPart(t *testing.T) {
	full := errors.New("full")
	g := &group{result: result{first: 10, stored: 3, err: full, unknown: true}}
	for _, c := range []struct {
		at, n int
		want  result
	}{
		{0, 2, result{first: 10, stored: 2}},
		{2, 3, result{first: 12, stored: 1, err: full, unknown: true}},
		{5, 1, result{first: 15, stored: 0, err: full, unknown: true}},
	} {
		require.Equal(t, c.want, g.part(c.at, c.n))
	}
}

// Records that are written during an fsync do not count as durable, because that fsync may not cover them.
func TestTargetBeforeFsync(t *testing.T) {
	w, s, mem := openFaulty(t, Options{Sync: SyncOS})
	appended := false
	s.set(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && op.Path == pair.Records && !appended {
			appended = true
			_, err := w.AppendBatch(recs(1, 3))
			return err
		}
		return nil
	})
	require.NoError(t, w.Sync())
	require.True(t, appended)
	require.Equal(t, uint64(1), w.Durable())
	require.Equal(t, int64(len(rec(0))+1), savedPosition(t, mem))
	require.NoError(t, w.Close())
}
