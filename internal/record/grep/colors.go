package grep

import (
	"bytes"
	"iter"

	"example.com/jlq/internal/record/rare"
)

// WithoutColors returns a Matcher like m that matches each line as [DropColors] returns it. Results and positions still
// refer to the stored line.
func (m *Matcher) WithoutColors() *Matcher {
	other := *m
	other.ignoresColors = true
	other.idle = other.newPool()
	return &other
}

// DropColors returns text without its ANSI color codes. If there are any, the result is built in buf, which
// may be nil. Otherwise it is text itself. Valid JSON stays valid.
func DropColors(buf, text []byte) []byte {
	buf, done := buf[:0], 0
	for start, end := range ColorCodes(text) {
		buf, done = append(buf, text[done:start]...), end
	}
	if done == 0 {
		return text
	}
	return append(buf, text[done:]...)
}

// ColorCodes yields the start and end of each ANSI color code in text. The ESC that starts a code may be a raw byte or
// the JSON escape \u001b.
func ColorCodes(text []byte) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		// raw and escaped cache the next ESC in each spelling, so that the time is linear.
		raw, escaped := -1, -1
		for at := 0; ; {
			if raw < at {
				raw = rare.OrEnd(bytes.IndexByte(text[at:], '\x1b'), at, text)
			}
			if escaped < at {
				escaped = rare.OrEnd(bytes.Index(text[at:], []byte(`\u001`)), at, text)
			}
			start := min(raw, escaped)
			if start == len(text) {
				return
			}
			at = start + 1
			if start == escaped {
				at = min(start+len(`\u001b`), len(text))
				backslashes := start - len(bytes.TrimRight(text[:start], `\`))
				if backslashes%2 == 1 || text[at-1] != 'b' && text[at-1] != 'B' {
					at = start + 1
					continue
				}
			}
			if n := colorLength(text[at:]); n > 0 {
				at += n
				if !yield(start, at) {
					return
				}
			}
		}
	}
}

// colorLength is given the text after an ESC. It returns the length of the rest of the color code, or 0 if there is
// none. Besides "[…m", it accepts "[K" and "(B", which grep, gcc and tput write with their colors.
func colorLength(text []byte) int {
	if bytes.HasPrefix(text, []byte("(B")) || bytes.HasPrefix(text, []byte("[K")) {
		return 2
	}
	rest, ok := bytes.CutPrefix(text, []byte("["))
	rest = bytes.TrimLeft(rest, "0123456789;:")
	if !ok || len(rest) == 0 || rest[0] != 'm' {
		return 0
	}
	return len(text) - len(rest) + 1
}

// aroundColors wraps each for matches that were found in line without its color codes. The returned function converts a
// match to positions in line itself, and calls each. It must be given the matches in order.
func aroundColors(line []byte, each func(start, end int) bool) func(start, end int) bool {
	var codes [][2]int
	for start, end := range ColorCodes(line) {
		codes = append(codes, [2]int{start, end})
	}
	dropped := 0
	stored := func(at int) int {
		for len(codes) > 0 && codes[0][0] <= at+dropped {
			dropped += codes[0][1] - codes[0][0]
			codes = codes[1:]
		}
		return at + dropped
	}
	return func(start, end int) bool { return each(stored(start), stored(end-1)+1) }
}
