package grep

import (
	"regexp/syntax"
	"slices"
)

// state is a state of an automaton. In a dfa, insts is a sorted set of NFA instructions that consume a character or make
// an empty-width assertion. In a locator, it has the next instruction of each match that is under way, the preferred one
// first, and the state always waits.
type state struct {
	insts  []uint32
	waits  bool // one of the assertions depends on the next character
	first  bool // the state is at the start of a line; set only if waits is true
	isWord bool // the previous character is a word character; set only if waits is true

	// Only a locator sets these.
	restarts   bool // a match may also begin at the next character
	afterMatch bool // a match ended before the previous character
}

// stateBuilder computes DFA states by subset construction.
type stateBuilder struct {
	of         *nfa
	now, then  sparseSet // the NFA instructions that are reachable before and after the current character
	stack, out []uint32
	key        []byte
}

// begin returns the state in which no match is under way. first says that it is at the start of a line, and isWord that
// it follows a word character.
func (k *stateBuilder) begin(first, isWord bool) (state, int32) {
	var is syntax.EmptyOp
	if first {
		is = beginning
	}
	k.then.clear()
	if k.closure(&k.then, uint32(k.of.prog.Start), is) {
		return state{}, matched
	}
	return k.build(first, isWord)
}

const beginning = syntax.EmptyBeginLine | syntax.EmptyBeginText

// step returns the state after s reads a character of the given class, or the mark
// matched or dead. The state is valid until the next call.
func (k *stateBuilder) step(s state, class uint8) (state, int32) {
	insts := s.insts
	if s.waits {
		k.now.clear()
		between := k.between(s, class)
		for _, pc := range s.insts {
			if k.closure(&k.now, pc, between) {
				return state{}, matched
			}
		}
		insts = k.now.list
	}
	if class == endOfLine {
		return state{}, dead
	}
	k.then.clear()
	for _, pc := range insts {
		if k.of.member[int(pc)<<k.of.shift+int(class)] && k.closure(&k.then, k.of.prog.Inst[pc].Out, 0) {
			return state{}, matched
		}
	}
	// A match may also begin after the character.
	if k.closure(&k.then, uint32(k.of.prog.Start), 0) {
		return state{}, matched
	}
	return k.build(false, k.of.isWord[class])
}

// between returns the assertions that hold between s and a character of class.
func (k *stateBuilder) between(s state, class uint8) (is syntax.EmptyOp) {
	if s.first {
		is |= beginning
	}
	if class == endOfLine {
		is |= syntax.EmptyEndLine | syntax.EmptyEndText
	}
	if s.isWord != k.of.isWord[class] {
		return is | syntax.EmptyWordBoundary
	}
	return is | syntax.EmptyNoWordBoundary
}

// closure adds to set the epsilon closure of pc under the assertions in is, in the order in which the expression prefers
// its instructions. It stops at a match, and reports whether it found one.
func (k *stateBuilder) closure(set *sparseSet, pc uint32, is syntax.EmptyOp) bool {
	k.stack = append(k.stack[:0], pc)
	for len(k.stack) > 0 {
		pc := k.stack[len(k.stack)-1]
		k.stack = k.stack[:len(k.stack)-1]
		if !set.add(pc) {
			continue
		}
		switch inst := &k.of.prog.Inst[pc]; inst.Op {
		case syntax.InstMatch:
			return true
		case syntax.InstAlt, syntax.InstAltMatch:
			k.stack = append(k.stack, inst.Arg, inst.Out)
		case syntax.InstCapture, syntax.InstNop:
			k.stack = append(k.stack, inst.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^is == 0 {
				k.stack = append(k.stack, inst.Out)
			}
		}
	}
	return false
}

// build returns the state for the instructions in k.then.
func (k *stateBuilder) build(first, isWord bool) (state, int32) {
	s := state{insts: k.out[:0]}
	for _, pc := range k.then.list {
		switch inst := &k.of.prog.Inst[pc]; inst.Op {
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			s.insts = append(s.insts, pc)
		case syntax.InstEmptyWidth:
			if first || syntax.EmptyOp(inst.Arg)&beginning == 0 {
				s.insts, s.waits = append(s.insts, pc), true
			}
		}
	}
	k.out = s.insts
	if len(s.insts) == 0 {
		return s, dead
	}
	slices.Sort(s.insts)
	s.first, s.isWord = first && s.waits, isWord && s.waits
	return s, unknown
}

// sparseSet is a set of small integers that can be cleared in constant time.
type sparseSet struct {
	list []uint32
	pos  []uint32
}

func newSparseSet(n int) sparseSet { return sparseSet{pos: make([]uint32, n)} }

func (m *sparseSet) clear() { m.list = m.list[:0] }

// add inserts n and reports whether it is new.
func (m *sparseSet) add(n uint32) bool {
	if at := m.pos[n]; int(at) < len(m.list) && m.list[at] == n {
		return false
	}
	m.pos[n] = uint32(len(m.list))
	m.list = append(m.list, n)
	return true
}
