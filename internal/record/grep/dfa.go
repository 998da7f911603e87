package grep

import (
	"bytes"
	"regexp/syntax"
	"unicode/utf8"

	"example.com/jlq/internal/record/rare"
)

// dfa is a lazily built deterministic automaton. Each state has a row of
// transitions, indexed by character class.
//
// It only decides whether a line matches, so it stops at the first character that
// settles this. A newline leads back to the start state, so one search covers
// many lines.
type dfa struct {
	stateTable
	first  int32    // row of the state at the start of a line
	within [2]int32 // rows of the states within a line while no match is under way; the second follows a word character

	read     int  // the bytes searched since the states were last discarded
	disabled bool // the states filled their memory too quickly, so the caller must search another way
}

// These marks are the special values of a transition, which is otherwise the index of a row.
const (
	unknown = 0  // not computed yet
	matched = -1 // the line matches
	dead    = -2 // nothing in the rest of the line can match
	full    = -3 // there is no room for another state
	idle    = -4 // no match is under way; never stored in a row
)

const (
	// maxDFABytes limits the size of the state cache.
	maxDFABytes = 4 << 20
	// minBytesPerState is the average input per state below which a full cache
	// disables the DFA instead of being reset.
	minBytesPerState = 32
)

func newDFA(m *nfa) *dfa {
	t := &dfa{stateTable: newStateTable(m)}
	t.reset()
	return t
}

// reset discards all states except those in which a search can start.
func (t *dfa) reset() {
	t.clear()
	t.read = 0
	t.first = t.row(t.begin(true, false))
	t.within[0] = t.row(t.begin(false, false))
	t.within[1] = t.row(t.begin(false, true))
}

// startAt returns the row or mark in which a search from block[at] starts.
func (t *dfa) startAt(block []byte, at int) int32 {
	if at == 0 || block[at-1] == '\n' {
		return t.first
	}
	return t.within[bit(syntax.IsWordChar(rune(block[at-1])))]
}

// find searches for a match from position at, which must start a line, or a character in the last line of block.
// From position until on, find stops as soon as no match is under way. The mark tells the result:
//
//   - matched: pos is in the first matching line. It may be the position of the newline, or len(block).
//   - dead: there is no match.
//   - idle: find stopped early, and any remaining match is found by a search from pos.
//   - full: the DFA has been disabled, and there is no result.
func (t *dfa) find(block []byte, at, until int) (pos int, mark int32) {
	for restarted := -1; ; restarted = at {
		s := t.startAt(block, at)
		if s == matched || s == dead {
			return at, s
		}
		s, pos, mark = t.run(s, block, at, until)
		t.read += pos - at
		if mark == unknown {
			mark = dead
			if (len(block) == 0 || block[len(block)-1] != '\n') && t.fill(s, endOfLine) == matched {
				mark = matched
			}
		}
		if mark != full {
			return pos, mark
		}
		at = rare.LineStart(block, at, pos)
		if at == restarted || t.read < minBytesPerState*len(t.states) {
			t.disabled = true
			return 0, full
		}
		t.reset()
	}
}

// run advances from state s at position i until the block ends or it reaches a
// mark that find must handle. It returns idle only from position until on.
func (t *dfa) run(s int32, block []byte, i, until int) (int32, int, int32) {
	next, ascii := t.next, &t.m.ascii
	for i < len(block) {
		if i >= until && (s == t.within[0] || s == t.within[1]) {
			return s, i, idle
		}
		n := next[int(s)+int(ascii[block[i]])]
		if n == s {
			// Most bytes leave the state unchanged. Their lookups do not depend on each
			// other, so the processor can overlap them.
			for i++; i < len(block) && next[int(s)+int(ascii[block[i]])] == s; i++ {
			}
			continue
		}
		if n > 0 {
			s = n
			i++
			continue
		}
		class, size := ascii[block[i]], 1
		if class == t.m.multibyte {
			var r rune
			r, size = utf8.DecodeRune(block[i:])
			class = t.m.classOf(r)
		}
		n = t.fill(s, class)
		next = t.next
		switch n {
		case matched, full:
			return s, i, n
		case dead:
			if i = rare.OrEnd(bytes.IndexByte(block[i:], '\n'), i, block); i == len(block) {
				return s, i, dead
			}
			s, size = t.first, 1
		default:
			s = n
		}
		i += size
	}
	return s, min(i, len(block)), unknown
}

// fill returns the transition from s on class, and computes it if necessary.
func (t *dfa) fill(s int32, class uint8) int32 {
	if n := t.next[int(s)+int(class)]; n != unknown {
		return n
	}
	made, mark := t.step(t.states[s>>t.m.shift], class)
	n := t.first
	if class != endOfLine || mark == matched {
		n = t.row(made, mark)
	}
	if n != full {
		t.next[int(s)+int(class)] = n
	}
	return n
}
