package grep

import (
	"bytes"
	"encoding/binary"
	"slices"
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
	m      *nfa
	next   []int32          // the rows of transitions; each entry is the index of a row, or a special value of 0 or less
	states []state          // the state of each row
	known  map[string]int32 // the row of each state, by the state's encoding
	first  int32            // row of the start state
	bytes  int              // memory used by the states
	stateBuilder

	read     int  // the bytes searched since the states were last discarded
	disabled bool // the states filled their memory too quickly, so the caller must search another way
}

// Marks are transitions that do not lead to a row.
const (
	unknown = 0  // not computed yet
	matched = -1 // the line matches
	dead    = -2 // nothing in the rest of the line can match
	full    = -3 // there is no room for another state
)

const (
	// maxDFABytes limits the size of the state cache.
	maxDFABytes = 4 << 20
	// minBytesPerState is the average input per state below which a full cache
	// disables the DFA instead of being reset.
	minBytesPerState = 32
)

func newDFA(m *nfa) *dfa {
	n := len(m.prog.Inst)
	t := &dfa{m: m, stateBuilder: stateBuilder{of: m, now: newSparseSet(n), then: newSparseSet(n)}}
	t.reset()
	return t
}

// reset discards all states except the start state.
func (t *dfa) reset() {
	t.next = append(t.next[:0], make([]int32, 1<<t.m.shift)...) // row 0 is reserved for unknown
	t.states = append(t.states[:0], state{})
	t.known, t.bytes, t.read = map[string]int32{}, 0, 0
	t.first = t.row(t.begin())
}

// row returns the row of a state.
func (t *dfa) row(s state, mark int32) int32 {
	if mark != unknown {
		return mark
	}
	t.key = append(t.key[:0], bit(s.first)|bit(s.isWord)<<1)
	for _, pc := range s.insts {
		t.key = binary.LittleEndian.AppendUint32(t.key, pc)
	}
	if row, ok := t.known[string(t.key)]; ok {
		return row
	}
	t.bytes += 4<<t.m.shift + 8*len(s.insts) + 64
	if t.bytes > maxDFABytes && len(t.states) > 2 {
		return full
	}
	s.insts = slices.Clone(s.insts)
	row := int32(len(t.next))
	t.known[string(t.key)] = row
	t.states = append(t.states, s)
	t.next = append(t.next, make([]int32, 1<<t.m.shift)...)
	return row
}

// find returns a position in the first matching line at or after at, or -1. The
// position may be that of the line's newline, or len(block). If ok is false, the
// DFA has been disabled and there is no result.
func (t *dfa) find(block []byte, at int) (pos int, ok bool) {
	switch t.first {
	case matched:
		return at, true
	case dead:
		return -1, true
	}
	s, i, restarted := t.first, at, -1
	for i < len(block) {
		var mark int32
		s, i, mark = t.run(s, block, i)
		switch mark {
		case matched:
			t.read += i - at
			return i, true
		case dead:
			t.read += i - at
			return -1, true
		case full:
			i = rare.LineStart(block, at, i)
			if i == restarted || t.read+i-at < minBytesPerState*len(t.states) {
				t.disabled = true
				return 0, false
			}
			t.reset()
			at, restarted, s = i, i, t.first
		}
	}
	t.read += i - at
	if (len(block) == 0 || block[len(block)-1] != '\n') && t.fill(s, endOfLine) == matched {
		return len(block), true
	}
	return -1, true
}

// run advances from state s at position i until the block ends or it reaches a
// mark that find must handle.
func (t *dfa) run(s int32, block []byte, i int) (int32, int, int32) {
	next, ascii := t.next, &t.m.ascii
	for i < len(block) {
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
