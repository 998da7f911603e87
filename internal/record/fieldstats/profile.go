// Package fieldstats computes statistics for each field of a log: its frequency,
// types, minimum, maximum, number of distinct values and, if they are few, their
// counts. It makes one pass in bounded memory.
//
// Paths use the filter syntax, such as .user.id or ."odd key". The path .tags[]
// means all elements of .tags, and . is the record itself.
package fieldstats

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

// MaxPaths is the default limit on the number of paths in a profile.
const MaxPaths = 10_000

// MaxPathBytes is the length of the longest path in a profile. Each path repeats
// the keys of its parents, so limiting the number of paths does not bound memory.
const MaxPathBytes = 1 << 10

// Profile accumulates field statistics. It is not safe for concurrent use. To
// work in parallel, profile parts of a log and combine them in order with
// [Profile.Merge].
type Profile struct {
	records uint64
	most    int // the limit on the number of paths
	used    int // the number of paths seen since Reset
	kept    int // the number of allocated nodes, including unused ones from before Reset
	// unpathed counts the values that were skipped because the profile had too many paths, or their own path was too
	// long.
	unpathed uint64
	root     *node
	escapes  bool   // the current record has a backslash
	key      []byte // a buffer for an unescaped key
	text     []byte // a buffer for an unescaped string
}

// New returns an empty profile that tracks at most maxPaths paths.
func New(maxPaths int) *Profile {
	return &Profile{most: maxPaths, root: &node{}, kept: 1}
}

// Records returns the number of records added.
func (p *Profile) Records() uint64 { return p.records }

// Unpathed is the number of values that were skipped because the profile was full
// or their path was longer than [MaxPathBytes].
func (p *Profile) Unpathed() uint64 { return p.unpathed }

// Reset empties the profile and keeps its memory.
func (p *Profile) Reset() {
	p.records, p.used, p.unpathed = 0, 0, 0
	if p.kept > p.most {
		p.root, p.kept = &node{}, 1
		return
	}
	p.root.reset()
}

// Add adds a record, which must be valid JSON.
func (p *Profile) Add(record []byte) {
	record = jsonl.SkipBOM(record)
	p.records++
	p.escapes = bytes.IndexByte(record, '\\') >= 0
	if i := jsonl.SkipSpace(record, 0); i < len(record) {
		p.value(p.root, record, i)
	}
}

// value adds the value at d[i] and returns the position after it.
func (p *Profile) value(n *node, d []byte, i int) (end int) {
	if n.values == 0 {
		p.used++
	}
	n.values++
	if n.last != p.records {
		n.last = p.records
		n.records++
	}
	switch d[i] {
	case '{':
		n.types[Object]++
		return p.object(n, d, i)
	case '[':
		n.types[Array]++
		return p.array(n, d, i)
	}
	end = jsonl.SkipValue(d, i)
	n.scalar(p, d[i:end])
	return end
}

// object adds the members of the object at d[i], and returns the position after it.
func (p *Profile) object(n *node, d []byte, i int) int {
	i = jsonl.SkipSpace(d, i+1)
	for ordinal := 0; i < len(d) && d[i] == '"'; ordinal++ {
		stop := jsonl.SkipString(d, i)
		key := d[i+1 : max(stop-1, i+1)]
		if i = jsonl.SkipSpace(d, stop); i < len(d) {
			i = jsonl.SkipSpace(d, i+1) // the colon
		}
		if i >= len(d) {
			return len(d)
		}
		i = jsonl.SkipSpace(d, p.member(n, key, ordinal, d, i))
		if i < len(d) && d[i] == ',' {
			i = jsonl.SkipSpace(d, i+1)
		}
	}
	return min(i+1, len(d))
}

// member adds the value at d[i] under key, which is member number ordinal of its
// object.
func (p *Profile) member(n *node, key []byte, ordinal int, d []byte, i int) int {
	if p.escapes && bytes.IndexByte(key, '\\') >= 0 {
		p.key = jsonl.AppendUnescaped(p.key[:0], key)
		key = p.key
	}
	c := n.child(p, key, ordinal)
	if c == nil {
		p.unpathed++
		return jsonl.SkipValue(d, i)
	}
	return p.value(c, d, i)
}

// array adds the elements of the array at d[i], and returns the position after it.
func (p *Profile) array(n *node, d []byte, i int) int {
	count := uint64(0)
	i = jsonl.SkipSpace(d, i+1)
	for i < len(d) && d[i] != ']' {
		begin := i
		if c := n.each(p); c != nil {
			i = p.value(c, d, i)
		} else {
			p.unpathed++
			i = jsonl.SkipValue(d, i)
		}
		count++
		if i = jsonl.SkipSpace(d, i); i < len(d) && d[i] == ',' {
			i = jsonl.SkipSpace(d, i+1)
		}
		if i == begin {
			return len(d) // invalid JSON
		}
	}
	n.length(count)
	return min(i+1, len(d))
}

// Merge adds the statistics of q, whose records follow those of p. It does not
// modify q.
func (p *Profile) Merge(q *Profile) {
	p.merge(p.root, q.root)
	p.records += q.records
	p.unpathed += q.unpathed
}

func (p *Profile) merge(n, m *node) {
	if m.values == 0 {
		return
	}
	if n.values == 0 {
		p.used++
	}
	n.merge(m)
	if m.elements != nil && m.elements.values > 0 {
		if c := n.each(p); c != nil {
			p.merge(c, m.elements)
		} else {
			p.unpathed += m.elements.total()
		}
	}
	for ordinal, from := range m.children {
		if from.values == 0 {
			continue
		}
		if c := n.child(p, from.key, ordinal); c != nil {
			p.merge(c, from)
		} else {
			p.unpathed += from.total()
		}
	}
}

// room reports whether another path can be added.
func (p *Profile) room() bool { return p.used < p.most }
