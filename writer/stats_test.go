package writer

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// slowSync returns a file system on which each sync of the records file takes the given time.
func slowSync(took time.Duration) vfs.FS {
	return vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && op.Path == pair.Records {
			time.Sleep(took)
		}
		return nil
	})
}

// In every sync mode, the totals and histograms of Stats agree with what was stored.
func TestStatsCountWhatIsStored(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		fsys := vfstest.NewMem()
		w, _ := mustOpen(t, fsys, Options{Sync: sync})
		for n := range 5 {
			_, err := w.Append(rec(n))
			require.NoError(t, err)
		}
		_, err := w.AppendBatch(recs(5, 25))
		require.NoError(t, err)
		require.NoError(t, w.AppendAt(25, recs(25, 28)...))
		require.NoError(t, w.Close())

		s := w.Stats()
		size := uint64(len(readFile(t, fsys, pair.Records)))
		require.Equal(t, uint64(28), s.Records)
		require.Equal(t, size, s.Bytes)
		require.Equal(t, uint64(7), s.Batches)
		require.Equal(t, uint64(28), s.Published)
		require.Equal(t, []SegmentStats{{Base: 0, Records: 28, Bytes: size, Batches: 7}}, s.Segments)
		require.Equal(t, Buckets{1: 5, 2: 1, 5: 1}, s.BatchRecords.Buckets)
		require.Equal(t, uint64(20), s.BatchRecords.Max)
		require.Equal(t, size, s.BatchBytes.Sum)
		require.Equal(t, uint64(28), s.IndexEntries.Sum)
		require.Positive(t, s.Fsync.Count)
		require.Zero(t, s.Stalls)
	})
}

// Stats counts neither invalid records nor failed writes.
func TestStatsRefused(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		if sync == SyncBuffered {
			t.Skip("it writes later")
		}
		fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && op.Path == pair.Records {
				return syscall.ENOSPC
			}
			return nil
		})
		w, _ := mustOpen(t, fsys, Options{Sync: sync})
		_, err := w.Append(rec(0))
		require.ErrorIs(t, err, syscall.ENOSPC)
		_, err = w.Append([]byte("{"))
		require.Error(t, err)
		require.Zero(t, w.Stats().Records)
		require.Zero(t, w.Stats().Batches)
		require.Zero(t, w.Stats().Group.Count)
		require.NoError(t, w.Close())
	})
}

// Stats counts one batch and one fsync for each group commit of concurrent appends.
func TestStatsOfGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const took = time.Millisecond
		w, _ := mustOpen(t, slowSync(took), Options{})
		inParallel(64, func(n int) {
			if _, err := w.Append(rec(n)); err != nil {
				panic(err)
			}
		})
		s := w.Stats()
		require.Equal(t, s.Batches, s.Fsync.Count)
		require.Equal(t, uint64(took), s.Fsync.Max)
		require.Equal(t, s.Batches*uint64(took), s.Fsync.Sum)
		require.Equal(t, s.Batches, s.IndexEntries.Count)
		require.Equal(t, uint64(64), s.BatchRecords.Sum)
		require.Equal(t, s.Batches, s.Group.Count)
		require.GreaterOrEqual(t, s.Group.Quantile(0), uint64(took))
		require.LessOrEqual(t, s.Group.Max, uint64(2*took)) // its own sync, and that of the group before it
		require.NoError(t, w.Close())
	})
}

// With SyncOS, Stats shows two writes of the index for each burst: one for its first entry, and one for the rest.
func TestStatsOfCoalescing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := mustOpen(t, vfstest.NewMem(), Options{Sync: SyncOS})
		for range 3 {
			for n := range 10 {
				_, err := w.Append(rec(n))
				require.NoError(t, err)
			}
			time.Sleep(time.Second)
		}
		s := w.Stats()
		require.Equal(t, Histogram{Count: 6, Sum: 30, Max: 9, Buckets: Buckets{1: 3, 4: 3}}, s.IndexEntries)
		require.Equal(t, uint64(30), s.Batches)
		require.Zero(t, s.Group.Count)
		require.NoError(t, w.Close())
	})
}

