package query

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// This file reuses counts by time and level for each block of the search index. The cached counts of a block are
// used only if its files have not changed since it was read, or if it is read again and has the same checksum.
// Every block that could cause an event is left to the ordinary scan.
//
// Only a count by level and time uses the cache, and only if it has no statistics, distinct count,
// share, Latest, Related or sample, and no time in its filter. A block is counted again if it has an
// invalid line, or if its cached resolution of 1 second to 15 minutes is too coarse for the buckets. A
// time range of a log that is far out of order is counted again too.

// histogram describes a count by time and level whose results can be cached for each block.
type histogram struct {
	opts      *tally.Options
	selection tally.Digest // a hash of the filter, patterns and time field, on which the cached counts depend
}

// newHistogram returns the histogram for a count of q with opts. It returns nil if q has no cache, or
// if the count is not of a kind that can be cached.
func newHistogram(q *Query, opts *tally.Options) *histogram {
	byLevel := opts.Clock.Every > 0 && slices.Equal(opts.By, []string{filter.LevelField})
	onlyCounts := len(opts.Stats) == 0 && opts.Distinct == "" && opts.Share == nil
	if q.frontEnd.cache == nil || !byLevel || !onlyCounts || q.NoSearchIndex || q.Related != "" || q.Latest != "" || q.Filter.compiled.HasTime() {
		return nil
	}
	var patterns grepSource
	if q.Grep != nil {
		if q.Grep.and != nil { // The cache key covers only one set of patterns.
			return nil
		}
		patterns = q.Grep.source
	}
	// A query that does not watch its filter caches no data for warnings, so it must not share a cache key with one that does.
	watched := q.watchesFilter()
	return &histogram{opts, digest(q.Filter.compiled.String(), patterns, q.timeField(), watched)}
}

func digest(values ...any) tally.Digest { return sha256.Sum256(fmt.Appendf(nil, "%#v", values)) }

// cacheable is a block of the search index whose counts may be cached.
type cacheable struct {
	reader.Span
	key tally.Key
	// stamp changes whenever a file of the block's segment does. It is zero if a change could go unnoticed.
	stamp tally.Digest
	tick  time.Duration // the resolution in time at which the block's counts are cached
}

// cacheableBlocks returns the blocks of the search index whose counts may be cached. Such a block lies within spans and
// has only valid records. Its counts are cached for intervals of time, whose length must evenly divide that of the
// query's time buckets.
func (in *input) cacheableBlocks(spans []reader.Span) (blocks []cacheable) {
	r, log := in.run, private.Of(in.log)
	if len(spans) == 0 || !log.Location().Can(store.Segments) || !skipindex.Exists(in.log) {
		return nil
	}
	index := in.index
	if index == nil {
		// Ignore an error: without the search index, the ordinary scan gives the same counts.
		within := reader.Span{From: spans[0].From, To: spans[len(spans)-1].To}
		index, _ = skipindex.Load(in.ctx, in.log, skipindex.Lookup{Within: within, Times: r.Times})
	}
	files := log.Files()
	start, next, err := in.log.Bounds(in.ctx)
	if index == nil || index.OtherTimeField || len(files) == 0 || err != nil {
		return nil // The ordinary scan reports any error.
	}
	// Close files that were replaced. Cached counts are labeled with the state of the files that are now at the
	// segment's paths, so counts from an older file would pass for those of the new one.
	log.ReleaseStale()
	selection := digest(r.parent.histogram.selection, in.path, in.name)
	var stamped segment.Pair
	var stamp tally.Digest
	for _, b := range index.Blocks {
		for len(spans) > 1 && spans[0].To <= b.From {
			spans = spans[1:]
		}
		for len(files) > 1 && files[1].Base <= b.From {
			files = files[1:]
		}
		tick := tally.TickFor(b.Max.Sub(b.Min))
		within := max(start, spans[0].From) <= b.From && b.To <= min(next, spans[0].To)
		if !within || b.Flags&skipindex.Invalid != 0 || in.mustRead(b) || r.parent.histogram.opts.Clock.Every%tick != 0 {
			continue
		}
		if stamped != files[0] {
			stamped, stamp = files[0], stampOf(log.OS(), files[0])
		}
		key := tally.Key{Selection: selection, From: b.From, To: b.To, Bytes: b.End - b.Position, Sum: b.Sum()}
		blocks = append(blocks, cacheable{reader.Span{From: b.From, To: b.To}, key, stamp, tick})
	}
	return blocks
}

// stampOf returns a value that changes whenever any file of a segment does. It returns zero if a file
// cannot be examined, or changed so recently that another change could get the same timestamp.
//
// Windows has no change time, so there the stamp misses an edit that keeps a file's size and modification time.
func stampOf(fsys vfs.FS, file segment.Pair) tally.Digest {
	var stamps []any
	for _, path := range []string{file.Records, file.Compressed(), file.Index, file.Checksums()} {
		stamp, err := vfs.StampFile(fsys, path)
		if err != nil || stamp.Recent() {
			return tally.Digest{}
		}
		stamps = append(stamps, stamp)
	}
	return digest(stamps...)
}

