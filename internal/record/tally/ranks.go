package tally

import (
	"math"
	"math/bits"
	"math/rand/v2"
)

// ranker finds the numbers of given ranks among the blocks of a Stats, without joining the blocks. It counts the
// numbers in ranges of values, so that a search needs a copy of only one range.
type ranker struct {
	blocks [][]float64
	lowest uint64 // the orderedBits of the smallest number
	shift  int    // each range spans 1<<shift consecutive orderedBits
	counts []int  // how many numbers lie in each range
}

// newRanker returns a ranker for n numbers between low and high.
func newRanker(blocks [][]float64, n uint64, low, high float64) *ranker {
	r := &ranker{blocks: blocks, lowest: orderedBits(low)}
	rangeBits := min(bits.Len64(n/8), 16)
	r.shift = max(0, bits.Len64(orderedBits(high)-r.lowest)-rangeBits)
	r.counts = make([]int, r.rangeOf(high)+1)
	for _, block := range blocks {
		for _, v := range block {
			r.counts[r.rangeOf(v)]++
		}
	}
	return r
}

// orderedBits maps numbers to integers in the same order. Both zeros map to the same integer.
func orderedBits(v float64) uint64 {
	const sign = 1 << 63
	b := math.Float64bits(v)
	if b&sign != 0 {
		return -b
	}
	return b | sign
}

func (r *ranker) rangeOf(v float64) int { return int((orderedBits(v) - r.lowest) >> r.shift) }

// nthSmallest returns the number that would have index n after a sort.
func (r *ranker) nthSmallest(n int) float64 {
	wanted := 0
	for ; n >= r.counts[wanted]; wanted++ {
		n -= r.counts[wanted]
	}
	candidates := make([]float64, 0, r.counts[wanted])
	for _, block := range r.blocks {
		for _, v := range block {
			if r.rangeOf(v) == wanted {
				candidates = append(candidates, v)
			}
		}
	}
	return nthSmallest(candidates, n)
}

// nthSmallest returns what values[n] would be after a sort, by Hoare's selection. It reorders values.
func nthSmallest(values []float64, n int) float64 {
	for low, high := 0, len(values)-1; low < high; {
		// With a fixed pivot, numbers that rise and then fall would take quadratic time.
		pivot, i, j := values[low+rand.IntN(high-low+1)], low, high
		for i <= j {
			for values[i] < pivot {
				i++
			}
			for values[j] > pivot {
				j--
			}
			if i <= j {
				values[i], values[j] = values[j], values[i]
				i, j = i+1, j-1
			}
		}
		if j < n {
			low = i
		}
		if n < i {
			high = j
		}
	}
	return values[n]
}
