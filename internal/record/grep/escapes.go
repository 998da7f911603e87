package grep

import (
	"maps"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"example.com/jlq/internal/record/rare"
	"example.com/jlq/internal/record/words"
)

// This file derives what a stored line must contain if it matches only once it is decoded, so that few lines need be.
//
// Such a line has the escape of a character that the pattern can match, or of one beside a word boundary. Loggers escape
// some characters as a rule, such as quotes and é. Their escapes are common, so the line must also have the pieces of the
// pattern's literals between those characters. JSON allows an escape for any other character too, such as \u0061 for a.
// Those escapes are so unusual that every line with one can be decoded.

// usuallyEscaped reports whether some common JSON encoder writes r as an escape.
func usuallyEscaped(r rune) bool {
	return r < ' ' || r >= utf8.RuneSelf || strings.ContainsRune(`"\/<>&'=+`, r)
}

// unusualEscapes finds the escapes for which a line is decoded whatever the pattern is. \u005c is among them, because it
// hides the escapes of JSON in a string: \u005cn does not contain \n.
var unusualEscapes = rare.NewEscapes(func(r rune) bool { return !usuallyEscaped(r) || r == '\\' })

// The characters that have an escape of two bytes, and the second byte of each. An escaped newline becomes words.LineBreak.
const (
	shortEscaped = "\"\\/\b\f\f\r\t"
	shortEscapes = `"\/bfnrt`
)

// alphabet describes the characters whose spelling can decide whether a pattern matches.
type alphabet struct {
	ascii  byteSet
	others map[rune]bool

	// anyEscape is set if the escape of any character can matter, because the pattern has a large class, or depends on
	// what is beside a match.
	anyEscape bool
}

func (a *alphabet) add(r rune) {
	if r < utf8.RuneSelf {
		a.ascii.add(byte(r))
		return
	}
	if a.others == nil {
		a.others = map[rune]bool{}
	}
	a.others[r] = true
	a.anyEscape = a.anyEscape || r == utf8.RuneError // Half of a surrogate pair is decoded to it.
}

// addText adds the characters of text, and their other cases if fold is set.
func (a *alphabet) addText(text string, fold bool) {
	for _, r := range text {
		a.add(r)
		if !fold {
			continue
		}
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			a.add(other)
		}
	}
}

// addRange adds the characters from low through high.
func (a *alphabet) addRange(low, high rune) {
	if high-low >= maxClass {
		a.anyEscape = true
		return
	}
	for r := low; r <= high; r++ {
		a.add(r)
	}
}

// addRegexp adds the characters that re can match.
func (a *alphabet) addRegexp(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		a.addText(string(re.Rune), re.Flags&syntax.FoldCase != 0)
	case syntax.OpCharClass:
		for bounds := range slices.Chunk(re.Rune, 2) {
			a.addRange(bounds[0], bounds[1])
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		a.anyEscape = true
	case syntax.OpStar, syntax.OpPlus:
		if re.Sub[0].Op == syntax.OpAnyCharNotNL { // .* and .+ match a character however it is spelled.
			return
		}
	}
	for _, sub := range re.Sub {
		a.addRegexp(sub)
	}
}

// usual returns the characters of a that are usually escaped.
func (a *alphabet) usual() []rune {
	all := slices.Collect(maps.Keys(a.others))
	for c := range a.ascii.all() {
		if usuallyEscaped(rune(c)) {
			all = append(all, rune(c))
		}
	}
	return all
}

