package inspect

import (
	"io/fs"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// watch samples once per second of fake time while do runs.
func watch(t *testing.T, fsys vfs.FS, path string, intervals int, do func()) (lines []Growth, events []Event) {
	t.Helper()
	w, err := Watch(store.Resolve(fsys, path), nil, func(_ string, e Event) { events = append(events, e) })
	require.NoError(t, err)
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for i := 0; i < intervals && err == nil; i++ {
			time.Sleep(time.Second)
			var rows []Growth
			rows, err = w.Sample()
			lines = append(lines, rows...)
		}
	})
	do()
	sampler.Wait()
	require.NoError(t, err)
	return lines, events
}

func appendRecords(t *testing.T, p *partition.Partition, n int) {
	t.Helper()
	for range n {
		_, err := p.Append([]byte("1234567")) // eight bytes a line
		require.NoError(t, err)
	}
}

func openWatched(t *testing.T, fsys vfs.FS, limit uint64) *partition.Partition {
	t.Helper()
	p, err := partition.Open("log", &partition.Options{FS: fsys, SegmentRecords: limit})
	require.NoError(t, err)
	return p
}

// row is what matters of one line: the segment (-1: a total), its records and
// bytes, the next offset.
type row struct{ segment, records, bytes, next int64 }

func rows(lines []Growth) (out []row) {
	for _, g := range lines {
		r := row{-1, -1, g.Bytes, -1}
		if g.Segment != nil {
			r.segment = int64(*g.Segment)
		}
		if g.Records != nil {
			r.records = int64(*g.Records)
		}
		if g.Next != nil {
			r.next = int64(*g.Next)
		}
		out = append(out, r)
	}
	return out
}

func TestWatchRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 0)
		appendRecords(t, p, 5)
		lines, events := watch(t, mem, "log", 4, func() {
			appendRecords(t, p, 10)
			time.Sleep(time.Second + time.Millisecond)
			time.Sleep(time.Second)
			appendRecords(t, p, 2)
			time.Sleep(250 * time.Millisecond)
			appendRecords(t, p, 2)
		})
		require.Equal(t, []row{{0, 10, 80, 15}, {0, 0, 0, 15}, {0, 4, 32, 19}, {0, 0, 0, 19}}, rows(lines))
		require.InDelta(t, 10, *lines[0].RecordsPerSecond, 0)
		require.InDelta(t, 80, lines[0].BytesPerSecond, 0)
		require.EqualValues(t, 120, lines[0].Size)
		require.InDelta(t, 1, lines[0].AgeSeconds, 0)
		require.InDelta(t, 2, lines[1].AgeSeconds, 0)
		require.InDelta(t, 0.749, lines[2].AgeSeconds, 1e-6)
		require.Empty(t, events)
		require.NoError(t, p.Close())
	})
}

// Bytes are counted in the interval in which their records are indexed.
func TestWatchCountsWhatIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 0)
		appendRecords(t, p, 5)
		require.NoError(t, p.Close())
		put := func(name string, data []byte) {
			f, err := mem.Open(name, os.O_WRONLY|os.O_APPEND, 0)
			require.NoError(t, err)
			_, err = f.Write(data)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		lines, _ := watch(t, mem, "log", 2, func() {
			pair := segment.PairAt("log", 0)
			put(pair.Records, []byte(strings.Repeat("1234567\n", 3)))
			time.Sleep(1500 * time.Millisecond)
			put(pair.Index, index.AppendEntry(index.AppendEntry(index.AppendEntry(nil, 48), 56), 64))
		})
		require.Equal(t, []row{{0, 0, 0, 5}, {0, 3, 24, 8}}, rows(lines))
	})
}

// TestWatchRolls: every segment that grew has a line, and all of them a total;
// then only the last one is looked at.
func TestWatchRolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 10)
		appendRecords(t, p, 7)
		lines, events := watch(t, mem, "log", 3, func() {
			appendRecords(t, p, 20)
			time.Sleep(1500 * time.Millisecond)
			appendRecords(t, p, 3)
			time.Sleep(time.Second)
			appendRecords(t, p, 1)
		})
		require.Equal(t, []row{
			{0, 3, 24, 10}, {10, 10, 80, 20}, {20, 7, 56, 27}, {-1, 20, 160, 27},
			{20, 3, 24, 30},
			{30, 1, 8, 31},
		}, rows(lines))
		require.Equal(t, 3, lines[3].Segments)
		require.InDelta(t, 20, *lines[3].RecordsPerSecond, 0)
		require.Empty(t, events)
		require.NoError(t, p.Close())
	})
}

// TestWatchRetention: segments that go are no growth, and no problem.
func TestWatchRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 10)
		appendRecords(t, p, 35)
		lines, events := watch(t, mem, "log", 2, func() {
			for _, base := range []uint64{0, 10} {
				pair := segment.PairAt("log", base)
				require.NoError(t, mem.Remove(pair.Records))
				require.NoError(t, mem.Remove(pair.Index))
			}
			appendRecords(t, p, 1)
		})
		require.Equal(t, []row{{30, 1, 8, 36}, {30, 0, 0, 36}}, rows(lines))
		require.Empty(t, events)
		require.NoError(t, p.Close())
	})
}

// While the directory is unchanged, a sample costs a few stat calls.
func TestWatchCostsStats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 2)
		appendRecords(t, p, 401)
		require.NoError(t, p.Close())
		time.Sleep(time.Minute)
		counted := vfstest.NewFault(mem, nil)
		w, err := Watch(store.Resolve(counted, "log"), nil, nil)
		require.NoError(t, err)
		before := len(counted.Ops())
		for range 10 {
			time.Sleep(time.Second)
			_, err := w.Sample()
			require.NoError(t, err)
		}
		ops := counted.Ops()[before:]
		require.LessOrEqual(t, len(ops), 10*5)
		for _, op := range ops {
			require.Equal(t, vfstest.OpStat, op.Kind)
		}
	})
}

