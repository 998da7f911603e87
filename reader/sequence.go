package reader

import (
	"io"
	"iter"
	"math"
)

// Records yields the records from offset from up to the high watermark at the start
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

func (l *Log) sequence(from, to uint64, clamp bool) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r := l.borrowRange(from, clamp)
		defer r.recycle()
		r.records(r.bound(to), yield)
	}
}

// records yields the records within the bounds. err is the result of setting them.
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
