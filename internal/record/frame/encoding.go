package frame

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/rare"
)

const (
	byteOrderMark = 0xfeff
	swappedMark   = 0xfffe // the mark of UTF-16 in the other byte order

	lookahead = 4 << 10 // the most bytes that are examined to tell the encoding of a later line
)

// encoding is a form of UTF-16 or UTF-32.
type encoding struct {
	name      string
	width     int // bytes in a code unit
	bigEndian bool
}

// encodings lists UTF-32 first, because its little-endian byte order mark begins with that of UTF-16.
var encodings = []encoding{
	{name: "UTF-32LE", width: 4}, {name: "UTF-32BE", width: 4, bigEndian: true},
	{name: "UTF-16LE", width: 2}, {name: "UTF-16BE", width: 2, bigEndian: true},
}

// decodeText makes p, which must be unread, supply UTF-8. It returns the name of the encoding
// in which the text starts, or "" for UTF-8. anyText says that the lines may hold any bytes, even NUL, so that
// UTF-16 and UTF-32 need stronger evidence. p uses buf, unless that is nil, until it needs more room.
func (p *pump) decodeText(anyText bool, buf *Buffer) (name string) {
	if buf != nil {
		p.buf, p.in, p.out = buf.raw[:], buf.raw[:0], buf.converted[:0]
	}
	e, more := encodingOf(p.in, anyText)
	// A whole line of text must not wait for the next one.
	for more && p.err == nil && !(anyText && bytes.HasSuffix(p.in, newline)) {
		p.fill(nil)
		e, more = encodingOf(p.in, anyText)
	}
	if e != nil {
		name = e.name
	}
	raw, t := *p, &transcoder{from: e}
	raw.convert, raw.unchanged = t.convert, t.unchanged
	*p = pump{src: &raw}
	if buf != nil {
		p.buf, p.in, p.out = buf.text[:], buf.text[:0], buf.records[:0]
	}
	return name
}

// encodingOf returns the encoding in which head begins, or nil for UTF-8. If more is true, further bytes could
// change the answer.
func encodingOf(head []byte, anyText bool) (e *encoding, more bool) {
	for i := range encodings {
		ok, undecided := encodings[i].begins(head, anyText)
		more = more || undecided
		if ok {
			return &encodings[i], more
		}
	}
	return nil, more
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
	characters := 2
	if anyText {
		characters = 6
	}
	for range characters {
		if len(head) < e.width {
			return false, true
		}
		if c := e.unit(head); c < '\t' || c >= utf8.RuneSelf {
			return false, false
		}
		head = head[e.width:]
	}
	return true, false
}

