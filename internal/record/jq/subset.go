package jq

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// subset is a jq program compiled to steps that run directly on the bytes of a record. Only a subset
// of the language has such steps. A method that compiles an expression returns nil for anything else,
// and gojq then runs that expression.
type subset struct {
	run       step
	levels    int           // an upper bound on the levels of nesting that the program adds to a value
	delegated []*gojq.Query // the expressions that gojq always runs

	program *Program
	bound   []string // during compilation, the names of the variables in scope, outermost first
}

// subsetOf compiles q to steps, and adds the expressions that gojq may run to p.parts. It returns
// nil if gojq must always run the whole program. That includes a program that calls debug or
// stderr, whose messages would be repeated when a record falls back to gojq.
func subsetOf(p *Program, q *gojq.Query) *subset {
	s := &subset{program: p}
	s.run = s.expression(q)
	if s.run == nil || s.levels > jsonl.MaxDepth || p.uses.logs || !utf8.ValidString(p.text) {
		return nil
	}
	return s
}

// comparisons tells whether each operator holds for a left side that is less, equal or greater.
var comparisons = [...][3]bool{
	gojq.OpEq: {false, true, false}, gojq.OpLt: {true, false, false}, gojq.OpGt: {false, false, true},
	gojq.OpNe: {true, false, true}, gojq.OpLe: {true, true, false}, gojq.OpGe: {false, true, true},
}

func (s *subset) expression(q *gojq.Query) step {
	switch {
	case len(q.FuncDefs) > 0 || q.Term == nil && q.Right == nil:
		return nil
	case q.Term != nil:
		return s.path(q)
	case q.Op == gojq.OpAssign || q.Op == gojq.OpModify || q.Op == gojq.OpUpdateAlt || updates[q.Op] != 0:
		return s.assignment(q)
	case len(q.Patterns) > 0:
		return s.binding(q)
	case q.Op == gojq.OpPipe:
		return s.pipeline(q)
	}
	left, right := s.query(q.Left), s.query(q.Right)
	switch op := q.Op; op {
	case gojq.OpAdd, gojq.OpSub, gojq.OpMul, gojq.OpDiv:
		return s.orDelegate(q, func(e *evaluator, in []byte) {
			b := e.one(right, in) // gojq runs the right side first
			e.operate(op, e.one(left, in), b)
		})
	case gojq.OpComma:
		return func(e *evaluator, in []byte) {
			left(e, in)
			right(e, in)
		}
	case gojq.OpAlt:
		return func(e *evaluator, in []byte) {
			base := len(e.stack)
			left(e, in)
			e.stack = append(e.stack[:base], slices.DeleteFunc(e.stack[base:], isFalsy)...)
			if len(e.stack) == base {
				right(e, in)
			}
		}
	case gojq.OpAnd:
		return func(e *evaluator, in []byte) { e.pushBool(!isFalsy(e.one(left, in)) && !isFalsy(e.one(right, in))) }
	case gojq.OpOr:
		return func(e *evaluator, in []byte) { e.pushBool(!isFalsy(e.one(left, in)) || !isFalsy(e.one(right, in))) }
	case gojq.OpEq, gojq.OpNe, gojq.OpLt, gojq.OpLe, gojq.OpGt, gojq.OpGe:
		holds := comparisons[q.Op]
		return func(e *evaluator, in []byte) {
			b := e.one(right, in)
			e.pushBool(holds[1+e.compare(e.one(left, in), b)])
		}
	}
	return nil
}

// binding compiles "f as $name | body". It returns nil if a part of body that always runs in gojq
// uses the variable.
func (s *subset) binding(q *gojq.Query) step {
	name := q.Patterns[0].Name
	if len(q.Patterns) > 1 || name == "" || slices.Contains(s.bound, name) {
		return nil
	}
	values := s.query(q.Left)
	before, slot := len(s.delegated), len(s.bound)
	s.bound = append(s.bound, name)
	body := s.query(q.Right)
	s.bound = s.bound[:slot]
	if slices.ContainsFunc(s.delegated[before:], func(q *gojq.Query) bool { return usesAny(q, name) }) {
		return nil
	}
	return s.orDelegate(q, func(e *evaluator, in []byte) {
		base := len(e.stack)
		values(e, in)
		end := len(e.stack)
		for i := base; i < end && !e.unsure; i++ {
			e.bound = append(e.bound[:slot], e.stack[i])
			body(e, in)
		}
		e.stack = append(e.stack[:base], e.stack[end:]...)
	})
}

