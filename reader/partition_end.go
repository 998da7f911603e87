package reader

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
)

// atSegmentEnd handles a segment that has no record at r.next. It returns nil if the read should
// be retried, and io.EOF at the end of the log.
func (r *partitionCursor) atSegmentEnd() error {
	seg := r.lease.seg
	switch {
	case r.next == r.segEnd:
		return r.leaveSealed(seg)
	case r.log.live != nil && r.log.live.Base() == seg.Base:
		switch next := r.log.live.Next(); {
		case r.next == next:
			return io.EOF
		case r.next > next:
			_, err := r.log.checkPastEnd(r.next)
			return err
		}
		return nil
	case r.segEnd != math.MaxUint64 || r.bounded:
		return r.gap(seg)
	}
	return r.atEnd()
}

// leaveSealed releases a sealed segment that was read to its end. It fails if the index has more
// records than the base offset of the next segment allows.
func (r *partitionCursor) leaveSealed(seg *openSegment) error {
	n, err := seg.recount()
	if err != nil {
		return err
	}
	if n > r.segEnd-seg.Base {
		// The next segment may be only the empty files of an abandoned roll. Listing the segments again omits those
		// files, which moves the end of seg.
		if left, err := r.releaseIfMoved(seg, seg.Base); left || err != nil {
			return err
		}
		err := mismatch("the index has %d records, but the next segment starts after %d", n, r.segEnd-seg.Base)
		r.bad = badRange{set: true, boundary: true}
		return r.indexError(seg, r.next, err)
	}
	r.releaseSegment()
	return nil
}

// gap handles an index that ends too early: before the next segment, or before an end of the log that was seen
// earlier. It returns nil if the records have appeared meanwhile, and otherwise the error for their loss.
func (r *partitionCursor) gap(seg *openSegment) error {
	if left, err := r.releaseIfMoved(seg, r.next); left || err != nil {
		return err // If err is nil, the segments have changed, as after a restore, and the caller tries again.
	}
	if fresh, err := r.files.store.Fresh(seg.Handle); err != nil || !fresh {
		return errors.Join(err, r.reopen(r.next, nil))
	}
	n, err := seg.recount()
	if err != nil {
		return err
	}
	if n > r.next-seg.Base {
		r.indexed = min(n, r.segEnd-seg.Base)
		return nil
	}
	err = r.gapError(seg, n, r.next)
	if end := min(r.segEnd, r.limit); end != math.MaxUint64 {
		err = r.skippableLoss(err, end-r.next)
	}
	return err
}

// releaseIfMoved rereads the list of segments. It releases seg and returns true if offset now belongs
// to another segment, or if the end of seg has changed.
func (r *partitionCursor) releaseIfMoved(seg *openSegment, offset uint64) (left bool, err error) {
	ly, err := r.files.reload(nil)
	if err != nil {
		return false, err
	}
	if s, end := ly.find(offset); s == seg.slot && end == r.segEnd {
		return false, nil
	}
	r.releaseSegment()
	return true, nil
}

// skippableLoss returns err, which reports a short index or a missing segment, and lets [Reader.Skip] move past the
// given number of lost records.
func (r *partitionCursor) skippableLoss(err error, records uint64) error {
	e, corrupt := errors.AsType[*segment.CorruptError](err)
	if corrupt {
		e.Records = records
	}
	if corrupt || isMissingSegment(err) {
		r.bad = badRange{set: true, records: records}
	}
	return err
}

