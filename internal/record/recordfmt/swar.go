package recordfmt

import (
	"encoding/binary"
	"math/bits"
)

// The searches in this file test eight bytes at a time. A mask has the high bit set in
// each byte that matches. Only its lowest set bit is exact, because a match can borrow from
// the next byte.
const lowBits, highBits = 0x0101010101010101, 0x8080808080808080

// below returns the mask of the bytes of w that are less than c <= 0x80.
func below(w uint64, c byte) uint64 { return (w - lowBits*uint64(c)) &^ w & highBits }

// equal returns the mask of the bytes of w that equal c.
func equal(w uint64, c byte) uint64 { return below(w^lowBits*uint64(c), 1) }

// indexAny returns the index of the first a, b, c or d in text, or len(text).
func indexAny(text []byte, a, b, c, d byte) int {
	i := 0
	for ; i+8 <= len(text); i += 8 {
		w := binary.LittleEndian.Uint64(text[i:])
		if m := equal(w, a) | equal(w, b) | equal(w, c) | equal(w, d); m != 0 {
			return i + bits.TrailingZeros64(m)/8
		}
	}
	for i < len(text) && text[i] != a && text[i] != b && text[i] != c && text[i] != d {
		i++
	}
	return i
}

// plainPrefix counts the leading bytes that are printable ASCII.
func plainPrefix(text []byte) int {
	i := 0
	for ; i+8 <= len(text); i += 8 {
		w := binary.LittleEndian.Uint64(text[i:])
		if m := below(w, ' ') | equal(w, 0x7f) | w&highBits; m != 0 {
			return i + bits.TrailingZeros64(m)/8
		}
	}
	for i < len(text) && text[i] >= ' ' && text[i] < 0x7f {
		i++
	}
	return i
}

// bare reports whether the contents of a JSON string can stand without quotes in key=value.
// Such a string has no escapes.
func bare(raw []byte) bool {
	i := 0
	for ; i+8 <= len(raw); i += 8 {
		w := binary.LittleEndian.Uint64(raw[i:])
		if below(w, ' '+1)|equal(w, '"')|equal(w, '\\')|equal(w, '=')|equal(w, 0x7f) != 0 {
			return false
		}
	}
	for _, c := range raw[i:] {
		if c <= ' ' || c == '"' || c == '\\' || c == '=' || c == 0x7f {
			return false
		}
	}
	return len(raw) > 0
}
