package jsonl

import (
	"bytes"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Field returns the raw value at path in rec, or the whole value if path is
// empty. The result shares memory with rec. Keys are compared after unescaping,
// and the last of duplicate keys wins, as in encoding/json. ok is false if a key
// is missing, or if a value on the path is not a complete object. Field does not
// otherwise validate rec.
func Field(rec []byte, path ...string) (raw []byte, ok bool) {
	raw, ok = soleValue(SkipBOM(rec))
	for _, name := range path {
		if !ok {
			break
		}
		raw, ok = member(raw, name)
	}
	return raw, ok
}

// soleValue returns d without the white space around its value.
func soleValue(d []byte) (raw []byte, ok bool) {
	start := SkipSpace(d, 0)
	end := len(d)
	for end > start && IsSpace(d[end-1]) {
		end--
	}
	return d[start:end:end], start < end
}

// member returns the value of the last member of obj that is called name.
func member(obj []byte, name string) (raw []byte, ok bool) {
	whole := Members(obj, func(key, value []byte) {
		if StringIs(key, name) {
			raw = value
		}
	})
	return raw, whole && raw != nil
}

// StringIs reports whether raw, the contents of a JSON string, decodes to name.
func StringIs(raw []byte, name string) bool {
	if len(raw) <= len(name) {
		// Unescaping shortens a string, so a match of equal length has no escapes.
		return string(raw) == name && !strings.Contains(name, `\`)
	}
	if bytes.IndexByte(raw, '\\') < 0 {
		return false
	}
	var buf [64]byte
	return string(AppendUnescaped(buf[:0], raw)) == name
}

// AppendUnescaped decodes raw, the contents of a JSON string, and appends the
// result to dst. A lone surrogate becomes U+FFFD, as in encoding/json.
func AppendUnescaped(dst, raw []byte) []byte {
	for {
		i := bytes.IndexByte(raw, '\\')
		if i < 0 || i+1 == len(raw) {
			return append(dst, raw...)
		}
		dst = append(dst, raw[:i]...)
		if raw[i+1] == 'u' {
			r, n := unescapeRune(raw[i:])
			dst = utf8.AppendRune(dst, r)
			raw = raw[i+n:]
			continue
		}
		dst = append(dst, unescapeByte(raw[i+1]))
		raw = raw[i+2:]
	}
}

// DecodeEscape returns the character and the length of the escape that starts text, which begins
// with a backslash but need not be JSON. A backslash that starts no valid escape stands for itself.
func DecodeEscape(text []byte) (r rune, size int) {
	switch {
	case len(text) >= 6 && text[1] == 'u' && isHex(text[2]) && isHex(text[3]) && isHex(text[4]) && isHex(text[5]):
		return unescapeRune(text)
	case len(text) >= 2 && strings.IndexByte(`"\/bfnrt`, text[1]) >= 0:
		return rune(unescapeByte(text[1])), 2
	}
	return '\\', 1
}

// unescapeByte decodes the escape that consists of a backslash and c.
func unescapeByte(c byte) byte {
	switch c {
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	}
	return c
}

// unescapeRune decodes the \u escape at the start of raw and returns its length: 12 for
// a surrogate pair, and otherwise 6.
func unescapeRune(raw []byte) (rune, int) {
	r := hex4(raw)
	if !utf16.IsSurrogate(r) {
		return r, min(6, len(raw))
	}
	if low := raw[min(6, len(raw)):]; len(low) > 1 && low[0] == '\\' && low[1] == 'u' {
		if pair := utf16.DecodeRune(r, hex4(low)); pair != utf8.RuneError {
			return pair, 12
		}
	}
	return utf8.RuneError, min(6, len(raw))
}

// HasHalfPair reports whether the JSON text rec has the escape of a surrogate without the other half of its pair.
func HasHalfPair(rec []byte) bool {
	for {
		i := bytes.Index(rec, []byte(`\u`))
		if i < 0 {
			return false
		}
		size := len(`\u`)
		// After an odd number of backslashes, this one is itself escaped.
		if backslashes := i - len(bytes.TrimRight(rec[:i], `\`)); backslashes%2 == 0 {
			var r rune
			r, size = unescapeRune(rec[i:])
			if r == utf8.RuneError && utf16.IsSurrogate(hex4(rec[i:])) {
				return true
			}
		}
		rec = rec[i+size:]
	}
}

// hex4 parses the four digits of an escape such as \u00e9.
func hex4(esc []byte) (r rune) {
	for i := 2; i < 6; i++ {
		if i >= len(esc) || !isHex(esc[i]) {
			return utf8.RuneError
		}
		digit := rune(esc[i] & 0x0f)
		if esc[i] > '9' {
			digit += 9
		}
		r = r<<4 | digit
	}
	return r
}
