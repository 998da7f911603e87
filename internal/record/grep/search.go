package grep

import (
	"bytes"
	"iter"
	"sync"
	"unicode/utf8"

	"example.com/jlq/internal/record/rare"
	"example.com/jlq/internal/record/words"
)

// search is the state of one goroutine's search.
type search struct {
	m         *Matcher
	dfa       *dfa      // nil if the patterns are all literals or are too large for a DFA
	locator   *locator  // nil until the bounds of a match are needed
	counting  bool      // matching lines are only counted, so their starts need not be found
	prefilter prefilter // finds the lines that may match
	filtered  bool      // prefilter is in use for the current block
	scan      setScan   // the search of the current block, if the patterns are all literals
	folded    []byte    // a buffer for one case-folded line
	plain     []byte    // a buffer for a line or block without its color codes
	unmarked  []byte    // a buffer for a line or block without its byte order marks

	escaped escapedSearch // finds the lines that may match once they are decoded
	decoder words.Decoder
	inner   *search // matches the decoded forms of a line during the search of a block; nil until it is needed
}

func (m *Matcher) newSearch() *search {
	s := &search{m: m, prefilter: m.newPrefilter(), escaped: m.newEscapedSearch()}
	if m.nfa != nil {
		s.dfa = newDFA(m.nfa)
	}
	return s
}

func (m *Matcher) newPrefilter() prefilter {
	return prefilter{requirement: &m.required, engine: m.engineCosts()}
}

// newPool returns an empty pool of searches with m.
func (m *Matcher) newPool() *sync.Pool {
	return &sync.Pool{New: func() any { return m.newSearch() }}
}

func (m *Matcher) acquire() *search { return m.idle.Get().(*search) }

func (m *Matcher) release(s *search) {
	s.prefilter.block, s.scan.text = nil, nil
	s.escaped.release()
	m.idle.Put(s)
}

// Selects reports whether a line, without its newline, is selected.
func (m *Matcher) Selects(line []byte) bool {
	if m.never {
		return m.opts.Invert
	}
	s := m.acquire()
	defer m.release(s)
	line = s.visible(line)
	if s.matchesLine(line) {
		return !m.opts.Invert
	}
	s.escaped.begin(line)
	start, end := s.nextDecoded(line, 0, len(line))
	matched := start < end
	return matched != m.opts.Invert
}

// matchesLine reports whether line matches as it is. Unlike matches, it may use the prefilter, and so it ends the search of
// any block.
func (s *search) matchesLine(line []byte) bool {
	if len(line) == 0 { // As a block, it would have no lines.
		return s.matches(line)
	}
	s.begin(line)
	s.counting = true
	start, _ := s.next(line, 0)
	return start < len(line)
}

// selectsAny reports whether a line of block is selected.
func (m *Matcher) selectsAny(block []byte) bool {
	for range m.Runs(block) {
		return true
	}
	return false
}

// Runs yields the byte range of each selected line of block, including its
// newline. The last line may lack one. With Options.Invert, a range may span
// several lines.
func (m *Matcher) Runs(block []byte) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		s := m.acquire()
		defer m.release(s)
		if text := s.visible(block); len(text) < len(block) {
			storedLines(s.runs(text, false), text, block, yield)
		} else {
			s.runs(block, false)(yield)
		}
	}
}

// runs is Runs for a block in which nothing is ignored. If counting is set, the caller only counts lines, so a range may
// start anywhere in its line.
func (s *search) runs(block []byte, counting bool) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		s.begin(block)
		s.counting = counting
		s.escaped.begin(block)
		// The next line that matches as stored. Only the lines before it need be decoded.
		storedStart, storedEnd := 0, 0
		for at := 0; at < len(block); {
			if storedEnd <= at {
				storedStart, storedEnd = s.next(block, at)
			}
			start, end := s.nextDecoded(block, at, storedStart)
			if start == end {
				start, end = storedStart, storedEnd
			}
			from, to := start, end
			if s.m.opts.Invert {
				from, to = at, start
			}
			if from < to && !yield(from, to) {
				return
			}
			at = end
		}
	}
}