// pipeline compiles "left | right". It returns nil if the pipe would pass a result of gojq to
// another call of gojq. One call for the whole pipeline is cheaper than printing and decoding the
// value in between.
func (s *subset) pipeline(q *gojq.Query) step {
	before := len(s.delegated)
	left := s.expression(q.Left)
	if left == nil {
		return nil
	}
	compile := s.query
	if len(s.delegated) > before && selection(q.Left) == nil {
		compile = s.expression
	}
	if right := compile(q.Right); right != nil {
		return pipe(left, right)
	}
	return nil
}

func pipe(left, right step) step {
	return func(e *evaluator, in []byte) {
		base := len(e.stack)
		left(e, in)
		end := len(e.stack)
		if end == base+1 { // the usual case has no outputs to move
			right(e, e.pop(base)[0])
			return
		}
		for i := base; i < end && !e.unsure; i++ {
			right(e, e.stack[i])
		}
		e.stack = append(e.stack[:base], e.stack[end:]...)
	}
}

func branch(condition, then, otherwise step) step {
	return func(e *evaluator, in []byte) {
		if isFalsy(e.one(condition, in)) {
			otherwise(e, in)
		} else {
			then(e, in)
		}
	}
}

// path compiles a term with its suffixes, such as .a[0]?. The suffix ? needs no step of its own,
// because an error makes the evaluator unsure, and gojq then runs the term.
func (s *subset) path(q *gojq.Query) step {
	t := q.Term
	run := s.term(t)
	if run == nil {
		return nil
	}
	partial := t.Func != nil || t.Str != nil && t.Str.Queries != nil // the step is unsure about some valid inputs
	for _, suffix := range t.SuffixList {
		switch {
		case suffix.Optional && t.Type != gojq.TermTypeIndex && t.Type != gojq.TermTypeIdentity && s.delegated != nil:
			return nil // an error in a delegated part would make gojq rerun the whole program, which is slow
		case suffix.Optional:
			partial = true
		case suffix.Iter:
			run, partial = pipe(run, (*evaluator).elements), true
		default:
			next := index(suffix.Index)
			if next == nil {
				return nil
			}
			run = pipe(run, next)
		}
	}
	if partial {
		return s.orDelegate(q, run)
	}
	return run
}

func (s *subset) term(t *gojq.Term) step {
	switch t.Type {
	case gojq.TermTypeIdentity:
		return (*evaluator).push
	case gojq.TermTypeIndex:
		return index(t.Index)
	case gojq.TermTypeQuery:
		return s.expression(t.Query)
	case gojq.TermTypeIf:
		otherwise := (*evaluator).push
		if t.If.Else != nil {
			otherwise = s.query(t.If.Else)
		}
		for _, elif := range slices.Backward(t.If.Elif) {
			otherwise = branch(s.query(elif.Cond), s.query(elif.Then), otherwise)
		}
		return branch(s.query(t.If.Cond), s.query(t.If.Then), otherwise)
	case gojq.TermTypeFormat:
		return functions[t.Format]
	case gojq.TermTypeFunc:
		return s.function(t.Func)
	case gojq.TermTypeObject:
		return s.object(t.Object.KeyVals)
	case gojq.TermTypeArray:
		if t.Array.Query == nil {
			return s.array(functions["empty"])
		}
		return s.array(s.query(t.Array.Query))
	case gojq.TermTypeString:
		if t.Str.Format != "" { // as in @sh "echo \(.a)"
			return nil
		}
		if t.Str.Queries != nil {
			return s.interpolation(t.Str.Queries)
		}
		return literal(appendQuoted(nil, t.Str.Str))
	case gojq.TermTypeNull:
		return literal(null)
	case gojq.TermTypeTrue:
		return literal(yes)
	case gojq.TermTypeFalse:
		return literal(no)
	case gojq.TermTypeNumber:
		return numberStep(t.Number)
	case gojq.TermTypeUnary:
		if t.Unary.Term.Type == gojq.TermTypeNumber && len(t.Unary.Term.SuffixList) == 0 {
			return numberStep(t.Unary.String())
		}
	}
	return nil
}

