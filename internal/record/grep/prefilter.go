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
	nonASCII int // cached position of the next non-ASCII byte
}

// literalCursor caches the search for one literal. A position is stale once the
// search has passed it.
type literalCursor struct {
	next  int  // next candidate
	sure  bool // the candidate is a confirmed occurrence
	lower int  // next anchor byte, in lower case if it is a letter
	upper int  // next anchor byte in upper case
}

func (h *prefilter) begin(literals []literal, block []byte) {
	h.literals, h.block, h.nonASCII = literals, block, -1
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
	for i := from + t.at; ; i++ {
		if i = h.eitherCase(t.text[t.at], s, i); i >= len(h.block) {
			s.next = len(h.block)
			return
		}
		start := i - t.at
		if equalFold(h.block[start:], t.text) {
			s.next, s.sure = start, true
			return
		}
		if t.nonASCII && h.nearNonASCII(t, i) {
			s.next, s.sure = i, false
			return
		}
	}
}

// eitherCase returns the first position of c, in either case, at or after i.
func (h *prefilter) eitherCase(c byte, s *literalCursor, i int) int {
	if i >= len(h.block) {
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
	if before := max(0, i-reach); h.nonASCII < before {
		h.nonASCII = notASCII(h.block, before)
	}
	return h.nonASCII < i+reach && h.nonASCII < len(h.block)
}

// notASCII returns the position of the first non-ASCII byte at or after i, or
// len(block).
func notASCII(block []byte, i int) int {
	for ; i+8 <= len(block); i += 8 {
		if binary.LittleEndian.Uint64(block[i:])&0x8080808080808080 != 0 {
			break
		}
	}
	for i < len(block) && block[i] < utf8.RuneSelf {
		i++
	}
	return i
}

// equalFold reports whether data begins with the lower-case text, ignoring case.
// It is false if text is not ASCII.
func equalFold(data []byte, text string) bool {
	if len(data) < len(text) {
		return false
	}
	for i := range len(text) {
		c := data[i]
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != text[i] || c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
