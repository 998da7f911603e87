package frame

import (
	"bytes"
	"strings"
)

// pythonLines replaces the NaN, Infinity and -Infinity of Python's json module by null. It
// copies all other bytes, and never adds a newline. Its fields describe the current line.
type pythonLines struct {
	inString bool
	text     bool // the line has a word that is not JSON, so the rest is copied unchanged
}

// endsWord marks the bytes that can follow a number or a keyword.
var endsWord = [256]bool{' ': true, '\t': true, '\r': true, '"': true, ',': true, ':': true, '[': true, ']': true, '{': true, '}': true}

func (l *pythonLines) convert(dst, data []byte, atEOF bool) ([]byte, int, error) {
	line, _, ended := bytes.Cut(data, newline)
	if !ended && canGrow(data, atEOF) {
		return dst, 0, nil
	}
	done := 0
	if !ended && !atEOF {
		// The line is too long to buffer. Convert only the first half of data, so that no word is cut in two.
		dst, done = l.replace(dst, line, len(line)/2)
		return dst, done, nil
	}
	if bytes.Contains(line, []byte("NaN")) || bytes.Contains(line, []byte("Infinity")) {
		dst, done = l.replace(dst, line, len(line))
	}
	*l = pythonLines{}
	n := min(len(line)+1, len(data))
	return append(dst, data[done:n]...), n, nil
}

// replace appends the conversion of line[:limit] to dst, and returns the position at which it stopped. That is after
// limit if a word or an escape sequence crosses it.
func (l *pythonLines) replace(dst, line []byte, limit int) ([]byte, int) {
	copied, i := 0, 0
	for i < limit && !l.text {
		start, c := i, line[i]
		i++
		switch {
		case c == '"':
			l.inString = !l.inString
		case l.inString:
			if c == '\\' && i < len(line) {
				i++
			}
		case !endsWord[c]:
			for i < len(line) && !endsWord[line[i]] {
				i++
			}
			switch string(line[start:i]) {
			case "NaN", "Infinity", "-Infinity":
				if next := skip(line, i, blanks); next == len(line) || strings.IndexByte(",]}", line[next]) >= 0 {
					dst = append(append(dst, line[copied:start]...), "null"...)
					copied = i
				}
			case "true", "false", "null":
			default:
				l.text = c != '-' && (c < '0' || c > '9')
			}
		}
	}
	i = max(i, limit)
	return append(dst, line[copied:i]...), i
}
