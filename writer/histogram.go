package writer

import (
	"encoding/json"
	"math/bits"
	"slices"
)

// Histogram counts values in power-of-two buckets. It has a fixed size and
// estimates quantiles to within a factor of two. It is not safe for concurrent
// use.
//
// Its JSON form has the keys count, sum, max and buckets. Trailing empty buckets
// are omitted.
type Histogram struct {
	Count   uint64  `json:"count"` // number of values
	Sum     uint64  `json:"sum"`   // exact sum of the values
	Max     uint64  `json:"max"`   // largest value
	Buckets Buckets `json:"buckets"`
}

// Buckets holds the counts of a [Histogram]. Bucket 0 counts zeros. Bucket i
// counts values v with 2^(i-1) ≤ v < 2^i. The last bucket also counts all larger
// values.
type Buckets [64]uint64

// MarshalJSON implements [json.Marshaler].
func (b Buckets) MarshalJSON() ([]byte, error) {
	n := len(b)
	for n > 0 && b[n-1] == 0 {
		n--
	}
	return json.Marshal(b[:n])
}

// observe counts one value.
func (h *Histogram) observe(v uint64) {
	h.Count++
	h.Sum += v
	h.Max = max(h.Max, v)
	h.Buckets[min(uint(bits.Len64(v)), uint(len(h.Buckets)-1))]++
}

// Add merges other into h.
func (h *Histogram) Add(other Histogram) {
	h.Count += other.Count
	h.Sum += other.Sum
	h.Max = max(h.Max, other.Max)
	for i, n := range other.Buckets {
		h.Buckets[i] += n
	}
}

// Mean returns the mean of the values, or 0 if there are none.
func (h Histogram) Mean() float64 {
	if h.Count == 0 {
		return 0
	}
	return float64(h.Sum) / float64(h.Count)
}

// Quantile returns an upper bound for the q-quantile, where 0 ≤ q ≤ 1. The result
// is less than twice the true value and at most Max. It is 0 if there are no
// values.
func (h Histogram) Quantile(q float64) uint64 {
	rank := uint64(q * float64(h.Count))
	below := uint64(0)
	i := slices.IndexFunc(h.Buckets[:], func(n uint64) bool {
		below += n
		return below > rank
	})
	if i < 0 || i == len(h.Buckets)-1 {
		return h.Max
	}
	return min(h.Max, uint64(1)<<i-1)
}
