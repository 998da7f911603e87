package filter

import (
	"example.com/jlq/internal/jsonl"
)

// doc holds the values that a filter needs from one record.
type doc struct {
	slots  [][]byte // the raw value of each path; nil if it is missing
	plain  bool     // the line has no backslash, so each key has only one encoding
	broken bool     // a value that was evaluated is not valid JSON

	doubts  facts      // the doubtful comparisons that were evaluated
	example []byte     // a string that was compared with a number
	without doubtClass // comparisons with such a doubt count as false
}

// line returns the whole record. It is kept in the last slot, because a field of its
// own would make the slots escape to the heap.
func (d *doc) line() []byte { return d.slots[len(d.slots)-1] }

// read extracts the values of all paths from line. It returns false if the part
// that it scanned is malformed.
func (d *doc) read(root *node, line []byte) bool {
	i := jsonl.SkipSpace(line, 0)
	if i == len(line) || !jsonl.BeginsValue(line[i]) {
		return false
	}
	if d.plain && !root.wanted && len(root.keys) == 1 && root.keys[0].quoted.text != "" && line[i] == '{' {
		return d.first(root, line, i)
	}
	end := d.value(root, line, i)
	return end > 0 && jsonl.SkipSpace(line, end) == len(line)
}

// first is read for a line without escapes when all paths begin with the same
// key. It stops after that member, unless the key may occur again: the last
// duplicate wins.
func (d *doc) first(root *node, line []byte, i int) bool {
	key := &root.keys[0].quoted
	for {
		value, end := d.member(root, line, i+1)
		switch {
		case end < 0:
			return false
		case value && key.index(line, end) == len(line):
			return true
		case line[end] == '}':
			return jsonl.SkipSpace(line, end+1) == len(line)
		}
		i = end
	}
}

// value extracts the paths under n from the value at line[i]. It returns the
// position after the value, or -1 if the value is malformed.
func (d *doc) value(n *node, line []byte, i int) (end int) {
	switch {
	case line[i] == '{' && len(n.keys) > 0:
		end = d.object(n, line, i)
	case line[i] == '[' && len(n.indexes) > 0:
		end = d.array(n, line, i)
	default:
		end = jsonl.SkipValue(line, i)
	}
	if n.wanted && end > 0 {
		d.slots[n.slot] = line[i:end:end]
	}
	return end
}

// forget clears the values under n, which a duplicate key replaces.
func (d *doc) forget(n *node) {
	if n.wanted {
		d.slots[n.slot] = nil
	}
	for _, c := range n.keys {
		d.forget(c.node)
	}
	for _, c := range n.indexes {
		d.forget(c.node)
	}
}

// object is value for an object.
func (d *doc) object(n *node, line []byte, i int) int {
	for {
		if _, i = d.member(n, line, i+1); i < 0 {
			return -1
		}
		if line[i] == '}' {
			return i + 1
		}
	}
}

// member scans the next member at or after i. It returns the position of the
// comma or brace that follows, or -1. wanted reports whether a path includes the
// member.
func (d *doc) member(n *node, line []byte, i int) (wanted bool, end int) {
	begin := i
	if i = jsonl.SkipSpace(line, i); i == len(line) || line[i] != '"' {
		if i < len(line) && line[i] == '}' && line[begin-1] == '{' {
			return false, i // an empty object
		}
		return false, -1
	}
	stop := jsonl.SkipString(line, i)
	c := n.named(line[i+1 : max(stop-1, i+1)])
	if i = jsonl.SkipSpace(line, stop); i == len(line) || line[i] != ':' {
		return false, -1
	}
	if i = jsonl.SkipSpace(line, i+1); i == len(line) || !jsonl.BeginsValue(line[i]) {
		return false, -1
	}
	if c == nil {
		i = jsonl.SkipValue(line, i)
	} else {
		d.forget(c)
		if i = d.value(c, line, i); i < 0 {
			return false, -1
		}
	}
	if i = jsonl.SkipSpace(line, i); i == len(line) || line[i] != ',' && line[i] != '}' {
		return false, -1
	}
	return c != nil, i
}

// array is value for an array.
func (d *doc) array(n *node, line []byte, i int) int {
	count := 0
	if n.negates {
		for range jsonl.Elements(line[i:]) {
			count++
		}
	}
	if i = jsonl.SkipSpace(line, i+1); i < len(line) && line[i] == ']' {
		return i + 1
	}
	for at := 0; i < len(line) && jsonl.BeginsValue(line[i]); at++ {
		end := d.element(n, line, i, at, count)
		if end < 0 {
			return -1
		}
		if i = jsonl.SkipSpace(line, end); i == len(line) {
			return -1
		}
		if line[i] == ']' {
			return i + 1
		}
		if line[i] != ',' {
			return -1
		}
		i = jsonl.SkipSpace(line, i+1)
	}
	return -1
}

// element is value for element number at, in an array of count elements.
func (d *doc) element(n *node, line []byte, i, at, count int) int {
	end := 0
	for _, c := range n.indexes {
		if c.index == at || c.index < 0 && c.index+count == at {
			if end = d.value(c.node, line, i); end < 0 {
				return -1
			}
		}
	}
	if end == 0 {
		end = jsonl.SkipValue(line, i)
	}
	return end
}
