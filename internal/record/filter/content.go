package filter

import (
	"bytes"
	"slices"
	"strings"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// This file finds the conditions that fail only because of the type of a value.

// misses reports whether the equality or search e, which has failed for value, would hold if the
// type of value were ignored: for its text, or for a value nested in it. right is the value of the
// other operand, and depth counts the containers around value. misses accepts only what the
// prefilter lets through, so that warnings do not depend on whether the prefilter ran.
func (e *expr) misses(value, right []byte, depth int) (found bool) {
	const maxDepth = 2 // as in {"$date":{"$numberLong":"1"}}
	k := kindOf(value)
	switch {
	case k == kindNull, k >= kindArray && depth == maxDepth:
		return false
	case k == kindArray:
		return e.missesElement(value, right, depth)
	case k == kindObject:
		jsonl.Members(value, func(_, member []byte) { found = found || e.misses(member, right, depth+1) })
		return found
	case e.op == opIn:
		for i := range e.list {
			found = found || sameContent(value, e.list[i].raw)
		}
		return found
	case e.op == opEqual || e.op == opNotEqual:
		return sameContent(value, right)
	case k == kindString:
		return e.searches(value, new(grep.Evidence))
	case e.op == opMatch:
		return k == kindNumber && e.pattern.matches(value, new(grep.Evidence))
	}
	return k == kindNumber && quoteFor(string(e.text)) == "" && e.holds(value)
}

func (e *expr) missesElement(array, right []byte, depth int) bool {
	for element := range jsonl.Elements(array) {
		// In an array, contains looks for a whole element.
		if e.op == opContains && kindOf(element) <= kindString {
			if kindOf(element) == kindNumber && bytes.Equal(element, e.text) {
				return true
			}
		} else if e.misses(element, right, depth+1) {
			return true
		}
	}
	return false
}

// sameContent reports whether a scalar equals another value, apart from quotes.
func sameContent(scalar, other []byte) bool {
	if kindOf(scalar) == kindOf(other) {
		return CompareValues(scalar, other) == 0
	}
	return bytes.Equal(Unquoted(scalar), Unquoted(other))
}

// quoteFor returns the quote that the prefilter may require next to text, which a condition
// searches for in strings. It returns "" if text could also be a number or a boolean. The prefilter
// must pass such records, so that a [Watch] can warn about their type.
func quoteFor(text string) string {
	if text == "true" || text == "false" || text != "" && strings.Trim(text, "-.0123456789") == "" {
		return ""
	}
	return `"`
}

// spellsBoolean reports whether a raw value is a boolean as other languages write it.
func spellsBoolean(raw []byte) bool {
	return slices.Contains([]string{"0", "1", "true", "false", "yes", "no"}, strings.ToLower(strings.Trim(string(raw), `"`)))
}
