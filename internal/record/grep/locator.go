package grep

import (
	"bytes"
	"regexp/syntax"
	"unicode/utf8"
)

// locator is a lazily built deterministic automaton that finds the bounds of the same matches as package regexp. Unlike
// a dfa, it keeps the matches that are under way in their order of preference. When one of them ends, it drops those
// that are less preferred, and continues with the others.
type locator struct {
	stateTable

	// starts has the rows in which a run begins. The first index is 1 if the state restarts. The second is 0 at the start of
	// a line, 2 after a word character, and otherwise 1.
	starts [2][3]int32
	budget int64 // how many bytes the search of the current line may still read
}

func newLocator(m *nfa) *locator {
	l := &locator{stateTable: newStateTable(m)}
	l.clear()
	for i, s := range []state{{insts: []uint32{uint32(m.prog.Start)}}, {restarts: true}} {
		for context := range l.starts[i] {
			s.first, s.isWord = context == 0, context == 2
			l.starts[i][context] = l.row(s, unknown)
		}
	}
	return l
}

// locatorFor returns the locator of s, ready to search line. It returns nil if package regexp must search instead.
func (s *search) locatorFor(line []byte) *locator {
	if s.m.nfa == nil || bytes.IndexByte(line, '\n') >= 0 { // The automaton would take a newline for the end of the line.
		return nil
	}
	if s.locator == nil {
		s.locator = newLocator(s.m.nfa)
	}
	// Trying one start after another could take quadratic time. Package regexp may visit each instruction at each byte, so
	// the locator may read each byte as often.
	s.locator.budget = int64(len(s.m.nfa.prog.Inst)) * int64(len(line))
	return s.locator
}

// findAll calls each for the non-empty matches in line, until each returns false. It gives up if the line needs too many
// states or readings, and returns the position from which matches are still to be reported. Otherwise it returns len(line).
func (l *locator) findAll(line []byte, each func(start, end int) bool) (rest int) {
	for at := 0; at < len(line); {
		start, end, ok := l.find(line, at)
		switch {
		case !ok:
			return at
		case end < 0:
			return len(line)
		case start == end:
			at = afterRune(line, end)
		case each(start, end):
			at = end
		default:
			return len(line)
		}
	}
	return len(line)
}

// find returns the bounds of the first match from position at on. end is -1 if there is none. ok is false if the locator
// has given up.
func (l *locator) find(line []byte, at int) (start, end int, ok bool) {
	start, end, ok = l.run(line, at, true)
	for ok && start < end {
		var endFromHere int
		_, endFromHere, ok = l.run(line, start, false)
		if endFromHere >= 0 {
			break
		}
		start = afterRune(line, start)
	}
	return start, end, ok
}

// run returns the end of the first match that begins at position at or, if restarts is set, anywhere from there on. end is
// -1 if there is none. The match does not begin before earliest. ok is false if the locator has given up.
func (l *locator) run(line []byte, at int, restarts bool) (earliest, end int, ok bool) {
	context := 0
	if at > 0 {
		context = 1 + int(bit(syntax.IsWordChar(rune(line[at-1]))))
	}
	s, ascii := l.starts[bit(restarts)][context], &l.m.ascii
	earliest, end = at, -1
	for i := at; ; {
		class, size := uint8(endOfLine), 1
		if i < len(line) {
			class = ascii[line[i]]
		}
		if class == l.m.multibyte {
			var r rune
			r, size = utf8.DecodeRune(line[i:])
			class = l.m.classOf(r)
		}
		n := l.next[int(s)+int(class)]
		if n == unknown {
			n = l.row(l.advance(l.states[s>>l.m.shift], class), unknown)
			if n == full {
				return 0, -1, false
			}
			l.next[int(s)+int(class)] = n
		}
		s = n
		previous := i
		i += size
		// Most bytes leave the state unchanged.
		for row := l.next[s:]; i < len(line) && row[ascii[line[i]]] == s; i++ {
			previous = i
		}

		now := &l.states[s>>l.m.shift]
		if now.afterMatch {
			end = previous
		}
		if len(now.insts) > 0 {
			continue
		}
		if !now.restarts {
			l.budget -= int64(i - at)
			return earliest, end, l.budget >= 0
		}
		earliest = i
	}
}

// advance returns the state after s reads a character of the given class. The state is valid until the next call.
func (l *locator) advance(s state, class uint8) state {
	between, ended := l.between(s, class), false
	l.now.clear()
	for _, pc := range s.insts {
		ended = ended || l.closure(&l.now, pc, between)
	}
	if s.restarts && !ended {
		ended = l.closure(&l.now, uint32(l.m.prog.Start), between)
	}
	l.then.clear()
	for _, pc := range l.now.list {
		if l.m.member[int(pc)<<l.m.shift+int(class)] {
			l.then.add(l.m.prog.Inst[pc].Out)
		}
	}
	restarts := s.restarts && !ended && class != endOfLine
	return state{insts: l.then.list, isWord: l.m.isWord[class], restarts: restarts, afterMatch: ended}
}