// gapError returns the error for a segment whose index ends too early, after n records. offset is the
// first unavailable record. If those n records fill the records file, seg is intact and the next segment
// is missing. Otherwise the index is missing or truncated.
func (r *partitionCursor) gapError(seg *openSegment, n, offset uint64) error {
	size, err := seg.size()
	if err != nil {
		return err
	}
	var end int64
	if n > 0 {
		if end, err = index.Entry(seg.Idx, n); err != nil {
			return r.indexError(seg, offset, err)
		}
	}
	if n > 0 && end == size && r.segEnd != math.MaxUint64 {
		return r.files.missingSegment(seg.Base + n)
	}
	switch {
	case seg.Underived != nil:
		return seg.Underived
	case seg.Idx == nil && size > 0:
		return r.indexError(seg, offset, segment.ErrNoIndex)
	case seg.Idx == nil || seg.Derived != nil:
		return seg.corrupt(offset, end, size, mismatch("the file is truncated after %s", human.Count(n, "record")))
	case r.segEnd != math.MaxUint64:
		return r.indexError(seg, offset, mismatch("the index is truncated: it has %d of %d records; the next segment starts at offset %d", n, r.segEnd-seg.Base, r.segEnd))
	}
	return r.indexError(seg, offset, mismatch("the index is truncated"))
}

// atEnd handles the end of the last known segment. It returns nil if another process has since published
// more records or segments, and io.EOF if the log really ends here.
func (r *partitionCursor) atEnd() error {
	_, next, err := r.source.watermark()
	if r.next != next {
		r.idle.missing = time.Time{}
	} else if gone := r.checkFiles(); gone != nil {
		return gone
	}
	switch {
	case err != nil:
		return err
	case r.next == next:
		r.makeRoom()
		return cmp.Or(r.log.truncated(), io.EOF)
	case r.next > next:
		_, err = r.log.checkPastEnd(r.next)
	}
	r.releaseSegment()
	return err
}

// idleChecks is the state of a cursor that waits at the end of a log, and checks now and then that its files still exist.
type idleChecks struct {
	checked time.Time // when the files were last checked; zero before the first wait
	missing time.Time // since when the cursor's segment has been missing, or zero

	onlyAppends bool   // nothing but writes to an index ended the last wait of a follower
	wokenAt     uint64 // the cursor's offset at that time
}

// caughtUp reports whether a follower has read the appends that woke it, and may wait again without examining the
// files. It has counted the index since it woke, so a later append or roll raises a new notification. It still examines
// the files once a second.
func (r *partitionCursor) caughtUp() bool {
	seg, idle := r.lease.seg, &r.idle
	return idle.onlyAppends && seg != nil && r.segEnd == math.MaxUint64 &&
		r.next > idle.wokenAt && r.next == seg.Base+r.indexed && time.Since(idle.checked) < time.Second
}

// missingFor is how long the active segment may be missing, as it is while an editor saves it.
const missingFor = 3 * time.Second

// checkFiles returns an error if the partition was removed, emptied or cut short while the reader was at its end,
// because the open files would never grow. It checks at most once a second.
func (r *partitionCursor) checkFiles() error {
	l, seg, idle := r.files, r.lease.seg, &r.idle
	if idle.checked.IsZero() {
		idle.checked = time.Now()
	}
	if l.live != nil || time.Since(idle.checked) < time.Second {
		return nil
	}
	if _, _, err := l.store.StatStored(seg.Pair); errors.Is(err, fs.ErrNotExist) {
		if _, err := l.opts.FS.Stat(l.path); err != nil {
			return err
		}
		if idle.missing.IsZero() {
			idle.missing = time.Now()
		}
		if time.Since(idle.missing) >= missingFor {
			return l.missingSegment(seg.Base)
		}
	} else {
		idle.missing = time.Time{}
	}
	// Check whether the records file is shorter than its index says; I/O errors are left to the next read. The index
	// is read first, because a writer extends it last, so a concurrent append cannot look like a truncation.
	end, indexErr := seg.indexEnd()
	if size, err := seg.size(); err == nil && indexErr == nil && size < end {
		defer r.releaseSegment() // The next read looks the file up again, in case a repair or an editor replaces it.
		return seg.corrupt(r.next, size, end, mismatch("the file was truncated to %d bytes, but its index ends at %d", size, end))
	}
	idle.checked = time.Now()
	return nil
}