// cachedTask is a task whose counts for one block come from the cache, or were just added to it.
type cachedTask struct {
	task
	span reader.Span
	// counted means that task has the counts of span. It is false if the time intervals of the cached counts do not fit
	// into the query's time buckets.
	counted bool
	intact  bool // the block is readable, and is what the search index describes
}

// cachedTasks yields the tasks of a count over the input, in order. It takes the counts of whole
// blocks from the cache, adds missing blocks to it, and scans the remaining records in parallel.
func (in *input) cachedTasks(yield func(*task) bool) {
	r, rest, done := in.run, slices.Clone(in.readSpans()), 0
	scan := func(spans []reader.Span) bool {
		for t := range in.parallel(spans, done) {
			if !yield(t) {
				return false
			}
		}
		done += len(spans)
		return true
	}
	for c := range inorder.EachN(in.ctx, r.Workers, slices.Values(in.cacheableBlocks(rest)), in.countBlock) {
		if !c.intact {
			break // The search index cannot be trusted. Scanning the rest reports any damage.
		}
		if !c.counted {
			continue
		}
		var before, block []reader.Span
		if before, rest = cutSpans(rest, c.span.From); before != nil && !scan(before) {
			return
		}
		block, rest = cutSpans(rest, c.span.To)
		// The checks that warn of records wrapped in another format, such as Docker's, or of a mistaken filter need
		// sample records, which the cache lacks. While they want more, scan the block instead of using its cached
		// counts.
		if r.envelopes[in.member].examining() || r.Filter.watch != nil && r.Filter.watch.WantsSamples() {
			if !scan(block) {
				return
			}
		} else {
			done++
			if !yield(&c.task) {
				return
			}
		}
	}
	scan(rest)
}

// cutSpans divides ascending spans at an offset. It modifies spans.
func cutSpans(spans []reader.Span, offset uint64) (before, after []reader.Span) {
	for len(spans) > 0 && spans[0].To <= offset {
		before, spans = append(before, spans[0]), spans[1:]
	}
	if len(spans) > 0 && spans[0].From < offset {
		before = append(before, reader.Span{From: spans[0].From, To: offset})
		spans[0].From = offset
	}
	return before, spans
}

// countBlock sets out to the counts of b, and caches them if necessary. It runs concurrently.
func (in *input) countBlock(ctx context.Context, b cacheable, out *cachedTask) {
	r := in.run
	out.reset(in)
	out.span, out.counted, out.intact = b.Span, false, false
	counted, found := r.frontEnd.cache.Get(b.key)
	if !found || counted.Stamp != b.stamp || b.stamp == (tally.Digest{}) {
		visit := func(lines reader.Lines) { out.scanned += int64(len(lines.Data)) }
		var ticks *tally.Table
		t := task{run: r, in: in, rec: out.rec, notes: filter.Notes{Complete: true}}
		if !found {
			opts := *r.parent.histogram.opts
			opts.Clock = tally.NewClock(b.tick, time.UTC)
			opts.MaxGroups, opts.MaxBytes = math.MaxInt, math.MaxInt64 // The size of a block already limits the groups.
			ticks = tally.New(&opts)
			t.partial, visit = ticks, t.add
			t.setOrigin(nil)
		}
		if !in.readBlock(ctx, b, visit) || t.patterns.Missed != 0 || slices.ContainsFunc(t.entries, func(e entry) bool { return e.err != nil }) {
			return
		}
		if !found {
			counted, out.scanned = tally.NewCounted(ticks, &t.notes), t.scanned
		}
		counted.Stamp = b.stamp
		r.frontEnd.cache.Put(b.key, counted)
	}
	table := out.partial.(*tally.Table)
	out.intact, out.counted, out.notes = true, table.AddTicks(counted.Ticks), counted.Notes
	out.addBulk(int(table.Records))
	if table.Records > 0 && r.frontEnd.patterns != nil {
		out.patterns = r.frontEnd.patterns.AfterMatch()
	}
}

// readBlock passes the lines of b to visit. It reports whether they are undamaged and have the
// checksum that the search index recorded.
func (in *input) readBlock(ctx context.Context, b cacheable, visit func(reader.Lines)) bool {
	// If the reader reports a problem, the block must not be cached, or later queries would not report that problem.
	var noticed atomic.Bool
	opts := reader.ViewOptions{RejectNUL: true, OnMismatch: reader.MismatchFail, Notify: func(*reader.Notice) { noticed.Store(true) }}
	var sum uint32
	for lines, err := range in.log.View(ctx, opts).Blocks(b.From, b.To) {
		if err != nil || ctx.Err() != nil {
			return false
		}
		sum = checksum.Update(sum, lines.Data)
		visit(lines)
	}
	return sum == b.key.Sum && !noticed.Load()
}
