package frame

import (
	"bytes"
	"cmp"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

// appendLogfmt converts a line to a JSON record, and appends that to dst. The line may hold key=value pairs, JSON or plain
// text, after a prefix such as that of Docker or syslog.
func (e *envelopes) appendLogfmt(dst, line []byte, origin jsonl.Origin) []byte {
	e.logfmt = line
	known, text := prefixOrigin(line, "", e.zone)
	if known == (jsonl.Origin{}) {
		text = line // with its indentation
	}
	content, from := text, line
	if known.Name != "" {
		from = text
	}
	other, n := otherOrigin(from, e.zone)
	if n > 0 {
		// Plain text keeps this prefix unless it ends in a syslog tag, because it may be the start of the message itself.
		if content = from[n:]; bytes.HasSuffix(from[:n], []byte("]: ")) {
			text = content
		}
	}
	origin = jsonl.Origin{Name: cmp.Or(known.Name, other.Name), Time: cmp.Or(origin.Time, known.Time, other.Time)}
	if content = trimLineEnd(content); len(skipGap(content)) == 0 {
		return dst
	} else if object := asObject(content); object != nil {
		return e.appendRecord(dst, object, origin)
	} else if beginsObject(content) || bytes.IndexByte(line, 0) >= 0 {
		return append(append(dst, line...), '\n') // damage must be reported, not hidden in a message
	}
	if object := appendColored(e.text[:0], content); object != nil {
		e.text = object
		return e.appendRecord(dst, object, origin)
	}
	// Any words are valid as bare keys, so a line is text unless it begins with a pair or is mostly pairs.
	var pairs, bare int
	e.text, pairs, bare = appendPairs(e.text[:0], content)
	if pairs <= bare && (pairs == 0 || !beginsPair(skipGap(content))) {
		e.text = append(appendText(append(e.text[:0], `{"message":`...), trimLineEnd(text)), '}')
	}
	return e.appendRecord(dst, e.text, origin)
}

func beginsPair(text []byte) bool {
	key := logfmtToken(text, true)
	return len(key) > 0 && hasPrefix(text[len(key):], "=")
}

// appendPairs converts a line of logfmt to an object, and counts the keys with and without a
// value. Both counts are 0 if the line is invalid.
func appendPairs(dst, line []byte) (_ []byte, pairs, bare int) {
	dst = append(dst, '{')
	for i := skip(line, 0, blanks); i < len(line); i = skip(line, i, blanks) {
		key := logfmtToken(line[i:], true)
		if len(key) == 0 {
			return dst, 0, 0
		}
		i += len(key)
		if dst = append(appendLogfmtString(separate(dst), key), ':'); !hasPrefix(line[i:], "=") {
			dst, bare = append(dst, "true"...), bare+1
			continue
		}
		value := logfmtToken(line[i+1:], false)
		if i, pairs = i+1+len(value), pairs+1; isLiteral(key, value) {
			dst = append(dst, value...)
		} else {
			dst = appendLogfmtString(dst, value)
		}
	}
	return append(dst, '}'), pairs, bare
}

// logfmtToken returns the key or value that begins data, with any quotes.
func logfmtToken(data []byte, key bool) []byte {
	if hasPrefix(data, `"`) {
		return data[:jsonl.SkipString(data, 0)]
	}
	for i, c := range data {
		if c == ' ' || c == '\t' || c == '=' && key {
			return data[:i]
		}
	}
	return data
}

// appendLogfmtString appends a key or value as a JSON string. A logger may have quoted it by the rules of JSON or of Go.
func appendLogfmtString(dst, token []byte) []byte {
	if hasPrefix(token, `"`) {
		if n, ok := jsonl.FirstValue(token); ok && n == len(token) {
			return append(dst, token...)
		}
		if text, err := strconv.Unquote(string(token)); err == nil {
			return appendText(dst, []byte(text))
		}
		token = bytes.TrimSuffix(token[1:], []byte(`"`))
	}
	return appendText(dst, token)
}

// isLiteral reports whether a value is a JSON number, boolean or null, and not a hexadecimal ID.
// 12e34 counts as an ID, because loggers write an exponent with its sign. So do 16 or 32 digits under a key that ends in
// "id", because a trace or span ID may happen to lack letters.
func isLiteral(key, value []byte) bool {
	if n, ok := jsonl.FirstValue(value); !ok || n < len(value) || value[0] < '-' || value[0] > '9' { // not a number
		return string(value) == "true" || string(value) == "false" || string(value) == "null"
	}
	if i := bytes.IndexAny(value, "eE"); i >= 0 {
		return value[i+1] == '+' || value[i+1] == '-' || bytes.IndexByte(value, '.') >= 0
	}
	return len(value) != 16 && len(value) != 32 || !bytes.HasSuffix(bytes.ToLower(key), []byte("id"))
}
