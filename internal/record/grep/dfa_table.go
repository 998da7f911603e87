package grep

import (
	"encoding/binary"
	"slices"
)

// stateTable caches the states of a lazily built automaton, and their transitions.
type stateTable struct {
	m      *nfa
	next   []int32          // the rows of transitions; each entry is the index of a row, or a special value of 0 or less
	states []state          // the state of each row
	known  map[string]int32 // the row of each state, by the state's encoding
	bytes  int              // memory used by the states
	stateBuilder
}

// newStateTable returns a table that must be cleared before its first use.
func newStateTable(m *nfa) stateTable {
	n := len(m.prog.Inst)
	return stateTable{m: m, stateBuilder: stateBuilder{of: m, now: newSparseSet(n), then: newSparseSet(n)}}
}

// clear discards all states.
func (t *stateTable) clear() {
	t.next = append(t.next[:0], make([]int32, 1<<t.m.shift)...) // row 0 is reserved for unknown
	t.states = append(t.states[:0], state{})
	t.known, t.bytes = map[string]int32{}, 0
}

// row returns the row of the state s, and adds one if s is new. It returns full if there is no room for that. If mark
// is not unknown, there is no state, and row returns mark.
func (t *stateTable) row(s state, mark int32) int32 {
	if mark != unknown {
		return mark
	}
	t.key = append(t.key[:0], bit(s.first)|bit(s.isWord)<<1|bit(s.restarts)<<2|bit(s.afterMatch)<<3)
	for _, pc := range s.insts {
		t.key = binary.LittleEndian.AppendUint32(t.key, pc)
	}
	if row, ok := t.known[string(t.key)]; ok {
		return row
	}
	size := 4<<t.m.shift + 8*len(s.insts) + 64
	const fixedRows = 4 // row 0 and the three states in which a search can start
	if t.bytes+size > maxDFABytes && len(t.states) > fixedRows {
		return full
	}
	t.bytes += size
	s.insts = slices.Clone(s.insts)
	row := int32(len(t.next))
	t.known[string(t.key)] = row
	t.states = append(t.states, s)
	t.next = append(t.next, make([]int32, 1<<t.m.shift)...)
	return row
}
