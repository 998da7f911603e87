// Package merge interleaves the records of several inputs by time.
package merge

import (
	"io"
	"math"
	"math/bits"
	"slices"
	"time"
)

// ByTime merges inputs 0 to n-1. It always emits the input whose current record is
// the oldest, or the newest if reverse is set, so each input keeps its own order.
// Ties go to the lowest input, or to the highest in reverse.
//
// advance moves an input to its next record and returns [io.EOF] after the last.
// It stores the record's time in *at. For a record without a timestamp it leaves
// *at unchanged, so that the record follows its predecessor. at is nil once only
// one input remains.
//
// ByTime returns the first other error of advance or emit.
func ByTime(n int, reverse bool, advance func(input int, at *time.Time) error, emit func(input int) error) error {
	times := make([]time.Time, n)
	var invert uint64
	if reverse {
		invert = math.MaxUint64
	}
	keyOf := func(i int) key {
		const signBit = 1 << 63
		high := uint64(times[i].Unix()) ^ signBit // Negative seconds thus sort first.
		low := uint64(times[i].Nanosecond())<<32 | uint64(i)
		return key{high ^ invert, low ^ invert}
	}
	heap := make([]key, 0, n)
	for i := range n {
		if err := advance(i, &times[i]); err == nil {
			heap = append(heap, keyOf(i))
		} else if err != io.EOF {
			return err
		}
	}
	slices.SortFunc(heap, func(a, b key) int { return b.below(a) - a.below(b) }) // a sorted slice is a heap

	for len(heap) > 0 {
		top, last := int(uint32(heap[0].low^invert)), len(heap)-1
		if err := emit(top); err != nil {
			return err
		}
		at := &times[top]
		if last == 0 {
			at = nil
		}
		switch err := advance(top, at); err {
		case nil:
			heap[0] = keyOf(top)
		case io.EOF:
			heap[0], heap = heap[last], heap[:last]
		default:
			return err
		}
		for parent, child := 0, 1; child < len(heap); parent, child = child, 2*child+1 {
			if child+1 < len(heap) {
				child += heap[child+1].below(heap[child])
			}
			if heap[parent].below(heap[child]) == 1 {
				break
			}
			heap[parent], heap[child] = heap[child], heap[parent]
		}
	}
	return nil
}

// key is a 128-bit number that orders the inputs: the seconds of the current record, its nanoseconds, and the number
// of the input. A reverse merge inverts every bit.
type key struct{ high, low uint64 }

// below returns 1 if k is less than other, and otherwise 0. It has no branch, because a processor cannot predict which
// input comes next.
func (k key) below(other key) int {
	_, borrow := bits.Sub64(k.low, other.low, 0)
	_, borrow = bits.Sub64(k.high, other.high, borrow)
	return int(borrow)
}
