package reader

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// This file decides whether a partition has lost records at its end. Elsewhere the next
// record or segment reveals a loss, but a truncated log can look like a shorter one. There
// are two kinds of evidence: index entries without records, and a durable watermark in
// partition.json that lies past the end of the index.

// ErrTruncated is matched by the error for a partition whose index ends before the data
// that its writer synced. The number of missing records is unknown, so they cannot be
// skipped. The error also matches partition.ErrIndexMismatch.
var ErrTruncated = errors.New("the log is truncated")

// CheckEnd returns a partition.CorruptError if records are lost after the end that
// [Log.Bounds] returns. Its Offset is that end, and its Records is 0 if their number is
// unknown. CheckEnd ignores Options.Skip. It returns nil for a plain file, on a cluster,
// and in the writer's process.
//
// Every read that reaches the end of the log makes this check. A caller that limits a read
// or computes a count with Bounds must make it itself.
func (l *Log) CheckEnd() error {
	return l.reportEnd(l.checkEnd())
}

// checkEnd is CheckEnd without ViewOptions.LostEnd.
func (l *Log) checkEnd() error {
	files, ok := l.external()
	if !ok {
		return nil
	}
	_, listed, err := files.watermark()
	if err != nil {
		return err
	}
	next, err := files.validEnd(listed)
	if err != nil {
		return err
	}
	if next < listed {
		// Read the first lost record, so that the error is the one that a scan gets.
		r := l.View(l.ctx, ViewOptions{RejectNUL: l.opts.RejectNUL}).borrow()
		defer r.recycle()
		r.next, r.limit = next, listed
		err := r.fill()
		if e, ok := errors.AsType[*segment.CorruptError](err); ok {
			e.Records = listed - e.Offset
		}
		if _, trimmed := errors.AsType[*segment.RangeError](err); ignoreEOF(err) != nil && !trimmed {
			return err
		}
	}
	return l.truncated()
}

// reportEnd passes a loss at the end of the log to ViewOptions.LostEnd, if that is set.
func (l *Log) reportEnd(err error) error {
	e, ok := errors.AsType[*segment.CorruptError](err)
	if !ok || l.lostEnd == nil {
		return err
	}
	return l.lostEnd(damageOf(e))
}

// truncated returns an error that matches ErrTruncated if the index of the last segment
// ends before the durable watermark. The caller has just called watermark, so an intact
// log needs no I/O.
func (l *Log) truncated() error {
	files, ok := l.external()
	if !ok {
		return nil
	}
	s, synced := files.layout.Load().last(), files.synced.Load()
	if s == nil || synced == nil || synced.Base != s.Base || synced.Position == 0 {
		return nil
	}
	if seg := s.seg.Load(); seg != nil && seg.count.Load() > 0 && seg.indexedTo.Load() >= synced.Position {
		return nil
	}
	// A writer advances the watermark after the index, and a repair lowers it. Read both
	// again, the watermark first.
	meta, known, err := files.readMeta()
	if err != nil || !known || meta.Synced.Base != s.Base {
		return err
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return ignoreMissing(err) // trimmed, or reported by the read that needs it
	}
	defer seg.release()
	n, err := seg.recount()
	var end int64
	if err == nil && n > 0 {
		if end, err = index.Entry(seg.Idx, n); err != nil && !isIOError(err) {
			return nil // a garbage entry, which is reported with its record
		}
	}
	if err != nil || end >= meta.Synced.Position {
		return err
	}
	size, err := seg.size()
	if err != nil {
		return err
	}
	path, cause := seg.Index, "the index is incomplete"
	if size < meta.Synced.Position {
		path, cause = seg.Path(), "records are missing"
	} else if seg.Idx == nil {
		cause = "the index is missing"
	}
	return &segment.CorruptError{Path: path, Offset: s.Base + n, Position: end, End: meta.Synced.Position,
		Err: fmt.Errorf("%w: %w: %s; the writer synced %d bytes of this segment, but only %d can be read",
			segment.ErrIndexMismatch, ErrTruncated, cause, meta.Synced.Position, min(end, size))}
}

// orphanAfter returns the error for the first segment after last whose index lists records
// but whose records file is missing, or nil. It does no I/O unless the directory listing,
// files, has an index without records there.
func (l *fileSource) orphanAfter(last segment.Pair, files []segment.Files) (*segment.SegmentAwayError, error) {
	after, _ := segment.FindBase(files, last.Base+1)
	for _, f := range files[after:] {
		if n, err := l.store.OrphanRecords(f, 0); err != nil {
			return nil, err
		} else if n == 0 {
			continue
		}
		// A roll creates the records file before the first entry, but maybe after the listing.
		if _, _, err := l.store.StatStored(f.Pair); !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		info, err := l.store.StatIndex(last)
		if err != nil || f.Base >= last.Base+index.Count(info.Size) { // otherwise its offsets were reused
			return l.missingSegment(f.Base), ignoreMissing(err)
		}
	}
	return nil, nil
}

// skipEnd is CheckEnd with a damage policy, which may be nil.
func (l *Log) skipEnd(skip func(Damage) error) error {
	err := l.CheckEnd()
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Records > 0 && skip != nil {
		return skip(damageOf(e))
	}
	return err
}

func damageOf(e *segment.CorruptError) Damage {
	return Damage{Offset: e.Offset, Records: e.Records, Position: e.Position, End: e.End, Err: e}
}
