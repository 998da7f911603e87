package filter

import (
	"encoding/json"
	"fmt"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// step is one part of a path. It selects from an array if the field element is set, and otherwise the object member named
// by the field key.
type step struct {
	key     string
	index   int // the element to select; a negative index counts from the end
	element bool
	any     bool // the step is [], which selects every element
}

// child returns the member or indexed element of value that s selects, or nil.
func (s step) child(value []byte) (found []byte) {
	if !s.element {
		jsonl.Members(value, func(key, v []byte) {
			if jsonl.StringIs(key, s.key) {
				found = v
			}
		})
		return found
	}
	if kindOf(value) != kindArray {
		return nil
	}
	if s.index < 0 {
		for range jsonl.Elements(value) {
			s.index++
		}
	}
	for v := range jsonl.Elements(value) {
		if s.index == 0 {
			return v
		}
		s.index--
	}
	return nil
}

// formatPath returns a path in the syntax of an expression.
func formatPath(path []step) string {
	var b strings.Builder
	for _, s := range path {
		switch {
		case s.any:
			b.WriteString("[]")
		case s.element:
			fmt.Fprintf(&b, "[%d]", s.index)
		default:
			b.WriteString(KeyPath(s.key))
		}
	}
	return "." + strings.TrimPrefix(b.String(), ".")
}

// KeyPath returns the part of a path that selects a member, such as .user or ."odd key".
func KeyPath(key string) string {
	if key != "" && wordEnd(key) == len(key) {
		return "." + key
	}
	quoted, _ := json.Marshal(key) // a string always encodes
	return "." + string(quoted)
}

// node is a prefix of a filter's paths. The nodes form a tree, so that one walk over a
// record finds all values.
type node struct {
	// slot is the index at which a record's value for this path is stored in the list of extracted values.
	slot    int
	wanted  bool // a path ends here, so slot is valid
	keys    []keyNode
	indexes []indexNode
	negates bool // one of indexes is negative, and so needs the length of the array

	// expected is the number of keys without a dot. A walk that has found this many may stop early. A key such as "a.b" is
	// not counted, because records seldom have it: it is only the alternative reading of the path .a.b.
	expected int
}

// keyNode links a node of the tree of paths to its child for one key.
type keyNode struct {
	key    string
	quoted anchored // key as a JSON string, for searching in a line; empty if key needs escapes
	node   *node
}

type indexNode struct {
	index int
	node  *node
}

// add makes path lead to slot. Equal paths have the same slot.
func (n *node) add(path []step, slot int) {
	for _, s := range path {
		n = n.child(s)
	}
	n.slot, n.wanted = slot, true
}

// leaf reports whether no path continues below n.
func (n *node) leaf() bool { return len(n.keys)+len(n.indexes) == 0 }

func (n *node) child(s step) *node {
	if s.element {
		for _, c := range n.indexes {
			if c.index == s.index {
				return c.node
			}
		}
		c := indexNode{s.index, new(node)}
		n.indexes = append(n.indexes, c)
		n.negates = n.negates || s.index < 0
		return c.node
	}
	for _, c := range n.keys {
		if c.key == s.key {
			return c.node
		}
	}
	c := keyNode{s.key, anchor(quotedKey(s.key)), new(node)}
	n.keys = append(n.keys, c)
	if !strings.Contains(s.key, ".") {
		n.expected++
	}
	return c.node
}

// quotedKey returns key as a JSON string, or "" if it needs escapes.
func quotedKey(key string) string {
	if text := unescapedLiteral(`"`, key, `"`); text != nil {
		return text[0].text
	}
	return ""
}

// occursIn reports whether text may contain a key of n. plain reports that text has no escapes.
func (n *node) occursIn(text []byte, plain bool) bool {
	for i := range n.keys {
		key := &n.keys[i].quoted
		if key.text != "" && key.index(text, 0) < len(text) || !plain && (key.text == "" || key.indexEscape(text, 0) < len(text)) {
			return true
		}
	}
	return false
}
