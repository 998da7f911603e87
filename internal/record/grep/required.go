package grep

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file derives from a pattern the literals that its matches must contain.

const (
	maxLiterals = 8   // the most literals in one clause; each costs a pass over the data
	maxClauses  = 8   // the most clauses of one pattern; each is tried on a sample of the data
	maxLength   = 256 // a literal of this many bytes is not extended
	maxClass    = 128 // the most characters that one position of a literal allows

	// maxAlternatives limits the analysis of an alternation that yields no literals. Beyond this many alternatives, it
	// is assumed to match any byte.
	maxAlternatives = 64
)

// clause is a list of literals, one of which is part of every match.
type clause struct {
	literals []literal
	before   byteSet // the bytes that a match can have before that literal
	proves   bool    // every occurrence of a literal is a match
}

// strength estimates how rare the most common literal of c is, without looking at data. It is 0 if a literal is empty.
func (c clause) strength() int {
	var strengths []int
	for _, t := range c.literals {
		sum := 0
		for i := range t {
			sum += 1 + 8/t[i].size()
		}
		strengths = append(strengths, sum)
	}
	return slices.Min(strengths)
}

// strongest returns up to maxClauses of the clauses that require anything, the strongest first.
func strongest(clauses []clause) []clause {
	clauses = slices.DeleteFunc(clauses, func(c clause) bool { return c.strength() == 0 })
	slices.SortStableFunc(clauses, func(a, b clause) int { return b.strength() - a.strength() })
	return clauses[:min(len(clauses), maxClauses)]
}

// requirement is what a line must contain to match a pattern.
type requirement struct {
	clauses []clause // a matching line satisfies all of these, unless it has one of the exceptions

	// exceptions lists rare characters that can match although the literals leave them out. Each takes more bytes than
	// another case of the same letter, so it does not fit a literal of fixed length. An example is the Kelvin sign,
	// which is a case of k.
	exceptions []string
}

// requiredBy returns the requirement of a simplified expression.
func requiredBy(re *syntax.Regexp) (q requirement) {
	parts := q.split(nil, re)
	q.clauses = clausesIn(parts)
	return q
}

// requiredByTexts returns the requirement of the alternation of texts. bounded says that an occurrence of a text counts
// only as a whole word or line.
func requiredByTexts(texts []string, fold, bounded bool) requirement {
	many := len(texts) > maxLiterals
	if many {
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
	var flags syntax.Flags
	if fold {
		flags = syntax.FoldCase
	}
	re := &syntax.Regexp{Op: syntax.OpAlternate}
	for _, text := range texts {
		re.Sub = append(re.Sub, &syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune(text), Flags: flags})
	}
	q := requiredBy(re)
	for i := range q.clauses {
		q.clauses[i].proves = q.clauses[i].proves && !many && !bounded
	}
	return q
}

// part describes what one piece of a concatenation in a regular expression can match.
type part struct {
	literals []literal // every text that the part matches is one of these; nil if there would be too many
	exact    bool      // the part matches each of literals, whatever surrounds it
	inner    []clause  // if literals is nil, the clauses that every match of the part satisfies
	bytes    byteSet   // the bytes that the part can match
}

// then returns the part that is p followed by next. Both must have literals.
func (p part) then(next part) part {
	p.literals = concat(p.literals, next.literals)
	p.exact = p.exact && next.exact
	p.bytes.addSet(next.bytes)
	return p
}

// single reports whether p is one literal that may still grow.
func (p part) single() bool { return len(p.literals) == 1 && len(p.literals[0]) < maxLength }

// clausesIn returns the strongest clauses of a concatenation.
func clausesIn(parts []part) (clauses []clause) {
	before := make([]byteSet, len(parts)+1)
	for i, p := range parts {
		before[i+1] = before[i]
		before[i+1].addSet(p.bytes)
		for _, c := range p.inner {
			c.before.addSet(before[i])
			clauses = append(clauses, c)
		}
		if p.literals == nil {
			continue
		}
		// Alternatives are extended by the text around them, which makes them rarer without adding to their number.
		first, last := i, i
		if i > 0 && parts[i-1].single() {
			first--
			p = parts[first].then(p)
		}
		if i+1 < len(parts) && parts[i+1].single() {
			last++
			p = p.then(parts[last])
		}
		clauses = append(clauses, clause{literals: p.literals, before: before[first], proves: p.exact && last-first+1 == len(parts)})
	}
	return strongest(clauses)
}

