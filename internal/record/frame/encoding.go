package frame

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = 0xfeff

// encoding converts UTF-16 or UTF-32 to UTF-8.
type encoding struct {
	name      string
	width     int // bytes in a code unit
	bigEndian bool
	midLine   bool
}

// UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
var encodings = []encoding{
	{name: "UTF-32LE", width: 4}, {name: "UTF-32BE", width: 4, bigEndian: true},
	{name: "UTF-16LE", width: 2}, {name: "UTF-16BE", width: 2, bigEndian: true},
}

// decodeText makes p, which must be unread, supply UTF-8. It returns the name of the
// original encoding, or "" for UTF-8. anyText is Options.Text.
func (p *pump) decodeText(anyText bool) string {
	for i := range encodings {
		ok, more := encodings[i].begins(p.in, anyText)
		for more && p.err == nil {
			p.fill(nil)
			ok, more = encodings[i].begins(p.in, anyText)
		}
		if ok {
			raw, e := *p, encodings[i]
			raw.convert = e.convert
			*p = pump{src: &raw}
			return e.name
		}
	}
	return ""
}

// begins reports whether head starts with a byte order mark or a few ASCII characters
// in e. If more is true, further bytes could change the answer.
func (e *encoding) begins(head []byte, anyText bool) (ok, more bool) {
	if len(head) >= 2 && head[0] != 0 && head[1] != 0 && head[0] < 0xfe {
		return false, false
	}
	if len(head) >= e.width && e.unit(head) == byteOrderMark {
		// Damage can resemble a mark, but is followed by UTF-8 lines instead of NUL bytes.
		const enough = 512
		text, _, nul := bytes.Cut(head[:min(len(head), enough)], []byte{0})
		if end := bytes.IndexByte(text, '\n'); anyText && end >= 0 {
			return nul && end == len(text)-1, false // in e, a NUL is part of the newline
		}
		ok = !bytes.Contains(text, []byte("}\n")) && !bytes.Contains(text, []byte("\n{"))
		return ok && (nul || !anyText), ok && !nul && len(head) < enough
	}
	whole, characters := head, 2
	if anyText {
		characters = 6
	}
	for range characters {
		if len(head) < e.width {
			return false, !anyText || !bytes.HasSuffix(whole, newline)
		}
		if c := e.unit(head); c < '\t' || c >= utf8.RuneSelf {
			return false, false
		}
		head = head[e.width:]
	}
	return true, false
}

func (e *encoding) unit(data []byte) (c rune) {
	for i, b := range data[:e.width] {
		if e.bigEndian {
			c = c<<8 | rune(b)
		} else {
			c |= rune(b) << (8 * i)
		}
	}
	return c
}

// convert replaces an unpaired surrogate with U+FFFD. It drops a byte order mark at
// the start of any line, because concatenated files have several.
func (e *encoding) convert(dst, data []byte, atEOF bool) (_ []byte, n int, err error) {
	for ; n+e.width <= len(data); n += e.width {
		c := e.unit(data[n:])
		if utf16.IsSurrogate(c) {
			if n+2*e.width > len(data) {
				break
			}
			if c = utf16.DecodeRune(c, e.unit(data[n+e.width:])); c != utf8.RuneError {
				n += e.width
			}
		}
		if c != byteOrderMark || e.midLine {
			dst, e.midLine = utf8.AppendRune(dst, c), c != '\n'
		}
	}
	if atEOF && n < len(data) {
		err = fmt.Errorf("%w: the %s text is truncated (%w)", ErrMalformed, e.name, io.ErrUnexpectedEOF)
	}
	return dst, n, err
}