// Count returns how many lines of a block are selected.
func (m *Matcher) Count(block []byte) (n int) {
	s := m.acquire()
	defer m.release(s)
	block = s.visible(block)
	for start, end := range s.runs(block, !m.opts.Invert) {
		if !m.opts.Invert {
			n++
			continue
		}
		n += bytes.Count(block[start:end], newline)
		if block[end-1] != '\n' {
			n++
		}
	}
	return n
}

var newline = []byte{'\n'}

func (s *search) begin(block []byte) {
	s.scan = setScan{set: s.m.set, text: block}
	s.filtered = s.prefilter.begin(block)
}

// next returns the byte range of the first line at or after at that matches as it is. If there
// is none, both results are len(block).
func (s *search) next(block []byte, at int) (start, end int) {
	if s.m.never {
		return len(block), len(block)
	}
	if s.filtered {
		start, end = s.nextFiltered(block, at)
		if !s.prefilter.gaveUp() {
			return start, end
		}
		s.filtered = false
	}
	return s.walk(block, at)
}

// nextFiltered is next with the prefilter.
func (s *search) nextFiltered(block []byte, at int) (start, end int) {
	first := &s.prefilter.chosen[0]
	if first.proves && s.counting {
		hit := s.prefilter.next(first, at)
		return hit, lineEnd(block, hit)
	}
	for {
		start, end = s.prefilter.nextLine(at)
		if start == end || first.proves || s.matchesAround(first, block[:end], start) {
			return start, end
		}
		at = end
	}
}

// matchesAround reports whether the line block[start:] matches. It runs the DFA only around the occurrences of c: from
// the earliest byte that can belong to the same match, until no match is under way.
func (s *search) matchesAround(c *clauseSearch, block []byte, start int) bool {
	for at := start; s.useDFA(); {
		hit := s.prefilter.next(c, at)
		if hit >= len(block) {
			return false
		}
		from := hit
		if c.before == anyByte {
			from = at
		}
		for from > at && c.before.has(block[from-1]) {
			from--
		}
		var mark int32
		at, mark = s.dfa.find(block, from, hit+1)
		if mark == matched || mark == dead {
			return mark == matched
		}
	}
	return s.matches(withoutNewline(block[start:]))
}

// walk is next without the prefilter.
func (s *search) walk(block []byte, at int) (start, end int) {
	if set := s.m.set; set != nil && set.spansLines() {
		hit, _ := s.scan.next(at)
		return lineAround(block, at, hit)
	}
	if s.useDFA() {
		if hit, mark := s.dfa.find(block, at, len(block)); mark == matched {
			return lineAround(block, at, hit)
		} else if mark != full {
			return len(block), len(block)
		}
	}
	for at < len(block) {
		end = lineEnd(block, at)
		if s.matches(withoutNewline(block[at:end])) {
			return at, end
		}
		at = end
	}
	return at, at
}

func (s *search) matches(line []byte) bool {
	if set := s.m.set; set != nil {
		if set.line && len(line) > utf8.UTFMax*set.longest {
			return false // too long even if folding shortens every character
		}
		scan := setScan{set: set, text: s.fold(line)}
		start, _ := scan.next(0)
		return start >= 0
	}
	if s.useDFA() {
		if _, mark := s.dfa.find(line, 0, len(line)); mark != full {
			return mark == matched
		}
	}
	return s.m.re.Match(line)
}

// fold returns line as the literal set compares it. The result is valid until the
// next call.
func (s *search) fold(line []byte) []byte {
	if s.m.set.folder == nil {
		return line
	}
	s.folded = s.m.set.folder.fold(s.folded, line)
	return s.folded
}

func (s *search) useDFA() bool { return s.dfa != nil && !s.dfa.disabled }

// lineAround returns the range of the line that contains hit and starts at or
// after from. If hit is negative, both results are len(block).
func lineAround(block []byte, from, hit int) (start, end int) {
	if hit < 0 {
		return len(block), len(block)
	}
	return rare.LineStart(block, from, hit), lineEnd(block, hit)
}

// lineEnd returns the position after the next newline, or len(block).
func lineEnd(block []byte, at int) int {
	if i := bytes.IndexByte(block[at:], '\n'); i >= 0 {
		return at + i + 1
	}
	return len(block)
}

func withoutNewline(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\n' {
		return line[: n-1 : n-1]
	}
	return line[:len(line):len(line)]
}