func literal(v []byte) step { return func(e *evaluator, _ []byte) { e.push(v) } }

func numberStep(text string) step {
	if strings.HasSuffix(text, ".") {
		return nil // Such a literal is a float, but would be parsed as an integer here.
	}
	n, ok := parseNumber([]byte(text))
	if !ok {
		if long, err := strconv.ParseInt(text, 10, 64); err == nil {
			return literal(strconv.AppendInt(nil, long, 10))
		}
		return nil
	}
	printed, _ := appendNumber(nil, n) // n is finite
	return func(e *evaluator, _ []byte) {
		e.remember(printed, n)
		e.push(printed)
	}
}

// stringLiteral returns the value of q if it is a constant string, and otherwise "".
func stringLiteral(q *gojq.Query) string {
	if q == nil || len(q.FuncDefs) > 0 || !isStringLiteral(q) {
		return ""
	}
	return q.Term.Str.Str
}

// constantKey returns the key that x selects, or "" if x is nil or anything else.
func constantKey(x *gojq.Index) string {
	if x == nil || x.IsSlice {
		return ""
	}
	return cmp.Or(x.Name, plainString(x.Str), stringLiteral(x.Start))
}

func index(x *gojq.Index) step {
	if key := constantKey(x); key != "" {
		return field(key)
	}
	if x.IsSlice || x.Start == nil {
		return nil
	}
	at, err := strconv.Atoi(x.Start.String())
	if err != nil {
		return nil
	}
	return func(e *evaluator, in []byte) { e.push(e.element(in, at)) }
}

func field(key string) step {
	return func(e *evaluator, in []byte) {
		var v []byte
		if !isNull(in) {
			v = e.member(in, key)
		}
		if v == nil {
			v = null
		}
		e.push(v)
	}
}

func (s *subset) array(elements step) step {
	s.levels++
	return func(e *evaluator, in []byte) {
		base := len(e.stack)
		elements(e, in)
		e.push(e.array(e.pop(base)))
	}
}

func (s *subset) object(written []*gojq.ObjectKeyVal) step {
	s.levels++
	var members []member
	byKey := map[string]step{}
	for _, m := range written {
		key := cmp.Or(m.Key, plainString(m.KeyString))
		switch {
		case key == "" || key[0] == '$' || byKey[key] != nil:
			return nil
		case m.Val == nil:
			byKey[key] = field(key)
		default:
			byKey[key] = s.query(m.Val)
		}
		members = append(members, member{key: key})
	}
	followLiteral(members, s.program.uses.shapes)
	var values []step
	var labels [][]byte
	for i, m := range members {
		var label []byte
		if i > 0 {
			label = []byte(",")
		}
		values, labels = append(values, byKey[m.key]), append(labels, append(appendQuoted(label, m.key), ':'))
	}
	return func(e *evaluator, in []byte) {
		outputs := e.each(values, in)
		start := len(e.built)
		e.built = append(e.built, '{')
		for i, v := range outputs {
			e.built = append(e.built, labels[i]...)
			e.write(v)
		}
		e.built = append(e.built, '}')
		e.push(e.built[start:])
	}
}

func (s *subset) interpolation(queries []*gojq.Query) step {
	var parts []step
	for _, q := range queries {
		parts = append(parts, s.query(q))
	}
	return func(e *evaluator, in []byte) { e.concatenate(e.each(parts, in)...) }
}
