package partition

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const quartersPerBlock = 4

// appendTimed appends n records of a quarter of a block each. The time of each is its offset, in seconds after 2026 began.
func appendTimed(t *testing.T, p *Partition, n int) {
	t.Helper()
	_, next, err := p.log.Bounds(t.Context())
	require.NoError(t, err)
	for i := range uint64(n) {
		record := fmt.Appendf(nil, `{"ts":%d,"pad":"`, 1767225600+next+i)
		record = append(record, strings.Repeat("x", skipindex.BlockBytes/quartersPerBlock-len(record)-3)+`"}`...)
		_, err := p.Append(record)
		require.NoError(t, err)
	}
}

// storedBlocks returns the number of blocks that the search index of a segment of the log p has committed.
func storedBlocks(t *testing.T, fsys vfs.FS, base uint64) int {
	name := segment.PairAt("p", base).Search()
	if !hasFile(t, fsys, name) {
		return 0
	}
	blocks, err := skipindex.Probe([]byte(fileText(t, fsys, name)), base, nil)
	if err != nil {
		return 0
	}
	return len(blocks)
}

// writeTimed opens the log p, appends n records and closes it.
func writeTimed(t *testing.T, opts Options, n int) {
	p := mustOpen(t, "p", &opts)
	appendTimed(t, p, n)
	require.NoError(t, p.Close())
}

func TestTimesOfShortLivedWriters(t *testing.T) {
	for _, o := range []Options{{Sync: SyncBuffered}, {Shared: true}} {
		synctest.Test(t, func(t *testing.T) {
			var touched atomic.Bool
			mem := vfstest.NewMem()
			o.timesAnyFS, o.FS = true, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if strings.HasSuffix(op.Path, filename.SearchExt) {
					touched.Store(true)
				}
				return nil
			})
			writeTimed(t, o, 16*quartersPerBlock-2)
			for i, want := range []int{0, 16, 16, 16, 16, 17} {
				touched.Store(false)
				writeTimed(t, o, 1)
				require.Equal(t, want, storedBlocks(t, mem, 0), "writer %d", i)
				require.Equal(t, i%quartersPerBlock == 1, touched.Load(), "writer %d", i)
			}
		})
	}
}

func TestTimesOfOlderSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSegment = 22 * quartersPerBlock
		mem := vfstest.NewMem()
		o := Options{FS: mem, Sync: SyncOS, SegmentRecords: perSegment}
		writeTimed(t, o, perSegment)
		o.timesAnyFS = true
		writeTimed(t, o, perSegment+2*quartersPerBlock)
		require.Equal(t, []int{22, 2}, []int{storedBlocks(t, mem, perSegment), storedBlocks(t, mem, 2*perSegment)})

		require.NoError(t, mem.Remove(firstPair.Search()))
		p := mustOpen(t, "p", &o)
		elapse(2 * searchPoll)
		require.Equal(t, 22, storedBlocks(t, mem, 0), "a writer that stays fills in older segments")
		require.NoError(t, p.Close())
	})
}

// Each short-lived writer that completes a block also covers a part of the backlog, in the active and in older segments.
func TestShortLivedWritersCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSegment = 26 * quartersPerBlock
		mem := vfstest.NewMem()
		o := Options{FS: mem, Sync: SyncOS, SegmentRecords: perSegment}
		writeTimed(t, o, 2*perSegment+21*quartersPerBlock)
		o.timesAnyFS = true
		for _, want := range [][]int{{0, 0, 21}, {0, 19, 23}, {13, 26, 24}, {26, 26, 25}} {
			writeTimed(t, o, quartersPerBlock)
			require.Equal(t, want, []int{storedBlocks(t, mem, 0), storedBlocks(t, mem, perSegment), storedBlocks(t, mem, 2*perSegment)})
		}
	})
}

