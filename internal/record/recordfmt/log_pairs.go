package recordfmt

import (
	"bytes"
	"slices"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

// This file writes the name=value pairs of the log format in one pass over the record, however deeply it is
// nested. The search for the end of a string also shows whether the string can be shown without quotes. The
// record should be valid JSON. Any other text gives unspecified output, but no panic.

// appendPairs appends the members of a record that are not shown separately.
func (v *logView) appendPairs(dst, text []byte) []byte {
	s := &v.walker.structure
	if s.Len() == 0 {
		dst, _ = v.appendObject(dst, text, jsonl.SkipSpace(text, 0))
		return dst
	}
	var labels [][]byte
	if v.keys != nil && !v.hidden && len(dst) > v.begin {
		labels = v.labels(text)
	}
	for i := range s.Len() {
		start, end := s.Value(text, i)
		if v.isShown(&text[start]) {
			continue
		}
		// Most values are scalars that can be copied after a cached label.
		c := text[start]
		if labels != nil && end-start <= maxShown && c != '{' && c != '[' && (c != '"' || !v.escapes) {
			if c == '"' && end-start > 2 && skipBare(text, skipBareWords(text, start+1)) == end-1 {
				start, end = start+1, end-1
			}
			dst = appendShort(appendShort(dst, labels[i]), text[start:end])
			continue
		}
		key := s.Key(text, i)
		if v.hidden || v.escapes && slices.Contains(key, '\\') {
			key = v.shownKey(key)
		}
		dst, _ = v.appendPair(dst, text, key, start)
	}
	return dst
}

// appendFields appends the values of the fields that the user has named, unless they are shown separately.
func (v *logView) appendFields(dst []byte, values [][]byte) []byte {
	for i, raw := range values {
		if len(raw) > 0 && !v.isShown(&raw[0]) {
			v.hidden = v.hidden || v.opts.Visible && visiblePrefix(raw) < len(raw) // a function's value is not in the record
			v.escapes = v.escapes || slices.Contains(raw, '\\')
			dst, _ = v.appendPair(dst, slices.Clip(raw), v.names[i], 0)
		}
	}
	return dst
}

// labels returns " name=" in color for each member of the record. It builds them once for each sequence of keys.
func (v *logView) labels(text []byte) [][]byte {
	if labels, ok := v.keys.Data.([][]byte); ok {
		return labels
	}
	s := &v.walker.structure
	labels := make([][]byte, s.Len())
	for i := range labels {
		label := append(make([]byte, 0, shortBytes), ' ')
		label = append(label, v.opts.Palette[keyText]...)
		label = append(label, v.shownKey(s.Key(text, i))...)
		labels[i] = append(v.close(label, keyText), '=')
	}
	v.keys.Data = labels
	return labels
}

// isShown reports whether the value that starts at a byte of the record is shown separately.
func (v *logView) isShown(at *byte) bool {
	p := &v.shown
	return at == p[0] || at == p[1] || at == p[2] || at == p[3] || at == p[4]
}

// shownKey decodes a key, and escapes it for a terminal. The next call overwrites the result.
func (v *logView) shownKey(raw []byte) []byte {
	v.plain = jsonl.AppendUnescaped(v.plain[:0], raw)
	v.key = v.opts.appendShown(v.key[:0], v.plain)
	return v.key
}

// appendObject appends the members of the object at text[i], and returns the position after it.
func (v *logView) appendObject(dst, text []byte, i int) ([]byte, int) {
	for {
		if i = jsonl.SkipSpace(text, i+1); i >= len(text) || text[i] != '"' {
			return dst, i + 1
		}
		end := skipBare(text, i+1)
		key := text[i+1 : end]
		if end == len(text) || text[end] != '"' || v.hidden {
			end = max(i+1, jsonl.SkipString(text, i)-1)
			key = v.shownKey(text[i+1 : end])
		}
		colon := jsonl.SkipSpace(text, end+1)
		if i = jsonl.SkipSpace(text, colon+1); i+1 >= len(text) {
			return dst, i
		}
		if v.isShown(&text[i]) {
			i = jsonl.SkipValue(text, i)
		} else {
			dst, i = v.appendPair(dst, text, key, i)
		}
		if i = jsonl.SkipSpace(text, i); i >= len(text) || text[i] != ',' {
			return dst, i + 1
		}
	}
}

// appendPair appends the member whose value is at text[i], and returns the position after it.
func (v *logView) appendPair(dst, text, key []byte, i int) (_ []byte, end int) {
	var value []byte
	switch c := text[i]; {
	case c == '"':
		if end = skipBare(text, skipBareWords(text, i+1)); end > i+1 && end < len(text) && text[end] == '"' {
			value = text[i+1 : end]
			end++
			break
		}
		end = jsonl.SkipString(text, i)
		if value = text[i:end]; v.escapes && mayHaveNewline(value) && v.putBelow(key, value) {
			return dst, end
		}
		if v.escapes {
			v.plain = AppendReadable(v.plain[:0], value)
			value = v.plain
			if last := len(value) - 1; last > 1 && skipBare(value, 1) == last {
				value = value[1:last]
			}
		}
	case c == '{' && i+1 < len(text) && text[i+1] != '}':
		parent := len(v.path)
		v.path = append(v.path, key...)
		if len(v.path) > 0 {
			v.path = append(v.path, '.')
		}
		dst, end = v.appendObject(dst, text, i)
		v.path = v.path[:parent]
		return dst, end
	case c == '[':
		v.buf, end = appendArray(v.buf[:0], text, i)
		value = v.buf
		// The limit on the path bounds how often nested arrays are read.
		const maxPath = 200
		if v.unfolds && v.escapes && len(v.path) < maxPath && mayHaveNewline(value) {
			return v.appendElements(dst, text[i:end], key), end
		}
		if v.escapes {
			v.plain = AppendReadable(v.plain[:0], value)
			value = v.plain
		}
	default:
		end = jsonl.SkipValue(text, i)
		value = text[i:end]
	}
	dst = v.open(dst, keyText)
	if len(v.path) > 0 {
		dst = appendShort(dst, v.path)
	}
	dst = append(v.close(appendShort(dst, key), keyText), '=')
	switch {
	case len(value) > maxShown && v.opts.Visible && (!v.unfolds || v.cutsHuge(value)):
		return v.appendCut(dst, text[i:end], value), end
	case v.hidden:
		return AppendVisible(dst, value), end
	}
	return appendShort(dst, value), end
}

// appendElements appends each element of an array as a pair of its own, such as key[0]=value.
func (v *logView) appendElements(dst, array, key []byte) []byte {
	parent, n := len(v.path), 0
	v.path = append(v.path, key...)
	var index [24]byte
	for element := range jsonl.Elements(array) {
		dst, _ = v.appendPair(dst, element, append(strconv.AppendInt(append(index[:0], '['), int64(n), 10), ']'), 0)
		n++
	}
	v.path = v.path[:parent]
	return dst
}

// appendArray appends the array at text[i] without white space, and returns the position after it.
func appendArray(dst, text []byte, i int) ([]byte, int) {
	begin := i
	for depth := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			i = jsonl.SkipString(text, i) - 1
		case c <= ' ':
			dst = append(dst, text[begin:i]...)
			begin = i + 1
		case c == '[':
			depth++
		case c == ']':
			depth--
			if depth == 0 {
				return append(dst, text[begin:i+1]...), i + 1
			}
		}
	}
	return dst, i
}