// An append that waits for the disk counts as one stall, however long it waits.
func TestStatsOfStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := mustOpen(t, slowSync(10*time.Second), Options{Sync: SyncInterval, Interval: time.Second})
		for n := range 10 {
			_, err := w.Append(rec(n))
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		stalls := w.Stats().Stalls
		require.Positive(t, stalls)
		require.Less(t, stalls, uint64(10))
		require.NoError(t, w.Close())
	})
}

// To bound its memory, Stats lists only the latest segments. Its totals still cover all of them.
func TestStatsOfManySegments(t *testing.T) {
	var c counts
	for base := range uint64(10_000) {
		c.batch(1, 10)
		c.batch(2, 30)
		c.seal(3 * base)
	}
	c.batch(1, 10)
	require.Equal(t, SegmentStats{Base: 30_000, Records: 1, Bytes: 10, Batches: 1}, c.segment(30_000))
	require.Len(t, c.sealed, maxSealed)
	require.Equal(t, SegmentStats{Base: 29_997, Records: 3, Bytes: 40, Batches: 2}, c.sealed[maxSealed-1])
	require.Equal(t, uint64(30_001), c.batchRecords.Sum)
	require.LessOrEqual(t, cap(c.sealed), 2*maxSealed)
}

// The JSON keys of Stats must not change, because scripts depend on them.
func TestStatsNames(t *testing.T) {
	text, err := json.Marshal(Stats{Segments: []SegmentStats{{}}})
	require.NoError(t, err)
	const none = `{"count":0,"sum":0,"max":0,"buckets":[]}`
	require.Equal(t, `{"records":0,"bytes":0,"batches":0,"published":0,"stalls":0,"batch_records":`+none+
		`,"batch_bytes":`+none+`,"index_entries":`+none+`,"fsync_ns":`+none+`,"group_ns":`+none+
		`,"segments":[{"base":0,"records":0,"bytes":0,"batches":0}],"rolls":0,"rolls_put_off":0}`, string(text))
}

// BenchmarkStatsShare reports the cost of the statistics as a percentage of one append of 255 bytes.
func BenchmarkStatsShare(b *testing.B) {
	record := fmt.Appendf(nil, `{"pad":"%s"}`, strings.Repeat("x", 245))
	for _, sync := range []SyncMode{SyncOS, SyncBuffered} {
		b.Run(sync.String(), func(b *testing.B) {
			b.Chdir(b.TempDir())
			w, _ := mustOpen(b, vfs.OS, Options{Sync: sync})
			for b.Loop() {
				if _, err := w.Append(record); err != nil {
					b.Fatal(err)
				}
			}
			appends := float64(b.Elapsed()) / float64(b.N)
			var c counts
			const rounds = 1_000_000
			start := time.Now()
			for range rounds {
				c.batch(1, len(record)+1)
			}
			counting := float64(time.Since(start)) / rounds
			require.EqualValues(b, rounds, c.batchRecords.Sum)
			require.NoError(b, w.Close())
			b.ReportMetric(100*counting/appends, "%-counting")
		})
	}
}

// BenchmarkStatsShareOfGroups reports the cost of the statistics as a percentage of an append, when many goroutines
// share syncs.
func BenchmarkStatsShareOfGroups(b *testing.B) {
	record := fmt.Appendf(nil, `{"pad":"%s"}`, strings.Repeat("x", 245))
	b.Chdir(b.TempDir())
	w, _ := mustOpen(b, vfs.OS, Options{})
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := w.Append(record); err != nil {
				panic(err)
			}
		}
	})
	appends := float64(b.Elapsed()) / float64(b.N)
	s := w.Stats()
	require.NoError(b, w.Close())
	const rounds = 10_000
	var c counts
	start := time.Now()
	for range rounds {
		since := time.Now()
		c.batch(64, 64*len(record))
		c.indexEntries.observe(64)
		c.group.observe(uint64(time.Since(since)))
	}
	counting := float64(time.Since(start)) / rounds / s.BatchRecords.Mean()
	b.ReportMetric(100*counting/appends, "%-counting")
	b.ReportMetric(s.BatchRecords.Mean(), "rec/group")
}
