package partition

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const (
	// searchPoll is the shortest time between two updates of the search index. The indexer polls the size of the active
	// segment, so it adds no work to appends, and also notices the records of other processes that share the log.
	searchPoll = time.Second

	// searchAtClose is the longest time that Close spends on the search index.
	searchAtClose = 2 * time.Second
)

// indexerSlots is a semaphore that limits how many partitions of this process update their search
// index at once, to bound the use of memory and CPU. Compression has its own semaphore, so that a
// long first build of an index does not delay it.
var indexerSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// indexer implements [Options.SearchIndex]. Only its background goroutine uses it, and then [Partition.Close] after
// that goroutine has ended.
type indexer struct {
	*target
	live  *segment.Live // names the active segment
	stats *jobStats

	lastEnd    roundedEnd // the end of the log when the last update began, or at Open
	unfinished bool       // the last update failed or was interrupted
}

// run keeps the search index up to date until ctx ends.
func (x *indexer) run(ctx context.Context) {
	for wait, first := searchPoll, true; ; first = false {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		wait = searchPoll
		if !first && !x.due() {
			continue
		}
		begun := time.Now()
		x.round(ctx, 1)
		if x.unfinished {
			wait = retryRetention
		} else {
			// Pause longer after a slow update. Each one has a cost that grows with the log, however few records are new.
			wait = min(max(wait, 4*time.Since(begun)), retryRetention)
		}
	}
}

// due reports whether the search index needs an update: the last one is unfinished, the log has
// grown, or the active segment has no search index. An update reads the search index of every
// segment, so running one regardless would dominate the cost of appending one record to a large
// log.
func (x *indexer) due() bool {
	if x.unfinished || x.logEnd() != x.lastEnd {
		return true
	}
	_, err := x.opts.FS.Lstat(x.segments().Pair(x.lastEnd.base).Search())
	return err != nil
}

// roundedEnd is the end of the log, rounded down to a multiple of skipindex.BlockBytes. The indexer
// runs when this value changes. It depends only on the files, so the small appends of many
// short-lived writers add up and eventually change it.
type roundedEnd struct {
	base   uint64 // the first offset of the active segment
	blocks int64  // its size, in units of skipindex.BlockBytes
}

// logEnd returns the current end of the log.
func (x *indexer) logEnd() roundedEnd {
	pair := x.segments().Pair(x.live.Base())
	// An error is ignored and gives a size of 0. The end then seems to have changed, so an update runs and reports the error.
	info, _ := x.segments().StatActive(pair)
	return roundedEnd{pair.Base, info.Size / skipindex.BlockBytes}
}

// round updates the search index with the given number of workers, and records and logs the
// outcome. If ctx ends, it keeps the blocks that are done and returns the cause. It returns no
// other error.
func (x *indexer) round(ctx context.Context, workers int) (interrupted error) {
	x.lastEnd = x.logEnd()
	x.unfinished = true
	select {
	case indexerSlots <- struct{}{}:
		defer func() { <-indexerSlots }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	// Each round opens its own reader, because the final round runs after the partition's reader is
	// closed.
	var report skipindex.Report
	log, err := reader.Open(x.local.Path, &reader.Options{FS: x.opts.FS, Logger: x.opts.Logger})
	if err == nil {
		report, err = skipindex.Update(ctx, log, &skipindex.Options{
			TimeField: skipindex.TimeField(x.opts.FS, log), WholeBlocks: true, Workers: workers, FS: x.opts.FS,
		})
		err = errors.Join(err, log.Close())
	}
	x.unfinished = err != nil
	if err != nil && ctx.Err() != nil {
		interrupted, err = err, nil
	}
	if report.Rebuilt != "" {
		x.opts.Logger.Info("replaced a search index", "log", x.local.Path, "reason", report.Rebuilt)
	}
	x.stats.mu.Lock()
	logged := x.stats.search.Error
	x.stats.search = SearchIndexStats{Records: x.stats.search.Records + report.Added, Error: errorText(err)}
	x.stats.mu.Unlock()
	if err != nil && err.Error() != logged {
		x.opts.Logger.Warn("cannot update the search index; queries read the new records in full", "log", x.local.Path, "error", err)
	}
	return interrupted
}

// finish indexes the records that remain at Close, for up to searchAtClose. It runs
// after the writer's lock is released, so it delays neither the last sync nor the next writer.
func (x *indexer) finish() {
	if !x.due() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), searchAtClose)
	defer cancel()
	if x.round(ctx, 2) != nil {
		x.opts.Logger.Info("the search index is incomplete; later writers continue it, or run 'jlq index --search'", "log", x.local.Path)
	}
}

// searchSettings reports whether the log has a search index with words, and for which time field.
func (t *target) searchSettings() (timeField jsonl.TimeField, searchable bool, err error) {
	if exists, err := t.hasSearchIndex(); !exists {
		return jsonl.TimeField{}, false, err
	}
	log, err := reader.Open(t.local.Path, t.opts.storedReader())
	if err != nil {
		return jsonl.TimeField{}, false, err
	}
	return skipindex.TimeField(t.opts.FS, log), skipindex.RequestedBytes(t.opts.FS, log) > 0, log.Close()
}

// hasSearchIndex reports whether any segment has a search index, with or without words.
func (t *target) hasSearchIndex() (bool, error) {
	if !vfs.IsOS(t.opts.FS) { // queries use a search index only on the real file system
		return false, nil
	}
	names, err := t.opts.FS.List(t.local.Path)
	return slices.ContainsFunc(names, func(name string) bool { return filename.Classify(name).Kind == filename.Search }), err
}

// rebuildSearchIndex builds the search index of the given segments, and reads no other. Without words, it stores only
// their times, and never fails.
func (t *target) rebuildSearchIndex(ctx context.Context, segments []affectedSegment, timeField jsonl.TimeField, words bool) error {
	affected := func(base uint64) bool {
		return slices.ContainsFunc(segments, func(s affectedSegment) bool { return s.Base == base })
	}
	if !words {
		if t.keepsTimes() {
			t.updateTimes(ctx, skipindex.TimesOptions{Only: affected})
		}
		return nil
	}
	log, err := reader.Open(t.local.Path, t.opts.storedReader())
	if err != nil {
		return err
	}
	_, err = skipindex.Update(ctx, log, &skipindex.Options{TimeField: timeField, Workers: 1, FS: t.opts.FS, Only: affected})
	return errors.Join(err, log.Close())
}