// putBelow adds the key and the JSON string raw to the lines under the record, if the string has several lines.
// It reports whether it did so.
func (v *logView) putBelow(key, raw []byte) bool {
	text := v.text(raw)
	if bytes.IndexByte(text, '\n') < 0 {
		return false
	}
	if v.cutsHuge(raw) {
		text = v.text(v.cutString(raw))
	}
	v.lines = append(append(v.lines, "\n    "...), v.opts.Palette[keyText]...)
	v.lines = append(append(v.lines, v.path...), key...)
	v.lines = append(v.close(v.lines, keyText), ':')
	v.below(trimNewlines(text))
	return true
}

// mayHaveNewline reports whether a raw string has an escape that can stand for a newline.
func mayHaveNewline(raw []byte) bool {
	for i := bytes.IndexByte(raw, '\\'); i >= 0 && i+1 < len(raw); i = bytes.IndexByte(raw, '\\') {
		if raw[i+1] == 'n' || bytes.HasPrefix(raw[i+1:], []byte("u000")) {
			return true
		}
		raw = raw[i+2:]
	}
	return false
}

// shortBytes is the number of bytes that one machine instruction copies.
const shortBytes = 16

// appendShort is append(dst, text...), but copies a short text without a call of memmove. It may read beyond the
// length of text, up to its capacity.
func appendShort(dst, text []byte) []byte {
	if n := len(dst); len(text) <= shortBytes && cap(text) >= shortBytes && n+shortBytes <= cap(dst) {
		*(*[shortBytes]byte)(dst[n : n+shortBytes]) = [shortBytes]byte(text[:shortBytes])
		return dst[:n+len(text)]
	}
	return append(dst, text...)
}
