package recordfmt

import (
	"fmt"
	"unicode/utf8"
)

// AppendVisible appends src in a form that is safe to show on a terminal. Characters that could
// move the cursor, set colors or reorder text are escaped, as in \u001b. Bytes that are not UTF-8
// are escaped as in \xff.
func AppendVisible(dst, src []byte) []byte {
	for len(src) > 0 {
		n := plainPrefix(src)
		if n < len(src) { // this test saves a call for printable ASCII
			n += visiblePrefix(src[n:])
		}
		dst = append(dst, src[:n]...)
		src = src[n:]
		if len(src) == 0 {
			break
		}
		r, size := utf8.DecodeRune(src)
		if r == utf8.RuneError {
			dst = fmt.Appendf(dst, `\x%02x`, src[0])
		} else {
			dst = fmt.Appendf(dst, `\u%04x`, r)
		}
		src = src[size:]
	}
	return dst
}

// AppendVisibleKeepC0 is [AppendVisible] for text that is already laid out: it
// keeps the bytes below 0x20, which form lines, columns and colours. Valid JSON
// stays valid and keeps its value.
func AppendVisibleKeepC0(dst, src []byte) []byte {
	start := 0
	for i, c := range src {
		if c < 0x20 {
			dst = append(AppendVisible(dst, src[start:i]), c)
			start = i + 1
		}
	}
	return AppendVisible(dst, src[start:])
}

// visiblePrefix counts the leading bytes that [AppendVisible] copies.
func visiblePrefix(src []byte) int {
	i := plainPrefix(src)
	for i < len(src) {
		r, size := utf8.DecodeRune(src[i:])
		if size == 1 || hidden(r) { // a single byte is a control character or not UTF-8
			break
		}
		i += size
		if i < len(src) && src[i] < utf8.RuneSelf {
			i += plainPrefix(src[i:])
		}
	}
	return i
}

// hidden reports whether a character acts on the terminal or on the order of
// the text around it instead of being seen.
func hidden(r rune) bool {
	switch {
	case r < 0x20, r >= 0x7f && r < 0xa0: // C0, DEL, C1
	case r == 0x061c, r == 0x200e, r == 0x200f: // marks of direction
	case r >= 0x202a && r <= 0x202e: // embeddings and overrides
	case r >= 0x2066 && r <= 0x2069: // isolates
	case r == 0x2028, r == 0x2029: // line and paragraph separator
	case r == 0xfeff: // byte order mark
	default:
		return false
	}
	return true
}