// hasLine reports whether the whole first line of head is in the encoding e, given that its first characters seem to be.
// A line of UTF-8 can start in the same way, if it quotes UTF-16 or has fields that NUL bytes separate. If more is true,
// further bytes could change the answer.
func (e *encoding) hasLine(head []byte, atEOF bool) (ok, more bool) {
	head = head[:min(len(head), lookahead)]
	var previous rune
	for rest := head; len(rest) >= e.width; rest = rest[e.width:] {
		c := e.unit(rest)
		if c == '\n' || previous == '{' && c == '"' && len(head)-len(rest) <= 2*e.width {
			return true, false
		}
		if i := bytes.IndexByte(rest[:e.width], '\n'); i >= 0 {
			if isObject, _ := beginsKey(rest[i+1:]); isObject {
				return false, false
			}
		}
		previous = c
	}
	return !bytes.Contains(head, newline), !atEOF && len(head) < lookahead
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

// transcoder converts text to UTF-8. Each line may have another encoding than the one before,
// because Windows PowerShell 5.1 appends UTF-16 to any file, and most other programs append UTF-8.
type transcoder struct {
	from *encoding // nil while the text is UTF-8
	// mayChange says that another encoding may start at the next byte. That is so at the start of a line. In UTF-16 and
	// UTF-32 it is also so after a closing brace, which may have ended a file that lacks its final newline.
	mayChange bool
	midLine   bool // the current line has a converted character, so a byte order mark is data
}

func (t *transcoder) convert(dst, data []byte, atEOF bool) ([]byte, int, error) {
	if t.from != nil {
		return t.decode(dst, data, atEOF)
	}
	n := t.passUTF8(data, atEOF)
	if n == 0 && t.from != nil {
		return t.decode(dst, data, atEOF)
	}
	return append(dst, data[:n]...), n, nil
}

// unchanged consumes the start of data that needs no conversion, and returns its length.
func (t *transcoder) unchanged(data []byte) int {
	if t.from != nil {
		return 0
	}
	return t.passUTF8(data, false)
}

// passUTF8 returns the length of the UTF-8 text that starts data. If another encoding follows, it sets t.from.
// Only a line with a NUL byte can be in one, so ordinary text costs a single search for that byte.
func (t *transcoder) passUTF8(data []byte, atEOF bool) (n int) {
	for n < len(data) {
		// Go to the line of the next NUL byte, or else to the last line, whose NUL bytes may be yet to come.
		text := data[n:][:rare.FindNUL(data[n:])]
		if end := bytes.LastIndexByte(text, '\n'); end >= 0 {
			n, t.mayChange = n+end+1, true
		}
		// A lone closing bracket ends an indented record, which must not wait for the next byte.
		if t.mayChange && !hasPrefix(data[n:], "}") && !hasPrefix(data[n:], "]") {
			// The evidence must be strong, because a NUL byte in UTF-8 is usually damage.
			e, more := encodingOf(data[n:], true)
			if e != nil && (!more || atEOF) {
				var ok bool
				if ok, more = e.hasLine(data[n:], atEOF); !ok {
					e = nil
				}
			}
			if more && !atEOF {
				return n
			}
			if e != nil {
				*t = transcoder{from: e}
				return n
			}
		}
		end := bytes.IndexByte(data[n:], '\n')
		t.mayChange = end >= 0
		if end < 0 {
			return len(data)
		}
		n += end + 1
	}
	return n
}

// decode converts data from t.from until the encoding changes. It replaces an unpaired surrogate with U+FFFD.
// It drops a byte order mark at the start of any line, because joined files have several.
func (t *transcoder) decode(dst, data []byte, atEOF bool) (_ []byte, n int, err error) {
	e := t.from
	for ; n < len(data); n += e.width {
		if t.mayChange {
			isUTF8, more := beginsUTF8(data[n:])
			if more && !atEOF {
				return dst, n, nil
			}
			if isUTF8 {
				*t = transcoder{}
				end := n + t.passUTF8(data[n:], atEOF)
				return append(dst, data[n:end]...), end, nil
			}
		}
		if n+e.width > len(data) {
			break
		}
		c := e.unit(data[n:])
		if c != '\n' && (c&0xff == '\n' || c>>8 == '\n') && e.width == 2 {
			// This byte may be a newline in UTF-8, which a program appended after a crash had cut the line short. If a JSON
			// object in UTF-8 follows, switch to UTF-8, so that the later records are not lost.
			next := n + bytes.IndexByte(data[n:], '\n') + 1
			isObject, more := beginsKey(data[next:])
			if more && !atEOF {
				return dst, n, nil
			}
			if isObject {
				*t = transcoder{}
				return append(dst, data[n:next]...), next, nil
			}
		}
		if c == swappedMark && t.mayChange {
			swapped := *e
			swapped.bigEndian = !e.bigEndian
			e, t.from, c = &swapped, &swapped, byteOrderMark
		}
		if utf16.IsSurrogate(c) {
			if n+2*e.width > len(data) {
				break
			}
			if c = utf16.DecodeRune(c, e.unit(data[n+e.width:])); c != utf8.RuneError {
				n += e.width
			}
		}
		if c != byteOrderMark || t.midLine {
			dst, t.midLine = utf8.AppendRune(dst, c), c != '\n'
		}
		t.mayChange = !t.midLine || c == '}'
	}
	if atEOF && n < len(data) {
		err = fmt.Errorf("%w: the %s text is truncated (%w)", ErrMalformed, e.name, io.ErrUnexpectedEOF)
	}
	return dst, n, err
}

// beginsUTF8 reports whether head, which follows UTF-16 or UTF-32, starts a line of UTF-8. If more is true, further
// bytes could change the answer. A newline byte alone proves nothing, because it is also half of many Chinese characters.
func beginsUTF8(head []byte) (ok, more bool) {
	text, _, nul := bytes.Cut(head[:min(len(head), lookahead)], []byte{0})
	line, _, ended := bytes.Cut(text, newline)
	isLine := ended && utf8.Valid(line)
	if isObject, _ := beginsKey(jsonl.SkipBOM(line)); isObject || isLine && (hasPrefix(line, `{"`) || bytes.HasSuffix(line, []byte("\r"))) {
		return true, false
	}
	// In UTF-16 and UTF-32, every newline has a NUL byte, but the last line may be unfinished or very long.
	whole := bytes.LastIndexByte(text, '\n') + 1
	return isLine && !nul && (whole == len(text) || whole >= 16), !nul && len(head) < lookahead
}

// beginsKey reports whether head starts with the first key of a JSON object in UTF-8. The brace and the quote alone
// are also a Chinese character in UTF-16. If more is true, further bytes could change the answer.
func beginsKey(head []byte) (ok, more bool) {
	if !hasPrefix(head, `{"`) {
		return false, len(head) == 0 || string(head) == "{"
	}
	key, _, nul := bytes.Cut(head[2:min(len(head), lookahead)], []byte{0})
	ok = bytes.Contains(key, []byte(`":`)) || bytes.Contains(key, []byte(`" :`))
	return ok, !ok && !nul && len(head) < lookahead
}