// writePlain makes the content of a plain file, and of its index where there is
// one.
func writePlain(t *testing.T, fsys vfs.FS, name string, lines, indexed int) {
	t.Helper()
	put := func(name string, data []byte) {
		f, err := fsys.Open(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
		require.NoError(t, err)
		_, err = f.Write(data)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	put(name, []byte(strings.Repeat("1234567\n", lines)))
	if indexed >= 0 {
		entries := index.AppendEntry(nil, 0)
		for i := range indexed {
			entries = index.AppendEntry(entries, int64(8*i+8))
		}
		put(name+".index", entries)
	}
}

// TestWatchPlainFile: without an index that grows with the file, there are
// only bytes.
func TestWatchPlainFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		writePlain(t, mem, "app.jsonl", 10, -1)
		lines, events := watch(t, mem, "app.jsonl", 4, func() {
			writePlain(t, mem, "app.jsonl", 15, -1)
			time.Sleep(1500 * time.Millisecond)
			writePlain(t, mem, "app.jsonl", 15, 15)
			time.Sleep(time.Second)
			writePlain(t, mem, "app.jsonl", 20, 20)
			time.Sleep(time.Second)
			writePlain(t, mem, "app.jsonl", 30, 20)
		})
		require.Equal(t, []row{{0, -1, 40, -1}, {0, 15, 0, 15}, {0, 5, 40, 20}, {0, -1, 80, -1}}, rows(lines))
		require.Empty(t, events)
	})
}

// TestWatchReplaced: a file that was replaced or cut counts from its start.
func TestWatchReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		writePlain(t, mem, "app.jsonl", 10, -1)
		lines, events := watch(t, mem, "app.jsonl", 5, func() {
			writePlain(t, mem, "new", 12, -1)
			require.NoError(t, mem.Rename("new", "app.jsonl"))
			time.Sleep(1500 * time.Millisecond)
			writePlain(t, mem, "app.jsonl", 3, -1)
			time.Sleep(time.Second)
			require.NoError(t, mem.Remove("app.jsonl"))
			time.Sleep(time.Second)
			writePlain(t, mem, "app.jsonl", 2, -1)
			time.Sleep(time.Second)
		})
		require.Equal(t, []row{{0, -1, 96, -1}, {0, -1, 24, -1}, {0, -1, 16, -1}, {0, -1, 0, -1}}, rows(lines))
		require.Equal(t, []Event{Replaced, Replaced, Removed, Restored}, events)
	})
}

// The existing records of a restored or replaced partition are not growth.
func TestWatchDirectoryReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 10)
		appendRecords(t, p, 25)
		require.NoError(t, p.Close())
		lines, events := watch(t, mem, "log", 4, func() {
			require.NoError(t, mem.Rename("log", "away"))
			time.Sleep(1500 * time.Millisecond)
			require.NoError(t, mem.Rename("away", "log"))
			time.Sleep(time.Second)
			p = openWatched(t, mem, 10)
			appendRecords(t, p, 1)
			require.NoError(t, p.Close())
			time.Sleep(time.Second)
			require.NoError(t, mem.Rename("log", "old"))
			p = openWatched(t, mem, 10)
			appendRecords(t, p, 4)
		})
		require.Equal(t, []row{{20, 1, 8, 26}}, rows(lines))
		require.Equal(t, []Event{Removed, Restored, Replaced}, events)
		require.NoError(t, p.Close())
	})
}

// Counting restarts if the log is recreated in the same directory.
func TestWatchRecreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 10)
		appendRecords(t, p, 25)
		require.NoError(t, p.Close())
		lines, events := watch(t, mem, "log", 2, func() {
			names, err := mem.List("log")
			require.NoError(t, err)
			for _, name := range names {
				require.NoError(t, mem.Remove("log/"+name))
			}
			p = openWatched(t, mem, 10)
			appendRecords(t, p, 4)
		})
		require.Equal(t, []row{{0, 4, 32, 4}, {0, 0, 0, 4}}, rows(lines))
		require.Contains(t, events, Replaced)
		require.NoError(t, p.Close())
	})
}

// TestWatchFromNothing: the first segments of a log that had none are growth.
func TestWatchFromNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		require.NoError(t, mem.Mkdir("log", 0o700))
		require.NoError(t, segment.WriteMeta(mem, "log", segment.Meta{Format: 1, Sync: "always", Validate: "strict", Batch: 1 << 20}, 0o600))
		lines, _ := watch(t, mem, "log", 1, func() {
			p := openWatched(t, mem, 10)
			appendRecords(t, p, 14)
			require.NoError(t, p.Close())
		})
		require.Equal(t, []row{{0, 10, 80, 10}, {10, 4, 32, 14}, {-1, 14, 112, 14}}, rows(lines))
	})
}

// Errors other than a missing file are returned.
func TestWatchEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := openWatched(t, mem, 0)
		appendRecords(t, p, 1)
		require.NoError(t, p.Close())
		denied := false
		failing := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpStat && strings.HasSuffix(op.Path, ".jsonl") && denied {
				return fs.ErrPermission
			}
			return nil
		})
		w, err := Watch(store.Resolve(failing, "log"), nil, nil)
		require.NoError(t, err)
		denied = true
		_, err = w.Sample()
		require.ErrorIs(t, err, fs.ErrPermission)
	})
}
