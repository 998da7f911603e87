package render

import (
	"context"
	"math"
	"slices"
	"sort"
	"sync"

	"example.com/jlq/internal/segment"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// LineFinder maps the offsets of one log to files and line numbers. It is safe
// for concurrent use, and stays correct while the log rolls.
type LineFinder struct {
	ctx context.Context
	log *reader.Log

	mu    sync.Mutex
	files []segment.Pair
	known uint64 // files covers every offset below this one
}

// LineFinders returns a finder for each input, by partition number.
func LineFinders(ctx context.Context, inputs []query.Input) map[int]*LineFinder {
	finders := map[int]*LineFinder{}
	for _, in := range inputs {
		f := &LineFinder{ctx: ctx, log: in.Log, files: in.Log.Files()}
		if in.Log.Place().Bare {
			f.known = math.MaxUint64
		}
		finders[in.ID.Partition] = f
	}
	return finders
}

// Find returns the file that holds a record of the log, and the record's line in
// that file, counted from 1.
func (f *LineFinder) Find(offset uint64) (file string, line uint64) {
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
