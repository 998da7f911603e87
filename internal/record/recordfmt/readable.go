package recordfmt

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// AppendReadable appends JSON text in which the escapes of printable characters, such as \u00e9 and \/, are decoded.
// Quotes, backslashes, and control or invisible characters stay escaped, so valid JSON keeps its value. dst and src
// must not overlap.
func AppendReadable(dst, src []byte) []byte {
	for {
		i := bytes.IndexByte(src, '\\')
		if i < 0 {
			return append(dst, src...)
		}
		dst = append(dst, src[:i]...)
		r, size := jsonl.DecodeEscape(src[i:])
		switch {
		case size == 1 || !printable(r):
			dst = append(dst, src[i:i+size]...)
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		default:
			dst = utf8.AppendRune(dst, r)
		}
		src = src[i+size:]
	}
}

// Readable is [AppendReadable] for a string.
func Readable(text string) string { return string(AppendReadable(nil, []byte(text))) }

// printable reports whether a reader can see a character, and tell it from a space. U+FFFD does not count, because half
// of a surrogate pair decodes to it.
func printable(r rune) bool {
	const blankBraille = 0x2800
	if r < utf8.RuneSelf {
		return r >= ' ' && r < 0x7f
	}
	return unicode.IsPrint(r) && r != utf8.RuneError && r != blankBraille &&
		!unicode.In(r, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}
