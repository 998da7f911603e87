package skipindex

import (
	"bytes"
	"errors"
	"io"
	"math"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// recordsFile is a segment or a plain file.
type recordsFile struct {
	segment.Pair
	store segment.Set
	next  uint64 // base of the next segment, or noNext
}

const noNext = math.MaxUint64

var errNoSegments = errors.New("a log on a cluster cannot have a search index")

// filesOf lists the current records files of a log.
func filesOf(fsys vfs.FS, log *reader.Log) ([]recordsFile, error) {
	if loc := private.Of(log).Location(); !loc.Can(store.Segments) {
		return nil, loc.Error("index", errNoSegments)
	}
	if err := log.Refresh(); err != nil {
		return nil, err
	}
	pairs := private.Of(log).Files()
	files := make([]recordsFile, len(pairs))
	for i, pair := range pairs {
		if files[i] = (recordsFile{pair, private.Of(log).Place().Segments(fsys), noNext}); i > 0 {
			files[i-1].next = pair.Base
		}
	}
	return files, nil
}

// published returns the position up to which h may be indexed. A writer can still roll
// back the lines that are not in the offset index of a segment.
func (r *recordsFile) published(h *segment.Handle) (int64, error) {
	if r.store.Place.Bare {
		return h.RecInfo.Size, nil
	}
	n, err := h.Published()
	if err != nil || n == 0 {
		return 0, err
	}
	end, err := index.Entry(h.Idx, n)
	return min(end, h.RecInfo.Size), err
}

// linesAfter returns the size of the published whole lines after a position.
func (r *recordsFile) linesAfter(position int64) (_ int64, err error) {
	h, err := r.store.Open(r.Pair)
	if err != nil {
		return 0, unlessMissing(err) // it may have been trimmed
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	end, err := r.published(h)
	for buf := make([]byte, 4096); err == nil && end > position; {
		part := buf[:min(int64(len(buf)), end-position)]
		end -= int64(len(part))
		if _, err = h.Rec.ReadAt(part, end); err == nil || err == io.EOF {
			if i := bytes.LastIndexByte(part, '\n'); i >= 0 {
				return end + int64(i) + 1 - position, nil
			}
		}
	}
	return 0, err
}
