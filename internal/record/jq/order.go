package jq

import (
	"cmp"
	"slices"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// member is a member of an object.
type member struct {
	key   string
	value []byte // raw JSON; nil if only the key is needed
	rank  int    // the member's position in the output order
}

// order sorts the members of the objects that a program builds, because gojq's maps have no order. An
// object with exactly the keys of an object literal follows that literal. In any other, the keys of
// the record come first, and then those in the program.
type order struct {
	program *Program
	scanned *scanned

	names []string       // the keys in the record and then those in the program; filled on first use
	ranks map[string]int // the first index of each name; nil if names is short enough to search
}

// fewNames is the largest number of names that is searched linearly.
const fewNames = 64

// reset discards the keys of the previous record.
func (o *order) reset() { o.names, o.ranks = o.names[:0], nil }

// arrange puts members in output order, in place. Of members with the same key, it keeps the last.
func (o *order) arrange(members []member) []member {
	if len(members) < 2 || followLiteral(members, o.program.uses.shapes) {
		return members
	}
	if len(o.names) == 0 {
		o.listNames()
	}
	ascending := true
	for i := range members {
		members[i].rank = o.rank(members[i].key)
		ascending = ascending && (i == 0 || members[i-1].rank < members[i].rank)
	}
	if ascending {
		return members
	}
	slices.SortStableFunc(members, func(a, b member) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return strings.Compare(a.key, b.key)
	})
	kept := members[:0]
	for i, m := range members {
		if i+1 == len(members) || members[i+1].key != m.key {
			kept = append(kept, m)
		}
	}
	followLiteral(kept, o.program.uses.shapes)
	return kept
}

// followLiteral puts members in the order of the first object literal that has exactly their
// keys, and reports whether there is one.
func followLiteral(members []member, shapes [][]string) bool {
	lacks := func(key string) bool { return lastMember(members, key) < 0 }
	for _, shape := range shapes {
		if len(shape) != len(members) || slices.ContainsFunc(shape, lacks) {
			continue
		}
		for i, key := range shape {
			j := lastMember(members, key)
			members[i], members[j] = members[j], members[i]
			members[i].key = key // without the escapes that it has in the record
		}
		return true
	}
	return false
}

// lastMember returns the index of the last member that has a key, or -1.
func lastMember(members []member, key string) int {
	i := len(members) - 1
	for i >= 0 && members[i].key != key {
		i--
	}
	return i
}

// rank returns the first index of a key in o.names. Unknown keys sort last.
func (o *order) rank(key string) int {
	if o.ranks == nil {
		if i := slices.Index(o.names, key); i >= 0 {
			return i
		}
	} else if i, ok := o.ranks[key]; ok {
		return i
	}
	return len(o.names)
}

func (o *order) listNames() {
	if o.scanned.record[0] == '[' {
		o.addKeys(o.scanned.record)
	}
	read := &o.program.parts[wholeProgram].projection
	for _, m := range o.scanned.members() {
		if read.all || slices.Contains(read.names, m.key) {
			o.names = append(o.names, m.key)
			if isContainer(m.value) {
				o.addKeys(m.value)
			}
		}
	}
	o.names = append(o.names, o.program.uses.names...)
	if len(o.names) > fewNames {
		o.ranks = make(map[string]int, fewNames)
		for i, name := range slices.Backward(o.names) {
			o.ranks[name] = i
		}
	}
}

// addKeys adds the keys at every depth of a container to o.names.
func (o *order) addKeys(v []byte) {
	for i := 0; i < len(v); i++ {
		if v[i] != '"' {
			continue
		}
		start, end := i, jsonl.SkipString(v, i)
		if i = jsonl.SkipSpace(v, end); v[i] == ':' {
			o.names = append(o.names, o.scanned.key(v[start+1:end-1]))
		}
	}
}
