package grep

import (
	"bytes"

	"example.com/jlq/internal/record/rare"
)

// escapedSearch finds the lines of a block that may match once they are decoded.
type escapedSearch struct {
	decodes  bool        // there can be candidates at all
	filters  []prefilter // one for each of Matcher.escaped
	block    []byte
	escape   int  // the next backslash in block; stale once the search has passed it
	unusual  int  // the next unusual escape, likewise
	started  bool // the filters have begun with block
	filtered bool // the filters are in use; otherwise every line with a backslash is a candidate
}

func (m *Matcher) newEscapedSearch() escapedSearch {
	e := escapedSearch{decodes: m.decodes()}
	for i := range m.escaped {
		e.filters = append(e.filters, prefilter{requirement: &m.escaped[i], engine: engineCosts{perDecodedByte, perDecodedLine}})
	}
	return e
}

// begin starts the search of a block. It does no work yet, because most blocks need none.
func (e *escapedSearch) begin(block []byte) {
	e.block, e.started = block, false
	e.escape, e.unusual = -1, -1
	if !e.decodes {
		e.escape = len(block)
	}
}

// next returns the range of the first candidate among the lines that lie wholly in block[at:limit]. The range is empty if
// there is none. at is the start of a line, and must not decrease between calls.
func (e *escapedSearch) next(at, limit int) (start, end int) {
	for at < limit {
		if e.escape < at {
			e.escape = rare.OrEnd(bytes.IndexByte(e.block[at:], '\\'), at, e.block)
		}
		if e.escape >= limit {
			break
		}
		hit := e.nextHit(at)
		if hit >= limit {
			break
		}
		start, end = lineAround(e.block, at, hit)
		if end > limit {
			break
		}
		if e.admits(start, end) {
			return start, end
		}
		at = end
	}
	return limit, limit
}

// nextHit returns a position in the first line at or after at that may be a candidate, or the length of the block.
func (e *escapedSearch) nextHit(at int) int {
	if !e.started {
		e.started, e.filtered = true, true
		for i := range e.filters {
			e.filtered = e.filters[i].begin(e.block) && e.filtered
		}
	}
	if e.filtered && e.unusual < at {
		e.unusual = unusualEscapes.Index(e.block, e.escape)
	}
	hit := e.unusual
	for i := 0; i < len(e.filters) && e.filtered; i++ {
		f := &e.filters[i]
		hit = min(hit, f.next(&f.chosen[0], at))
		e.filtered = !f.gaveUp()
	}
	if !e.filtered {
		return e.escape
	}
	return hit
}

// admits reports whether the line of the latest hit is a candidate.
func (e *escapedSearch) admits(start, end int) bool {
	if !e.filtered || e.unusual < end {
		return true
	}
	for i := range e.filters {
		f := &e.filters[i]
		if f.next(&f.chosen[0], start) < end && f.hasAll(f.chosen[1:], e.block[start:end]) || f.gaveUp() {
			return true
		}
	}
	return false
}

// release drops the references to the block.
func (e *escapedSearch) release() {
	e.block = nil
	for i := range e.filters {
		e.filters[i].block = nil
	}
}

// nextDecoded returns the range of the first line in block[at:limit] of which a decoded form matches. The range is empty
// if there is none.
func (s *search) nextDecoded(block []byte, at, limit int) (start, end int) {
	for {
		start, end = s.escaped.next(at, limit)
		if start == end || s.matchesDecoded(withoutNewline(block[start:end])) {
			return start, end
		}
		at = end
	}
}

func (s *search) matchesDecoded(line []byte) bool {
	if s.inner == nil {
		s.inner = &search{m: s.m, dfa: s.dfa, prefilter: s.m.newPrefilter()}
	}
	for form := range s.decoder.Forms(line) {
		if s.inner.matchesLine(form) {
			return true
		}
	}
	return false
}
