package tally

import (
	"hash/maphash"
	"math"
	"math/bits"
	"runtime"
	"slices"

	"example.com/jlq/internal/record/fieldstats"
)

// Distinct values are counted by adaptive sampling (Flajolet, 1990). Each group keeps the fingerprints of its values,
// up to a limit called the quota. Beyond that, it keeps only those whose hash starts with a number of zero bits, the
// fewest that make them fit.
//
// A group claims room for as many values as it has seen, but at most the quota. Whenever the claims of all groups
// exceed the table's budget, the quota is halved, so small groups stay exact. Claims only grow as records are added, so
// neither the quota nor the samples depend on the order of the records.
//
// The sketch of package fieldstats is not used, because its sorted slice is too slow for millions of values.

const (
	// valueCost is the most bytes that a set needs for a value. A slot has 12 bytes, and at least 3/8 of the
	// slots are in use.
	valueCost = 32
	// setBytes estimates the memory of an empty set.
	setBytes = 64
	// minQuota is the fewest distinct values that a group may be limited to. A table that needs a lower limit fails as
	// if it had exceeded Options.MaxBytes.
	minQuota = 4
)

// fingerprint identifies a value by 96 bits. The chance that any two of four million are
// equal is 1 in 10^16. The zero value marks a free slot.
type fingerprint struct {
	// rank is a hash that decides whether the value is in the sample that is kept when there are too many values. It is
	// unseeded, so that estimates are reproducible.
	rank uint32
	// high and low are a randomly seeded hash, so that no input can force collisions. high is made odd, so that no value
	// has the zero fingerprint.
	high, low uint32
}

func fingerprintOf(value []byte) fingerprint {
	h := maphash.Bytes(seed, value)
	return fingerprint{uint32(fieldstats.Hash(value) >> 32), uint32(h>>32) | 1, uint32(h)}
}

type pendingValue struct {
	fingerprint
	group uint32
}

// valueSet holds the distinct values of one group, or a sample of them if there are too many.
type valueSet struct {
	slots []fingerprint // a hash table with linear probing; its length is a power of two
	n     int
	// zeros sets the size of the sample. A value is kept only if its hash, fingerprint.rank, starts with this many zero
	// bits, as one in 2^zeros does.
	zeros int
}

func (s *valueSet) add(f fingerprint) (added bool) {
	if bits.LeadingZeros32(f.rank) < s.zeros {
		return false
	}
	mask := uint32(len(s.slots) - 1)
	i := f.low & mask
	for ; s.slots[i].high != 0; i = (i + 1) & mask {
		if s.slots[i] == f {
			return false
		}
	}
	s.slots[i] = f
	s.n++
	if s.n > len(s.slots)*3/4 {
		s.rebuild(2 * len(s.slots))
	}
	return true
}

// rebuild moves the values that belong in the sample to a table of the given size.
func (s *valueSet) rebuild(size int) {
	old := s.slots
	s.slots, s.n = make([]fingerprint, size), 0
	for _, f := range old {
		if f.high != 0 {
			s.add(f)
		}
	}
}

// thin reduces the sample to one in 2^zeros values or fewer, and to at most quota values.
func (s *valueSet) thin(zeros, quota int) {
	for s.zeros < zeros || s.n > quota {
		s.zeros = max(s.zeros+1, zeros)
		s.rebuild(max(2, len(s.slots)/2))
	}
}

// claim returns the number of the group's distinct values, or quota if that is less.
func (s *valueSet) claim(quota int) int {
	if s.zeros > 0 {
		return quota
	}
	return min(s.n, quota)
}

// Budget returns the number of distinct values that a table counts exactly. It has exact percentiles of as many numbers.
func (o *Options) Budget() int { return int(max(minQuota, min(o.MaxBytes/2/valueCost, 1<<25))) }

// values returns the set of a group, creating it if necessary.
func (t *Table) values(group uint32) *valueSet {
	g := t.details.at(group)
	if g.values == nil {
		g.values = &valueSet{slots: make([]fingerprint, 2)}
		t.grow(setBytes)
	}
	return g.values
}

func (t *Table) postpone(group uint32, f fingerprint) {
	t.pendingValues = append(t.pendingValues, pendingValue{f, group})
	if len(t.pendingValues) == maxPendingValues {
		t.addPendingValues()
	}
}

func (t *Table) addPendingValues() {
	for batch := range slices.Chunk(t.pendingValues, prefetchSize) {
		var fetched uint32
		for _, p := range batch { // load the slots first, so that their cache misses overlap
			slots := t.values(p.group).slots
			fetched += slots[p.low&uint32(len(slots)-1)].high
		}
		runtime.KeepAlive(fetched)
		for _, p := range batch {
			t.addDistinct(t.details.at(p.group).values, p.fingerprint)
		}
	}
	t.pendingValues = t.pendingValues[:0]
}

func (t *Table) addDistinct(s *valueSet, f fingerprint) {
	switch {
	case t.failed || !s.add(f):
	case s.n > t.quota:
		s.thin(0, t.quota)
	case s.zeros == 0:
		t.claim(1)
	}
}

// mergeValues adds the values in from to the set of a group. from must belong to a table whose quota is at
// least that of t.
func (t *Table) mergeValues(group uint32, from *valueSet) {
	s := t.values(group)
	before := s.claim(t.quota)
	s.thin(from.zeros, t.quota)
	t.claim(s.claim(t.quota) - before)
	for _, f := range from.slots {
		if f.high != 0 {
			t.addDistinct(s, f)
		}
	}
}

// claim counts n more distinct values against the table's budget, and halves the quota of each group until they fit.
func (t *Table) claim(n int) {
	t.claimed += n
	// The memory estimate uses the peak, because the total after a halving depends on the order of the records.
	if peak := min(t.claimed, t.budget); peak > t.charged {
		t.grow((peak - t.charged) * valueCost)
		t.charged = peak
	}
	for t.claimed > t.budget && !t.failed {
		t.halveQuota()
	}
}

func (t *Table) halveQuota() {
	t.grow((t.budget - t.charged) * valueCost)
	t.quota, t.claimed, t.charged = t.quota/2, 0, t.budget
	if t.quota < minQuota {
		t.exceedBytes()
	}
	for group := range t.n {
		if g := t.details.get(group); g.values != nil {
			g.values.thin(0, t.quota)
			t.claimed += g.values.claim(t.quota)
		}
	}
}

// Distinct returns the number of distinct values in a group. Its relative standard
// error is 0 if the number is exact.
func (groups Sorted) Distinct(g *Group) (n uint64, standardError float64) {
	t, s := groups.table, g.values
	switch {
	case s == nil:
		return 0, 0
	case s.zeros == 0:
		return uint64(s.n), 0
	}
	// The true number exceeds the quota, or the set would not be a sample. It can exceed the group's count
	// only for a field in an array.
	if n = max(uint64(s.n)<<s.zeros, uint64(t.quota)+1); !t.Nested {
		n = min(n, g.Count)
	}
	return n, math.Sqrt((1 - math.Ldexp(1, -s.zeros)) / float64(max(s.n, 1)))
}
