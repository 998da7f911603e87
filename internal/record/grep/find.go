package grep

import (
	"bytes"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// Find calls each for the non-empty, non-overlapping, leftmost-first matches in
// line, until each returns false. line has no newline. If its stored text
// does not match, the matches are those of its first decoded form that does. The
// positions always refer to the stored line.
func (m *Matcher) Find(line []byte, each func(start, end int) bool) {
	if m.ignoresBOM && bytes.HasPrefix(line, []byte(jsonl.BOM)) {
		m.Find(line[len(jsonl.BOM):], func(start, end int) bool { return each(len(jsonl.BOM)+start, len(jsonl.BOM)+end) })
		return
	}
	if m.ignoresColors {
		line, each = DropColors(nil, line), aroundColors(line, each)
	}
	found := false
	m.find(line, func(start, end int) bool {
		found = true
		return each(start, end)
	})
	if !found && m.decodes() && bytes.IndexByte(line, '\\') >= 0 {
		m.findDecoded(line, each)
	}
}

func (m *Matcher) find(line []byte, each func(start, end int) bool) {
	switch {
	case m.never:
	case m.set != nil:
		m.findLiterals(line, each)
	case m.word:
		m.findWords(line, each)
	default:
		m.findRegexp(line, each)
	}
}

// findRegexp is Find for a regular expression. Package regexp finds the matches that the locator leaves.
func (m *Matcher) findRegexp(line []byte, each func(start, end int) bool) {
	s := m.acquire()
	defer m.release(s)
	from := 0
	if l := s.locatorFor(line); l != nil {
		from = l.findAll(line, each)
	}
	if from >= len(line) {
		return
	}
	for _, at := range m.re.FindAllIndex(line, -1) {
		if from <= at[0] && at[0] < at[1] && !each(at[0], at[1]) {
			return
		}
	}
}

// findLiterals is Find for a literal set.
func (m *Matcher) findLiterals(line []byte, each func(start, end int) bool) {
	s := m.acquire()
	defer m.release(s)
	text := s.fold(line)
	// Folding can change the size of a character, so positions in text are converted
	// to positions in line by advancing through both.
	inText, inLine := 0, 0
	unfold := func(at int) int {
		if m.set.folder == nil {
			return at
		}
		for inText < at {
			inText, inLine = afterRune(text, inText), afterRune(line, inLine)
		}
		return inLine
	}
	scan := setScan{set: m.set, text: text}
	for start, end := scan.next(0); start >= 0; start, end = scan.next(end) {
		if start == end {
			end = afterRune(text, end)
		} else if !each(unfold(start), unfold(end)) {
			return
		}
	}
}

// findWords is Find for whole words. The expression consumes the characters
// around a word, so each search resumes at the last character of the previous
// match. The locator skips to the next match, and package regexp finds the word in it.
func (m *Matcher) findWords(line []byte, each func(start, end int) bool) {
	s := m.acquire()
	defer m.release(s)
	l := s.locatorFor(line)
	for from, re := 0, m.re; ; re = m.rest {
		if l != nil {
			switch start, end, ok := l.find(line, from); {
			case !ok:
				l = nil
			case end < 0:
				return
			case start > from:
				from, re = start, m.rest
			}
		}
		at := re.FindSubmatchIndex(line[from:])
		if at == nil {
			return
		}
		start, end := from+at[2], from+at[3]
		from = end
		if start == end {
			continue
		}
		if !each(start, end) {
			return
		}
		_, size := utf8.DecodeLastRune(line[start:end])
		from -= size
	}
}
