package frame

import (
	"bytes"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// nextRecord returns the position at which another record starts inside the cut-off JSON value that begins data, or 0.
// bad is the position of the syntax error. It can be well after the cut, because the next record may be a valid
// continuation of the value. indent is the indentation of the value's first line, in bytes.
func nextRecord(data []byte, bad, indent int) int {
	valid := data[:bad]
	for i, c := range valid {
		if c == '\n' {
			if j := skip(valid, i+1, " \t"); j-i-1 <= indent && hasPrefix(valid[j:], "{") {
				return i
			}
		}
	}
	if bad == len(data) || data[bad] == '{' {
		// If the cut is after a colon, the next record parses as that member's value. It is recognized by having the same
		// first key as the cut-off record.
		if colon := bytes.IndexByte(valid, ':'); colon > 0 {
			if i := bytes.LastIndex(valid, valid[:colon]); i > 0 {
				if n, ok := jsonl.FirstValue(valid[i:]); ok && skip(valid, i+n, blanks+"\n,") == bad {
					return i
				}
			}
		}
		if bad == len(data) {
			return 0
		}
		return bad
	}
	// A torn string extends to the first quote of the next record.
	if before, ok := bytes.CutSuffix(valid, []byte(`"`)); ok && data[bad] > ' ' {
		if before = bytes.TrimRight(before, " "); bytes.HasSuffix(before, []byte("{")) {
			return len(before) - 1
		}
	}
	return 0
}

// roughValue compacts a value that is invalid or too large to validate. It never makes
// an invalid value valid. The value ends where its brackets close or another record starts.
type roughValue struct {
	indent int // the indentation of the value's first line, in bytes
	// invalid says that the value is known to be invalid. Its brackets may then be unbalanced, so indentation is a better
	// guide to where it ends.
	invalid bool

	brackets jsonl.Brackets
	arrays   int  // the number of open arrays; only inside one can an object follow a comma
	last     byte // the last byte that was copied
	started  bool // a byte was copied; last cannot show that, because a crash can leave NUL bytes
	spaced   bool // whitespace was dropped after that byte
}

// copy appends the next n bytes of the value to dst, without white space, and reports whether the value ends there.
func (r *roughValue) copy(dst, data []byte, atEOF bool) (_ []byte, n int, done bool) {
	for i, c := range data {
		if r.brackets.Quoted && c >= ' ' && c != '"' && c != '{' { // Most bytes are such text, which cannot end the value.
			r.brackets.Step(c)
			dst, r.last = append(dst, c), c
			continue
		}
		quoted, more := r.brackets.Quoted, canGrow(data[i:], atEOF)
		switch {
		case c == jsonl.RS:
			return dst, i, true
		case c == '[' && !quoted:
			r.arrays++
		case c == ']' && !quoted:
			r.arrays--
		case c == '{' && !quoted:
			if r.started && r.last != ':' && r.last != '[' && (r.last != ',' || r.arrays <= 0) {
				return dst, i, true
			}
		case c == '{':
			if len(data)-i < len(`{"a`) && more {
				return dst, i, false
			}
			// In valid JSON, no string spans lines, and no letter follows a closing quote.
			if i+2 < len(data) && (data[i+1] == '\n' || data[i+1] == '\r' || data[i+1] == '"' && data[i+2] > ' ' && isWord(data[i+2])) {
				return dst, i, true
			}
		case c == '\n' && (r.invalid || quoted):
			j := skip(data, i+1, " \t")
			if j == len(data) && more {
				return dst, i, false
			}
			if j == len(data) {
				return dst, i, true
			}
			indent := j - i - 1
			if !jsonl.IsSpace(data[j]) && (indent < r.indent || indent == r.indent && data[j] != '}' && data[j] != '"') {
				return dst, i, true
			}
			r.invalid = true
		}

		r.brackets.Step(c)
		switch {
		case !quoted && jsonl.IsSpace(c):
			r.spaced = true
			continue
		case c == '\n':
			c = '\t' // equally invalid in a string
		case r.spaced && isWord(r.last) && isWord(c):
			dst = append(dst, ' ')
		}
		dst = append(dst, c)
		r.last, r.started, r.spaced = c, true, false
		if r.brackets.Closed() {
			return dst, i + 1, true
		}
	}
	return dst, len(data), false
}

func isWord(c byte) bool { return strings.IndexByte(`{}[]:,"`, c) < 0 }
