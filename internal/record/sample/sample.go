// Package sample selects offsets uniformly at random without reading records. It
// offers fixed-size samples of a range, Bernoulli sampling and reservoir
// sampling.
//
// The same seed and range give the same offsets on every machine and in every
// version. Tests pin the results.
package sample

import (
	"iter"
	"math/rand/v2"
	"slices"
)

const (
	// A sample of at least 1/dense of a range visits every offset, which is cheaper
	// than drawing and sorting.
	dense = 4
	// maxDrawn bounds memory. A larger sample also visits every offset.
	maxDrawn = 16 << 20
)

// Distinct yields a uniform sample of n distinct offsets in [from, to), in
// increasing order, or the whole range if it is smaller. Unless n is very large,
// the time depends only on n. It uses up to 8 bytes per offset, and at most 128
// MiB.
func Distinct(from, to, n, seed uint64) iter.Seq[uint64] {
	size := max(to, from) - from
	n = min(n, size)
	return func(yield func(uint64) bool) {
		rng := random(seed)
		if n >= size/dense || n > maxDrawn {
			// Select each offset with the probability that gives exactly n.
			for at, left := uint64(0), n; left > 0; at++ {
				if rng.Uint64N(size-at) >= left {
					continue
				}
				if left--; !yield(from + at) {
					return
				}
			}
			return
		}
		// Redrawing duplicates is equivalent to rejection sampling.
		chosen := make([]uint64, 0, n)
		for uint64(len(chosen)) < n {
			for range n - uint64(len(chosen)) {
				chosen = append(chosen, from+rng.Uint64N(size))
			}
			slices.Sort(chosen)
			chosen = slices.Compact(chosen)
		}
		slices.Values(chosen)(yield)
	}
}

// Shuffle puts offsets in a random order.
func Shuffle[T any](chosen []T, seed uint64) {
	rng := random(seed ^ 0x9e3779b97f4a7c15) // independent of the sample with the same seed
	rng.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
}

func random(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }
