package filter

import (
	"slices"

	"example.com/jlq/internal/record/jsonl"
)

// The prefilter rejects lines without parsing them. A line that matches .level ==
// "error" contains the required literal "error", with its quotes, unless it uses
// escapes for its letters. So a line with neither that literal nor such an escape
// cannot match.
//
// For .amount > 990 the required literal is the key "amount", and one occurrence
// must be followed by a value that satisfies the condition. Nesting and duplicate
// keys are resolved later, for the lines that pass.

// maxLiterals limits the size of a set of required literals.
const maxLiterals = 4

// literal is a text that the prefilter searches for. If leaf is set, the text is a quoted
// key, and the value after it must satisfy the condition leaf.
type literal struct {
	anchored
	leaf *expr
}

// May reports whether line passes the prefilter. If it does not, it cannot match.
func (f *Filter) May(line []byte) bool {
	if f.required == nil {
		return true
	}
	for i := range f.required {
		// Checking a key's values would cost as much as parsing the line.
		if n := &f.required[i]; n.leaf != nil || n.occursIn(line) {
			return true
		}
	}
	return false
}

// next returns the first occurrence at or after at, or len(block). It does not find
// an occurrence that is spelled with escapes.
func (n *literal) next(block []byte, at int) int {
	if n.leaf == nil {
		return n.index(block, at)
	}
	for {
		at = n.index(block, at)
		if at == len(block) || n.valueMayMatch(block, at+len(n.text)) {
			return at
		}
		// The closing quote may be the opening quote of the next occurrence.
		at += len(n.text) - 1
	}
}

// valueMayMatch reports whether the key that ends at i may have a matching value.
// It leaves containers and invalid values to the parser.
func (n *literal) valueMayMatch(block []byte, i int) bool {
	if i = jsonl.SkipSpace(block, i); i == len(block) || block[i] != ':' {
		return false // the text was a string value, not a key
	}
	i = jsonl.SkipSpace(block, i+1)
	if i == len(block) || block[i] == '{' || block[i] == '[' || !jsonl.BeginsValue(block[i]) {
		return true
	}
	if e := n.leaf; e.op.orders() && e.right.small && e.left.convert == asIs {
		if value, length := leadingNumber(block[i:]); length > 0 && (e.readings == nil || UnixUnit(block[i:]) == UnixUnit(e.right.raw)) {
			return e.op.holds(value.compare(e.right.number))
		}
	}
	var d doc
	end := jsonl.SkipValue(block, i)
	// A doubtful line passes too, such as one with "12ms" where the filter expects a number, so
	// that a Watch can warn of it.
	return n.leaf.test(&d, block[i:end:end], n.leaf.right.raw) || d.broken || d.doubts.beyond(&facts{}) || d.patterns.Missed != 0
}

// requiredLiterals returns literals of which every matching line contains
// at least one, possibly with escapes. It returns nil if there is no such set.
func (e *expr) requiredLiterals() (set []literal) {
	if e.left.computed {
		return nil // the value need not be in the line
	}
	switch e.op {
	case opAnd:
		return moreSelective(e.a.requiredLiterals(), e.b.requiredLiterals())
	case opOr:
		return union(e.a.requiredLiterals(), e.b.requiredLiterals())
	case opTrue, opFalse, opNot:
		return nil
	case opEqual:
		if e.left.isPath && e.readings == nil { // a time has many spellings
			set = e.right.requiredLiterals()
		}
	case opIn:
		for i := range e.list {
			if one := e.list[i].requiredLiterals(); i == 0 {
				set = one
			} else {
				set = union(set, one)
			}
		}
	case opPrefix:
		set = unescapedLiteral(quoteFor(string(e.text)), string(e.text), "")
	case opSuffix:
		set = unescapedLiteral("", string(e.text), quoteFor(string(e.text)))
	case opContains:
		set = unescapedLiteral("", string(e.text), "")
	}
	if set == nil {
		return e.requiredKey()
	}
	return set
}

// requiredKey returns the last key of the condition's path as a required literal. It
// returns nil if there is no such key, or if the condition can hold without it.
func (e *expr) requiredKey() []literal {
	path := e.left.path
	if !e.left.isPath || e.right.isPath || len(path) == 0 || path[len(path)-1].element {
		return nil
	}
	key := quotedKey(path[len(path)-1].key)
	if key == "" || e.test(new(doc), nil, e.right.raw) {
		return nil
	}
	return []literal{{anchor(key), e}}
}

// requiredLiterals returns what a line must contain for a field to equal o.
func (o *operand) requiredLiterals() []literal {
	switch {
	case o.isPath || o.isTime:
		return nil
	case o.kind == kindString:
		quote := quoteFor(o.text)
		if quote == "" && len(o.text) < len("404") {
			return nil // most lines have so few digits somewhere, and the key is more selective
		}
		return unescapedLiteral(quote, o.text, quote)
	case o.kind == kindTrue:
		return []literal{{anchored: anchor("true")}}
	case o.kind == kindFalse:
		return []literal{{anchored: anchor("false")}}
	}
	return nil // a number has many encodings, and a missing field equals null
}

// unescapedLiteral returns before+text+after as a required literal. It returns
// nil if text needs escapes in JSON, or if the result is too short to be
// selective.
func unescapedLiteral(before, text, after string) []literal {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c == '"' || c == '\\' {
			return nil
		}
	}
	// A lone surrogate also decodes to U+FFFD, but it is written as an escape.
	if all := before + text + after; len(all) > 1 {
		return []literal{{anchored: anchor(all)}}
	}
	return nil
}

// moreSelective returns the set that fewer lines are likely to contain. It prefers
// values to keys, which most lines have, then fewer literals, then longer ones.
func moreSelective(a, b []literal) []literal {
	cost := func(set []literal) []int {
		keys, length := 0, 0
		for _, l := range set {
			length += len(l.text)
			if l.leaf != nil {
				keys++
			}
		}
		return []int{keys, len(set), -length}
	}
	if a == nil || b != nil && slices.Compare(cost(b), cost(a)) < 0 {
		return b
	}
	return a
}

// union returns the required literals of a disjunction, or nil if there are too
// many.
func union(a, b []literal) []literal {
	if a == nil || b == nil {
		return nil
	}
	all := slices.Clone(a)
	for _, l := range b {
		if !slices.ContainsFunc(all, func(m literal) bool { return m.text == l.text && m.leaf == l.leaf }) {
			all = append(all, l)
		}
	}
	if len(all) > maxLiterals {
		return nil
	}
	return all
}
