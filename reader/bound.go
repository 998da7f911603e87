package reader

import (
	"cmp"
	"io"
	"math"
)

// startAt sets the offset of the next record, which may be Earliest.
func (r *Reader) startAt(from uint64) {
	r.next, r.floating = from, r.clamp
	if from == Earliest {
		r.next, r.floating = 0, true
	}
}

// borrowRange returns a pooled Reader for a scan. With clamp, offsets outside the
// log are ignored instead of being an error.
func (l *Log) borrowRange(from uint64, clamp bool) *Reader {
	r := l.borrow()
	r.clamp, r.ranging = clamp, true
	r.startAt(from)
	return r
}

// bound ends the read at offset to or at the current high watermark, whichever is
// lower. It returns io.EOF for an empty clamped range.
func (r *Reader) bound(to uint64) error {
	if r.clamp && r.next >= to {
		return io.EOF
	}
	if err := r.resolveTail(); err != nil {
		return err
	}
	return r.cursor.limitTo(to)
}

func (r *Reader) limitTo(to uint64) error {
	start, next, err := r.log.source.watermark()
	if isMissingSegment(err) {
		next = math.MaxUint64 // read up to the missing segment, then fail
	} else if err != nil {
		return err
	}
	r.floatTo(start)
	if r.clamp {
		r.next = min(r.next, next)
	}
	if r.next > next {
		if next, err = r.log.checkPastEnd(r.next); err != nil {
			return cmp.Or(r.log.truncated(), err)
		}
	}
	r.to, r.limit, r.bounded, r.lostEnd = to, min(to, next), true, nil
	if to > next {
		r.lostEnd = r.log.truncated()
	}
	return nil
}

func (r *Reader) unlimit() { r.limit, r.bounded, r.lostEnd = math.MaxUint64, false, nil }

// begin resolves a start that is relative to either end of the log.
func (r *Reader) begin() error {
	if r.tail == nil && r.floating && !r.bounded {
		return r.cursor.floatToStart()
	}
	return r.resolveTail()
}

func (r *Reader) floatToStart() error {
	start, _, err := r.log.source.watermark()
	if err != nil && !isMissingSegment(err) {
		return err
	}
	r.floatTo(start)
	return nil
}

// floatTo moves a floating reader forward to the start of the log.
func (r *Reader) floatTo(start uint64) {
	if r.floating && r.next < start {
		r.next = start
		r.cursor.releaseSegment()
	}
}
