package jq

import (
	"cmp"
	"slices"
	"strings"
)

// order sorts the keys of objects that a program builds; see the package comment. names
// is shared by nested objects, whose keys are stored consecutively.
type order struct {
	names []string
	rank  map[string]int // sort rank of each key in the record or the program
}

// reset discards the keys of the previous record.
func (o *order) reset() {
	clear(o.names)
	o.names, o.rank = o.names[:0], nil
}

// of returns the keys of m in output order.
func (o *order) of(m map[string]any, e *encoder) []string {
	if names := shapeOf(m, e.uses.shapes); names != nil {
		return names
	}
	base := len(o.names)
	for name := range m {
		o.names = append(o.names, name)
	}
	names := o.names[base:len(o.names):len(o.names)]
	if len(names) > 1 {
		o.sort(names, e)
	}
	return names
}

// shapeOf returns the keys of an object literal that has exactly the keys of m, or nil.
func shapeOf(m map[string]any, shapes [][]string) []string {
next:
	for _, shape := range shapes {
		if len(shape) != len(m) {
			continue
		}
		for _, name := range shape {
			if _, ok := m[name]; !ok {
				continue next
			}
		}
		return shape
	}
	return nil
}

func (o *order) sort(names []string, e *encoder) {
	if o.rank == nil {
		o.rank = make(map[string]int, len(e.doc.names)+len(e.uses.names))
		for _, list := range [...][]string{e.doc.names, e.uses.names} {
			for _, name := range list {
				if _, known := o.rank[name]; !known {
					o.rank[name] = len(o.rank)
				}
			}
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(o.rankOf(a), o.rankOf(b)), strings.Compare(a, b))
	})
}

// rankOf returns the rank of a key. Unknown keys sort last.
func (o *order) rankOf(name string) int {
	if rank, known := o.rank[name]; known {
		return rank
	}
	return len(o.rank)
}
