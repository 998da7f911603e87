package filter

import (
	"cmp"
	"math/big"
	"math/bits"
	"strconv"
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
	return parseDecimal(a).compare(parseDecimal(b))
}

// decimal is a JSON number of any size: ±0.d1d2d3… × 10^point, where d1 is not
// zero. The digits are those of the spelling and may end in zeros.
type decimal struct {
	sign   int      // -1, 0 or 1
	digits []byte   // may contain a decimal point, which is ignored
	point  int64    // unused if huge is set
	huge   *big.Int // replaces point if the exponent is too large for it; otherwise nil
}

func parseDecimal(raw []byte) (d decimal) {
	d.sign = 1
	if len(raw) > 0 && raw[0] == '-' {
		d.sign, raw = -1, raw[1:]
	}
	var exponent []byte
	whole, first := -1, -1 // the positions of the point and of d1
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case c == '.':
			whole = i
		case c|0x20 == 'e':
			raw, exponent = raw[:i], raw[i+1:]
		case c != '0' && first < 0:
			first = i
		}
	}
	if whole < 0 {
		whole = len(raw)
	}
	if first < 0 {
		return decimal{}
	}
	d.digits = raw[first:]
	d.point = int64(whole - first)
	if first > whole {
		d.point++ // the decimal point is not a digit
	}
	if len(exponent) == 0 {
		return d
	}
	if e, err := strconv.ParseInt(string(exponent), 10, 62); err == nil {
		d.point += e
	} else if e, ok := new(big.Int).SetString(string(exponent), 10); ok { // valid JSON always parses
		d.huge = e.Add(e, big.NewInt(d.point))
	}
	return d
}

func (d decimal) compare(e decimal) int {
	if d.sign != e.sign || d.sign == 0 {
		return cmp.Compare(d.sign, e.sign)
	}
	c := cmp.Compare(d.point, e.point)
	if d.huge != nil || e.huge != nil {
		c = d.bigPoint().Cmp(e.bigPoint())
	}
	for a, b := d.digits, e.digits; c == 0 && len(a)+len(b) > 0; {
		var x, y byte
		x, a = nextDigit(a)
		y, b = nextDigit(b)
		c = cmp.Compare(x, y)
	}
	return d.sign * c
}

func (d decimal) bigPoint() *big.Int {
	if d.huge != nil {
		return d.huge
	}
	return big.NewInt(d.point)
}

// nextDigit skips the decimal point, and returns zeros after the last digit.
func nextDigit(d []byte) (byte, []byte) {
	if len(d) > 0 && d[0] == '.' {
		d = d[1:]
	}
	if len(d) == 0 {
		return '0', nil
	}
	return d[0], d[1:]
}
