package jsonl

// floatDigits is the number of decimal digits that a float64 always holds.
const floatDigits = 15

var powersOfTen = [floatDigits]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14}

// ShortDecimal parses v, a valid JSON value, if it is a number of at most 15 bytes without an
// exponent. The number is units / 10^places, and nearest is the nearest float64.
func ShortDecimal(v []byte) (nearest float64, units int64, places int, ok bool) {
	if len(v) == 0 || len(v) > floatDigits {
		return 0, 0, 0, false
	}
	for i, c := range v {
		switch {
		case c-'0' <= 9:
			units = units*10 + int64(c-'0')
		case c == '.':
			places = len(v) - 1 - i
		case c != '-':
			return 0, 0, 0, false
		}
	}
	// Both operands are exact, so the result is rounded only once.
	nearest = float64(units) / powersOfTen[places]
	if v[0] == '-' {
		return -nearest, -units, places, true
	}
	return nearest, units, places, true
}
