package grep

import (
	"cmp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/words"
)

// literalSet matches patterns that are all literal strings. It gives the results
// of their alternation without compiling one. A gramFilter proposes positions, and
// a binary search verifies each, so the cost barely depends on the number of
// patterns. At worst, in repetitive text, every position costs a binary search.
type literalSet struct {
	members []member // sorted by text, without duplicates
	// filters find the positions at which a pattern may start. Each handles one range of pattern lengths. If there are
	// none, every position is tried.
	filters []*gramFilter
	folder  folder // nil unless case is ignored
	longest int    // bytes in the longest pattern
	word    bool   // a match must be whole words
	line    bool   // a match must be the whole line
}

// member is one string of a literalSet.
type member struct {
	text string // case-folded, if case is ignored
	// rank is the string's index in the list of patterns. If several strings match at one position, the lowest rank wins.
	rank   int32
	parent int32 // the index of the longest other member that is a prefix of text, or -1
}

// literalTexts returns the string that each pattern matches, or nil if one of
// them needs a regular expression or is invalid.
func literalTexts(patterns []string, fixed, fold bool) []string {
	flags := syntax.Perl
	if fold {
		flags |= syntax.FoldCase
	}
	texts := make([]string, len(patterns))
	for i, text := range patterns {
		if !fixed && strings.ContainsAny(text, `\.+*?()|[]{}^$`) {
			re, err := syntax.Parse(text, flags)
			if err != nil || re.Op != syntax.OpLiteral || re.Flags&syntax.FoldCase != flags&syntax.FoldCase || namesNewline(re) {
				return nil
			}
			text = string(re.Rune)
		}
		// This also finds invalid UTF-8. U+FFFD is not a literal, because it matches
		// any invalid byte.
		if strings.ContainsRune(text, utf8.RuneError) {
			return nil
		}
		texts[i] = text
	}
	return texts
}

// newLiteralSet returns the set of texts, of which there is at least one.
func newLiteralSet(texts []string, fold bool, opts *Options) *literalSet {
	set := &literalSet{word: opts.Word, line: opts.Line}
	if fold {
		set.folder = newFolder(texts)
	}
	members := make([]member, len(texts))
	var folded []byte
	for i, text := range texts {
		if fold {
			folded = set.folder.fold(folded, []byte(text))
			text = string(folded)
		}
		members[i] = member{text: text, rank: int32(i)}
	}
	slices.SortFunc(members, func(a, b member) int {
		return cmp.Or(strings.Compare(a.text, b.text), cmp.Compare(a.rank, b.rank))
	})
	members = slices.CompactFunc(members, func(a, b member) bool { return a.text == b.text })
	for i := range members {
		// In sorted order, every prefix of a member is also a prefix of its predecessor.
		parent := int32(i - 1)
		for parent >= 0 && !strings.HasPrefix(members[i].text, members[parent].text) {
			parent = members[parent].parent
		}
		members[i].parent = parent
		set.longest = max(set.longest, len(members[i].text))
	}
	set.members = members
	// The empty string has no grams, and a whole line has only one position.
	if members[0].text != "" && !set.line {
		set.filters = newGramFilters(members)
	}
	return set
}

// spansLines reports whether the set can search a whole block at once, instead of line by line.
func (set *literalSet) spansLines() bool { return set.filters != nil && set.folder == nil }

// setScan is a search of one text, which must be folded if case is ignored.
type setScan struct {
	set  *literalSet
	text []byte
	// done holds, for each of set.filters, 1 plus the position of the possible match that it proposed last, or 0 at first.
	done [maxFilters]int
}

// candidate returns the first candidate at or after from, or len(text). Each filter
// reads the text only once.
func (s *setScan) candidate(from int) int {
	first := len(s.text)
	for i, filter := range s.set.filters {
		if s.done[i] <= from {
			s.done[i] = filter.next(s.text, from) + 1
		}
		first = min(first, s.done[i]-1)
	}
	return first
}

// next returns the leftmost match that starts at or after from, or -1, -1. from must
// not decrease between calls.
func (s *setScan) next(from int) (start, end int) {
	set, text := s.set, s.text
	if set.line {
		if i := set.floor(text); from == 0 && i >= 0 && set.members[i].text == string(text) {
			return 0, len(text)
		}
		return -1, -1
	}
	for start = from; start <= len(text); {
		if set.filters != nil {
			if start = s.candidate(start); start == len(text) {
				break
			}
		}
		if !set.word || !isWord(utf8.DecodeLastRune(text[:start])) {
			if n := set.matchLength(text[start:]); n >= 0 {
				return start, start + n
			}
		}
		start = afterRune(text, start)
	}
	return -1, -1
}

// matchLength returns the length of the first pattern that matches at the start of
// text, or -1.
func (set *literalSet) matchLength(text []byte) int {
	i := set.floor(text)
	if i < 0 {
		return -1
	}
	// Any member that is a prefix of text is members[i] or is reached from it through the parent links.
	floor, common := set.members[i].text, 0
	for common < min(len(floor), len(text)) && floor[common] == text[common] {
		common++
	}
	length, rank := -1, int32(0)
	for ; i >= 0; i = int(set.members[i].parent) {
		m := &set.members[i]
		if len(m.text) > common || length >= 0 && m.rank > rank {
			continue
		}
		if !set.word || !isWord(utf8.DecodeRune(text[len(m.text):])) {
			length, rank = len(m.text), m.rank
		}
	}
	return length
}

// floor returns the index of the last member that is at most text, or -1.
func (set *literalSet) floor(text []byte) int {
	low, high := 0, len(set.members)
	for low < high {
		if middle := (low + high) / 2; set.members[middle].text <= string(text) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low - 1
}

// isWord reports whether r can be part of a word. It ignores its second argument, so that it can take the results of
// utf8.DecodeRune.
func isWord(r rune, _ int) bool { return words.Allows(r) }

// afterRune returns the position after the character at text[at]. At the end of
// text it returns at+1.
func afterRune(text []byte, at int) int {
	_, size := utf8.DecodeRune(text[at:])
	return at + max(size, 1)
}
