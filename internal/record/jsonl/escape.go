package jsonl

import (
	"fmt"
	"unicode/utf8"
)

// AppendEscaped appends as much of text as fits in room bytes, as the content of a JSON
// string, and returns the rest. A byte that is not UTF-8 becomes the four characters \xNN,
// which unlike U+FFFD preserve its value. [AppendQuoted] copies such a byte instead.
func AppendEscaped(dst, text []byte, room int) (out, rest []byte) {
	for start := len(dst); len(text) > 0; {
		plain := 0
		for limit := min(len(text), room-(len(dst)-start)); plain < limit; plain++ {
			if c := text[plain]; c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' {
				break
			}
		}
		if dst, text = append(dst, text[:plain]...), text[plain:]; len(text) == 0 {
			break
		}
		before := len(dst)
		c, size := utf8.DecodeRune(text)
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', byte(c))
		case c == '\t':
			dst = append(dst, `\t`...)
		case c < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, c)
		case c == utf8.RuneError && size == 1:
			dst = fmt.Appendf(dst, `\\x%02x`, text[0])
		default:
			dst = append(dst, text[:size]...)
		}
		if len(dst)-start > room {
			return dst[:before], text
		}
		text = text[size:]
	}
	return dst, nil
}
