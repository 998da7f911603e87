package filter

import (
	"math/bits"

	"example.com/jlq/internal/record/numeral"
)

// number is a JSON number that fits in machine words, as most do: ±mantissa / 10^scale.
type number struct {
	negative bool
	mantissa uint64 // has at most 19 digits
	scale    int    // the number of digits after the decimal point, at most 19
}

// powers holds the powers of ten that fit in 64 bits.
var powers = func() (p [20]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = p[i-1] * 10
	}
	return p
}()

// parseNumber reads a JSON number without an exponent and of at most 19 digits.
func parseNumber(raw []byte) (_ number, ok bool) {
	n, length := leadingNumber(raw)
	return n, length > 0 && length == len(raw)
}

// leadingNumber parses the number at the start of text, and returns its length. The
// length is 0 unless the number has at most 19 digits and no exponent.
func leadingNumber(text []byte) (n number, length int) {
	first := 0
	if len(text) > 0 && text[0] == '-' {
		first = 1
	}
	i, point := first, -1
	for ; i < len(text); i++ {
		if c := text[i]; c-'0' <= 9 {
			n.mantissa = n.mantissa*10 + uint64(c-'0')
		} else if c == '.' && point < 0 {
			point = i
		} else if c|0x20 == 'e' {
			return n, 0
		} else {
			break
		}
	}
	if i == first || i-first > 19 || i-first > 1 && text[first] == '0' && point != first+1 {
		return n, 0
	}
	if point >= 0 {
		n.scale = i - point - 1
	}
	n.negative = first == 1 && n.mantissa != 0 // -0 is 0
	return n, i
}

func (n number) compare(m number) int {
	if n.negative != m.negative {
		return order(!n.negative, !m.negative)
	}
	c := n.magnitude(m)
	if n.negative {
		return -c
	}
	return c
}

// magnitude compares absolute values. Scaling a mantissa takes up to 128 bits.
func (n number) magnitude(m number) int {
	nh, nl := uint64(0), n.mantissa
	mh, ml := uint64(0), m.mantissa
	if n.scale < m.scale {
		nh, nl = bits.Mul64(nl, powers[m.scale-n.scale])
	} else {
		mh, ml = bits.Mul64(ml, powers[n.scale-m.scale])
	}
	if nh != mh {
		return order(nh > mh, nh < mh)
	}
	return order(nl > ml, nl < ml)
}

// order returns 1 if only greater is true, -1 if only less is true, and otherwise 0.
func order(greater, less bool) int {
	switch {
	case greater && !less:
		return 1
	case less && !greater:
		return -1
	}
	return 0
}

// CompareNumbers compares two JSON numbers of any size exactly. It returns -1, 0
// or 1, like [cmp.Compare].
func CompareNumbers(a, b []byte) int {
	n, small := parseNumber(a)
	if small {
		if m, ok := parseNumber(b); ok {
			return n.compare(m)
		}
	}
	return numeral.Parse(a).Compare(numeral.Parse(b))
}
