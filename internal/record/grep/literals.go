package grep

import (
	"cmp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxLiterals limits how many literals the prefilter searches for at once.
const maxLiterals = 4

// literal is a string that a match must contain. The search looks for one rare byte of it, the anchor,
// and then compares the rest.
type literal struct {
	text     string // if fold is set, its ASCII letters are in lower case
	fold     bool   // ignore case
	nonASCII bool   // fold is set, and an occurrence may contain non-ASCII bytes
	at       int    // the index of the anchor in text, or -1 to search for the whole string
	// partner is used only if fold is set. It is the index in text of a second byte that the search tests together with
	// the anchor. It may be the anchor itself.
	partner int
}

// requiredLiterals returns sets of literals such that every match of re contains
// a literal from each set. whole reports that there is one set and that each of
// its literals is a complete match.
func requiredLiterals(re *syntax.Regexp) (sets [][]literal, whole bool) {
	switch re.Op {
	case syntax.OpLiteral:
		if t, ok := newLiteral(string(re.Rune), re.Flags&syntax.FoldCase != 0); ok {
			return [][]literal{{t}}, true
		}
	case syntax.OpCapture:
		return requiredLiterals(re.Sub[0])
	case syntax.OpPlus:
		sets, _ = requiredLiterals(re.Sub[0])
	case syntax.OpRepeat:
		if re.Min > 0 {
			sets, _ = requiredLiterals(re.Sub[0])
		}
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			some, _ := requiredLiterals(sub)
			sets = append(sets, some...)
		}
	case syntax.OpAlternate:
		// Combine the longest required literals of each alternative.
		var all []literal
		whole = true
		for _, sub := range re.Sub {
			some, is := requiredLiterals(sub)
			if len(some) == 0 {
				return nil, false
			}
			longest := slices.MaxFunc(some, func(a, b []literal) int { return cmp.Compare(shortest(a), shortest(b)) })
			if all, whole = append(all, longest...), whole && is; len(all) > maxLiterals {
				return nil, false
			}
		}
		return [][]literal{all}, whole
	}
	const maxSets = 8 // limits the candidates that a search compares
	return sets[:min(len(sets), maxSets)], false
}

// requiredTexts is requiredLiterals for the alternation of texts.
func requiredTexts(texts []string, fold bool) (sets [][]literal, whole bool) {
	if whole = len(texts) <= maxLiterals; !whole {
		// Search for the whole characters that all texts start with.
		prefix := texts[0]
		for _, text := range texts {
			n := 0
			for n < min(len(prefix), len(text)) && prefix[n] == text[n] {
				n++
			}
			prefix = prefix[:n]
		}
		texts = []string{strings.ToValidUTF8(prefix, "")}
	}
	all := make([]literal, len(texts))
	for i, text := range texts {
		var ok bool
		all[i], ok = newLiteral(text, fold)
		if !ok {
			return nil, false
		}
	}
	return [][]literal{all}, whole
}

func shortest(literals []literal) int {
	return len(slices.MinFunc(literals, func(a, b literal) int { return len(a.text) - len(b.text) }).text)
}

// newLiteral fails if text has no anchor byte, or contains U+FFFD, which also
// matches invalid UTF-8.
func newLiteral(text string, fold bool) (t literal, ok bool) {
	t = literal{text: text, fold: fold}
	if strings.ContainsRune(t.text, utf8.RuneError) {
		return t, false
	}
	if t.fold {
		t.text = strings.Map(func(r rune) rune {
			// U+212A and U+017F become k and s, because an occurrence may be all ASCII.
			if lower := unicode.ToLower(unicode.ToUpper(r)); lower < utf8.RuneSelf && strings.EqualFold(string(r), string(lower)) {
				return lower
			}
			return r
		}, text)
	}
	for i := range len(t.text) {
		if t.anchors(i) {
			ok = true
		} else {
			t.nonASCII = true
		}
	}
	return t, ok
}

// anchors reports whether every occurrence contains byte i, in either case. k and
// s do not qualify, because they also fold to U+212A and U+017F.
func (t *literal) anchors(i int) bool {
	c := t.text[i]
	return !t.fold || c < utf8.RuneSelf && c != 'k' && c != 's'
}
