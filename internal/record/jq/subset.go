package jq

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// subset is a program compiled for the [evaluator]. The package comment lists what it can use.
type subset struct {
	run    step
	levels int // the most levels that it can put around a value

	shapes  [][]string // see uses
	outside bool       // the program uses something else, so some steps are nil
}

// subsetOf returns nil if only gojq can run the query.
func subsetOf(text string, q *gojq.Query, shapes [][]string) *subset {
	s := &subset{shapes: shapes}
	if s.run = s.query(q); s.outside || s.levels > jsonl.MaxDepth || !utf8.ValidString(text) {
		return nil
	}
	return s
}

func (s *subset) refuse() step {
	s.outside = true
	return nil
}

// comparisons tells whether each operator holds for a left side that is less, equal or greater.
var comparisons = [...][3]bool{
	gojq.OpEq: {false, true, false}, gojq.OpLt: {true, false, false}, gojq.OpGt: {false, false, true},
	gojq.OpNe: {true, false, true}, gojq.OpLe: {true, true, false}, gojq.OpGe: {false, true, true},
}

func (s *subset) query(q *gojq.Query) step {
	if q == nil || len(q.FuncDefs) > 0 || len(q.Patterns) > 0 {
		return s.refuse()
	}
	if q.Term != nil {
		return s.path(q.Term)
	}
	left, right := s.query(q.Left), s.query(q.Right)
	switch q.Op {
	case gojq.OpPipe:
		return pipe(left, right)
	case gojq.OpComma:
		return func(e *evaluator, in []byte) {
			left(e, in)
			right(e, in)
		}
	case gojq.OpAlt:
		return func(e *evaluator, in []byte) {
			base := len(e.stack)
			left(e, in)
			if e.stack = append(e.stack[:base], slices.DeleteFunc(e.stack[base:], isFalsy)...); len(e.stack) == base {
				right(e, in)
			}
		}
	case gojq.OpAnd:
		return func(e *evaluator, in []byte) { e.pushBool(!isFalsy(e.one(left, in)) && !isFalsy(e.one(right, in))) }
	case gojq.OpOr:
		return func(e *evaluator, in []byte) { e.pushBool(!isFalsy(e.one(left, in)) || !isFalsy(e.one(right, in))) }
	case gojq.OpEq, gojq.OpNe, gojq.OpLt, gojq.OpLe, gojq.OpGt, gojq.OpGe:
		holds := comparisons[q.Op]
		return func(e *evaluator, in []byte) { e.pushBool(holds[1+e.compare(e.one(left, in), e.one(right, in))]) }
	}
	return s.refuse()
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

// path compiles a term with its suffixes. A ? needs no step, because gojq handles every error.
func (s *subset) path(t *gojq.Term) step {
	run := s.term(t)
	for _, suffix := range t.SuffixList {
		if suffix.Iter {
			run = pipe(run, (*evaluator).elements)
		} else if !suffix.Optional {
			run = pipe(run, s.index(suffix.Index))
		}
	}
	return run
}

func (s *subset) term(t *gojq.Term) step {
	switch t.Type {
	case gojq.TermTypeIdentity:
		return (*evaluator).push
	case gojq.TermTypeIndex:
		return s.index(t.Index)
	case gojq.TermTypeQuery:
		return s.query(t.Query)
	case gojq.TermTypeFunc:
		return s.function(t.Func)
	case gojq.TermTypeObject:
		return s.object(t.Object.KeyVals)
	case gojq.TermTypeArray:
		if t.Array.Query == nil {
			return s.array(func(*evaluator, []byte) {})
		}
		return s.array(s.query(t.Array.Query))
	case gojq.TermTypeString:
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
		return s.number(t.Number)
	case gojq.TermTypeUnary:
		if t.Unary.Term.Type == gojq.TermTypeNumber {
			return s.number(t.Unary.String())
		}
	}
	return s.refuse()
}

func literal(v []byte) step { return func(e *evaluator, _ []byte) { e.push(v) } }

// number compiles a literal whose printed form has the same value: 1.50 is printed as 1.5.
func (s *subset) number(text string) step {
	if n, err := strconv.Atoi(text); err == nil && n != 0 {
		return literal([]byte(strconv.Itoa(n)))
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && (f != 0 || text[0] != '-') {
		printed, err := gojq.Marshal(f)
		if _, short := shortNumber(printed); short && err == nil {
			return literal(printed)
		}
	}
	return s.refuse()
}

// stringLiteral returns the value of q if it is a constant string, and otherwise "".
func stringLiteral(q *gojq.Query) string {
	if q == nil || len(q.FuncDefs) > 0 || !constant([]*gojq.Query{q}) {
		return ""
	}
	return q.Term.Str.Str
}

func (s *subset) index(x *gojq.Index) step {
	if x.IsSlice {
		return s.refuse()
	}
	if key := cmp.Or(x.Name, plainString(x.Str), stringLiteral(x.Start)); key != "" {
		return field(key)
	}
	if x.Start == nil {
		return s.refuse()
	}
	index, err := strconv.Atoi(x.Start.String())
	if err != nil {
		return s.refuse()
	}
	return func(e *evaluator, in []byte) {
		base, i := len(e.stack), index
		if !isNull(in) {
			e.elements(in)
		}
		elements := e.pop(base)
		if i < 0 {
			i += len(elements)
		}
		if 0 <= i && i < len(elements) {
			e.push(elements[i])
		} else {
			e.push(null)
		}
	}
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

func (s *subset) function(f *gojq.Func) step {
	var text string // the first argument, if it is a constant string
	if len(f.Args) > 0 {
		text = stringLiteral(f.Args[0])
	}
	want := []byte(text)
	switch name := f.Name + "/" + strconv.Itoa(len(f.Args)); {
	case name == "empty/0":
		return func(*evaluator, []byte) {}
	case name == "not/0":
		return func(e *evaluator, in []byte) { e.pushBool(isFalsy(in)) }
	case name == "length/0":
		return (*evaluator).length
	case name == "select/1":
		condition := s.query(f.Args[0])
		return func(e *evaluator, in []byte) {
			if !isFalsy(e.one(condition, in)) {
				e.push(in)
			}
		}
	case text == "":
	case name == "has/1":
		return func(e *evaluator, in []byte) { e.pushBool(e.member(in, text) != nil) }
	case name == "startswith/1":
		return func(e *evaluator, in []byte) { e.pushBool(bytes.HasPrefix(e.text(in), want)) }
	case name == "endswith/1":
		return func(e *evaluator, in []byte) { e.pushBool(bytes.HasSuffix(e.text(in), want)) }
	case name == "contains/1":
		return func(e *evaluator, in []byte) { e.pushBool(bytes.Contains(e.text(in), want)) }
	case name == "test/1":
		return s.test(text)
	case name == "test/2" && stringLiteral(f.Args[1]) == "i":
		return s.test("(?i)" + text)
	}
	return s.refuse()
}

func (s *subset) test(pattern string) step {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return s.refuse() // gojq reports it for each record
	}
	return func(e *evaluator, in []byte) { e.pushBool(re.Match(e.text(in))) }
}

func (s *subset) array(elements step) step {
	s.levels++
	return func(e *evaluator, in []byte) {
		base := len(e.stack)
		elements(e, in)
		start := len(e.built)
		e.built = append(e.built, '[')
		for i, v := range e.pop(base) {
			if i > 0 {
				e.built = append(e.built, ',')
			}
			e.write(v)
		}
		e.built = append(e.built, ']')
		e.push(e.built[start:])
	}
}

func (s *subset) object(members []*gojq.ObjectKeyVal) step {
	s.levels++
	byKey := map[string]any{}
	for _, m := range members {
		switch key := cmp.Or(m.Key, plainString(m.KeyString)); {
		case key == "" || key[0] == '$' || byKey[key] != nil:
			return s.refuse()
		case m.Val == nil:
			byKey[key] = field(key)
		default:
			byKey[key] = s.query(m.Val)
		}
	}
	// As in the encoder, the first literal with these keys decides their order.
	var values []step
	var labels [][]byte
	for i, key := range shapeOf(byKey, s.shapes) {
		var label []byte
		if i > 0 {
			label = []byte(",")
		}
		values, labels = append(values, byKey[key].(step)), append(labels, append(appendQuoted(label, key), ':'))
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
	return func(e *evaluator, in []byte) {
		outputs := slices.DeleteFunc(e.each(parts, in), func(v []byte) bool { return string(v) == `""` })
		if len(outputs) == 1 && outputs[0][0] == '"' {
			e.push(outputs[0]) // an unchanged string keeps its escapes
			return
		}
		e.scratch = e.scratch[:0]
		for _, v := range outputs {
			if v[0] == '"' || isContainer(v) { // gojq would sort the keys in a container
				v = e.text(v)
			}
			e.scratch = append(e.scratch, v...)
		}
		if start := len(e.built); e.fits() {
			e.built = appendQuoted(e.built, view(e.scratch))
			e.push(e.built[start:])
		}
	}
}
