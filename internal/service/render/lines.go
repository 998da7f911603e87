package render

import (
	"context"
	"math"
	"slices"
	"sort"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Lines maps records to files and line numbers. It is safe for concurrent use, and
// stays correct while a log rolls.
type Lines map[logKey]*logFiles

type logKey struct{ source, partition int }

// logFiles finds the file and line number of each record of one log.
type logFiles struct {
	ctx context.Context
	log *reader.Log

	mu    sync.Mutex
	files []segment.Pair
	// known is the offset up to which the list in the field files is complete.
	known uint64

	named segment.Pair // the segment of the record that was looked up last
	name  string       // the path of that segment's records file, or of its compressed form

	// The remaining fields decide whether the user is warned about the line numbers.
	used          bool // some record has been looked up
	anyCompressed bool // one of those was in a compressed segment
	lost          bool // the segment of one of those had been removed
}

// NewLines returns a map for the records of inputs.
func NewLines(ctx context.Context, inputs []query.Input) Lines {
	lines := Lines{}
	for _, in := range inputs {
		lines[logKey{in.Source, in.ID.Partition}] = newLogFiles(ctx, in)
	}
	return lines
}

func newLogFiles(ctx context.Context, in query.Input) *logFiles {
	f := &logFiles{ctx: ctx, log: in.Log, files: []segment.Pair{{Records: in.Path}}}
	if in.Log != nil && !private.Of(in.Log).Location().Can(store.Segments) {
		f.log = nil // like a stream, it counts as one file
	}
	if f.log != nil {
		f.files = private.Of(f.log).Files()
	}
	if f.log == nil || private.Of(f.log).Local().Plain {
		f.known = math.MaxUint64
	}
	return f
}

// Find returns the file that holds a record, and the record's line in
// that file, counted from 1. A caller that prints them must also report [Lines.Notice].
func (l Lines) Find(rec *query.Record) (file string, line uint64) {
	return l[logKey{rec.Source, rec.ID.Partition}].find(rec.ID.Offset)
}

func (f *logFiles) find(offset uint64) (file string, line uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.used = true
	if offset >= f.known {
		// Knowing the end of the log only saves later reloads. If the end is
		// damaged, the scan reports that when it gets there.
		f.known = offset + 1
		if _, next, err := f.log.Bounds(f.ctx); err == nil {
			f.known = next
		}
		// Trimmed segments stay in the list: their records may have been read already.
		if now := private.Of(f.log).Files(); len(now) > 0 {
			f.files = append(slices.DeleteFunc(f.files, func(p segment.Pair) bool { return p.Base >= now[0].Base }), now...)
		}
	}
	i := sort.Search(len(f.files), func(i int) bool { return f.files[i].Base > offset })
	if i == 0 {
		f.lost = true
		return f.log.Path(), 0 // its segment is no longer part of the log
	}
	if pair := f.files[i-1]; pair != f.named {
		f.named, f.name = pair, pair.Records
		if f.log != nil && !private.Of(f.log).Local().Plain {
			// A segment that has been trimmed keeps its plain name.
			if _, compressed, err := private.Of(f.log).Local().Segments(vfs.OS).StatStored(pair); err == nil && compressed {
				f.name, f.anyCompressed = pair.Compressed(), true
			}
		}
	}
	return f.name, offset - f.named.Base + 1
}
