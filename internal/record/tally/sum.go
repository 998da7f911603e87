package tally

import (
	"bytes"
	"math"
	"math/big"
	"slices"
)

// sum adds decimals exactly, without the allocations of math/big. It holds a large number as limbs,
// which are digits in base limbBase that each have their own sign. Its value is units × 10^exponent
// plus the sum of limbs[i] × limbBase^(low+i).
type sum struct {
	limbs []int64
	low   int

	// units holds the latest numbers while they have similar size and precision, which is cheaper than
	// adding each to the limbs. |units| < limbBase.
	units    int64
	exponent int
}

const (
	limbDigits = 18
	limbBase   = 1e18
)

// add adds units × 10^exponent, where |units| < limbBase.
func (s *sum) add(units int64, exponent int) {
	if exponent < s.exponent {
		units, s.units = s.units, units
		exponent, s.exponent = s.exponent, exponent
	}
	if shift := exponent - s.exponent; shift <= limbDigits && max(units, -units) < powers[limbDigits-shift] {
		if total := s.units + units*powers[shift]; max(total, -total) < limbBase {
			s.units = total
			return
		}
	}
	s.flush()
	s.units, s.exponent = units, exponent
}

// limbOf returns the limb that holds the digit for 10^exponent, and the position of that digit in it.
func limbOf(exponent int) (place, shift int) {
	shift = (exponent%limbDigits + limbDigits) % limbDigits
	return (exponent - shift) / limbDigits, shift
}

func (s *sum) addDecimal(d *decimal) {
	place, shift := limbOf(d.exponent)
	for digits := d.digits; len(digits) > 0; place, shift = place+1, 0 {
		cut := max(0, len(digits)-(limbDigits-shift))
		s.addLimb(place, d.integer(digits[cut:])*powers[shift])
		digits = digits[:cut]
	}
}

// flush moves units to the limbs.
func (s *sum) flush() {
	place, shift := limbOf(s.exponent)
	s.addLimb(place+1, s.units/powers[limbDigits-shift])
	s.addLimb(place, s.units%powers[limbDigits-shift]*powers[shift])
	s.units = 0
}

func (s *sum) merge(other *sum) {
	s.add(other.units, other.exponent)
	for i, limb := range other.limbs {
		s.addLimb(other.low+i, limb)
	}
}

// addLimb adds n × limbBase^place, where |n| < limbBase.
func (s *sum) addLimb(place int, n int64) {
	if place < s.low && n != 0 {
		s.limbs, s.low = slices.Insert(s.limbs, 0, make([]int64, s.low-place)...), place
	}
	for i := place - s.low; n != 0; i++ {
		for i >= len(s.limbs) {
			s.limbs = append(s.limbs, 0)
		}
		n += s.limbs[i]
		s.limbs[i], n = n%limbBase, n/limbBase
	}
}

// result returns the sum, and the float64 that is nearest to the sum divided by n.
func (s *sum) result(n uint64) (text string, mean float64) {
	// Integers below 10^15 are exact as floats, so their quotient is rounded only once.
	above, below := float64(s.units)*math.Pow10(max(0, s.exponent)), float64(n)*math.Pow10(max(0, -s.exponent))
	if len(s.limbs) == 0 && math.Abs(above) < 1e15 && below < 1e15 {
		total := number{units: s.units, exponent: s.exponent}
		return total.String(), above / below
	}
	s.flush()
	var value, divisor big.Int
	base := big.NewInt(limbBase)
	for _, limb := range slices.Backward(s.limbs) {
		value.Add(value.Mul(&value, base), big.NewInt(limb))
	}
	total := decimal{value.Sign() < 0, bytes.TrimPrefix(value.Append(nil, 10), []byte("-")), s.low * limbDigits}
	total.trim()
	divisor.SetUint64(n)
	for range -s.low {
		divisor.Mul(&divisor, base)
	}
	mean, _ = new(big.Rat).SetFrac(&value, &divisor).Float64()
	return total.String(), mean
}
