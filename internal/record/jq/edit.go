package jq

import (
	"bytes"
	"slices"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// target is a tree of the paths that an assignment or del changes. Its leaves are the changed values.
type target struct {
	key      string // a key of an object, or "" for every element of an array
	children []*target
}

const everyElement = ""

// addPaths adds the paths of q to root. It returns false unless they consist of keys and [], and
// do not overlap.
func (s *subset) addPaths(root *target, q *gojq.Query) bool {
	switch t := q.Term; {
	case len(q.FuncDefs) > 0:
		return false
	case t == nil:
		return q.Op == gojq.OpComma && s.addPaths(root, q.Left) && s.addPaths(root, q.Right)
	case t.Type == gojq.TermTypeQuery && len(t.SuffixList) == 0:
		return s.addPaths(root, t.Query)
	case t.Type != gojq.TermTypeIndex:
		return false
	}
	node := root
	for _, suffix := range append([]*gojq.Suffix{{Index: q.Term.Index}}, q.Term.SuffixList...) {
		s.levels++
		key := constantKey(suffix.Index)
		if key == "" && !suffix.Iter || slices.Contains(appendQuoted(nil, key), '\\') {
			return false
		}
		i := slices.IndexFunc(node.children, func(c *target) bool { return c.key == key || c.key == everyElement || suffix.Iter })
		if i < 0 {
			i = len(node.children)
			node.children = append(node.children, &target{key: key})
		} else if c := node.children[i]; c.key != key || c.children == nil {
			return false
		}
		node = node.children[i]
	}
	return node.children == nil
}

// updates holds the operator that each arithmetic assignment applies.
var updates = map[gojq.Operator]gojq.Operator{
	gojq.OpUpdateAdd: gojq.OpAdd, gojq.OpUpdateSub: gojq.OpSub, gojq.OpUpdateMul: gojq.OpMul, gojq.OpUpdateDiv: gojq.OpDiv,
}

// assignment compiles =, |=, //=, +=, -=, *= and /=. It returns nil if the left side is not made of
// keys and [].
func (s *subset) assignment(q *gojq.Query) step {
	root := new(target)
	if !s.addPaths(root, q.Left) {
		return nil
	}
	right, op, arithmetic := s.query(q.Right), q.Op, updates[q.Op]
	return func(e *evaluator, in []byte) {
		var operand []byte
		if op != gojq.OpModify {
			operand = e.one(right, in)
		}
		out, _ := e.edit(root, in, func(e *evaluator, old []byte) {
			switch {
			case op == gojq.OpModify:
				right(e, old)
			case arithmetic != 0:
				e.operate(arithmetic, old, operand)
			case op == gojq.OpUpdateAlt && !isFalsy(old):
				e.push(old)
			default:
				e.push(operand)
			}
		})
		e.push(out)
	}
}

func (s *subset) deletion(paths *gojq.Query) step {
	root := new(target)
	if !s.addPaths(root, paths) {
		return nil
	}
	return func(e *evaluator, in []byte) {
		out, _ := e.edit(root, in, nil)
		e.push(out)
	}
}

// edit returns a copy of in with change applied to the values at the leaves of t. A nil change
// deletes those values, and out is nil if in itself is deleted. reached is false if no leaf was
// reached, because every path led into an empty array.
func (e *evaluator) edit(t *target, in []byte, change step) (out []byte, reached bool) {
	switch {
	case t.children == nil && change == nil:
		return nil, true
	case t.children == nil:
		return e.one(change, in), true
	case t.children[0].key == everyElement:
		base := len(e.stack)
		e.elements(in)
		end := len(e.stack)
		for i := base; i < end; i++ {
			v, ok := e.edit(t.children[0], e.stack[i], change)
			reached = reached || ok
			if v != nil {
				e.push(v)
			}
		}
		return e.array(e.pop(base)[end-base:]), reached
	}

	base, changed := len(e.open), false
	if !isNull(in) {
		e.openObject(in)
	}
	for _, c := range t.children {
		i, old := lastMember(e.open[base:], c.key), null
		if i >= 0 {
			old = e.open[base+i].value
		}
		v, ok := e.edit(c, old, change)
		reached = reached || ok
		switch {
		case !ok, i < 0 && change == nil:
			continue
		case i < 0:
			e.open = append(e.open, member{key: c.key, value: v})
		case v == nil:
			kept := slices.DeleteFunc(e.open[base:], func(m member) bool { return m.key == c.key })
			e.open = e.open[:base+len(kept)]
		default:
			e.open[base+i].value = v
		}
		changed = true
	}
	if !changed { // gojq returns the stored object, with its order and its duplicates
		e.open = e.open[:base]
		return in, reached
	}
	return e.closeObject(base), true
}

// merge returns a + b for two objects. A member of b replaces the member of a with the same key.
func (e *evaluator) merge(a, b []byte) []byte {
	switch {
	case a[jsonl.SkipSpace(a, 1)] == '}':
		return b
	case b[jsonl.SkipSpace(b, 1)] == '}':
		return a
	}
	base := len(e.open)
	e.openObject(a)
	e.openObject(b)
	return e.closeObject(base)
}

// openObject adds the members of an object to e.open. It leaves keys with escapes to gojq.
func (e *evaluator) openObject(in []byte) {
	switch {
	case in[0] != '{':
		e.unsure = true
	case e.isRecord(in):
		e.open = append(e.open, e.members()...)
		e.unsure = e.unsure || e.escapedKey
	default:
		jsonl.Members(in, func(key, value []byte) {
			e.open = append(e.open, member{key: view(key), value: value})
			e.unsure = e.unsure || bytes.IndexByte(key, '\\') >= 0
		})
	}
}

// closeObject removes the members from e.open[base] on, and returns the JSON object that they form.
func (e *evaluator) closeObject(base int) []byte {
	start := len(e.built)
	e.built = append(e.built, '{')
	for i, m := range e.runner.order.arrange(e.open[base:]) {
		if i > 0 {
			e.built = append(e.built, ',')
		}
		e.built = append(append(append(e.built, '"'), m.key...), '"', ':')
		e.write(m.value)
	}
	e.built, e.open = append(e.built, '}'), e.open[:base]
	return e.built[start:]
}
