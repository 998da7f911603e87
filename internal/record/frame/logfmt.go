package frame

import (
	"bytes"
	"regexp"
	"strconv"
	"sync"

	"example.com/jlq/internal/record/jsonl"
)

// logfmtPrefix matches what docker compose, kubectl, Heroku and syslog put before a line.
var logfmtPrefix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(\w[\w.@-]*) +\| +|\[pod/([\w.-]+)/[\w.-]+\] )?` +
		`(?:(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:?\d\d)) (?:(?:[\w.-]+ )?([\w.-]+)\[([\w.-]+)\]: )?)?`)
})

// appendLogfmt appends the record for a line of pairs, JSON or text.
func (e *envelopes) appendLogfmt(dst, line []byte) []byte {
	var origin jsonl.Origin
	content := line
	if end := bytes.IndexAny(line, ` ={`); end > 0 && line[end] == ' ' {
		m := logfmtPrefix().FindSubmatch(line[:min(len(line), 512)])
		content, origin.Name = line[len(m[0]):], string(m[1])+string(m[2])
		if program, process := m[4], m[5]; origin.Name == "" && isNumber(process) {
			origin.Name = string(program)
		} else if origin.Name == "" {
			origin.Name = string(process) // Heroku's dyno
		}
		origin.Time, _ = jsonl.ValueTime(jsonl.AppendQuoted(nil, string(m[3])))
	}
	if object := asObject(content); object != nil {
		return e.appendRecord(dst, object, origin)
	}
	if beginsObject(content) || bytes.IndexByte(line, 0) >= 0 {
		return append(append(dst, line...), '\n') // damage must be reported, not hidden in a message
	}
	var ok bool
	if e.text, ok = appendPairs(e.text[:0], content); !ok {
		e.text = append(appendText(append(e.text[:0], `{"message":`...), content), '}')
	}
	return e.appendRecord(dst, e.text, origin)
}

// appendPairs converts a line of logfmt to an object. Any words are valid as bare keys, so
// a line counts as text unless it begins with a pair or consists mostly of pairs.
func appendPairs(dst, line []byte) (_ []byte, ok bool) {
	dst = append(dst, '{')
	pairs, bare, leading := 0, 0, false
	for i := skip(line, 0, blanks); i < len(line); i = skip(line, i, blanks) {
		key := logfmtToken(line[i:], true)
		if i += len(key); len(key) == 0 {
			return dst, false
		}
		if dst = append(appendLogfmtString(separate(dst), key), ':'); !hasPrefix(line[i:], "=") {
			dst, bare = append(dst, "true"...), bare+1
			continue
		}
		value := logfmtToken(line[i+1:], false)
		if i, pairs, leading = i+1+len(value), pairs+1, leading || bare == 0; isLiteral(key, value) {
			dst = append(dst, value...)
		} else {
			dst = appendLogfmtString(dst, value)
		}
	}
	return append(dst, '}'), leading || pairs > bare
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

// appendLogfmtString converts a token to a string. Loggers quote as in JSON or as in Go.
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
// Loggers write an exponent with its sign, and a trace or span ID may happen to lack letters.
func isLiteral(key, value []byte) bool {
	if !isNumber(value) {
		return string(value) == "true" || string(value) == "false" || string(value) == "null"
	}
	if i := bytes.IndexAny(value, "eE"); i >= 0 {
		return value[i+1] == '+' || value[i+1] == '-' || bytes.IndexByte(value, '.') >= 0
	}
	return len(value) != 16 && len(value) != 32 || !bytes.HasSuffix(bytes.ToLower(key), []byte("id"))
}
