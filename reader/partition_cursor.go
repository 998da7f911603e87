package reader

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"sync"
)

// partitionCursor reads the segments of a partition one after another.
type partitionCursor struct {
	fileCursor
	source     *partitionSource
	idle       idleChecks
	lastRecord lastRecord
	paging     paging
}

var partitionCursors sync.Pool

func (l *partitionSource) newReader(p purpose) *Reader {
	r := newCursor[partitionCursor](&partitionCursors, p)
	r.init(&l.fileSource, r, &partitionCursors, p)
	r.source = l
	return &r.Reader
}

func (r *partitionCursor) reset() {
	r.fileCursor.reset()
	r.source = nil
	r.idle = idleChecks{}
	r.lastRecord = lastRecord{}
	r.paging.active = false
	if cap(r.paging.buffers.buf) > 4*blockBytes {
		r.paging = paging{} // A large record has made the buffer too big to keep.
	}
}

func (r *partitionCursor) skipped(bool) error {
	if r.bad.boundary {
		r.releaseSegment()
	}
	return nil
}

// mayRead returns io.EOF if the cursor has reached the limit of its read, and an error if the log is
// closed. If the log has lost records before that limit, the error for them replaces io.EOF.
func (r *partitionCursor) mayRead() error {
	if r.next < r.limit {
		return r.log.alive()
	}
	if r.next == UnknownOffset && !r.bounded {
		return r.log.rangeError(r.next)
	}
	r.makeRoom()
	if r.lostEnd != nil {
		return cmp.Or(r.log.reportEnd(r.lostEnd), io.EOF)
	}
	return io.EOF
}

// findSegment opens the segment of offset r.next, unless the cursor is in it already. It returns how
// many records that segment is known to have from there on. If the segment could not be opened, the
// cursor has none afterwards.
func (r *partitionCursor) findSegment() (n uint64, err error) {
	if r.lease.seg == nil {
		if err := r.enterAt(r.next); err != nil || r.lease.seg == nil {
			return 0, err
		}
	}
	if err := r.leaveErased(); err != nil || r.lease.seg == nil {
		return 0, err
	}
	seg := r.lease.seg
	k := r.next - seg.Base
	if k < r.indexed {
		return r.indexed - k, nil
	}
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		// The writer in this process knows of records that the index does not list yet. Count those that it has both
		// written to the file and acknowledged. Written can be briefly ahead of Next, the end of the acknowledged
		// records.
		written := min(w.Written(), w.Next()) - seg.Base
		published := w.Published() - seg.Base
		// Check the base again. If the writer has just rolled, the two numbers may describe its new segment, and the
		// index of seg is complete.
		if w.Base() == seg.Base {
			r.indexed = published
			if k < r.indexed {
				return r.indexed - k, nil
			}
			return written - min(written, k), nil
		}
	}
	count, err := seg.recount()
	r.indexed = min(count, r.segEnd-seg.Base)
	return r.indexed - min(r.indexed, k), err
}

// findSegmentBack opens the segment of the record before r.next, unless the cursor is in it already.
// It returns how many records before r.next one load can take from that segment. If the segment could
// not be opened, the cursor has none afterwards.
func (r *partitionCursor) findSegmentBack() (n uint64, err error) {
	if seg := r.lease.seg; seg == nil || r.next == seg.Base {
		r.releaseSegment()
		if err := r.enterAt(r.next - 1); err != nil || r.lease.seg == nil {
			return 0, err
		}
	}
	if err := r.leaveErased(); err != nil || r.lease.seg == nil {
		return 0, err
	}
	seg := r.lease.seg
	k := r.next - seg.Base
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		r.indexed = min(k, w.Published()-seg.Base)
		if k > r.indexed {
			return k - r.indexed, nil // Only the writer has the positions of these records.
		}
		return k, nil
	}
	if k <= r.indexed {
		return k, nil
	}
	count, err := seg.recount()
	if err != nil {
		return 0, err
	}
	r.indexed = min(count, r.segEnd-seg.Base)
	if k > r.indexed {
		return 0, r.skippableLoss(r.gapError(seg, count, seg.Base+count), k-r.indexed)
	}
	return k, nil
}

// enterAt makes the segment that holds offset the current one. The cursor has no segment after an
// error, nor if the segments changed meanwhile, in which case the caller tries again.
func (r *partitionCursor) enterAt(offset uint64) error {
	slot, end, err := r.files.find(offset)
	if err != nil {
		if ly := r.files.layout.Load(); isMissingSegment(err) && len(ly.slots) > 0 && offset < ly.slots[0].Base {
			r.allowSkipOfMissing(ly.start, offset, ly.slots[0].Base)
		}
		return err
	}
	seg, err := r.files.acquire(slot)
	if err != nil {
		return r.openFailed(slot, offset, err)
	}
	r.hold(seg, end)
	r.idle.onlyAppends = false // The count of records that seg has cached may be older than the notification.
	if err := r.checkSealed(seg); err != nil {
		r.releaseSegment()
		return err
	}
	return nil
}

// openFailed handles the error of opening the segment s, which holds offset. If its file does not exist,
// openFailed rereads the list of segments, and returns nil if the caller should try again. A segment that is still
// listed but has no file, such as a dangling link into cold storage, is reported as missing.
func (r *partitionCursor) openFailed(s *slot, offset uint64, err error) error {
	if !errors.Is(err, fs.ErrNotExist) || r.files.isPlain {
		return err
	}
	if _, err := r.files.reload(nil); err != nil {
		return err
	}
	now, end := r.files.layout.Load().find(offset)
	if now != s {
		return nil // The next attempt uses the new list.
	}
	if _, err := r.files.store.Stat(s.Pair); !errors.Is(err, fs.ErrNotExist) {
		return err // Either the file has reappeared and err is nil, or Stat failed.
	}
	r.allowSkipOfMissing(s.Base, offset, end)
	return r.files.missingSegment(s.Base)
}

// allowSkipOfMissing notes the missing records [base, end), so that the reader can skip them. A forward read can skip them
// only if end is known, that is, not math.MaxUint64. offset is the record that the read wanted.
func (r *partitionCursor) allowSkipOfMissing(base, offset, end uint64) {
	end = min(end, r.limit)
	switch {
	case offset < r.next: // The read goes backwards.
		r.bad = badRange{set: true, records: r.next - base}
	case end != math.MaxUint64:
		r.bad = badRange{set: true, records: end - offset}
	}
}

// makeRoom releases the cursor's segment between blocks if the process has too many open, so that the
// cache can close it. The next block opens it again.
func (r *partitionCursor) makeRoom() {
	if openFiles.overLimit() && !r.purpose.pointRead {
		r.releaseSegment()
	}
}
