package tally

import (
	"bytes"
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

// zeros holds as many zeros as a number may end with before it is written with an exponent.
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
