package grep

import (
	"iter"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// hidden yields the lines of block, without their newlines, that match only with Options.Decoded.
// It yields none if that option is set. To stay cheap, it assumes that no logger escapes an ASCII
// letter, a digit or other plain punctuation.
func (m *Matcher) hidden(block []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if len(m.suspects.clauses) == 0 || !hasEscapes(block) {
			return
		}
		s := m.acquire()
		defer m.release(s)
		filtered := s.suspects.begin(block)
		for at := 0; at < len(block); {
			var start, end int
			if filtered {
				start, end = s.suspects.nextLine(at)
				filtered = !s.suspects.gaveUp()
			}
			if !filtered {
				start, end = at, lineEnd(block, at)
			}
			at = end
			line := withoutNewline(block[start:end])
			if !hasEscapes(line) {
				continue
			}
			text := s.decode(line)
			if s.matches(text) {
				continue
			}
			s.decoded = appendDecoded(s.decoded[:0], text)
			if s.matches(s.decoded) && !yield(line) {
				return
			}
		}
	}
}

// findSuspects returns what a stored line must contain if it matches only once its JSON escapes are decoded. The result
// has no clauses if escapes cannot hide a match of the patterns.
func (m *Matcher) findSuspects() requirement {
	namesKey := false
	for _, p := range m.patterns {
		if strings.Contains(p, `":`) {
			namesKey = true
			// The quotes of a key are handled after the loop, so hide them from namesEscapable.
			p = strings.ReplaceAll(strings.ReplaceAll(p, `\"`, `_`), `"`, `_`)
		}
		if m.word || namesEscapable(p, m.opts.Fixed) {
			return m.required.whenEscaped(`\`)
		}
	}
	if namesKey { // Patterns with a key are common and match many lines, so examine only the lines with an escaped key.
		return m.required.whenEscaped(`\":`, `\u0022:`)
	}
	return requirement{}
}

// escapable reports whether some JSON encoder writes r as an escape.
func escapable(r rune) bool {
	return r < ' ' || r >= utf8.RuneSelf-1 || strings.ContainsRune("\"\\/<>&'=+`", r)
}

// whenEscaped returns the requirement for a stored line that has one of the escapes, and meets q once it is decoded.
func (q *requirement) whenEscaped(escapes ...string) requirement {
	var clauses []clause
	for _, c := range q.clauses {
		// The stored line still has each piece of a literal that cannot be escaped. The nth new clause takes the nth
		// piece of each literal, or its last piece if it has fewer.
		var pieces [][]literal
		most := 0
		for i, t := range c.literals {
			pieces = append(pieces, t.unescapable())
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
	return requirement{append(strongest(clauses), requiredByTexts(escapes, false, true).clauses...), q.exceptions}
}

// unescapable returns the pieces of t that no logger escapes, or else one empty piece.
func (t literal) unescapable() (pieces []literal) {
	start := 0
	for i := range t {
		for c := range t[i].all() {
			if escapable(rune(c)) {
				if start < i {
					pieces = append(pieces, t[start:i])
				}
				start = i + 1
			}
		}
	}
	if start < len(t) || pieces == nil {
		pieces = append(pieces, t[start:])
	}
	return pieces
}

// namesEscapable reports whether a valid pattern can depend on the spelling of an escapable character.
func namesEscapable(pattern string, fixed bool) bool {
	if fixed || !strings.ContainsAny(pattern, `\.+[(`) {
		return strings.ContainsFunc(pattern, escapable)
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	return err != nil || matchesEscapable(tree)
}

func matchesEscapable(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return slices.ContainsFunc(re.Rune, escapable)
	case syntax.OpCharClass:
		for bounds := range slices.Chunk(re.Rune, 2) {
			for r := bounds[0]; r <= bounds[1]; r++ {
				if escapable(r) {
					return true
				}
			}
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return true
	case syntax.OpStar, syntax.OpPlus:
		if re.Sub[0].Op == syntax.OpAnyCharNotNL { // .* and .+ match a character whether or not it is escaped
			return false
		}
	}
	return slices.ContainsFunc(re.Sub, matchesEscapable)
}
