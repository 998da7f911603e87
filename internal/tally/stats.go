package tally

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
)

// maxExact is the most numbers that a group keeps individually.
const maxExact = 4096

// Stats summarizes the numbers of one group. Beyond maxExact numbers, it rounds each to
// three significant digits and keeps a histogram. Rounding preserves order, so a
// percentile is then the true one rounded: it is off by at most 0.5%.
type Stats struct {
	n         uint64
	sum       sum
	min, max  decimal
	values    []float64
	histogram map[uint64]uint64 // by the bits of a rounded value, which hash faster than a float
}

func (s *Stats) add(d *decimal, value float64) {
	s.extend(1, d, d)
	s.sum.add(d)
	s.keep(value)
}

func (s *Stats) merge(other *Stats) {
	s.extend(other.n, &other.min, &other.max)
	for i, limb := range other.sum.limbs {
		s.sum.addLimb(other.sum.low+i, limb)
	}
	s.keep(other.values...)
	for bits, n := range other.histogram {
		s.histogram[bits] += n
	}
}

// extend makes room for n more numbers between low and high.
func (s *Stats) extend(n uint64, low, high *decimal) {
	if s.n == 0 || low.less(&s.min) {
		s.min.set(low)
	}
	if s.n == 0 || s.max.less(high) {
		s.max.set(high)
	}
	if s.n += n; s.n > maxExact && s.histogram == nil {
		s.histogram = map[uint64]uint64{}
		s.keep(s.values...)
		s.values = nil
	}
}

func (s *Stats) keep(values ...float64) {
	if s.histogram == nil {
		s.values = append(s.values, values...)
		return
	}
	for _, v := range values {
		s.histogram[math.Float64bits(round(v))]++
	}
}

// round rounds v to three significant digits.
func round(v float64) float64 {
	if v == 0 {
		return 0
	}
	// Powers of ten are exact up to 10^22.
	switch exponent := int(math.Floor(math.Log10(math.Abs(v)))) - 2; {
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

// size estimates the memory of s, which may be nil, in bytes.
func (s *Stats) size() int {
	if s == nil {
		return 0
	}
	return 320 + 8*len(s.sum.limbs) + cap(s.min.digits) + cap(s.max.digits) + 10*len(s.values) + 28*len(s.histogram)
}

// Summary is the result of [Stats]. Its fields are documented at query.Summary.
type Summary struct {
	Count                              uint64
	Sum, Min, Mean, Max, P50, P95, P99 json.Number
}

// Summary computes the statistics.
func (s *Stats) Summary() *Summary {
	values := s.values
	for bits := range s.histogram {
		values = append(values, math.Float64frombits(bits))
	}
	slices.Sort(values)
	low, high := json.Number(s.min.String()), json.Number(s.max.String())
	lowest, _ := s.min.float()
	highest, _ := s.max.float()
	// Rounding must not move a result outside the exact bounds.
	number := func(v float64) json.Number {
		switch {
		case v <= lowest:
			return low
		case v >= highest:
			return high
		}
		var d decimal
		d.parse(strconv.AppendFloat(nil, v, 'e', -1, 64))
		return json.Number(d.String())
	}
	percentile := func(p uint64) json.Number {
		rank := (s.n*p + 99) / 100
		if rank == s.n {
			return high
		}
		if s.histogram == nil {
			return number(values[rank-1])
		}
		i := 0
		for seen := uint64(0); seen < rank; i++ {
			seen += s.histogram[math.Float64bits(values[i])]
		}
		return number(values[i-1])
	}
	total, mean := s.sum.result(s.n)
	return &Summary{s.n, json.Number(total.String()), low, number(mean), high, percentile(50), percentile(95), percentile(99)}
}
