package tally

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
)

// blockSize is the length of each of Stats.blocks.
const blockSize = 1024

// Stats summarizes the numbers of one field in one group. It keeps them individually while its table has room.
// Beyond that, it rounds each to three significant digits and keeps a histogram. Rounding preserves order, so a
// percentile is then the true one rounded: it is off by at most 0.5%.
type Stats struct {
	n         uint64
	sum       sum
	min, max  number
	values    []float64         // the latest numbers, at most blockSize
	blocks    [][]float64       // the earlier numbers; a single slice would leave several times its size as garbage while it grows
	histogram map[uint64]uint64 // counts the rounded numbers by their bits, which hash faster than a float; nil while values is used

	firstValues [4]float64 // the initial storage of values, which saves small groups an allocation
	size        int        // the latest estimate of this value's memory, in bytes
}

func (s *Stats) add(n *number) {
	if s.min.value < n.value && n.value < s.max.value {
		s.n++
	} else {
		s.extend(1, n, n)
	}
	if n.long != nil {
		s.sum.addDecimal(n.long)
	} else {
		s.sum.add(n.units, n.exponent)
	}
	if s.histogram == nil && len(s.values) < blockSize {
		s.values = append(s.values, n.value)
	} else {
		s.keep(n.value)
	}
}

// merge adds the numbers of other, and may take over its blocks.
func (s *Stats) merge(other *Stats) {
	s.extend(other.n, &other.min, &other.max)
	s.sum.merge(&other.sum)
	if other.Estimated() && !s.Estimated() {
		s.useHistogram()
	}
	s.keepBlocks(other.blocks)
	s.keep(other.values...)
	for bits, n := range other.histogram {
		s.histogram[bits] += n
	}
}

// extend counts n more numbers that lie between low and high, and updates the minimum and maximum.
func (s *Stats) extend(n uint64, low, high *number) {
	if s.n == 0 || low.less(&s.min) {
		s.min = *low
	}
	if s.n == 0 || s.max.less(high) {
		s.max = *high
	}
	s.n += n
}

// Estimated reports whether the percentiles are those of rounded numbers.
func (s *Stats) Estimated() bool { return s.histogram != nil }

// useHistogram replaces the individual numbers by a histogram.
func (s *Stats) useHistogram() {
	s.histogram = map[uint64]uint64{}
	s.keepBlocks(s.blocks)
	s.keep(s.values...)
	s.blocks, s.values = nil, nil
}

func (s *Stats) keepBlocks(blocks [][]float64) {
	if s.histogram == nil {
		s.blocks = append(s.blocks, blocks...)
		return
	}
	for _, block := range blocks {
		s.keep(block...)
	}
}

func (s *Stats) keep(values ...float64) {
	if s.histogram != nil {
		for _, v := range values {
			s.histogram[math.Float64bits(round(v))]++
		}
		return
	}
	for len(values) > 0 {
		if len(s.values) == blockSize {
			s.blocks = append(s.blocks, s.values)
			s.values = make([]float64, 0, blockSize)
		}
		n := min(len(values), blockSize-len(s.values))
		s.values = append(s.values, values[:n]...)
		values = values[n:]
	}
}

// round rounds v to three significant digits.
func round(v float64) float64 {
	if v == 0 {
		return 0
	}
	// The binary exponent gives the decimal one, or one less. Log10 is much slower.
	_, binary := math.Frexp(v)
	exponent := int(math.Floor(float64(binary-1) * (math.Ln2 / math.Ln10)))
	if math.Abs(v) >= math.Pow10(exponent+1) {
		exponent++
	}
	exponent -= 2 // the exponent of the third significant digit
	// Powers of ten are exact up to 10^22.
	switch {
	case -22 <= exponent && exponent < 0:
		return math.Round(v*math.Pow10(-exponent)) / math.Pow10(-exponent)
	case 0 <= exponent && exponent <= 22:
		return math.Round(v/math.Pow10(exponent)) * math.Pow10(exponent)
	}
	rounded, err := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 2, 64), 64)
	if err != nil {
		return math.Copysign(math.MaxFloat64, v)
	}
	return rounded
}

// growth estimates by how many bytes s has grown since the previous call.
func (s *Stats) growth() int {
	before := s.size
	s.size = 328 + 8*len(s.sum.limbs) + s.min.size() + s.max.size() + 10*(blockSize*len(s.blocks)+len(s.values)) + 28*len(s.histogram)
	return s.size - before
}

// Summary is the result of [Stats]: how many numbers there were, their sum, bounds and
// mean, and three percentiles.
type Summary struct {
	Count                              uint64
	Sum, Min, Mean, Max, P50, P95, P99 json.Number
	Estimated                          bool // the percentiles are rounded
}

// Statistics names the results in a [Summary], in the order of its fields.
var Statistics = [...]string{"sum", "min", "mean", "max", "p50", "p95", "p99"}

// Summary computes the statistics.
func (s *Stats) Summary() *Summary {
	values := s.values
	for bits := range s.histogram {
		values = append(values, math.Float64frombits(bits))
	}
	if s.histogram != nil {
		slices.Sort(values)
	}
	low, high := json.Number(s.min.String()), json.Number(s.max.String())
	var d decimal
	// Rounding must not move a result outside the exact bounds.
	text := func(v float64) json.Number {
		switch {
		case v <= s.min.value:
			return low
		case v >= s.max.value:
			return high
		}
		d.parse(strconv.AppendFloat(make([]byte, 0, 32), v, 'e', -1, 64))
		return json.Number(d.String())
	}
	var ranks *ranker
	if len(s.blocks) > 0 {
		ranks = newRanker(append(s.blocks, s.values), s.n, s.min.value, s.max.value)
	}
	percentile := func(p uint64) json.Number {
		rank := (s.n*p + 99) / 100
		if rank == s.n {
			return high
		}
		if ranks != nil {
			return text(ranks.nthSmallest(int(rank - 1)))
		}
		if s.histogram == nil {
			return text(nthSmallest(values, int(rank-1)))
		}
		i := 0
		for seen := uint64(0); seen < rank; i++ {
			seen += s.histogram[math.Float64bits(values[i])]
		}
		return text(values[i-1])
	}
	total, mean := s.sum.result(s.n)
	return &Summary{s.n, json.Number(total), low, text(mean), high, percentile(50), percentile(95), percentile(99), s.Estimated()}
}
