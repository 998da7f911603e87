package words

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// Need is a condition that the words of a line satisfy if the line matches a query. It is a single
// word, or a combination of parts. The nil Need is satisfied by every line.
type Need struct {
	word  Hash
	text  string // the word itself, for messages
	parts []*Need
	any   bool // one of the parts is enough; otherwise all are needed

	anyForm bool // the words may appear only when the line is decoded more than once
}

// All returns the condition that every part holds.
func All(parts ...*Need) *Need {
	parts = slices.DeleteFunc(slices.Clone(parts), func(n *Need) bool { return n == nil })
	return combine(parts, false)
}

// Any returns the condition that at least one part holds. It is nil without parts.
func Any(parts ...*Need) *Need {
	if slices.Contains(parts, nil) {
		return nil
	}
	return combine(parts, true)
}

// InAnyForm returns the condition that n holds for a line as it is stored, or after its JSON escapes are decoded any
// number of times.
func InAnyForm(n *Need) *Need {
	if n == nil {
		return nil
	}
	marked := *n
	marked.anyForm = true
	return &marked
}

// WithoutForms returns what remains of n without the parts that [InAnyForm] has made. It is the condition to test if the
// words of some decoded forms are unknown.
func (n *Need) WithoutForms() *Need {
	if n == nil || n.anyForm {
		return nil
	} else if n.parts == nil {
		return n
	}
	parts := make([]*Need, len(n.parts))
	for i, part := range n.parts {
		parts[i] = part.WithoutForms()
	}
	if n.any {
		return Any(parts...)
	}
	return All(parts...)
}

func combine(parts []*Need, any bool) *Need {
	switch len(parts) {
	case 0:
		return nil
	case 1:
		return parts[0]
	}
	return &Need{parts: parts, any: any}
}

// Holds reports whether the words for which has returns true satisfy n.
func (n *Need) Holds(has func(Hash) bool) bool {
	if n == nil {
		return true
	}
	if n.parts == nil {
		return has(n.word)
	}
	for _, part := range n.parts {
		if part.Holds(has) == n.any {
			return n.any
		}
	}
	return !n.any
}

// String describes a non-nil condition, such as "(a or b) and c". It abbreviates long lists of
// parts.
func (n *Need) String() string {
	const maxParts = 6
	if n.parts == nil {
		return n.text
	}
	var texts []string
	for _, part := range n.parts[:min(len(n.parts), maxParts)] {
		if part.parts == nil || part.any == n.any {
			texts = append(texts, part.String())
		} else {
			texts = append(texts, "("+part.String()+")")
		}
	}
	if len(n.parts) > maxParts {
		texts = append(texts, "...")
	}
	if n.any {
		return strings.Join(texts, " or ")
	}
	return strings.Join(texts, " and ")
}

// Wildcard stands for any text in a template. It does not occur in valid UTF-8.
const Wildcard = "\xff"

// Template returns the condition that a line has the words of text. The caller must know that no
// word character adjoins text in the line, or else put a [Wildcard] at that end. Words that touch a
// Wildcard are omitted, because they may be parts of longer ones.
func Template(text string) *Need {
	var all []*Need
	Each([]byte(text), func(h Hash, start, end int) {
		if !strings.HasSuffix(text[:start], Wildcard) && !strings.HasPrefix(text[end:], Wildcard) {
			all = append(all, &Need{word: h, text: text[start:end]})
		}
	})
	// Long words tend to be rare, so they decide with fewer lookups.
	slices.SortStableFunc(all, func(a, b *Need) int { return len(b.text) - len(a.text) })
	return combine(all, false)
}

// Regexp returns a condition that the words of a text satisfy if it contains a match of expr. whole
// promises that no word character adjoins the match. For an invalid expr it returns nil, which
// every text satisfies.
func Regexp(expr string, whole bool) *Need {
	re, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil
	}
	var choices []*Need
	for _, text := range templates(re) {
		if !whole {
			text = Wildcard + text + Wildcard
		}
		choices = append(choices, Template(text))
	}
	return Any(choices...)
}

// templates returns one or more texts, in which [Wildcard] stands for anything. Each match of re
// fits one of them.
func templates(re *syntax.Regexp) (all []string) {
	const maxProduct, maxClass, maxParts = 256, 4, 256
	switch re.Op {
	case syntax.OpLiteral:
		return []string{string(re.Rune)}
	case syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText:
		return []string{" "}
	case syntax.OpEmptyMatch, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return []string{""} // \b knows only ASCII, so it can match within a word
	case syntax.OpCapture:
		return templates(re.Sub[0])
	case syntax.OpQuest:
		return append(templates(re.Sub[0]), "")
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			all = append(all, templates(sub)...)
		}
		return all
	case syntax.OpCharClass:
		for bounds := range slices.Chunk(re.Rune, 2) {
			for r := bounds[0]; r <= bounds[1] && len(all) <= maxClass; r++ {
				all = append(all, string(r))
			}
		}
		if len(all) > 0 && len(all) <= maxClass {
			return all
		}
	case syntax.OpConcat:
		all = []string{""}
		subs := re.Sub
		if len(subs) > maxParts { // Each part copies the texts so far, so the rest counts as any text.
			subs = append(subs[:maxParts:maxParts], &syntax.Regexp{Op: syntax.OpAnyChar})
		}
		for _, sub := range subs {
			heads, tails := all, templates(sub)
			if len(heads)*len(tails) > maxProduct {
				tails = []string{Wildcard}
			}
			all = nil
			for _, head := range heads {
				for _, tail := range tails {
					all = append(all, head+tail)
				}
			}
		}
		return all
	}
	return []string{Wildcard}
}