// The reader of a partition skips blocks by their stored times.
func TestLogUsesStoredTimes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{FS: vfs.OS, Sync: SyncOS})
	appendTimed(t, p, 17*quartersPerBlock)
	require.NoError(t, p.Close())

	// Only a search that reads the first block can notice this change, which keeps the file's size and time.
	records := segment.PairAt(dir, 0).Records
	info, err := os.Stat(records)
	require.NoError(t, err)
	f, err := os.OpenFile(records, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("y"), 100)
	require.NoError(t, errors.Join(err, f.Close(), os.Chtimes(records, time.Time{}, info.ModTime())))

	p, err = OpenReader(dir, &Options{FS: vfs.OS})
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	for _, scan := range []bool{false, true} {
		var noticed atomic.Bool
		log := p.Log().View(t.Context(), reader.ViewOptions{OnMismatch: reader.MismatchWarn, Notify: func(*reader.Notice) { noticed.Store(true) }})
		times := reader.TimeRange{Since: time.Unix(1767225600+41, 0), Until: time.Unix(1767225600+50, 0), Scan: scan}
		spans, err := log.Between(t.Context(), &times)
		require.NoError(t, err)
		require.Equal(t, []reader.Span{{From: 41, To: 50}}, spans)
		offset, err := log.OffsetSince(t.Context(), times)
		require.NoError(t, err)
		require.EqualValues(t, 41, offset)
		require.Equal(t, scan, noticed.Load())
	}
}

// No failure of the times reaches the writer or its logger, and a later update catches up.
func TestTimesInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		var operations atomic.Int64
		var logged bytes.Buffer
		mem := vfstest.NewMem()
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			operations.Add(1)
			if op.Kind == vfstest.OpWriteAt && strings.HasSuffix(op.Path, filename.SearchExt) && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		p := mustOpen(t, "p", &Options{FS: fsys, timesAnyFS: true, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		full.Store(true)
		appendTimed(t, p, 17*quartersPerBlock)
		elapse(2 * searchPoll)
		require.Zero(t, storedBlocks(t, mem, 0))
		full.Store(false)
		elapse(reviewTimes)
		require.Equal(t, 17, storedBlocks(t, mem, 0))

		require.NoError(t, vfs.ReplaceFile(mem, firstPair.Search(), []byte("junk"), 0o600))
		appendTimed(t, p, quartersPerBlock)
		elapse(2 * searchPoll)
		require.Equal(t, 18, storedBlocks(t, mem, 0))

		elapse(2 * reviewTimes)
		operations.Store(0)
		elapse(2 * time.Hour)
		require.Zero(t, operations.Load(), "an idle writer does no work")

		// Close does not wait for another process that updates the search index.
		lock, err := mem.Lock(firstPair.Search())
		require.NoError(t, err)
		appendTimed(t, p, quartersPerBlock)
		begun := time.Now()
		require.NoError(t, errors.Join(p.Close(), lock.Close()))
		require.Zero(t, time.Since(begun))
		require.Empty(t, logged.String())
	})
}

func TestTimesThroughMaintenance(t *testing.T) {
	testplan.From(t, testplan.CI)
	var logged bytes.Buffer
	dir := filepath.Join(t.TempDir(), "p")
	o := &Options{FS: vfs.OS, Sync: SyncOS, SegmentRecords: 6 * quartersPerBlock, Logger: slog.New(slog.NewTextHandler(&logged, nil))}
	p := mustOpen(t, dir, o)
	appendTimed(t, p, 19*quartersPerBlock)
	require.NoError(t, p.Close())
	load := func() *skipindex.Index {
		log, err := reader.Open(dir, nil)
		require.NoError(t, err)
		x, err := skipindex.Load(t.Context(), log, skipindex.Lookup{Within: reader.Span{To: reader.UnknownOffset}})
		require.NoError(t, errors.Join(err, log.Close()))
		require.True(t, !x.Words && x.Ignored == nil)
		return x
	}
	require.Len(t, load().Blocks, 19)

	_, err := Compress(t.Context(), dir, o, CompressOptions{})
	require.NoError(t, err)
	require.Len(t, load().Blocks, 19)

	_, err = private.Of(o).Erase(t.Context(), dir, erasure.Entry{Records: []erasure.Range{{From: 0, To: 1}}})
	require.NoError(t, err)
	x := load()
	require.Zero(t, x.Uncovered)
	require.Equal(t, time.Unix(1767225601, 0).UTC(), x.Blocks[0].Min, "the erased time is gone")

	require.NoError(t, os.Truncate(segment.PairAt(dir, 0).Search(), 300))
	require.NotZero(t, load().Uncovered)
	report, err := Repair(t.Context(), dir, o, RepairOptions{})
	require.NoError(t, err)
	require.Empty(t, report.Actions)
	require.NotContains(t, logged.String(), "search")
}
