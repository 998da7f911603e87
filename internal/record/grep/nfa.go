package grep

import (
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// nfa is a compiled expression and its alphabet. Characters that no instruction
// distinguishes share a class.
type nfa struct {
	prog      *syntax.Prog
	ascii     [256]uint8 // the class of each byte; a byte that is not ASCII has the class in the field multibyte
	bounds    []rune     // the first rune of each range of runes that share a class, ascending from 0
	class     []uint8    // the class of the range that starts at bounds[i]
	isWord    []bool     // whether each class holds word characters, as defined by \b
	shift     uint8      // a row of a table that is indexed by class has 1<<shift entries
	multibyte uint8      // the last class, for non-ASCII bytes
	member    []bool     // member[pc<<shift+class] reports whether instruction pc accepts the class
}

const (
	endOfLine  = 0   // the class of a newline
	maxClasses = 250 // a class must fit in a byte
	maxProgram = 20_000
	maxMembers = 1 << 22
)

// newNFA computes the character classes of prog. It returns nil if the expression is too
// large for a DFA.
func newNFA(prog *syntax.Prog) *nfa {
	if len(prog.Inst) > maxProgram {
		return nil
	}
	m := &nfa{prog: prog}
	sets, setOf := runeSets(prog)
	m.findBounds(sets)
	takes, ok := m.findClasses(sets)
	if !ok {
		return nil
	}
	m.multibyte = uint8(len(m.isWord))
	for 1<<m.shift <= int(m.multibyte) {
		m.shift++
	}
	if len(prog.Inst)<<m.shift > maxMembers {
		return nil
	}
	m.member = make([]bool, len(prog.Inst)<<m.shift)
	for pc, set := range setOf {
		for class := range takes {
			m.member[pc<<m.shift+class] = set >= 0 && takes[class][set]
		}
	}
	for c := range m.ascii {
		m.ascii[c] = m.multibyte
		if c < utf8.RuneSelf {
			m.ascii[c] = m.classOf(rune(c))
		}
	}
	m.ascii['\n'] = endOfLine
	return m
}

// runeSets returns one instruction for each distinct character set, and the index
// of each instruction's set, or -1.
func runeSets(prog *syntax.Prog) (sets []*syntax.Inst, setOf []int) {
	known := map[string]int{}
	for pc := range prog.Inst {
		inst := &prog.Inst[pc]
		setOf = append(setOf, -1)
		switch inst.Op {
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
		default:
			continue
		}
		key := string([]rune{rune(inst.Op), rune(inst.Arg & uint32(syntax.FoldCase))}) + string(inst.Rune)
		set, ok := known[key]
		if !ok {
			set = len(sets)
			known[key] = set
			sets = append(sets, inst)
		}
		setOf[pc] = set
	}
	return sets, setOf
}

// findBounds finds the characters at which membership in a set may change.
func (m *nfa) findBounds(sets []*syntax.Inst) {
	m.bounds = []rune{0, '\n', '\n' + 1, '0', '9' + 1, 'A', 'Z' + 1, '_', '_' + 1, 'a', 'z' + 1, utf8.RuneSelf}
	for _, inst := range sets {
		switch {
		case inst.Op == syntax.InstRuneAny || inst.Op == syntax.InstRuneAnyNotNL:
		case len(inst.Rune) == 1:
			r := inst.Rune[0]
			m.bounds = append(m.bounds, r, r+1)
			for f := unicode.SimpleFold(r); f != r; f = unicode.SimpleFold(f) {
				m.bounds = append(m.bounds, f, f+1)
			}
		default:
			for i := 0; i+1 < len(inst.Rune); i += 2 {
				m.bounds = append(m.bounds, inst.Rune[i], inst.Rune[i+1]+1)
			}
		}
	}
	slices.Sort(m.bounds)
	m.bounds = slices.Compact(m.bounds)
}

// findClasses assigns a class to each range between bounds. takes[class][set]
// reports whether the set contains the class.
func (m *nfa) findClasses(sets []*syntax.Inst) (takes [][]bool, ok bool) {
	wordMatters := slices.ContainsFunc(m.prog.Inst, func(inst syntax.Inst) bool {
		return inst.Op == syntax.InstEmptyWidth && syntax.EmptyOp(inst.Arg)&(syntax.EmptyWordBoundary|syntax.EmptyNoWordBoundary) != 0
	})
	takes, m.isWord = [][]bool{make([]bool, len(sets))}, []bool{false} // the end of the line
	known := map[string]uint8{}
	key := make([]byte, len(sets)+1)
	for _, r := range m.bounds {
		has := make([]bool, len(sets))
		for i, inst := range sets {
			has[i] = inst.MatchRune(r)
			key[i] = bit(has[i])
		}
		isWord := wordMatters && syntax.IsWordChar(r)
		key[len(sets)] = bit(isWord)
		class, ok := known[string(key)]
		if !ok {
			if len(takes) == maxClasses {
				return nil, false
			}
			class = uint8(len(takes))
			known[string(key)] = class
			takes, m.isWord = append(takes, has), append(m.isWord, isWord)
		}
		m.class = append(m.class, class)
	}
	return takes, true
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// classOf returns the class of a character.
func (m *nfa) classOf(r rune) uint8 {
	i, found := slices.BinarySearch(m.bounds, r)
	if !found {
		i--
	}
	return m.class[i]
}
