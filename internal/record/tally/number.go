package tally

import (
	"bytes"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// number is an exact number and the nearest float64, which decides most comparisons. It is
// units × 10^exponent, unless it has more than limbDigits digits.
type number struct {
	value    float64
	units    int64 // the digits, without trailing zeros
	exponent int
	long     *decimal // the number if it has too many digits for units; otherwise nil
}

// powers holds the powers of ten up to limbBase.
var powers = [limbDigits + 1]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// parseNumber reads a JSON number, or a string that holds one. It fails if the number is larger,
// or has more decimal places, than any float64. This also bounds the size of a sum.
func parseNumber(raw []byte, scratch *decimal) (n number, ok bool) {
	text := numeral.Of(raw)
	if value, units, places, ok := jsonl.ShortDecimal(text); ok {
		if units == 0 {
			return number{}, true
		}
		for units%10 == 0 {
			units /= 10
			places--
		}
		return number{value: value, units: units, exponent: -places}, true
	}
	if !scratch.parse(text) || scratch.exponent < -1074 {
		return n, false
	}
	var err error
	n.value, err = strconv.ParseFloat(string(scratch.append(make([]byte, 0, 32))), 64)
	if err != nil {
		return n, false
	}
	if len(scratch.digits) > limbDigits {
		n.long = &decimal{scratch.negative, bytes.Clone(scratch.digits), scratch.exponent}
	} else {
		n.units, n.exponent = scratch.integer(scratch.digits), scratch.exponent
	}
	return n, true
}

// decimal returns n as a decimal, whose digits may be stored in buf.
func (n *number) decimal(buf []byte) decimal {
	if n.long != nil {
		return *n.long
	}
	all := strconv.AppendInt(buf[:0], max(n.units, -n.units), 10)
	digits := bytes.TrimRight(all, "0")
	return decimal{n.units < 0, digits, n.exponent + len(all) - len(digits)}
}

func (n *number) String() string {
	d := n.decimal(make([]byte, 0, limbDigits))
	return d.String()
}

func (n *number) less(m *number) bool {
	if n.value != m.value || *n == *m {
		return n.value < m.value
	}
	d, e := n.decimal(make([]byte, 0, limbDigits)), m.decimal(make([]byte, 0, limbDigits))
	return d.less(&e)
}

// size estimates the memory of the digits in bytes.
func (n *number) size() int {
	if n.long != nil {
		return cap(n.long.digits)
	}
	return 8
}
