package tally

import (
	"bytes"
	"math"
	"math/big"
	"slices"
	"strconv"
)

// decimal is the exact number ±digits × 10^exponent. The digits have no leading or
// trailing zeros, so zero has none.
type decimal struct {
	negative bool
	digits   []byte
	exponent int
}

// parse reads a JSON number. It rejects other JSON values, and exponents beyond ±2^29.
func (d *decimal) parse(text []byte) bool {
	*d = decimal{digits: d.digits[:0]}
	if len(text) > 0 && text[0] == '-' {
		d.negative, text = true, text[1:]
	}
	var fraction, valid bool
scan:
	for i, c := range text {
		switch {
		case '0' <= c && c <= '9':
			if valid = true; c != '0' || len(d.digits) > 0 {
				d.digits = append(d.digits, c)
			}
			if fraction {
				d.exponent--
			}
		case c == '.' && !fraction:
			fraction = true
		case valid && (c == 'e' || c == 'E'):
			exponent, err := strconv.ParseInt(string(text[i+1:]), 10, 30)
			d.exponent, valid = d.exponent+int(exponent), err == nil
			break scan
		default:
			return false
		}
	}
	d.trim()
	return valid
}

// trim removes trailing zeros.
func (d *decimal) trim() {
	digits := bytes.TrimRight(d.digits, "0")
	d.digits, d.exponent = digits, d.exponent+len(d.digits)-len(digits)
	if len(digits) == 0 {
		d.negative, d.exponent = false, 0
	}
}

// zeros is the most trailing zeros that are written without an exponent.
const zeros = "000000000000000000000000000000"

// append formats d as a JSON number. It uses an exponent only to avoid many zeros.
func (d *decimal) append(dst []byte) []byte {
	if d.negative {
		dst = append(dst, '-')
	}
	point := len(d.digits) + d.exponent
	switch {
	case len(d.digits) == 0:
		return append(dst, '0')
	case d.exponent > len(zeros) || point < -8:
		if dst = append(dst, d.digits[0]); len(d.digits) > 1 {
			dst = append(append(dst, '.'), d.digits[1:]...)
		}
		return strconv.AppendInt(append(dst, 'e'), int64(point-1), 10)
	case d.exponent >= 0:
		return append(append(dst, d.digits...), zeros[:d.exponent]...)
	case point > 0:
		return append(append(append(dst, d.digits[:point]...), '.'), d.digits[point:]...)
	}
	return append(append(append(dst, "0."...), zeros[:-point]...), d.digits...)
}

func (d *decimal) String() string { return string(d.append(make([]byte, 0, 32))) }

func (d *decimal) less(e *decimal) bool {
	if d.negative != e.negative {
		return d.negative
	}
	if d.negative {
		d, e = e, d
	}
	if len(d.digits) == 0 || len(e.digits) == 0 {
		return len(e.digits) > 0
	}
	if x, y := len(d.digits)+d.exponent, len(e.digits)+e.exponent; x != y {
		return x < y
	}
	return bytes.Compare(d.digits, e.digits) < 0
}

// float returns the nearest float64. It fails if d is larger, or has more decimal
// places, than any float64. This also bounds the size of a sum.
func (d *decimal) float() (float64, bool) {
	if len(d.digits) > 15 || d.exponent < -22 || d.exponent > 22 {
		var buf [32]byte
		f, err := strconv.ParseFloat(string(d.append(buf[:0])), 64)
		return f, err == nil && d.exponent >= -1074
	}
	// Both operands are exact, so the result is rounded only once.
	n := d.integer(d.digits)
	if d.exponent < 0 {
		return float64(n) / math.Pow10(-d.exponent), true
	}
	return float64(n) * math.Pow10(d.exponent), true
}

// integer returns the value of up to 18 digits, with the sign of d.
func (d *decimal) integer(digits []byte) (n int64) {
	for _, c := range digits {
		n = n*10 + int64(c-'0')
	}
	if d.negative {
		return -n
	}
	return n
}

// number is a decimal and the nearest float64, which decides most comparisons.
type number struct {
	decimal
	value float64
}

func (n *number) less(m *number) bool {
	return n.value < m.value || n.value == m.value && n.decimal.less(&m.decimal)
}

func (n *number) set(from *number) {
	*n = number{decimal{from.negative, append(n.digits[:0], from.digits...), from.exponent}, from.value}
}

// sum adds decimals exactly, without the allocations of math/big. Its value is the
// total of micros and limbs[i] × limbBase^(low+i). Each limb has its own sign.
type sum struct {
	limbs []int64
	low   int

	micros int64 // millionths that flush has yet to add; most numbers are cheaper to add here
}

const (
	limbDigits = 18
	limbBase   = 1e18

	microDigits = 6
	microBase   = 1e6
)

func (s *sum) add(d *decimal) {
	if shift := d.exponent + microDigits; shift >= 0 && shift+len(d.digits) <= limbDigits {
		if s.micros += d.integer(d.digits) * int64(math.Pow10(shift)); max(s.micros, -s.micros) >= limbBase {
			s.flush()
		}
		return
	}
	shift := (d.exponent%limbDigits + limbDigits) % limbDigits
	place := (d.exponent - shift) / limbDigits
	for digits := d.digits; len(digits) > 0; place, shift = place+1, 0 {
		cut := max(0, len(digits)-(limbDigits-shift))
		s.addLimb(place, d.integer(digits[cut:])*int64(math.Pow10(shift)))
		digits = digits[:cut]
	}
}

// flush moves micros to the limbs.
func (s *sum) flush() {
	s.addLimb(0, s.micros/microBase)
	s.addLimb(-1, s.micros%microBase*(limbBase/microBase))
	s.micros = 0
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
func (s *sum) result(n uint64) (total *decimal, mean float64) {
	s.flush()
	var value, divisor big.Int
	base := big.NewInt(limbBase)
	for _, limb := range slices.Backward(s.limbs) {
		value.Add(value.Mul(&value, base), big.NewInt(limb))
	}
	total = &decimal{value.Sign() < 0, bytes.TrimPrefix(value.Append(nil, 10), []byte("-")), s.low * limbDigits}
	total.trim()
	// Integers below 10^15 are exact as floats, so their quotient is rounded only once.
	above, below := math.Pow10(max(0, total.exponent)), float64(n)*math.Pow10(max(0, -total.exponent))
	if len(total.digits)+max(0, total.exponent) <= 15 && below < 1e15 {
		return total, float64(total.integer(total.digits)) * above / below
	}
	divisor.SetUint64(n)
	for range -s.low {
		divisor.Mul(&divisor, base)
	}
	mean, _ = new(big.Rat).SetFrac(&value, &divisor).Float64()
	return total, mean
}