// appendPart appends p to parts, or joins it to the last of them if each is a single literal.
func appendPart(parts []part, p part) []part {
	if last := len(parts) - 1; last >= 0 && parts[last].single() && p.single() {
		parts[last] = parts[last].then(p)
		return parts
	}
	return append(parts, p)
}

// split appends the parts of re to parts. It adds to q.exceptions.
func (q *requirement) split(parts []part, re *syntax.Regexp) []part {
	switch re.Op {
	case syntax.OpConcat, syntax.OpCapture, syntax.OpEmptyMatch:
		for _, sub := range re.Sub {
			parts = q.split(parts, sub)
		}
		return parts
	case syntax.OpLiteral:
		for i, r := range re.Rune {
			if i == maxLength {
				return append(parts, part{bytes: anyByte})
			}
			ranges := []rune{r, r}
			for other := unicode.SimpleFold(r); other != r && re.Flags&syntax.FoldCase != 0; other = unicode.SimpleFold(other) {
				ranges = append(ranges, other, other)
			}
			parts = appendPart(parts, q.character(ranges))
		}
		return parts
	case syntax.OpCharClass:
		return appendPart(parts, q.character(re.Rune))
	case syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return appendPart(parts, part{literals: []literal{{}}})
	case syntax.OpAlternate:
		return appendPart(parts, q.either(re.Sub...))
	case syntax.OpQuest:
		return append(parts, q.either(re.Sub[0], &syntax.Regexp{Op: syntax.OpEmptyMatch}))
	case syntax.OpStar:
		return append(parts, part{bytes: q.either(re.Sub[0]).bytes})
	case syntax.OpPlus:
		// The first repetition adjoins the text before it, and the last one the text after it. They may be the same one.
		once := q.either(re.Sub[0])
		return append(appendPart(parts, once), part{bytes: once.bytes}, once)
	}
	return append(parts, part{bytes: anyByte})
}

// either returns the part that matches any of the alternatives.
func (q *requirement) either(alternatives ...*syntax.Regexp) part {
	p := part{exact: true}
	var some clause // joins the strongest clause of each alternative
	listed, required := true, true
	for _, re := range alternatives {
		if !listed && !required && len(alternatives) > maxAlternatives {
			return part{bytes: anyByte}
		}
		parts := q.split(nil, re)
		whole := part{literals: []literal{{}}, exact: true}
		for _, next := range parts {
			p.bytes.addSet(next.bytes)
			listed = listed && next.literals != nil && len(whole.literals) <= maxLiterals && len(whole.literals[0]) < maxLength
			if listed {
				whole = whole.then(next)
			}
		}
		p.literals = append(p.literals, whole.literals...)
		p.exact = p.exact && whole.exact
		listed = listed && len(p.literals) <= maxLiterals

		clauses := clausesIn(parts)
		required = required && len(clauses) > 0 && len(some.literals)+len(clauses[0].literals) <= maxLiterals
		if required {
			some.literals = append(some.literals, clauses[0].literals...)
			some.before.addSet(clauses[0].before)
		}
	}
	switch {
	case listed:
		return p
	case required:
		return part{inner: []clause{some}, bytes: p.bytes}
	}
	return part{bytes: p.bytes}
}

// character returns the part that matches one character. ranges holds the first and the last character of each range
// of the allowed ones. The part has a literal if they are few and have the same length.
func (q *requirement) character(ranges []rune) (p part) {
	var allowed []rune
	for bounds := range slices.Chunk(ranges, 2) {
		p.bytes.addRange(bounds[0], bounds[1])
		for r := bounds[0]; r <= bounds[1] && len(allowed) <= maxClass; r++ {
			if r != '\n' {
				allowed = append(allowed, r)
			}
		}
	}
	if len(allowed) == 0 || len(allowed) > maxClass {
		return p
	}
	t := make(literal, len(string(slices.Min(allowed))))
	for _, r := range allowed {
		switch text := string(r); {
		case text == string(utf8.RuneError): // It also matches a single byte of invalid UTF-8.
			return p
		case len(text) == len(t):
			for i := range t {
				t[i].add(text[i])
			}
		case !hasShorterCase(r):
			return p
		case !slices.Contains(q.exceptions, text):
			q.exceptions = append(q.exceptions, text)
		}
	}
	// If several characters of more than one byte are allowed, their bytes can combine to a character that is not.
	p.literals, p.exact = []literal{t}, len(t) == 1 || len(allowed) == 1
	return p
}

// hasShorterCase reports whether another case of the letter r takes fewer bytes.
func hasShorterCase(r rune) bool {
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		if utf8.RuneLen(other) < utf8.RuneLen(r) {
			return true
		}
	}
	return false
}
