package rare

import "unicode/utf8"

// Escapes finds the JSON escapes \u00XY of some ASCII characters. The escapes of other characters barely slow it down.
// Assembly code depends on the order of the fields.
type Escapes struct {
	rows    [256]byte // for the digit X, a bit of its own
	columns [256]byte // for the digit Y, the bit of each X with which it spells a wanted character
}

const escapeBytes = len(`\u0000`)

// NewEscapes returns a search for the escapes of the ASCII characters for which wanted returns true.
func NewEscapes(wanted func(rune) bool) *Escapes {
	e := new(Escapes)
	for r := range rune(utf8.RuneSelf) {
		if wanted(r) {
			bit := byte(1) << (r / 16)
			e.rows['0'+r/16] = bit
			e.columns["0123456789abcdef"[r%16]] |= bit
			e.columns["0123456789ABCDEF"[r%16]] |= bit
		}
	}
	return e
}

// Index returns the position of the first wanted escape in data at or after i, or len(data). It does not check whether
// the backslash is itself escaped.
func (e *Escapes) Index(data []byte, i int) int {
	end := len(data) - escapeBytes + 1
	if size := (end - i) &^ 63; hasVector && size > 0 {
		n := findEscapeAVX2(&data[i], size, e)
		if n < size {
			return i + n
		}
		i += size
	}
	probes := Probes{{At: 0, Value: '\\'}, {At: 1, Value: 'u'}, {At: 3, Value: '0'}}
	for ; ; i++ {
		i = probes.Find(data, i, end)
		if i >= end {
			return len(data)
		}
		if data[i+2] == '0' && e.rows[data[i+4]]&e.columns[data[i+5]] != 0 {
			return i
		}
	}
}
