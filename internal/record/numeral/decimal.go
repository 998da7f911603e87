package numeral

import (
	"bytes"
	"cmp"
	"math/big"
	"strconv"
)

// Decimal is a JSON number of any size: ±0.d1d2d3… × 10^Point, where d1 is not
// zero. The digits are those of the spelling and may end in zeros.
type Decimal struct {
	Sign   int      // -1, 0 or 1
	Digits []byte   // may contain a decimal point, which is ignored
	Point  int64    // unused if Huge is set
	Huge   *big.Int // replaces Point if the exponent is too large for it; otherwise nil
}

// Parse reads a valid JSON number. The result shares memory with raw.
func Parse(raw []byte) (d Decimal) {
	d.Sign = 1
	if len(raw) > 0 && raw[0] == '-' {
		d.Sign, raw = -1, raw[1:]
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
		return Decimal{}
	}
	d.Digits = raw[first:]
	d.Point = int64(whole - first)
	if first > whole {
		d.Point++ // the decimal point is not a digit
	}
	if len(exponent) == 0 {
		return d
	}
	if e, err := strconv.ParseInt(string(exponent), 10, 62); err == nil {
		d.Point += e
	} else if e, ok := new(big.Int).SetString(string(exponent), 10); ok { // valid JSON always parses
		d.Huge = e.Add(e, big.NewInt(d.Point))
	}
	return d
}

// Compare returns -1, 0 or 1, like [cmp.Compare].
func (d Decimal) Compare(e Decimal) int {
	if d.Sign != e.Sign || d.Sign == 0 {
		return cmp.Compare(d.Sign, e.Sign)
	}
	c := cmp.Compare(d.Point, e.Point)
	if d.Huge != nil || e.Huge != nil {
		c = d.BigPoint().Cmp(e.BigPoint())
	}
	for a, b := d.Digits, e.Digits; c == 0 && len(a)+len(b) > 0; {
		var x, y byte
		x, a = nextDigit(a)
		y, b = nextDigit(b)
		c = cmp.Compare(x, y)
	}
	return d.Sign * c
}

// BigPoint returns Huge, or else Point. The caller must not change the result.
func (d Decimal) BigPoint() *big.Int {
	if d.Huge != nil {
		return d.Huge
	}
	return big.NewInt(d.Point)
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

// AppendPlain appends the magnitude of a JSON number without an exponent or
// needless zeros. It appends nothing if that would take many zeros.
func AppendPlain(dst, raw []byte) []byte {
	const zeros = "0000000000000000000000000000000000000000"
	d := Parse(raw)
	if d.Sign == 0 {
		return append(dst, '0')
	}
	if d.Huge != nil || max(d.Point, -d.Point) > int64(len(zeros)) {
		return dst
	}
	left := int(d.Point) // digits before the point
	if left <= 0 {
		dst = append(dst, "0."...)
		dst = append(dst, zeros[:-left]...)
		left = -1
	}
	for _, digit := range bytes.TrimRight(d.Digits, "0.") {
		if digit == '.' {
			continue
		}
		if left == 0 {
			dst = append(dst, '.')
		}
		dst = append(dst, digit)
		left--
	}
	return append(dst, zeros[:max(left, 0)]...)
}
