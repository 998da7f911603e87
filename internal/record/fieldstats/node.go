package fieldstats

import (
	"bytes"
	"slices"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// Type is the type of a JSON value. An integer has no fraction or exponent.
type Type int

// The types of values.
const (
	Null Type = iota
	Boolean
	Integer
	Number
	String
	Object
	Array
	types
)

// String returns the name of the type.
func (t Type) String() string {
	return [types]string{"null", "boolean", "integer", "number", "string", "object", "array"}[t]
}

const (
	// commonValues is the maximum number of distinct values with exact counts.
	commonValues = 12
	// maxStringBytes is the length at which stored strings are truncated.
	maxStringBytes = 64
	// maxNumberBytes is the length of the longest number that is stored.
	maxNumberBytes = 1 << 10
)

// node holds the statistics of one path, such as .user.id. Nodes form a tree that mirrors the nesting
// of the records.
type node struct {
	key      []byte // the last key of the path, without escapes
	pathLen  int    // the length of the whole path in bytes, as it is printed
	records  uint64
	last     uint64 // the number of the last record that had the path, so that each is counted once
	values   uint64
	types    [types]uint64
	children []*node          // the members of objects at this path, in order of first appearance
	named    map[string]*node // children, by key
	elements *node            // the node for the elements of arrays at this path, or nil

	common []counted // exact counts of the first few distinct values
	many   bool      // some distinct value did not fit in common
	sketch sketch    // estimates the number of distinct values if many is set

	least, most       extreme   // the smallest and largest number
	first, final      extreme   // the first and last string in sort order
	shortest, longest uint64    // the smallest and largest length of an array
	arrays            bool      // some value is an array
	early, late       timeBound // the earliest and latest timestamp, unless untimed is set
	untimed           bool      // some string is not a timestamp
}

// counted is a value and its count.
type counted struct {
	raw   []byte
	count uint64
}

// extreme is the smallest or largest value. raw is nil if there is none.
type extreme struct {
	raw []byte // a number as it is stored, or a string without quotes and escapes
	cut bool   // raw is only the beginning of the string
}

// timeBound is the earliest or latest time. raw is nil if there is none.
type timeBound struct {
	raw []byte // the text of the timestamp, without quotes
	at  time.Time
}

// reset clears the statistics of n and its descendants.
func (n *node) reset() {
	if n.values == 0 {
		return
	}
	for _, c := range n.children {
		c.reset()
	}
	if n.elements != nil {
		n.elements.reset()
	}
	*n = node{key: n.key, pathLen: n.pathLen, children: n.children, named: n.named, elements: n.elements, common: n.common[:0], sketch: n.sketch[:0]}
}

// total counts the values of n and its descendants.
func (n *node) total() uint64 {
	sum := n.values
	for _, c := range n.children {
		sum += c.total()
	}
	if n.elements != nil {
		sum += n.elements.total()
	}
	return sum
}

// child returns the node for an unescaped key, or nil if it would exceed a limit.
// Most records have the same key order, so it tries the child at ordinal first.
func (n *node) child(p *Profile, key []byte, ordinal int) *node {
	if ordinal < len(n.children) && bytes.Equal(n.children[ordinal].key, key) {
		return n.children[ordinal].withinLimit(p)
	}
	if c := n.named[string(key)]; c != nil {
		return c.withinLimit(p)
	}
	if !p.room() || len(key) > MaxPathBytes {
		return nil
	}
	pathLen := n.pathLen + len(step(key))
	if pathLen > MaxPathBytes {
		return nil
	}
	c := &node{key: bytes.Clone(key), pathLen: pathLen}
	if n.named == nil {
		n.named = map[string]*node{}
	}
	n.named[string(key)] = c
	n.children = append(n.children, c)
	p.kept++
	return c
}

// each returns the node for the elements of arrays at n, or nil if it would exceed a limit.
func (n *node) each(p *Profile) *node {
	if n.elements == nil {
		pathLen := n.pathLen + len("[]")
		if !p.room() || pathLen > MaxPathBytes {
			return nil
		}
		n.elements = &node{pathLen: pathLen}
		p.kept++
	}
	return n.elements.withinLimit(p)
}

// withinLimit returns n, or nil if using it would exceed the path limit.
func (n *node) withinLimit(p *Profile) *node {
	if n.values == 0 && !p.room() {
		return nil
	}
	return n
}

// scalar adds a value that is neither an object nor an array.
func (n *node) scalar(p *Profile, raw []byte) {
	t := typeOf(raw)
	n.types[t]++
	for i := range n.common {
		if bytes.Equal(n.common[i].raw, raw) {
			n.common[i].count++
			return
		}
	}
	switch t {
	case Null:
		return
	case Integer, Number:
		n.number(raw)
	case String:
		p.text = jsonl.AppendUnescaped(p.text[:0], raw[1:max(len(raw)-1, 1)])
		n.text(p.text, raw)
	}
	n.count(raw, 1)
}

func typeOf(raw []byte) Type {
	switch raw[0] {
	case '"':
		return String
	case 't', 'f':
		return Boolean
	case 'n':
		return Null
	}
	if bytes.ContainsAny(raw, ".eE") {
		return Number
	}
	return Integer
}

// count adds occurrences of a value that is not in n.common.
func (n *node) count(raw []byte, times uint64) {
	if !n.many && len(n.common) < commonValues && len(raw) <= maxStringBytes+2 {
		n.common = append(n.common, counted{bytes.Clone(raw), times})
		return
	}
	if !n.many {
		n.startSketch()
	}
	n.sketch.add(Hash(raw))
}

// startSketch switches from exact counts to an estimate.
func (n *node) startSketch() {
	n.many = true
	for _, c := range n.common {
		n.sketch.add(Hash(c.raw))
	}
}

func (n *node) number(raw []byte) {
	if len(raw) > maxNumberBytes {
		return // counted, but excluded from the range
	}
	if n.least.raw == nil || filter.CompareNumbers(raw, n.least.raw) < 0 {
		n.least.raw = append(n.least.raw[:0], raw...)
	}
	if n.most.raw == nil || filter.CompareNumbers(raw, n.most.raw) > 0 {
		n.most.raw = append(n.most.raw[:0], raw...)
	}
}

// text adds a string to the ranges of strings and of times. text is its content, and raw is its JSON form.
func (n *node) text(text, raw []byte) {
	n.between(text, false)
	if n.untimed {
		return
	}
	// A string of digits alone need not be a time. Long strings are excluded because a time
	// is stored without truncation.
	if at, timed := jsonl.ValueTime(raw); timed && len(text) <= maxStringBytes && bytes.ContainsAny(text, "-:/") {
		n.timeBound(text, at)
	} else {
		n.untimed = true
	}
}

// timeBound extends the range of times to at.
func (n *node) timeBound(raw []byte, at time.Time) {
	if n.early.raw == nil || at.Before(n.early.at) {
		n.early = timeBound{append(n.early.raw[:0], raw...), at}
	}
	if n.late.raw == nil || at.After(n.late.at) {
		n.late = timeBound{append(n.late.raw[:0], raw...), at}
	}
}

// between extends the range of strings to text. cut means that text is already truncated.
func (n *node) between(text []byte, cut bool) {
	if n.first.raw == nil || bytes.Compare(text, n.first.raw) < 0 {
		n.first.set(text, cut)
	}
	if n.final.raw == nil || bytes.Compare(text, n.final.raw) > 0 {
		n.final.set(text, cut)
	}
}

// set stores text, truncated to maxStringBytes at a character boundary.
func (e *extreme) set(text []byte, cut bool) {
	end := min(len(text), maxStringBytes)
	for end < len(text) && end > maxStringBytes-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	e.raw, e.cut = append(e.raw[:0], text[:end]...), cut || end < len(text)
	if e.raw == nil {
		e.raw = []byte{}
	}
}

// length adds the length of an array.
func (n *node) length(count uint64) {
	if !n.arrays {
		n.arrays, n.shortest = true, count
	}
	n.shortest, n.longest = min(n.shortest, count), max(n.longest, count)
}

// merge adds the statistics of m, excluding its descendants.
func (n *node) merge(m *node) {
	n.records += m.records
	n.values += m.values
	for t := range n.types {
		n.types[t] += m.types[t]
	}
	n.untimed = n.untimed || m.untimed
	if m.arrays {
		n.length(m.shortest)
		n.longest = max(n.longest, m.longest)
	}
	for _, e := range []extreme{m.least, m.most} {
		if e.raw != nil {
			n.number(e.raw)
		}
	}
	for _, e := range []extreme{m.first, m.final} {
		if e.raw != nil {
			n.between(e.raw, e.cut)
		}
	}
	for _, e := range []timeBound{m.early, m.late} {
		if e.raw != nil {
			n.timeBound(e.raw, e.at)
		}
	}
	for _, c := range m.common {
		if i := slices.IndexFunc(n.common, func(have counted) bool { return bytes.Equal(have.raw, c.raw) }); i >= 0 {
			n.common[i].count += c.count
		} else {
			n.count(c.raw, c.count)
		}
	}
	if m.many && !n.many {
		n.startSketch()
	}
	for _, h := range m.sketch {
		n.sketch.add(h)
	}
}
