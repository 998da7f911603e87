package fieldstats

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// sketchSize is the number of hashes kept. Smaller counts are exact. Larger ones
// have a standard error of 1/sqrt(sketchSize), or 6%.
const sketchSize = 256

// sketch estimates the number of distinct values from their k smallest hashes
// (Bar-Yossef et al., 2002). The result is independent of order and of
// duplicates.
type sketch []uint64

func (s *sketch) add(h uint64) {
	if len(*s) == sketchSize && h >= (*s)[sketchSize-1] {
		return
	}
	if i, found := slices.BinarySearch(*s, h); !found {
		*s = slices.Insert((*s)[:min(len(*s), sketchSize-1)], i, h)
	}
}

// count returns the number of distinct values, which is an estimate unless exact
// is set.
func (s sketch) count() (n uint64, exact bool) {
	if len(s) < sketchSize {
		return uint64(len(s)), true
	}
	share := (float64(s[sketchSize-1]) + 1) / math.MaxUint64
	return uint64(math.Round((sketchSize - 1) / share)), false
}

// Hash returns the hash of a value for estimating the number of distinct values. It has no seed, so
// that estimates are reproducible. Collisions affect only the estimate.
func Hash(d []byte) uint64 {
	const k0, k1 = 0xa0761d6478bd642f, 0xe7037ed1a0b428db
	h := uint64(len(d)) ^ k0
	for ; len(d) >= 8; d = d[8:] {
		h = fold(h^binary.LittleEndian.Uint64(d), k1)
	}
	var rest uint64
	for i, c := range d {
		rest |= uint64(c) << (8 * i)
	}
	return fold(fold(h^rest, k1), k0)
}

func fold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}
