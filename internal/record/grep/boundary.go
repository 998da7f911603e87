package grep

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// These patterns stand for \b before and after a word whose letters need not be ASCII.
const (
	wordStart = `(^|\PL)`
	wordEnd   = `(\PL|$)`
)

// wideLetterAtBoundary returns a letter that is not ASCII and has a \b beside it in pattern, or 0. A \b that has an
// ASCII word on its other side does not count, because it works.
func wideLetterAtBoundary(pattern string) rune {
	if !strings.Contains(pattern, `\b`) {
		return 0
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0
	}
	return findWideBoundary(tree)
}

func findWideBoundary(re *syntax.Regexp) rune {
	for i, sub := range re.Sub {
		if letter := findWideBoundary(sub); letter != 0 {
			return letter
		}
		if re.Op != syntax.OpConcat || sub.Op != syntax.OpWordBoundary {
			continue
		}
		before, _ := outerRunes(re.Sub[:i], true)
		after, _ := outerRunes(re.Sub[i+1:], false)
		if at := slices.IndexFunc(before, isWideLetter); at >= 0 && !slices.ContainsFunc(after, syntax.IsWordChar) {
			return before[at]
		}
		if at := slices.IndexFunc(after, isWideLetter); at >= 0 && !slices.ContainsFunc(before, syntax.IsWordChar) {
			return after[at]
		}
	}
	return 0
}

// isWideLetter reports whether r is a letter that is not ASCII. The long s and the Kelvin sign do not count, because
// (?i) adds them to [a-z].
func isWideLetter(r rune) bool {
	return r >= utf8.RuneSelf && unicode.IsLetter(r) && r != '\u017f' && r != '\u212a'
}

// outerRunes returns characters with which a match of the concatenated parts can start or, if last is set, end. For a
// character class it returns only the bounds of the ranges, and for a negated class nothing. optional says that the
// match can be empty.
func outerRunes(parts []*syntax.Regexp, last bool) (runes []rune, optional bool) {
	optional = true
	for i := 0; i < len(parts) && optional; i++ {
		re := parts[i]
		if last {
			re = parts[len(parts)-1-i]
		}
		var more []rune
		switch re.Op {
		case syntax.OpLiteral:
			more, optional = re.Rune[:1], false
			if last {
				more = re.Rune[len(re.Rune)-1:]
			}
		case syntax.OpCharClass:
			optional = false
			if !slices.Contains(re.Rune, unicode.MaxRune) {
				more = re.Rune
			}
		case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
			optional = false
		case syntax.OpAlternate:
			optional = false
			for _, choice := range re.Sub {
				its, empty := outerRunes([]*syntax.Regexp{choice}, last)
				more, optional = append(more, its...), optional || empty
			}
		default:
			more, optional = outerRunes(re.Sub, last)
			optional = optional || re.Op == syntax.OpQuest || re.Op == syntax.OpStar || re.Op == syntax.OpRepeat && re.Min == 0
		}
		runes = append(runes, more...)
	}
	return runes, optional
}
