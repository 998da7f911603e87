package partition

import (
	"context"
	"errors"
	"runtime"
	"time"

	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// SearchIndexStats counts the work of [Options.SearchIndex] since the partition was opened.
type SearchIndexStats struct {
	Records uint64 `json:"records"`         // records added to the search index
	Error   string `json:"error,omitempty"` // error of the last round, if any
}

const (
	// searchPoll is the shortest time between two rounds. The loop polls the size of the
	// active segment, so appends pay nothing, and records of other shared writers count.
	searchPoll = time.Second

	// searchAtClose is the longest time that Close spends on the search index.
	searchAtClose = 2 * time.Second
)

// indexerSlots bounds the memory and CPU use of a process with many partitions. It is separate
// from compressorSlots, so that a long first build does not hold up compression.
var indexerSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// indexer implements [Options.SearchIndex]. Only its loop uses it, and Close after the loop has ended.
type indexer struct {
	*target
	live  *segment.Live // names the active segment
	stats *jobStats

	lastEnd    roundedEnd // the end of the log when the last round began, or at Open
	unfinished bool       // the last round failed or was interrupted
}

// roundedEnd is the end of the log, rounded down to a multiple of skipindex.BlockBytes. The rounding
// lets small appends of many short-lived writers add up to a round.
type roundedEnd struct {
	base  uint64
	steps int64
}

func (x *indexer) logEnd() roundedEnd {
	pair := x.segments().Pair(x.live.Base())
	info, _ := x.segments().StatActive(pair) // an error changes the mark, and the round reports it
	return roundedEnd{pair.Base, info.Size / skipindex.BlockBytes}
}

// due reports whether a round has work to do. A round reads every sidecar, which
// would otherwise dominate the cost of appending one record to a large log.
func (x *indexer) due() bool {
	if x.unfinished || x.logEnd() != x.lastEnd {
		return true
	}
	_, err := x.opts.FS.Lstat(x.segments().Pair(x.lastEnd.base).Search())
	return err != nil
}

// run applies Options.SearchIndex until Close cancels ctx.
func (x *indexer) run(ctx context.Context) {
	for wait, first := searchPoll, true; ; first = false {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		if wait = searchPoll; !first && !x.due() {
			continue
		}
		begun := time.Now()
		x.round(ctx, 1)
		if x.unfinished {
			wait = retryRetention
		} else { // the fixed cost of a round grows with the log, so a large log gets fewer
			wait = min(max(wait, 4*time.Since(begun)), retryRetention)
		}
	}
}

// round runs one round of Options.SearchIndex, and records and logs the outcome.
// If ctx ends, the round keeps the blocks that are done and returns the cause.
func (x *indexer) round(ctx context.Context, workers int) (interrupted error) {
	x.lastEnd = x.logEnd()
	x.unfinished = true
	select {
	case indexerSlots <- struct{}{}:
		defer func() { <-indexerSlots }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	// x.log is closed before the last round, so each round has its own reader.
	var report skipindex.Report
	log, err := reader.Open(x.path, &reader.Options{FS: x.opts.FS, Logger: x.opts.Logger})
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
		x.opts.Logger.Info("replaced a search index", "log", x.path, "reason", report.Rebuilt)
	}
	x.stats.mu.Lock()
	logged := x.stats.search.Error
	x.stats.search = SearchIndexStats{Records: x.stats.search.Records + report.Added, Error: errorText(err)}
	x.stats.mu.Unlock()
	if err != nil && err.Error() != logged {
		x.opts.Logger.Warn("cannot update the search index; queries read the new records in full", "log", x.path, "error", err)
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
		x.opts.Logger.Info("the search index is incomplete; later writers continue it, or run 'jlq index --search'", "log", x.path)
	}
}
