package sample

import (
	"math"
	"math/rand/v2"
)

// Reservoir selects a uniform sample of n elements from a sequence of unknown
// length. Call Slot once for each element.
type Reservoir struct {
	n    uint64
	seen uint64
	next uint64  // the index of the next element to select, once the reservoir is full
	w    float64 // the variable W of algorithm L (Li, 1994), which determines the gaps between selections
	rng  *rand.Rand
}

// NewReservoir returns a reservoir of size n, which must be at least 1.
func NewReservoir(n, seed uint64) *Reservoir {
	return &Reservoir{n: n, w: 1, rng: random(seed)}
}

// Slot reports whether the next element is selected. If so, it replaces the
// element in slot i.
func (r *Reservoir) Slot() (i int, taken bool) {
	at := r.seen
	r.seen++
	if at < r.n {
		if r.seen == r.n {
			r.skip(at)
		}
		return int(at), true
	}
	if at != r.next {
		return 0, false
	}
	r.skip(at)
	return int(r.rng.Uint64N(r.n)), true
}

// skip draws the index of the next selected element after at.
func (r *Reservoir) skip(at uint64) {
	r.w *= math.Exp(math.Log(r.open()) / float64(r.n))
	gap := math.Floor(math.Log(r.open()) / math.Log1p(-r.w))
	if !(gap < math.MaxInt64) { // also catches NaN, after w underflows
		r.next = math.MaxUint64
		return
	}
	r.next = at + 1 + uint64(gap)
}

// open returns a random number in the open interval (0, 1).
func (r *Reservoir) open() float64 {
	for {
		if u := r.rng.Float64(); u > 0 {
			return u
		}
	}
}

// Seen returns the number of elements so far.
func (r *Reservoir) Seen() uint64 { return r.seen }
