// Package sample selects offsets uniformly at random without reading records. It
// offers fixed-size samples of a range, Bernoulli sampling and reservoir
// sampling.
//
// The same seed and range give the same offsets on every machine and in every
// version. Tests pin the results.
package sample

import (
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
)

const (
	// dense selects the algorithm. A sample of at least 1/dense of a range is taken by visiting
	// every offset, which is then cheaper than drawing offsets and sorting them.
	dense = 4
	// maxDrawn is the most offsets that are drawn and sorted in memory. A larger sample is taken by
	// visiting every offset.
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
				left--
				if !yield(from + at) {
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

// Shuffle puts the elements of chosen in a random order that seed determines.
func Shuffle[T any](chosen []T, seed uint64) {
	rng := random(seed ^ 0x9e3779b97f4a7c15) // independent of the sample with the same seed
	rng.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
}

func random(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

// Share is a Bernoulli sampler. Each decision depends only on the seed and the
// offset, so a longer log or a subrange selects the same records.
type Share struct {
	seed  uint64
	below uint64 // offsets with a lower hash are selected
	all   bool
}

// NewShare returns a Share that selects each offset with probability p, from 0 to
// 1.
func NewShare(p float64, seed uint64) Share {
	return Share{seed: mix(seed), below: uint64(math.Ldexp(min(p, 1-1e-16), 64)), all: p >= 1}
}

// Takes reports whether offset is in the sample.
func (s Share) Takes(offset uint64) bool {
	return s.all || mix(offset^s.seed) < s.below
}

// mix is the last step of SplitMix64: each bit of its result depends on all of x.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// ParseProbability parses a probability such as 0.01, 1% or 1e-3.
func ParseProbability(text string) (float64, error) {
	digits, scale := text, 1.0
	if n := len(text) - 1; n > 0 && text[n] == '%' {
		digits, scale = text[:n], 100
	}
	p, err := strconv.ParseFloat(digits, 64)
	p /= scale
	if err != nil || !(p > 0 && p <= 1) {
		return 0, fmt.Errorf("%q is not a valid fraction; use a value above 0 and at most 1, such as 0.01 or 1%%", text)
	}
	return p, nil
}
