package partition

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/skipindex"
)

// appendQuarters appends n records of a quarter of an index block each.
func appendQuarters(t *testing.T, p *Partition, n int) {
	t.Helper()
	record := []byte("1" + strings.Repeat(" ", skipindex.BlockBytes/4-2))
	for range n {
		_, err := p.Append(record)
		require.NoError(t, err)
	}
}

// elapse advances the clock of a synctest bubble, and lets the timers that fire at the last
// instant finish their work. That work would otherwise race with the test's next step.
func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Neither a stalled nor a failed update affects appends, and a later round catches up.
func TestSearchIndexInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Bool
		var logged bytes.Buffer
		stalled := make(chan struct{})
		fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if op.Kind != vfstest.OpWriteAt || !strings.HasSuffix(op.Path, filename.SearchExt) || free.Load() {
				return nil
			}
			<-stalled
			return syscall.ENOSPC
		})
		require.NoError(t, WriteConfig("p", &Options{FS: fsys}, Config{SearchIndex: true, SegmentRecords: 10}))
		p := mustOpen(t, "p", &Options{FS: fsys, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		resume := sync.OnceFunc(func() { close(stalled) })
		t.Cleanup(func() { // after a failure, a goroutine that is left in the bubble would panic
			resume()
			if t.Failed() {
				t.Log("close:", p.Close())
			}
		})
		appendLines(t, p, 0, 15)
		elapse(time.Minute)
		appendLines(t, p, 15, 25)
		resume()
		elapse(3 * retryRetention)
		require.Contains(t, p.Stats().String(), "search    0 records indexed: ")

		free.Store(true)
		elapse(2 * retryRetention)
		require.Equal(t, SearchIndexStats{Records: 20}, p.Stats().SearchIndex, "only the sealed segments")
		appendQuarters(t, p, 4)
		elapse(2 * searchPoll)
		require.Equal(t, SearchIndexStats{Records: 28}, p.Stats().SearchIndex, "one full block")
		require.NoError(t, p.Close())
		require.Equal(t, 1, strings.Count(logged.String(), "cannot update the search index"))
	})
}

// Writers that never live long enough for a round still keep the index current, and
// those that complete no block do not read it.
func TestSearchIndexShortLivedWriters(t *testing.T) {
	for _, o := range []struct {
		path string
		Options
	}{{"p", Options{}}, {"p", Options{Shared: true}}, {"p.jsonl", Options{Sync: SyncBuffered}}} {
		synctest.Test(t, func(t *testing.T) {
			var opened atomic.Bool
			o.SearchIndex, o.FS = true, vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
				if op.Kind == vfstest.OpOpen && strings.HasSuffix(op.Path, filename.SearchExt) {
					opened.Store(true)
				}
				return nil
			})
			for i, want := range []uint64{0, 0, 0, 4, 0} {
				p := mustOpen(t, o.path, &o.Options)
				appendQuarters(t, p, 1)
				require.NoError(t, p.Close())
				require.Equal(t, SearchIndexStats{Records: want}, p.Stats().SearchIndex)
				require.Equal(t, i == 0 || want > 0, opened.Swap(false), "writer %d", i)
			}
		})
	}
}

// Close gives up on a sidecar that another process is updating, and does not hold the
// writer's lock meanwhile.
func TestSearchIndexDelaysCloseBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		var logged bytes.Buffer
		p := mustOpen(t, "p", &Options{FS: mem, SearchIndex: true, SegmentRecords: 10, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		elapse(2 * searchPoll)
		lock, err := mem.Lock(firstPair.Search())
		require.NoError(t, err)
		appendLines(t, p, 0, 15)
		elapse(time.Minute)

		begun, closed := time.Now(), make(chan error)
		go func() { closed <- p.Close() }()
		elapse(searchAtClose / 2)
		next := mustOpen(t, "p", &Options{FS: mem, SearchIndex: true})
		require.NoError(t, <-closed)
		require.Equal(t, searchAtClose, time.Since(begun))
		require.Contains(t, logged.String(), "the search index is incomplete")

		require.NoError(t, lock.Close())
		require.NoError(t, next.Close())
		require.Equal(t, SearchIndexStats{Records: 10}, next.Stats().SearchIndex)
	})
}
