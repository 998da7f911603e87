package jq

import (
	"cmp"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// projection is the set of top-level fields that a program reads. Most programs read
// only a few, and the rest are not decoded.
type projection struct {
	all   bool // the program may read any field
	names []string
}

// query adds the fields that q reads when its input is the record. result means that the output of q is only printed.
// Printing the whole record needs no field, because its bytes are copied.
func (n *projection) query(q *gojq.Query, result bool) {
	switch {
	case q == nil:
	case len(q.FuncDefs) > 0 || len(q.Imports) > 0 || q.Term == nil && q.Right == nil:
		n.all = true
	case q.Term != nil:
		n.term(q.Term, result)
	case q.Op == gojq.OpPipe && len(q.Patterns) > 0: // left as $x | right
		n.query(q.Left, false)
		n.query(q.Right, result)
	case q.Op == gojq.OpPipe && selection(q.Left) != nil:
		n.query(selection(q.Left), false)
		n.query(q.Right, result)
	case q.Op == gojq.OpPipe:
		n.query(q.Left, false)
	case q.Op == gojq.OpComma || q.Op == gojq.OpAlt:
		n.query(q.Left, result)
		n.query(q.Right, result)
	case slices.Contains(valueOperators, q.Op):
		n.query(q.Left, false)
		n.query(q.Right, false)
	default: // assignments
		n.all = true
	}
}

var valueOperators = []gojq.Operator{
	gojq.OpAdd, gojq.OpSub, gojq.OpMul, gojq.OpDiv, gojq.OpMod, gojq.OpAnd, gojq.OpOr,
	gojq.OpEq, gojq.OpNe, gojq.OpGt, gojq.OpLt, gojq.OpGe, gojq.OpLe,
}

// selection returns f if q is select(f), and nil otherwise.
func selection(q *gojq.Query) *gojq.Query {
	if q.Term == nil || len(q.FuncDefs) > 0 || q.Term.Func == nil || q.Term.Func.Name != "select" || len(q.Term.Func.Args) != 1 || len(q.Term.SuffixList) > 0 {
		return nil
	}
	return q.Term.Func.Args[0]
}

func (n *projection) term(t *gojq.Term, result bool) {
	if len(t.SuffixList) > 0 {
		result = false
	}
	for _, s := range t.SuffixList {
		// The expressions in brackets still take the record as input.
		if i := s.Index; i != nil {
			n.query(i.Start, false)
			n.query(i.End, false)
			if i.Str != nil {
				n.text(i.Str)
			}
		}
	}
	switch t.Type {
	case gojq.TermTypeIdentity:
		if len(t.SuffixList) > 0 && t.SuffixList[0].Index != nil { // as in ."a"
			n.field(t.SuffixList[0].Index.Name, t.SuffixList[0].Index.Str)
		} else if !result {
			n.all = true
		}
	case gojq.TermTypeIndex:
		n.field(constantKey(t.Index), nil)
	case gojq.TermTypeFunc:
		switch f := t.Func; {
		case len(f.Args) == 0 && (strings.HasPrefix(f.Name, "$") || f.Name == "empty" || f.Name == "now"):
		case len(f.Args) == 1 && f.Name == "select" && result:
			n.query(f.Args[0], false)
		case len(f.Args) == 1 && (f.Name == "first" || f.Name == "last"), len(f.Args) == 2 && (f.Name == "any" || f.Name == "all"):
			n.query(f.Args[0], false)
		default:
			n.all = true
		}
	case gojq.TermTypeObject:
		for _, kv := range t.Object.KeyVals {
			n.query(kv.KeyQuery, false)
			n.query(kv.Val, false)
			if kv.KeyString != nil {
				n.text(kv.KeyString)
			}
			if kv.Val == nil {
				n.field(kv.Key, kv.KeyString)
			}
		}
	case gojq.TermTypeArray:
		n.query(t.Array.Query, false)
	case gojq.TermTypeUnary:
		n.term(t.Unary.Term, false)
	case gojq.TermTypeQuery:
		n.query(t.Query, result)
	case gojq.TermTypeIf:
		n.query(t.If.Cond, false)
		n.query(t.If.Then, result)
		for _, e := range t.If.Elif {
			n.query(e.Cond, false)
			n.query(e.Then, result)
		}
		n.query(t.If.Else, result)
		n.all = n.all || t.If.Else == nil && !result
	case gojq.TermTypeString:
		n.text(t.Str)
	case gojq.TermTypeNull, gojq.TermTypeTrue, gojq.TermTypeFalse, gojq.TermTypeNumber:
	case gojq.TermTypeTry:
		n.query(t.Try.Body, result)
	case gojq.TermTypeReduce:
		n.query(t.Reduce.Query, false)
		n.query(t.Reduce.Start, false)
	default: // .. foreach label break, and a format such as @text
		n.all = true
	}
}

// field adds the field with the given name or, if name is empty, the field that s names. If s is not a constant, it can
// name any field.
func (n *projection) field(name string, s *gojq.String) {
	if name = cmp.Or(name, plainString(s)); name == "" {
		n.all = true
	} else if !slices.Contains(n.names, name) {
		n.names = append(n.names, name)
	}
}

// text analyzes the interpolations of a string.
func (n *projection) text(s *gojq.String) {
	for _, q := range s.Queries {
		n.query(q, false)
	}
}
