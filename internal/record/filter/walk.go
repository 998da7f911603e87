package filter

import (
	"slices"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// doc holds the values that a filter needs from one record, and what evaluating them has found. A
// doubt is a comparison that the types of its values decided, probably against the user's intent.
type doc struct {
	slots  [][]byte // the raw value of each path; nil if it is missing
	plain  bool     // the line has no backslash, so each key has only one encoding
	broken bool     // a value that was evaluated is not valid JSON

	origin *jsonl.Origin // can show that the record's times are in UTC; may be nil

	doubts  facts  // the doubts that evaluation has met
	example []byte // the record's value in the latest doubtful comparison that was treated as false
	// without selects doubtful comparisons to treat as false, in order to test whether the filter's result depends on
	// them. 0 selects none.
	without doubtClass

	patterns grep.Evidence // what evaluation has shown about regular expressions that may be mistaken

	scanner     *lineScanner // detects the level for level()
	levelRead   bool         // the level has been detected, so the fields below are valid
	found       jsonl.Level  // 0 if the record has no known level
	rival       jsonl.Level  // a different level that the record may mean instead, or 0
	hasRawLevel bool         // the record has a level field, even if its value is unknown
	// hasOtherLevel says that rival comes from a second level field. Otherwise it is what another logging library would
	// mean by the same numeric level.
	hasOtherLevel bool
}

// line returns the whole record. It is kept in the last slot, because a field of its
// own would make the slots escape to the heap.
func (d *doc) line() []byte { return d.slots[len(d.slots)-1] }

// read extracts the values of all paths from line, using the members that scanned lists if
// there are any. It returns false if the part that it scanned is malformed.
func (d *doc) read(root *node, line []byte, scanned *jsonl.Structure) bool {
	d.plain = scanned.Plain(line)
	if scanned.Len() > 0 && !root.wanted {
		for i := range scanned.Len() {
			c := d.child(root, scanned.Key(line, i))
			if c == nil {
				continue
			}
			start, end := scanned.Value(line, i)
			if c.leaf() {
				d.slots[c.slot] = line[start:end:end]
				continue
			}
			d.forget(c)
			if d.value(c, line, start) < 0 {
				return false
			}
		}
		return true
	}
	i := jsonl.SkipSpace(line, 0)
	if i == len(line) || !jsonl.BeginsValue(line[i]) {
		return false
	}
	if len(root.keys) > 0 && !root.wanted && line[i] == '{' {
		i = d.object(root, line, i, true)
	} else {
		i = d.value(root, line, i)
	}
	return i > 0 && jsonl.SkipSpace(line, i) == len(line)
}

// value extracts the paths under n from the value at line[i]. It returns the
// position after the value, or -1 if the value is malformed.
func (d *doc) value(n *node, line []byte, i int) (end int) {
	switch {
	case line[i] == '{' && len(n.keys) > 0:
		end = d.object(n, line, i, false)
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

// child returns the child of n for a key that may have escapes, or nil.
func (d *doc) child(n *node, key []byte) *node {
	if !d.plain && slices.Contains(key, '\\') {
		key = jsonl.AppendUnescaped(make([]byte, 0, 64), key)
	}
	for i := range n.keys {
		if c := &n.keys[i]; string(key) == c.key {
			return c.node
		}
	}
	return nil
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

// searchBytes is about how many bytes can be walked in the time of one search for a key.
const searchBytes = 16

// object extracts the paths under n from the object at line[i]. It returns the position after the object, or -1 if it
// is malformed. If mayStop is set, it may return len(line) once no key of n occurs in the rest of the line. It cannot
// stop as soon as it has seen each key, because the last of duplicate keys wins.
func (d *doc) object(n *node, line []byte, i int, mayStop bool) int {
	if i = jsonl.SkipSpace(line, i+1); i < len(line) && line[i] == '}' {
		return i + 1
	}
	for found := 0; i < len(line) && line[i] == '"'; i = jsonl.SkipSpace(line, i+1) {
		end := jsonl.SkipString(line, i)
		colon := jsonl.SkipSpace(line, end)
		start := jsonl.SkipSpace(line, colon+1)
		if start >= len(line) || line[colon] != ':' || !jsonl.BeginsValue(line[start]) {
			return -1
		}
		c := d.child(n, line[i+1:end-1])
		switch {
		case c != nil && !c.leaf():
			d.forget(c)
			if i = d.value(c, line, start); i < 0 {
				return -1
			}
		case line[start] == '"':
			i = jsonl.SkipString(line, start)
		default:
			i = jsonl.SkipValue(line, start)
		}
		if c != nil {
			found++
			if c.leaf() {
				d.slots[c.slot] = line[start:i:i]
			}
		}
		switch i = jsonl.SkipSpace(line, i); {
		case i == len(line) || line[i] != ',' && line[i] != '}':
			return -1
		case line[i] == '}':
			return i + 1
		case c != nil && mayStop && found >= n.expected && len(line)-i > searchBytes*(len(n.keys)-1):
			if !n.occursIn(line[i:], d.plain) {
				return len(line)
			}
			mayStop = len(n.keys) == 1 // repeating the search for an absent key could take quadratic time
		}
	}
	return -1
}

// array extracts the paths under n from the array at line[i]. It returns the position after the array, or -1 if it is
// malformed.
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

// element extracts the paths under n from the array element at line[i]. The element has the index at, and count is the
// length of the array if n has a negative index. It returns the position after the element, or -1 if it is malformed.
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
