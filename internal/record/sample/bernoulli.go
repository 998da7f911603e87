package sample

import (
	"fmt"
	"math"
	"strconv"
)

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
	if p /= scale; err != nil || !(p > 0 && p <= 1) {
		return 0, fmt.Errorf("%q is not a valid fraction; use a value above 0 and at most 1, such as 0.01 or 1%%", text)
	}
	return p, nil
}