// whenEscaped returns requirements for a stored line without unusual escapes. The line meets one of them if only a decoded
// form of it matches. q is the requirement of the pattern, and a is its alphabet.
func (q *requirement) whenEscaped(a *alphabet) (all []requirement) {
	// A line with the escape of an exception, such as the Kelvin sign, need not have the pieces of any literal.
	exceptions := []rune(strings.Join(q.exceptions, ""))
	if len(exceptions) > 0 {
		all = append(all, requirement{clauses: []clause{{literals: escapesOf(exceptions)}}})
	}
	var escapes clause
	usual := slices.DeleteFunc(a.usual(), func(r rune) bool { return slices.Contains(exceptions, r) })
	switch {
	case a.anyEscape:
		escapes.literals = []literal{{setOf(`\`)}}
	case len(usual) > 0:
		escapes.literals = escapesOf(usual)
	default:
		return all
	}
	return append(all, requirement{append(q.pieces(), escapes), q.exceptions})
}

// escapesOf returns literals that match every escape of chars.
func escapesOf(chars []rune) []literal {
	var short byteSet
	for i, r := range shortEscaped {
		if slices.Contains(chars, r) {
			short.add(shortEscapes[i])
		}
	}
	if slices.Contains(chars, words.LineBreak) {
		chars = append(slices.Clip(chars), '\n')
	}
	all := []literal{longEscape(chars)}
	if short.size() > 0 {
		all = append(all, literal{setOf(`\`), short})
	}
	return all
}

// longEscape returns a literal that matches the \u escape of each of chars, or the first half of its surrogate pair.
func longEscape(chars []rune) literal {
	t := literal{setOf(`\`), setOf("u"), {}, {}, {}, {}}
	for _, r := range chars {
		if utf16.RuneLen(r) == 2 {
			r, _ = utf16.EncodeRune(r)
		}
		for i := range 4 {
			t[5-i].addSet(hexDigit(r >> (4 * i)))
		}
	}
	return t
}

// hexDigit returns the last hexadecimal digit of n, in both cases.
func hexDigit(n rune) (digits byteSet) {
	digits.add("0123456789abcdef"[n%16])
	digits.add("0123456789ABCDEF"[n%16])
	return digits
}

// pieces returns clauses that a stored line satisfies if it has only usual escapes, and a decoded form of it meets q.
func (q *requirement) pieces() (clauses []clause) {
	for _, c := range q.clauses {
		// The nth new clause takes the nth piece of each literal, or its last piece if it has fewer.
		var pieces [][]literal
		most := 0
		for i, t := range c.literals {
			pieces = append(pieces, t.pieces())
			most = max(most, len(pieces[i]))
		}
		for n := range most {
			var nth clause
			for _, of := range pieces {
				nth.literals = append(nth.literals, of[min(n, len(of)-1)])
			}
			clauses = append(clauses, nth)
		}
	}
	return strongest(clauses)
}

// pieces cuts t at each position that may be stored as a usual escape. The piece before the cut ends with the first byte
// of any spelling of that position, and the piece after it starts with the last. The result has at least one piece.
func (t literal) pieces() (pieces []literal) {
	var piece literal
	for _, allowed := range t {
		first, last := allowed.escapeEnds()
		if first.size() == 0 {
			piece = append(piece, allowed)
			continue
		}
		first.addSet(allowed)
		last.addSet(allowed)
		if len(piece) > 1 {
			pieces = append(pieces, append(piece, first))
		}
		piece = literal{last}
	}
	if len(piece) > 1 || pieces == nil {
		pieces = append(pieces, piece)
	}
	return pieces
}

// escapeEnds returns the first and the last bytes of the usual escapes of the characters that have a byte of s. Both are
// empty if there are none.
func (s *byteSet) escapeEnds() (first, last byteSet) {
	for c := range s.all() {
		switch {
		case c >= utf8.RuneSelf:
			first.add('\\')
			last.addSet(setOf("0123456789abcdefABCDEF"))
		case usuallyEscaped(rune(c)):
			first.add('\\')
			last.addSet(hexDigit(rune(c)))
		}
		if c == words.LineBreak {
			last.addSet(hexDigit('\n'))
		}
		for i := range len(shortEscaped) {
			if shortEscaped[i] == c {
				last.add(shortEscapes[i])
			}
		}
	}
	return first, last
}
