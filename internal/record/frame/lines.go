package frame

import (
	"bytes"
	"regexp"
	"strings"
	"sync"

	"example.com/jlq/internal/record/jsonl"
)

const blanks = " \t\r"

var newline = []byte{'\n'}

// skip returns the first position from i on whose byte is not in set.
func skip(data []byte, i int, set string) int {
	for i < len(data) && strings.IndexByte(set, data[i]) >= 0 {
		i++
	}
	return i
}

// crLines converts CR and CRLF line ends to newlines.
type crLines struct{ afterCR bool }

func (l *crLines) convert(dst, data []byte, _ bool) ([]byte, int, error) {
	for _, c := range data {
		if c == '\r' {
			dst = append(dst, '\n')
		} else if c != '\n' || !l.afterCR {
			dst = append(dst, c)
		}
		l.afterCR = c == '\r'
	}
	return dst, len(data), nil
}

// prefixedLines removes each line's prefix, the text before its JSON object. A line without such an object keeps its
// prefix, which shows where it came from.
type prefixedLines struct {
	// mark is called with the source name and the time that a line's prefix holds, before that line is output.
	mark    marker
	zone    *jsonl.DefaultZone // reads the time in a prefix
	anyText bool               // remove any text before an object, not only the prefixes of Docker and kubectl
	midLine bool               // the current line is too long to buffer, and its start has been converted
	// last is the latest recognized prefix, followed by the two bytes {". A line that starts with the same bytes has the
	// same prefix, so it need not be matched against the regular expression for prefixes.
	last []byte
	name string // the name in the latest prefix, reused to avoid an allocation
}

func (l *prefixedLines) convert(dst, data []byte, atEOF bool) ([]byte, int, error) {
	line, _, ended := bytes.Cut(data, newline)
	if !ended && canGrow(data, atEOF) {
		return dst, 0, nil
	}
	if !l.midLine && hasPrefix(line, jsonl.BOM) {
		return dst, len(jsonl.BOM), nil
	}
	n, start := min(len(line)+1, len(data)), 0
	switch {
	case l.midLine:
	case l.last != nil && bytes.HasPrefix(line, l.last):
		start = len(l.last) - len(`{"`)
	default:
		if start = knownPrefix(line); start > 0 {
			l.last = append(append(l.last[:0], line[:start]...), `{"`...)
		} else if l.anyText {
			start = anyPrefix(trimLineEnd(line))
		}
	}
	if !l.midLine {
		l.markLine(dst, line)
	}
	stripped := start > 0 || l.midLine
	l.midLine = !ended && !atEOF
	if stripped && !l.midLine {
		return append(append(dst, trimLineEnd(line[start:])...), '\n'), n, nil
	}
	return append(dst, data[start:n]...), n, nil
}

func (l *prefixedLines) markLine(dst, line []byte) {
	origin, _ := prefixOrigin(line, l.name, l.zone)
	if origin.Name == "" && l.anyText {
		if other, _ := otherOrigin(line, l.zone); other != (jsonl.Origin{}) {
			origin = other
		}
	}
	l.name = origin.Name
	if origin != (jsonl.Origin{}) {
		l.mark(dst, origin, line)
	}
}

// trimLineEnd removes trailing blanks and a color reset.
func trimLineEnd(line []byte) []byte {
	return bytes.TrimSuffix(bytes.TrimRight(line, blanks), []byte("\x1b[0m"))
}

var prefixPattern = sync.OnceValue(func() *regexp.Regexp {
	const (
		gap     = `(?:[ \r]|\x1b\[[0-9;]*[mK])*`
		compose = `[\w][\w.@-]* ` + gap + `\|` // also docker service logs
		kubectl = `\[pod/[\w.-]+/[\w.-]+\]`
		stamp   = `(?:\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d) ` + gap + `)?`
	)
	return regexp.MustCompile(`^` + gap + stamp + `(?:(?:` + compose + `|` + kubectl + `)` + gap + stamp + `)?$`)
})

// knownPrefix returns the length of a Docker or kubectl prefix before an object, or 0.
func knownPrefix(line []byte) int {
	i := bytes.IndexByte(line, '{')
	if i > skip(line, 0, blanks) && beginsObject(line[i:]) && prefixPattern().Match(line[:i]) {
		return i
	}
	return 0
}

// anyPrefix returns the position of the JSON object that ends line, or 0. If an invalid object comes first, it returns
// the position of that one, so that an object nested in that one is not taken for the record.
func anyPrefix(line []byte) int {
	for i := 0; i < len(line); i++ {
		if beginsObject(line[i:]) {
			n, ok := jsonl.FirstValue(line[i:])
			if !ok || i+n == len(line) {
				return i
			}
			i += n - 1
			if line[i+1] == '{' || line[i+1] == '"' {
				break // concatenated records are not a prefix, nor is the start of a string
			}
		}
	}
	return 0
}

func beginsObject(data []byte) bool {
	if !hasPrefix(data, "{") {
		return false
	}
	i := jsonl.SkipSpace(data, 1)
	return i < len(data) && (data[i] == '"' || data[i] == '}')
}
