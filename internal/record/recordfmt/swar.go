package recordfmt

import (
	"encoding/binary"
	"math/bits"
)

// The searches in this file test eight bytes at a time. A mask has the high bit set in
// each byte that matches. Only its lowest set bit is exact, because a match can borrow from
// the next byte.
const lowBits, highBits = 0x0101010101010101, 0x8080808080808080

// below returns the mask of the bytes of w that are less than c, which must be at most 0x80.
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
		w := binary.LittleEndian.Uint64(text[i : i+8 : i+8])
		// The sum marks the bytes from 0x7f to 0xfe. The difference marks 0xff and those below a space.
		if m := ((w + lowBits) | (w - lowBits*' ')) & highBits; m != 0 {
			return i + bits.TrailingZeros64(m)/8
		}
	}
	for i < len(text) && text[i] >= ' ' && text[i] < 0x7f {
		i++
	}
	return i
}

// wordPrefix counts the leading bytes that are printable ASCII other than a space or a backslash.
func wordPrefix(text []byte) int {
	i := 0
	for ; i+8 <= len(text); i += 8 {
		w := binary.LittleEndian.Uint64(text[i : i+8 : i+8])
		if m := below(w, ' '+1) | equal(w, '\\') | equal(w, 0x7f) | w&highBits; m != 0 {
			return i + bits.TrailingZeros64(m)/8
		}
	}
	for i < len(text) && text[i] > ' ' && text[i] < 0x7f && text[i] != '\\' {
		i++
	}
	return i
}

// skipBare returns the first position from i whose byte cannot stand without quotes in
// key=value, or len(text). That includes the quote that ends a JSON string, and any escape.
func skipBare(text []byte, i int) int {
	for i < len(text) && isBare[text[i]] {
		i++
	}
	return i
}

// skipBareWords is like skipBare, but tests eight bytes at a time. It does not test the last bytes if
// fewer than eight remain, so the caller must continue with skipBare.
func skipBareWords(text []byte, i int) int {
	for ; i+8 <= len(text); i += 8 {
		w := binary.LittleEndian.Uint64(text[i : i+8 : i+8])
		if m := below(w, ' '+1) | equal(w, '"') | equal(w, '\\') | equal(w, '=') | equal(w, 0x7f); m != 0 {
			return i + bits.TrailingZeros64(m)/8
		}
	}
	return i
}

var isBare = func() (set [256]bool) {
	for c := range set {
		set[c] = c > ' ' && c != '"' && c != '\\' && c != '=' && c != 0x7f
	}
	return set
}()
