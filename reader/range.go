package reader

import (
	"cmp"
	"io"
	"iter"
	"math"

	"example.com/jlq/internal/base/private"
)

// Records yields the records from offset from up to the high watermark (the offset of the next append) at the start
// of the iteration. from may be [Earliest] or the high watermark. Any other offset
// that the log does not hold yields a partition.RangeError. The sequence can be
// reused.
func (l *Log) Records(from uint64) iter.Seq2[Record, error] {
	return l.sequence(from, math.MaxUint64, false)
}

// Range yields the records of [from, to) that exist at the start of the iteration.
// Offsets outside the log are ignored, as are records that are trimmed before the
// first one is read.
func (l *Log) Range(from, to uint64) iter.Seq2[Record, error] {
	return l.sequence(from, to, true)
}

// sequence yields the records of [from, to). With clamp, offsets outside the log are ignored instead of being an error.
func (l *Log) sequence(from, to uint64, clamp bool) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r := l.borrowRange(from, clamp)
		defer r.recycle()
		if c, ok := r.cursor.(*partitionCursor); ok && c.boundPage(to) {
			r.records(nil, yield)
			return
		}
		r.records(r.bound(to), yield)
	}
}

// records yields the records up to the limit of the read. If err, the result of setting that limit,
// is not nil, records yields only the error, or nothing for io.EOF.
func (r *Reader) records(err error, yield func(Record, error) bool) {
	for err == nil {
		if !r.yieldBlock(yield) {
			return
		}
		if err = r.fill(); err != nil {
			err = r.skipOrFail(err)
		}
	}
	if err != io.EOF {
		yield(Record{}, err)
	}
}

// yieldBlock yields the rest of the block. It keeps the loop state in local variables
// and updates the Reader once, which saves a third of the cost of a short record.
func (r *Reader) yieldBlock(yield func(Record, error) bool) bool {
	b, first := &r.block, r.i
	if first >= b.n {
		return true
	}
	buf, at, offset := b.buf, b.at, r.next
	start := b.positions[first]
	for i, next := range b.positions[first+1 : b.n+1] {
		r.poisonLine(first + i - 1)
		end := next - 1 - at
		if !yield(Record{offset, start, buf[start-at : end : end]}, nil) {
			return false
		}
		offset += r.step
		start = next
	}
	r.i, r.next = b.n, offset
	return true
}

// startAt sets the offset of the next record, which may be Earliest.
func (r *Reader) startAt(from uint64) {
	r.next, r.floating = from, r.clamp
	if from == Earliest {
		r.next, r.floating = 0, true
	}
}

// borrowRange returns a pooled Reader for a scan from offset from, which the caller must recycle.
// With clamp, offsets outside the log are ignored instead of being an error.
func (l *Log) borrowRange(from uint64, clamp bool) *Reader {
	r := l.source.newReader(forScan)
	r.clamp = clamp
	r.startAt(from)
	return r
}

// bound ends the read at offset to or at the current end of the log, whichever is lower. It returns
// io.EOF if the range is empty and the Reader ignores offsets outside the log.
func (r *Reader) bound(to uint64) error {
	if r.clamp && r.next >= to {
		return io.EOF
	}
	if err := r.resolveTail(); err != nil {
		return err
	}
	return r.cursor.limitTo(to)
}

// limitTo ends the read at offset to or at the current end of the log, whichever is lower. If the log has lost records at
// its end, and the requested range extends past that end, the read will end with an error that reports the loss.
func (r *Reader) limitTo(to uint64) error {
	start, next, err := r.log.source.watermark()
	if isMissingSegment(err) {
		next = math.MaxUint64 // The read continues up to the missing segment, and fails there.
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
	r.to, r.limit = to, min(to, next)
	r.bounded = true
	r.lostEnd = nil
	if to > next {
		r.lostEnd = r.log.truncated()
	}
	return nil
}

func (r *Reader) unlimit() {
	r.limit = math.MaxUint64
	r.bounded = false
	r.lostEnd = nil
}

// begin finds the offset at which r starts, if the caller asked for Earliest or used Log.Tail instead of giving an offset.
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

// floatTo moves the Reader forward to start, the first retained offset, if it has read nothing yet and its caller
// accepts a later start, as one that asked for Earliest does.
func (r *Reader) floatTo(start uint64) {
	if r.floating && r.next < start {
		r.next = start
		r.cursor.releaseSegment()
	}
}

// Tail returns a Reader at the n-th record from the end, or at the first record if there are fewer. The end is determined
// when the Reader is first used. If [Log.Uncounted] is true, the file is read backwards and the records have
// [UnknownOffset].
func (l *Log) Tail(n uint64) *Reader {
	r := l.Reader(0)
	r.tail = &n
	return r
}

// resolveTail moves a Reader that Tail has made to its first record. It does nothing after the first success.
func (r *Reader) resolveTail() error {
	if r.tail == nil {
		return nil
	}
	err := r.cursor.seekTail(*r.tail)
	if err == nil {
		r.tail = nil
	}
	return err
}

func (r *Reader) seekTail(n uint64) error {
	start, next, err := r.log.Bounds(r.ctx)
	if err == nil {
		r.next = next - min(n, next-min(start, next))
		r.floating = n > 0
	}
	return err
}

// Backward yields the records below the given offset, last first. An offset past the end of the log, such as
// [UnknownOffset], starts at that end. If a trim removes records that the iteration has yet to reach, it ends with a
// partition.RangeError.
//
// In a plain file, lines that the index does not cover are counted to find their
// offsets. If that means more than 64 MiB and before is UnknownOffset, nothing is
// counted and the records have UnknownOffset.
func (l *Log) Backward(before uint64) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r := l.source.newReader(forBackwardOrBrief)
		defer r.recycle()
		r.recordsBack(r.cursor.startBack(before), yield)
	}
}

// recordsBack yields the preceding records, last first. If err, the result of positioning the
// Reader, is not nil, recordsBack yields only the error, or nothing for io.EOF.
func (r *Reader) recordsBack(err error, yield func(Record, error) bool) {
	for err == nil {
		var rec Record
		if rec, err = r.prev(); err != nil {
			err = r.skipOrFailBack(err)
		} else if !yield(rec, nil) {
			return
		}
	}
	if err != io.EOF {
		yield(Record{}, err)
	}
}

// prev returns the record before r.next and moves back to it. It returns io.EOF at the start of the log.
func (r *Reader) prev() (Record, error) {
	r.poisonLine(r.i)
	if r.i == 0 {
		if err := r.fillBack(); err != nil {
			return Record{}, err
		}
	}
	r.i--
	r.next -= r.step
	return Record{r.next, r.block.positions[r.i], r.block.data(r.i)}, nil
}

func (r *Reader) startBack(before uint64) error {
	start, next, err := r.log.source.watermark()
	r.first, r.next = start, min(before, next)
	if err == nil && before > next {
		err = r.log.reportEnd(r.log.truncated())
	}
	return err
}

// fillBack reads the block that ends before r.next.
func (r *Reader) fillBack() error {
	r.endBlock()
	r.bad = badRange{}
	err := r.cursor.backward()
	if err == io.EOF && r.first < r.next && r.first < private.Of(r.log).KnownStart() {
		return r.log.rangeError(r.first) // The log starts here only because a trim has overtaken the read.
	}
	if err == nil {
		r.i = r.block.n
		r.noteBlock(r.next - uint64(r.block.n))
	}
	return err
}
