package grep

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"

	"example.com/jlq/internal/record/rare"
)

// prefilter searches one block for required literals. It caches the next
// occurrence of each, so that it scans the block once per literal.
type prefilter struct {
	literals []literal
	block    []byte
	cursors  [maxLiterals]literalCursor
}

// literalCursor caches the search for one literal. A cached position is stale once the
// search has passed it.
type literalCursor struct {
	next int  // the position of the next possible occurrence
	sure bool // next is a confirmed occurrence
	// lower is the next position of the byte that the search looks for first, which is a rare byte of the literal. If that
	// is a letter, lower is for its lower case.
	lower int
	upper int // the next position of that letter in upper case
}

func (h *prefilter) begin(literals []literal, block []byte) {
	h.literals, h.block = literals, block
	for i := range literals {
		h.cursors[i] = literalCursor{next: -1, lower: -1, upper: -1}
	}
}

// from returns the first candidate at or after at, or the length of the block. at
// must not decrease between calls.
func (h *prefilter) from(at int) (pos int, sure bool) {
	pos = len(h.block)
	for i := range h.literals {
		s := &h.cursors[i]
		if s.next < at {
			if h.literals[i].fold {
				h.folded(&h.literals[i], s, at)
			} else {
				h.exact(&h.literals[i], s, at)
			}
		}
		if s.next < pos {
			pos, sure = s.next, s.sure
		}
	}
	return pos, sure
}

// exact searches for a case-sensitive literal.
func (h *prefilter) exact(t *literal, s *literalCursor, from int) {
	s.sure = true
	if t.at < 0 {
		s.next = rare.OrEnd(bytes.Index(h.block[from:], []byte(t.text)), from, h.block)
		return
	}
	s.next = rare.Index(h.block, t.text, t.at, from)
}

// folded searches for a case-insensitive literal. It confirms only ASCII
// occurrences.
func (h *prefilter) folded(t *literal, s *literalCursor, from int) {
	// The bytes before the anchor may be fewer in an occurrence: U+212B also matches å.
	for i := from + t.at/utf8.UTFMax; ; i++ {
		if i = h.anchor(t, s, i); i >= len(h.block) {
			s.next = len(h.block)
			return
		}
		start := i - t.at
		if start >= from && equalFold(h.block[start:], t.text) {
			s.next, s.sure = start, true
			return
		}
		if t.nonASCII && h.nearNonASCII(t, i) {
			s.next, s.sure = i, false
			return
		}
	}
}

// anchor returns the first position at or after i that may hold the anchor byte of an occurrence.
func (h *prefilter) anchor(t *literal, s *literalCursor, i int) int {
	c := t.text[t.at]
	i = rare.SkipFolded(h.block, i, c, t.text[t.partner], t.partner-t.at)
	if i >= len(h.block) || lower(h.block[i]) == c {
		return i
	}
	if s.lower < i {
		s.lower = rare.OrEnd(bytes.IndexByte(h.block[i:], c), i, h.block)
	}
	if c < 'a' || c > 'z' {
		return s.lower
	}
	if s.upper < i {
		s.upper = rare.OrEnd(bytes.IndexByte(h.block[i:], c-'a'+'A'), i, h.block)
	}
	return min(s.lower, s.upper)
}

// nearNonASCII reports whether a non-ASCII byte is close enough to i to be part
// of the literal.
func (h *prefilter) nearNonASCII(t *literal, i int) bool {
	reach := utf8.UTFMax * len(t.text)
	return !isASCII(h.block[max(0, i-reach):min(i+reach, len(h.block))])
}

func isASCII(data []byte) bool {
	var all uint64
	for ; len(data) >= 8; data = data[8:] {
		all |= binary.LittleEndian.Uint64(data)
	}
	for _, c := range data {
		all |= uint64(c)
	}
	return all&0x8080808080808080 == 0
}

// equalFold reports whether data begins with the lower-case text, ignoring case.
// It is false if text is not ASCII.
func equalFold(data []byte, text string) bool {
	if len(data) < len(text) {
		return false
	}
	for i := range len(text) {
		if c := lower(data[i]); c != text[i] || c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func lower(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
