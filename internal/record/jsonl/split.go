package jsonl

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// RS is the record separator that precedes each value in an RFC 7464 sequence.
const RS = '\x1e'

// Splitter finds record boundaries in a stream that arrives in pieces. It scans
// each byte once, holds no data and validates nothing. The zero value splits at
// newlines and skips a byte order mark before any record, because joined files have several.
type Splitter struct {
	Values       bool // split between JSON values, which may span or share lines
	KeepBOM      bool // treat every byte order mark as data
	KeepLaterBOM bool // skip a byte order mark only at the start of the stream
	SkippedBOM   bool // Next sets this if the stream starts with a byte order mark that it has skipped

	started bool // the start of the stream has been checked for a byte order mark
	partial partialRecord
}

// partialRecord is the scan state of a record whose end has not arrived.
type partialRecord struct {
	open    bool // some bytes of the record have arrived
	scanned int  // the bytes of the record that need not be scanned again
	Brackets
	scalar bool // inside a top-level number or literal
}

// Next returns the first record of data as data[start:end]. A line includes its
// newline. If ok is false, more input is needed and start equals end. In both
// cases the next call must pass data[end:], followed by any new input. If atEOF
// is true, the end of data also ends a record.
func (s *Splitter) Next(data []byte, atEOF bool) (start, end int, ok bool) {
	p := &s.partial
	for !p.open && start < len(data) {
		rest := data[start:]
		if s.Values && (IsSpace(rest[0]) || rest[0] == RS) {
			start++
		} else if rest[0] != BOM[0] || s.KeepBOM || s.KeepLaterBOM && s.started {
			p.open = true
		} else if bytes.HasPrefix(rest, []byte(BOM)) {
			start += len(BOM)
			if !s.started {
				s.SkippedBOM = true
			}
		} else if !atEOF && strings.HasPrefix(BOM, string(rest)) {
			return start, start, false
		} else {
			p.open = true
		}
		s.started = true
	}
	from := start + p.scanned
	var n int
	if s.Values {
		n, ok = p.valueEnd(data[from:])
	} else {
		n = bytes.IndexByte(data[from:], '\n') + 1
		ok = n > 0
	}
	if !ok {
		p.scanned = len(data) - start
		if !atEOF || !p.open {
			return start, start, false
		}
		n = len(data) - from
	}
	*p = partialRecord{}
	return start, from + n, true
}

// Discard tells s that the caller dropped the incomplete record so far, to bound
// its memory. Next returns the remainder, which may be empty, as a record.
func (s *Splitter) Discard() { s.started, s.partial.open, s.partial.scanned = true, true, 0 }

// valueEnd scans more of a value and returns how many bytes of data complete it.
// Invalid input ends as early as possible, so that later values are not lost: at
// a newline inside a string, or after stray punctuation.
func (p *partialRecord) valueEnd(data []byte) (n int, ok bool) {
	for i, c := range data {
		switch {
		case p.scalar:
			if strings.IndexByte(" \t\r\n\x1e{}[]\",", c) >= 0 {
				return i, true
			}
		case p.Closed() && strings.IndexByte(`{}[]",:`, c) < 0:
			p.scalar = true
		case c == RS:
			return i, true
		case c == '\n' && p.Quoted:
			return i + 1, true
		default:
			p.Step(c)
			if p.Closed() {
				return i + 1, true
			}
		}
	}
	return 0, false
}

// Brackets tracks the open strings, arrays and objects of text that may be invalid JSON.
type Brackets struct {
	Quoted  bool // inside a string
	escaped bool // after a backslash
	depth   int
}

// Step advances over c. A newline ends a string.
func (b *Brackets) Step(c byte) {
	switch {
	case b.Quoted:
		b.Quoted = c != '\n' && (b.escaped || c != '"')
		b.escaped = !b.escaped && c == '\\'
	case c == '"':
		b.Quoted = true
	case c == '{' || c == '[':
		b.depth++
	case c == '}' || c == ']':
		b.depth--
	}
}

// Closed reports whether nothing is open.
func (b *Brackets) Closed() bool { return b.depth <= 0 && !b.Quoted }

// FirstValue validates the value that begins data, which may span lines. If ok is true,
// n is its end. Otherwise n is the position of the first invalid byte, or len(data) if
// more input could complete the value.
func FirstValue(data []byte) (n int, ok bool) {
	n, reason := scan(data, true)
	switch {
	case reason == "" || reason == wantEnd.where(false):
		for IsSpace(data[n-1]) {
			n--
		}
		return n, true
	case reason == inString && !utf8.FullRune(data[n:]):
		return len(data), false
	}
	return n, false
}
