package main

import (
	"context"
	"slices"
	"sort"
	"sync"

	"example.com/jlq/internal/segment"
	"example.com/jlq/reader"
)

// lineFinder maps the offsets of one log to files and line numbers. It is safe
// for concurrent use, and stays correct while the log rolls.
type lineFinder struct {
	ctx context.Context
	log *reader.Log

	mu    sync.Mutex
	files []segment.Pair
	known uint64 // files covers every offset below this one
}

func newLineFinder(ctx context.Context, log *reader.Log) *lineFinder {
	f := &lineFinder{ctx: ctx, log: log, files: log.Files()}
	if log.Place().Bare {
		f.known = unbounded
	}
	return f
}

// find returns the file that holds a record of the log, and the record's line in
// that file, counted from 1.
func (f *lineFinder) find(offset uint64) (file string, line uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if offset >= f.known {
		// Knowing the end of the log only saves later reloads. If the end is
		// damaged, the scan reports that when it gets there.
		f.known = offset + 1
		if _, next, err := f.log.Bounds(f.ctx); err == nil {
			f.known = next
		}
		// Trimmed segments stay in the list: their records may have been read already.
		if now := f.log.Files(); len(now) > 0 {
			f.files = append(slices.DeleteFunc(f.files, func(p segment.Pair) bool { return p.Base >= now[0].Base }), now...)
		}
	}
	i := sort.Search(len(f.files), func(i int) bool { return f.files[i].Base > offset })
	if i == 0 {
		return f.log.Path(), 0 // its segment is no longer part of the log
	}
	return f.files[i-1].Records, offset - f.files[i-1].Base + 1
}

// lineFinders returns a finder for each visible partition.
func (v *topicView) lineFinders() (map[int]*lineFinder, error) {
	finders := map[int]*lineFinder{}
	for _, i := range v.meta.Consumed() {
		log, err := v.log(i)
		if err != nil {
			return nil, err
		}
		finders[i] = newLineFinder(v.ctx, log)
	}
	return finders, nil
}
