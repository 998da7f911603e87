package reader

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// leave handles a source that has no record at r.next. It returns nil if the read
// should be retried, and io.EOF at the end of the log.
func (r *Reader) leave() error {
	src := r.lease.src
	switch {
	case r.byLine || !r.log.indexed():
		return io.EOF
	case r.next == r.srcEnd:
		return r.checkJoint(src)
	case r.log.live != nil && r.log.live.Base() == src.Base:
		return r.atLiveEnd()
	case r.srcEnd != math.MaxUint64 || r.bounded:
		return r.gap(src)
	}
	return r.atEnd()
}

// checkJoint leaves a sealed segment after checking its record count against the base
// offset of the next one.
func (r *Reader) checkJoint(src *source) error {
	n, err := src.recount()
	if err != nil {
		return err
	}
	if n > r.srcEnd-src.Base {
		// A roll that was deferred may have left its files behind.
		if left, err := r.leaveMoved(src, src.Base); left || err != nil {
			return err
		}
		err := mismatch("the index has %d records, but the next segment starts after %d", n, r.srcEnd-src.Base)
		r.bad = badRange{set: true, joint: true}
		return r.indexError(src, r.next, err)
	}
	r.leaveSource()
	return nil
}

// gap handles an index that ends before the next segment, or before a high watermark
// that was seen earlier.
func (r *Reader) gap(src *source) error {
	if left, err := r.leaveMoved(src, r.next); left || err != nil {
		return err // the missing data was restored, or the check failed
	}
	if fresh, err := r.log.store.Fresh(src.Handle); err != nil || !fresh {
		return errors.Join(err, r.renew(r.next))
	}
	n, err := src.recount()
	if err != nil {
		return err
	}
	if n > r.next-src.Base {
		r.indexed = min(n, r.srcEnd-src.Base)
		return nil
	}
	err = r.gapError(src, n, r.next)
	if end := min(r.srcEnd, r.limit); end != math.MaxUint64 {
		err = r.lost(err, end-r.next)
	}
	return err
}

// leaveMoved refreshes the layout. It leaves src if offset now belongs to another
// segment, or if the end of this segment has changed.
func (r *Reader) leaveMoved(src *source, offset uint64) (left bool, err error) {
	ly, err := r.log.refresh()
	if err != nil {
		return false, err
	}
	if s, end := ly.find(offset); s == src.slot && end == r.srcEnd {
		return false, nil
	}
	r.leaveSource()
	return true, nil
}

// lost extends an error about a short index to all the records it lacks, so that
// they can be skipped.
func (r *Reader) lost(err error, records uint64) error {
	e, corrupt := errors.AsType[*segment.CorruptError](err)
	if corrupt {
		e.Records = records
	}
	if corrupt || isMissingSegment(err) {
		r.bad = badRange{set: true, records: records}
	}
	return err
}

// gapError distinguishes a missing segment from a truncated index. If the n indexed
// records fill the records file, src is intact and the next segment is missing. offset
// is the first unavailable record.
func (r *Reader) gapError(src *source, n, offset uint64) error {
	size, err := src.size()
	if err != nil {
		return err
	}
	var end int64
	if n > 0 {
		if end, err = index.Entry(src.Idx, n); err != nil {
			return r.indexError(src, offset, err)
		}
	}
	if n > 0 && end == size && r.srcEnd != math.MaxUint64 {
		return r.log.missingSegment(src.Base + n)
	}
	switch {
	case src.Idx == nil && r.srcEnd != math.MaxUint64:
		return r.indexError(src, offset, mismatch("the index file is missing; expected %d records because the next segment starts at offset %d", r.srcEnd-src.Base, r.srcEnd))
	case r.srcEnd != math.MaxUint64:
		return r.indexError(src, offset, mismatch("the index is truncated: it has %d of %d records; the next segment starts at offset %d", n, r.srcEnd-src.Base, r.srcEnd))
	}
	return r.indexError(src, offset, mismatch("the index is truncated"))
}

// atLiveEnd distinguishes the end of the log from an offset past it.
func (r *Reader) atLiveEnd() error {
	next := r.log.live.Next()
	switch {
	case r.next == next:
		return io.EOF
	case r.next > next:
		_, err := r.log.beyond(r.next)
		return err
	}
	return nil
}

// atEnd checks whether another process has published more records or segments.
func (r *Reader) atEnd() error {
	_, next, err := r.log.watermark()
	if moved := r.checkFiles(r.next != next); moved != nil {
		return moved
	}
	switch {
	case err != nil:
		return err
	case r.next == next:
		r.makeRoom()
		return cmp.Or(r.log.truncated(), io.EOF)
	case r.next > next:
		_, err = r.log.beyond(r.next)
	}
	r.leaveSource()
	return err
}

// compareNames warns, once per open sealed segment, if its record count disagrees
// with the base of the next segment. A point read would not notice that. Valid
// records are still read.
func (r *Reader) compareNames(src *source) error {
	if r.srcEnd == math.MaxUint64 || src.compared.Load() {
		return nil
	}
	n, err := src.recount()
	if err != nil {
		return err
	}
	want := r.srcEnd - src.Base
	if n != want {
		// A roll that was deferred may have left its files behind.
		if left, err := r.leaveMoved(src, src.Base); left || err != nil {
			return err
		}
	}
	if src.compared.Swap(true) {
		return nil
	}
	if n == want {
		return r.compareSize(src, n)
	}
	if n < want && isMissingSegment(r.gapError(src, n, src.Base+n)) {
		return nil // the index is complete, but a later segment is missing
	}
	r.log.log.Warn("index record count does not match the segment file names; reading only records that pass validation",
		"path", src.Index, "reason", fmt.Sprintf("the index has %s, but the next segment starts after %s", segment.Plural(n, "record"), segment.Plural(want, "record")))
	return nil
}

// compareSize warns if a sealed segment of n records does not end where its index says.
// After an edit, the entries of some records can match other lines by chance.
func (r *Reader) compareSize(src *source, n uint64) error {
	if n == 0 || !r.log.log.Enabled(r.ctx, slog.LevelWarn) {
		return nil
	}
	size, err := src.size()
	if err != nil {
		return err
	}
	// An unreadable entry is reported by the read that needs it.
	if end, err := index.Entry(src.Idx, n); err == nil && end != size {
		r.log.log.Warn("file size does not match the index; offsets may refer to the wrong lines until the segment is repaired", "path", src.Records)
	}
	return nil
}
