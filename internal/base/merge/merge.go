// Package merge interleaves the records of several inputs by time.
package merge

import (
	"io"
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
	compare := func(a, b int) int {
		if reverse {
			a, b = b, a
		}
		if c := times[a].Compare(times[b]); c != 0 {
			return c
		}
		return a - b
	}
	heap := make([]int, 0, n)
	for i := range n {
		if err := advance(i, &times[i]); err == nil {
			heap = append(heap, i)
		} else if err != io.EOF {
			return err
		}
	}
	slices.SortFunc(heap, compare) // a sorted slice is a heap

	for len(heap) > 0 {
		top, last := heap[0], len(heap)-1
		if err := emit(top); err != nil {
			return err
		}
		at := &times[top]
		if last == 0 {
			at = nil
		}
		if err := advance(top, at); err == io.EOF {
			heap[0], heap = heap[last], heap[:last]
		} else if err != nil {
			return err
		}
		for parent, child := 0, 1; child < len(heap); parent, child = child, 2*child+1 {
			if child+1 < len(heap) && compare(heap[child+1], heap[child]) < 0 {
				child++
			}
			if compare(heap[parent], heap[child]) < 0 {
				break
			}
			heap[parent], heap[child] = heap[child], heap[parent]
		}
	}
	return nil
}
