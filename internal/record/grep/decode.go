package grep

import (
	"slices"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// This file maps the matches in the decoded forms of a line back to the stored bytes.

// findDecoded is Find for a line in whose stored text there is nothing to report. It reports the matches of the first
// form that has any, even an empty one.
func (m *Matcher) findDecoded(line []byte, each func(start, end int) bool) {
	s := m.acquire()
	defer m.release(s)
	if s.matchesLine(line) {
		return
	}
	escaped := line
	for form := range s.decoder.Forms(line) {
		each = aroundEscapes(escaped, each)
		escaped = slices.Clone(form)
		if s.matchesLine(form) {
			m.find(form, each)
			return
		}
	}
}

// aroundEscapes wraps each for matches that were found in text after decoding it once. The returned function converts a
// match to positions in text itself, and calls each. It must be given the matches in order.
func aroundEscapes(text []byte, each func(start, end int) bool) func(start, end int) bool {
	inDecoded, inText := 0, 0
	convert := func(at int) int {
		for inDecoded < at {
			decodedSize, size := 1, 1
			if text[inText] == '\\' {
				var r rune
				r, size = jsonl.DecodeEscape(text[inText:])
				decodedSize = utf8.RuneLen(r)
			}
			inDecoded += decodedSize
			inText += size
		}
		return inText
	}
	return func(start, end int) bool { return each(convert(start), convert(end)) }
}
