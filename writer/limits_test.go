package writer

import (
	"bytes"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

// The tests of this file are about the bounds that recovery relies on, and
// about callers that wait or come late.

// A large call is split into batches of limited size, because recovery relies on that limit.
func TestLargeCallIsCut(t *testing.T) {
	for _, sync := range []SyncMode{SyncAlways, SyncOS} {
		fsys := vfstest.NewFault(vfstest.NewMem(), nil)
		w, _ := mustOpen(t, fsys, Options{Sync: sync})
		w.batchLimit = 20 // Each line has 8 bytes.
		_, err := w.AppendBatch(recs(0, 9))
		require.NoError(t, err)
		for _, op := range fsys.Ops() {
			require.False(t, op.Kind == vfstest.OpWrite && op.Path == pair.Records && op.Size > 20, "%d bytes at once", op.Size)
		}
		require.NoError(t, w.Close())
	}
}

// If one batch of a large call fails, the later ones are not stored, so the stored records are a prefix of the call.
func TestLargeCallStops(t *testing.T) {
	for _, sync := range []SyncMode{SyncAlways, SyncOS} {
		w, s, mem := openFaulty(t, Options{Sync: sync})
		w.batchLimit = 20
		writes := 0
		s.set(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && op.Path == pair.Records {
				writes++
				if writes == 2 {
					return vfstest.ShortWrite{N: 3, Err: syscall.ENOSPC}
				}
			}
			return nil
		})
		_, err := w.AppendBatch(recs(1, 10))
		require.ErrorIs(t, err, syscall.ENOSPC)
		batch, ok := errors.AsType[*BatchError](err)
		require.True(t, ok)
		require.Equal(t, 2, batch.Stored)
		require.NoError(t, w.Close())
		require.Equal(t, lines(0, 3), stored(t, mem))
	}
}

// After a failed fsync, the writer writes nothing more, and every append fails with ErrPoisoned.
func TestPoisonedWritesNothing(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		w, s, mem := openFaulty(t, Options{Sync: sync})
		s.set(on(vfstest.OpSync, pair.Records, syscall.EIO))
		require.Error(t, w.Sync())
		before := readFile(t, mem, pair.Records)
		_, err := w.AppendBatch(recs(1, 3))
		require.ErrorIs(t, err, ErrPoisoned)
		batch, ok := errors.AsType[*BatchError](err)
		require.True(t, ok)
		require.Equal(t, sync == SyncAlways && batch.Unknown, batch.Unknown)
		_, err = w.AppendBatch(recs(3, 5))
		require.ErrorIs(t, err, ErrPoisoned)
		require.ErrorIs(t, w.AppendAt(w.Next(), rec(5)), ErrPoisoned)
		require.ErrorIs(t, w.Close(), ErrPoisoned)
		if sync != SyncAlways { // With SyncAlways, an append writes before its own fsync fails.
			require.Equal(t, before, readFile(t, mem, pair.Records))
		}
		require.NotContains(t, readFile(t, mem, pair.Records), string(rec(3)))
	})
}

// The writer syncs by itself after 64 MiB of records, or after 262,144 index entries of a plain file.
func TestSyncByAmount(t *testing.T) {
	for name, unsync := range map[string]func(w *Writer){
		"bytes":                   func(w *Writer) { w.synced.position = w.end() - syncBytes },
		"entries of a plain file": func(w *Writer) { w.synced.next, w.owner.Save = w.live.Next()-syncEntries, nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _, _ := openFaulty(t, Options{Sync: SyncOS})
				synctest.Wait()
				w.mu.Lock()
				unsync(w)
				w.mu.Unlock()
				require.Zero(t, w.Durable())
				_, err := w.Append(rec(1))
				require.NoError(t, err)
				synctest.Wait()
				require.Equal(t, uint64(2), w.Durable())
				require.NoError(t, w.Close())
			})
		})
	}
}

// With 256 MiB unsynced, an append waits for the sync. That limits how much recovery has to check.
func TestStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, _ := openFaulty(t, Options{Sync: SyncOS})
		s.set(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && op.Path == pair.Records {
				time.Sleep(time.Hour)
			}
			return nil
		})
		w.mu.Lock()
		w.synced.position = w.end() - stallBytes
		w.mu.Unlock()
		begun := time.Now()
		_, err := w.Append(rec(1))
		require.NoError(t, err)
		require.Equal(t, time.Hour, time.Since(begun))
		s.set(nil)
		require.NoError(t, w.Close())
	})
}

// An append that waits for a background sync returns the error of that sync, and does not hang.
func TestPoisonWakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, _ := openFaulty(t, Options{Sync: SyncOS})
		s.set(on(vfstest.OpSync, pair.Records, syscall.EIO))
		w.mu.Lock()
		w.synced.position = w.end() - stallBytes
		w.mu.Unlock()
		_, err := w.Append(rec(1))
		require.ErrorIs(t, err, ErrPoisoned)
		require.ErrorIs(t, err, syscall.EIO)
		require.ErrorIs(t, w.Close(), ErrPoisoned)
	})
}

