package partition

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/segment"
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

// Writers that close before any background update still keep the search index current. Those that complete no block do
// not open an existing one.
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

// Close waits only briefly for a search index that another process is updating, and does not hold the writer's lock
// meanwhile.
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

// placeSearch durably creates a file in place of a search index. The code that
// removes search indexes does not read them.
func placeSearch(t *testing.T, fsys vfs.FS, name string) {
	require.NoError(t, vfs.ReplaceFile(fsys, name, []byte("search"), 0o600))
}

func hasFile(t *testing.T, fsys vfs.FS, name string) bool {
	_, err := fsys.Lstat(name)
	require.NoError(t, ignoreMissing(err))
	return !errors.Is(err, fs.ErrNotExist)
}

// No power loss may leave the search index of the old records beside changed ones.
func TestSearchIndexDiscardedBeforeRecordsChange(t *testing.T) {
	active := segment.PairAt("p", 10)
	open := func(fsys vfs.FS) error {
		p, err := Open("p", &Options{FS: fsys})
		if err != nil {
			return err
		}
		return p.Close()
	}
	repair := func(fsys vfs.FS) error {
		_, err := Repair(t.Context(), "p", &Options{FS: fsys}, RepairOptions{Execute: true, AddChecksums: true, AcceptEdits: true})
		return err
	}
	for name, c := range map[string]struct {
		pair segment.Pair
		edit func(string) string
		mend func(vfs.FS) error
		kept bool
	}{
		"clean open":    {active, func(s string) string { return s }, open, true},
		"adopted line":  {active, func(s string) string { return s + "1\n" }, open, true},
		"torn tail":     {active, func(s string) string { return s + `{"a` }, open, false},
		"clean repair":  {firstPair, func(s string) string { return s }, repair, true},
		"filled hole":   {firstPair, func(s string) string { return s[:10] + "\x00" + s[11:] }, repair, false},
		"accepted edit": {firstPair, func(s string) string { return strings.Replace(s, "3", "4", 1) }, repair, false},
		"lost records":  {active, func(s string) string { return s[:len(s)/5] }, repair, false},
	} {
		t.Run(name, func(t *testing.T) {
			base := oneSealed(t, false)
			edited := c.edit(fileText(t, base, c.pair.Records))
			require.NoError(t, vfs.ReplaceFile(base, c.pair.Records, []byte(edited), 0o600))
			placeSearch(t, base, c.pair.Search())
			eachPowerLoss(t, base, c.mend, func(after vfs.FS, finished bool) {
				if finished {
					require.Equal(t, c.kept, hasFile(t, after, c.pair.Search()))
				} else if hasFile(t, after, c.pair.Search()) {
					require.Equal(t, edited, fileText(t, after, c.pair.Records))
				}
			})
		})
	}
}

// eachPowerLoss runs work on copies of base, and calls check with what a power loss leaves
// before each file operation and after the last. Unsynced data survives, but names revert.
func eachPowerLoss(t *testing.T, base *vfstest.Mem, work func(vfs.FS) error, check func(after vfs.FS, finished bool)) {
	for at, finished := 0, false; !finished; at++ {
		mem, ops := copyOf(base), 0
		err := work(vfstest.NewFault(mem, func(vfstest.Op) error {
			ops++
			if ops > at {
				return errors.New("power loss")
			}
			return nil
		}))
		if finished = ops <= at; finished {
			require.NoError(t, err)
		}
		check(mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesLost}), finished)
	}
}

func TestTrimRemovesSearchIndexes(t *testing.T) {
	base := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: base, SegmentRecords: 2})
	appendLines(t, p, 0, 7)
	require.NoError(t, p.Close())
	name := func(base uint64) string { return segment.PairAt("p", base).Search() }
	for _, file := range []string{name(0), name(2), name(4), name(0) + ".mine"} {
		placeSearch(t, base, file)
	}
	trim := func(fsys vfs.FS) error {
		p, err := Open("p", &Options{FS: fsys})
		if err != nil {
			return err
		}
		return errors.Join(p.Trim(4), p.Close())
	}
	eachPowerLoss(t, base, trim, func(after vfs.FS, _ bool) {
		require.NoError(t, trim(after))
		var left []string
		for file := range taken(t, after) {
			if strings.Contains(file, filename.SearchExt) {
				left = append(left, filepath.Join("p", file))
			}
		}
		require.ElementsMatch(t, []string{name(0) + ".mine", name(4)}, left)
	})
}

func TestNewSegmentDiscardsSearchIndex(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("p", 0o700))
	second := segment.PairAt("p", 1).Search()
	placeSearch(t, mem, firstPair.Search())
	placeSearch(t, mem, second)
	p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 1})
	appendLines(t, p, 0, 2)
	require.NoError(t, p.Close())
	require.False(t, hasFile(t, mem, firstPair.Search()))
	require.False(t, hasFile(t, mem, second))

	placeSearch(t, mem, second)
	_, err := Open(second, &Options{FS: mem})
	require.ErrorContains(t, err, "is a file of a partition")
}
