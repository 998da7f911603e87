package filter

import (
	"fmt"
	"slices"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// Elements is [Fields] for names that may contain [], which stands for each element of an
// array. Find returns the values outside arrays, and Walk then visits the elements.
type Elements struct {
	Fields

	// Depths holds, for each field, the number of [] in its name. The number is 0 if the latest record has a key that is
	// spelled like the whole name, such as "tags[]".
	Depths []int

	// NotArray is the first value in the latest record to which a [] was applied although it is neither an array nor null.
	// It is nil if there is none.
	NotArray []byte

	// arrays holds the path to each nested array, outermost first. The first path starts at the record, and each later one
	// at an element of the previous array.
	arrays [][]step
	inner  []innerField
}

// innerField is a field whose name contains [], so that its values are inside an array.
type innerField struct {
	index int    // the field's position among all fields
	depth int    // the number of [] in its name
	rest  []step // the path after the last []
	// mayBeKey is set if the name has no leading dot. The whole name, brackets included, may then be a key of the record.
	mayBeKey bool
}

// NewElements prepares to find fields that are named as for [Fields.Add]. The arrays of the fields must be the same or
// nested in each other. Separate arrays are an error, because their elements cannot be paired.
func NewElements(names []string) (*Elements, error) {
	e := &Elements{Depths: make([]int, len(names))}
	var outermost, deepest string
	for i, name := range names {
		if parts := splitAtElements(name); len(parts) > 1 {
			depth, dotted := len(parts)-1, name[0] == '.'
			if shared := min(depth, len(e.arrays)); !slices.EqualFunc(parts[:shared], e.arrays[:shared], slices.Equal) {
				return nil, fmt.Errorf(`%s and %s are in different arrays, whose elements cannot be paired; count them separately, or quote a key that contains brackets: ."a[]"`, deepest, name)
			}
			if depth > len(e.arrays) {
				e.arrays, deepest = parts[:depth], name
			}
			e.inner = append(e.inner, innerField{i, depth, parts[depth], !dotted})
			if outermost, _, _ = strings.Cut(name, "[]"); dotted || outermost == "" {
				outermost = formatPath(parts[0])
			}
			if dotted {
				name = outermost // only reserves the field's position
			}
		}
		if _, err := e.Add(name); err != nil {
			return nil, err
		}
	}
	if outermost == "" {
		return e, nil
	}
	_, err := e.Add(outermost)
	return e, err
}

// splitAtElements returns the paths before, between and after the [] of a field's name.
func splitAtElements(name string) [][]step {
	parts := [][]step{nil}
	for _, s := range elementPath(name) {
		if last := len(parts) - 1; s.any {
			parts = append(parts, nil)
		} else {
			parts[last] = append(parts[last], s)
		}
	}
	return parts
}

// elementPath returns the path that a field's name spells, with any [] in it, or nil.
func elementPath(name string) []step {
	path, err := ParseElementPath("." + strings.TrimPrefix(name, "."))
	if err == nil {
		return path
	}
	if path = nil; strings.HasPrefix(name, ".") {
		return nil
	}
	for i, part := range strings.Split(name, "[]") {
		if i > 0 {
			path = append(path, step{element: true, any: true})
		}
		if part != "" {
			path = append(path, loosePath(strings.TrimPrefix(part, "."))...)
		}
	}
	return path
}

// Find is like [Fields.Find], but leaves nil the values of the fields that are inside arrays. [Elements.Walk] sets
// those.
func (e *Elements) Find(rec []byte, checked bool) ([][]byte, error) {
	values, err := e.Fields.Find(rec, checked)
	if err != nil {
		return nil, err
	}
	e.NotArray = nil
	for _, f := range e.inner {
		if f.mayBeKey && values[f.index] != nil {
			e.Depths[f.index] = 0
			continue
		}
		e.Depths[f.index] = f.depth
		values[f.index] = nil
	}
	return values[:len(e.Depths)], nil
}

// Walk calls visit for each array element in the latest record, before the elements nested in it. Elements of the
// outermost array have depth 1. During a call, the slice that Find returned holds the current value of each field that
// is nested at most depth deep.
func (e *Elements) Walk(visit func(depth int)) {
	if len(e.inner) > 0 {
		e.walk(e.found[len(e.Depths)], 1, slices.Max(e.Depths), visit)
	}
}

func (e *Elements) walk(array []byte, depth, deepest int, visit func(depth int)) {
	if k := kindOf(array); k != kindArray || depth > deepest {
		if k != kindNull && depth <= deepest && e.NotArray == nil {
			e.NotArray = array
		}
		return
	}
	follow := func(value []byte, path []step) []byte {
		for _, s := range path {
			value = s.child(value)
		}
		return value
	}
	for element := range jsonl.Elements(array) {
		for _, f := range e.inner {
			if e.Depths[f.index] == depth {
				e.found[f.index] = follow(element, f.rest)
			}
		}
		visit(depth)
		if depth < deepest {
			e.walk(follow(element, e.arrays[depth]), depth+1, deepest, visit)
		}
	}
}