// The writer keeps retrying a failed write of index entries until it succeeds, without another append.
func TestIndexRetriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, mem := openFaulty(t, Options{Sync: SyncOS})
		s.set(on(vfstest.OpWrite, pair.Index, vfstest.ShortWrite{Err: syscall.ENOSPC}))
		_, err := w.AppendBatch(recs(1, 3))
		require.NoError(t, err)
		time.Sleep(5 * retryDelay)
		s.set(nil)
		time.Sleep(2 * retryDelay)
		synctest.Wait()
		require.Equal(t, lines(0, 3), stored(t, mem))
		require.NoError(t, w.Close())
	})
}

// The durable watermark in partition.json never passes the last index entry, because recovery starts at the watermark's
// entry.
func TestUnpublishedIsNotPromised(t *testing.T) {
	w, s, mem := openFaulty(t, Options{Sync: SyncOS})
	require.NoError(t, w.Sync())
	s.set(on(vfstest.OpWrite, pair.Index, vfstest.ShortWrite{Err: syscall.ENOSPC}))
	_, err := w.AppendBatch(recs(1, 3))
	require.NoError(t, err)
	require.ErrorIs(t, w.Sync(), syscall.ENOSPC)
	require.Equal(t, int64(len(rec(0))+1), savedPosition(t, mem))
	s.set(nil)
	require.NoError(t, w.Sync())
	require.Equal(t, int64(3*(len(rec(0))+1)), savedPosition(t, mem))
	require.NoError(t, w.Close())
}

func savedPosition(t *testing.T, fsys vfs.FS) int64 {
	t.Helper()
	meta, ok, err := segment.ReadMeta(fsys, dir)
	require.NoError(t, err)
	require.True(t, ok)
	return meta.Synced.Position
}

// A slow sync does not overwrite the durable watermark of a later sync with its own, older one.
func TestSyncedNeverBack(t *testing.T) {
	w, s, mem := openFaulty(t, Options{Sync: SyncOS})
	reached, release := make(chan struct{}), make(chan struct{})
	var held atomic.Bool
	s.set(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && op.Path == pair.Index && !held.Swap(true) {
			close(reached)
			<-release
		}
		return nil
	})
	slow, late := make(chan error), make(chan error, 1)
	go func() { slow <- w.Sync() }()
	<-reached
	_, err := w.AppendBatch(recs(1, 3))
	require.NoError(t, err)
	go func() { late <- w.Sync() }()
	select {
	case err := <-late:
		require.NoError(t, err)
		late <- nil
	case <-time.After(50 * time.Millisecond): // The later sync waits for the first, which is correct.
	}
	close(release)
	require.NoError(t, <-slow)
	require.NoError(t, <-late)
	require.Equal(t, int64(3*(len(rec(0))+1)), savedPosition(t, mem))
	require.NoError(t, w.Close())
}

// Durable never decreases. With SyncAlways, a group commit can overtake a background sync, which then reports an older
// offset.
func TestDurableNeverBack(t *testing.T) {
	w, _, _ := openFaulty(t, Options{})
	w.durable.Store(10)
	w.raiseDurable(5)
	require.Equal(t, uint64(10), w.Durable())
	w.raiseDurable(12)
	require.Equal(t, uint64(12), w.Durable())
	require.NoError(t, w.Close())
}

// Close waits for a commit that is in progress, and that commit succeeds.
func TestCloseWaits(t *testing.T) {
	w, s, mem := openFaulty(t, Options{})
	require.NoError(t, w.Sync())
	reached, release := make(chan struct{}), make(chan struct{})
	var held atomic.Bool
	s.set(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && op.Path == pair.Records && !held.Swap(true) {
			close(reached)
			<-release
		}
		return nil
	})
	appended, closed := make(chan error), make(chan error, 1)
	go func() { _, err := w.Append(rec(1)); appended <- err }()
	<-reached
	go func() { closed <- w.Close() }()
	select {
	case <-closed:
		require.Fail(t, "closed under a commit")
	case <-time.After(50 * time.Millisecond):
	}
	close(release)
	require.NoError(t, <-appended)
	require.NoError(t, <-closed)
	require.Equal(t, lines(0, 2), stored(t, mem))
}

// Options.Compact does not change the caller's slices.
func TestCompactCopies(t *testing.T) {
	w, _ := mustOpen(t, vfstest.NewMem(), Options{Compact: true})
	data := [][]byte{[]byte("[\n1]"), []byte("[\n2]")}
	_, err := w.AppendBatch(data)
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte("[\n1]"), []byte("[\n2]")}, data)
	require.NoError(t, w.Close())
}

// A segment that is nearly full is synced once in the background, so that the roll has little left to sync.
func TestSyncAhead(t *testing.T) {
	w, _ := mustOpen(t, vfstest.NewMem(), Options{Sync: SyncOS, SegmentBytes: 8 << 20})
	record := append(append([]byte(`"`), bytes.Repeat([]byte("x"), 1<<20)...), '"')
	for range 6 {
		_, err := w.Append(record)
		require.NoError(t, err)
	}
	require.Zero(t, w.Stats().Fsync.Count)
	_, err := w.Append(record)
	require.NoError(t, err)
	_, err = w.Append(rec(1))
	require.NoError(t, err)
	require.Eventually(t, func() bool { return w.Stats().Fsync.Count == 1 }, 10*time.Second, time.Millisecond)
	_, err = w.Append(rec(2))
	require.NoError(t, err)
	require.False(t, w.syncAheadNow())
	require.NoError(t, w.Close())
}

func (w *Writer) syncAheadNow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.syncAhead()
}
