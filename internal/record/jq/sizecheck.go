package jq

import (
	"fmt"
	"reflect"
	"strconv"

	"github.com/itchyny/gojq"
)

// Two operations can turn a number into an allocation of gigabytes in one step, too fast for the
// sampling of memory to notice: assigning to an array index and repeating a string. This file
// rewrites a program so that it checks the number first.

// checkedPaths defines the jq function _checked(f), which selects the same paths as f but first
// checks their array indexes. It is defined before the program, which may redefine path and
// getpath.
const checkedPaths = `def _checked(f): getpath(path(f) | _check_path);`

// checkedBuiltins shadow the built-in functions that assign to a path.
var checkedBuiltins = map[string]string{
	"setpath":    `def _setpath(p; v): setpath(p; v); def setpath(p; v): _setpath(p | _check_path; v);`,
	"pick":       `def _pick(f): pick(f); def pick(f): _pick(_checked(f));`,
	"fromstream": `def _fromstream(f): fromstream(f); def fromstream(f): _fromstream(f | ((.[0]? | _check_path | empty), .));`,
}

// addSizeChecks rewrites query in place, so that it checks array indexes and repetition counts
// before it allocates. called holds the functions that query calls. The returned definitions must
// be compiled with query, and with any expression taken from it.
func addSizeChecks(query *gojq.Query, called map[string]bool) string {
	var nodes []*gojq.Query
	visit(reflect.ValueOf(query), func(node any) {
		if q, ok := node.(*gojq.Query); ok {
			nodes = append(nodes, q)
		}
	})
	for _, q := range nodes {
		switch q.Op {
		case gojq.OpAssign, gojq.OpModify, gojq.OpUpdateAdd, gojq.OpUpdateSub,
			gojq.OpUpdateMul, gojq.OpUpdateDiv, gojq.OpUpdateMod, gojq.OpUpdateAlt:
			if mayHaveLargeIndex(q.Left) {
				q.Left = call("_checked", q.Left)
			}
		}
		if q.Op != gojq.OpMul && q.Op != gojq.OpUpdateMul {
			continue
		}
		if _, ok := numberLiteral(q.Right); ok && q.Op == gojq.OpMul {
			q.Left = operation(q.Left, gojq.OpPipe, call("_check_repeat", q.Right))
			continue
		}
		// "l * r" becomes "r as $f | (l | _check_repeat($f)) * $f", which keeps
		// jq's order of evaluation. No program can spell the variable.
		const factor = "$%factor"
		check := call("_check_repeat", call(factor))
		body := operation(operation(q.Left, gojq.OpPipe, check), gojq.OpMul, call(factor))
		if q.Op == gojq.OpUpdateMul {
			body = operation(q.Left, gojq.OpModify, operation(check, gojq.OpMul, call(factor)))
		}
		q.Left, q.Op, q.Patterns, q.Right = q.Right, gojq.OpPipe, []*gojq.Pattern{{Name: factor}}, body
	}
	definitions := checkedPaths
	for name, text := range checkedBuiltins {
		if called[name] {
			definitions += text
		}
	}
	return definitions
}

func call(name string, args ...*gojq.Query) *gojq.Query {
	return &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeFunc, Func: &gojq.Func{Name: name, Args: args}}}
}

func operation(left *gojq.Query, op gojq.Operator, right *gojq.Query) *gojq.Query {
	return &gojq.Query{Left: left, Op: op, Right: right}
}

// mayHaveLargeIndex reports whether an assignment to path could create a huge array. It is false
// for paths such as .a, .a[].b and .a[0].
func mayHaveLargeIndex(path *gojq.Query) (may bool) {
	visit(reflect.ValueOf(path), func(node any) {
		switch n := node.(type) {
		case *gojq.Func:
			may = may || n.Name != "select"
		case *gojq.Index:
			if n.Start != nil {
				index, ok := numberLiteral(n.Start)
				may = may || !ok || index >= 1000
			}
		}
	})
	return may
}

func numberLiteral(q *gojq.Query) (float64, bool) {
	if q.Term == nil || len(q.Term.SuffixList) > 0 {
		return 0, false
	}
	n, err := strconv.ParseFloat(q.Term.Number, 64)
	return n, err == nil
}

// checkPath returns the path v, or an error if assigning to it could create arrays beyond the
// memory limit.
func (b *budget) checkPath(v any, _ []any) any {
	const elementBytes = 16
	path, _ := v.([]any) // gojq reports other types
	var elements float64
	for _, key := range path {
		if index, ok := gojq.ToFloat64(key); ok && index > 0 {
			elements += index
			if elements*elementBytes > float64(b.limit()) {
				return fmt.Errorf("array index %s exceeds %v", gojq.Preview(key), b)
			}
		}
	}
	return v
}

// checkRepeat returns v, or an error if v * args[0] would be a string beyond the memory limit.
func (b *budget) checkRepeat(v any, args []any) any {
	for _, operands := range [][2]any{{v, args[0]}, {args[0], v}} {
		if text, ok := operands[0].(string); ok {
			if count, ok := gojq.ToFloat64(operands[1]); ok && count*float64(len(text)) > float64(b.limit()) {
				return fmt.Errorf("repeating a string %s times exceeds %v", gojq.Preview(operands[1]), b)
			}
		}
	}
	return v
}
