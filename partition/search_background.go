package partition

import (
	"context"
	"errors"
	"runtime"
	"time"

	"example.com/jlq/internal/skipindex"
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

// indexers bounds the memory and CPU use of a process with many partitions. It is separate
// from compressors, so that a long first build does not hold up compression.
var indexers = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// searchState belongs to the search loop, and to Close once that has ended.
type searchState struct {
	mark       searchMark // at the start of the last round, or at Open
	unfinished bool       // the last round failed or was interrupted
}

// searchMark is the end of the log, rounded down to a multiple of skipindex.BlockBytes. The rounding
// lets small appends of many short-lived writers add up to a round.
type searchMark struct {
	base  uint64
	steps int64
}

func (p *Partition) searchMark() searchMark {
	pair := p.store().Pair(p.live.Base())
	info, _ := p.store().StatActive(pair) // an error changes the mark, and the round reports it
	return searchMark{pair.Base, info.Size / skipindex.BlockBytes}
}

// searchDue reports whether a round has work to do. A round reads every sidecar, which
// would otherwise dominate the cost of appending one record to a large log.
func (p *Partition) searchDue() bool {
	if p.search.unfinished || p.searchMark() != p.search.mark {
		return true
	}
	_, err := p.opts.FS.Lstat(p.store().Pair(p.search.mark.base).Search())
	return err != nil
}

// searchLoop applies Options.SearchIndex until Close cancels ctx.
func (p *Partition) searchLoop(ctx context.Context) {
	for wait, first := searchPoll, true; ; first = false {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		if wait = searchPoll; !first && !p.searchDue() {
			continue
		}
		begun := time.Now()
		p.updateSearch(ctx, 1)
		if p.search.unfinished {
			wait = retryRetention
		} else { // the fixed cost of a round grows with the log, so a large log gets fewer
			wait = min(max(wait, 4*time.Since(begun)), retryRetention)
		}
	}
}

// updateSearch runs one round of Options.SearchIndex, and records and logs the outcome.
// If ctx ends, the round keeps the blocks that are done and returns the cause.
func (p *Partition) updateSearch(ctx context.Context, workers int) (interrupted error) {
	p.search = searchState{mark: p.searchMark(), unfinished: true}
	select {
	case indexers <- struct{}{}:
		defer func() { <-indexers }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	// p.log is closed before the last round, so each round has its own reader.
	var report skipindex.Report
	log, err := reader.Open(p.place.Path, &reader.Options{FS: p.opts.FS, Logger: p.opts.Logger})
	if err == nil {
		report, err = skipindex.Update(ctx, log, &skipindex.Options{
			TimeField: skipindex.TimeField(p.opts.FS, log), WholeBlocks: true, Workers: workers, FS: p.opts.FS,
		})
		err = errors.Join(err, log.Close())
	}
	p.search.unfinished = err != nil
	if err != nil && ctx.Err() != nil {
		interrupted, err = err, nil
	}
	if report.Rebuilt != "" {
		p.opts.Logger.Info("replaced a search index", "log", p.place.Path, "reason", report.Rebuilt)
	}
	r := &p.retention
	r.mu.Lock()
	logged := r.search.Error
	r.search = SearchIndexStats{Records: r.search.Records + report.Added, Error: errorText(err)}
	r.mu.Unlock()
	if err != nil && err.Error() != logged {
		p.opts.Logger.Warn("cannot update the search index; queries read the new records in full", "log", p.place.Path, "error", err)
	}
	return interrupted
}

// finishSearch indexes the records that remain at Close, for up to searchAtClose. It runs
// after the writer's lock is released, so it delays neither the last sync nor the next writer.
func (p *Partition) finishSearch() {
	if !p.opts.SearchIndex || p.Writer() == nil || !p.searchDue() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), searchAtClose)
	defer cancel()
	if p.updateSearch(ctx, 2) != nil {
		p.opts.Logger.Info("the search index is incomplete; later writers continue it, or run 'jlq index --search'", "log", p.place.Path)
	}
}
