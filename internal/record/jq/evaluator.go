package jq

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// A step is a compiled part of a program. It pushes its outputs for the input in. Every
// value is JSON text without white space around it.
type step func(e *evaluator, in []byte)

// evaluator runs the compiled steps of a jq program directly on the bytes of a record. It has no
// errors: wherever gojq would fail or might answer differently, it becomes unsure. gojq then runs the
// enclosing expression or the whole program instead.
type evaluator struct {
	scanned
	runner *Runner

	stack    [][]byte // the outputs of the unfinished steps
	bound    [][]byte // the values of the variables in scope, outermost first
	open     []member // the members of the objects that are being edited
	built    []byte   // the memory of the values that are not part of the record
	computed computedRing
	scratch  []byte
	pushed   int // the number of outputs for this record, which is limited
	// credit is how many more bytes of output the steps may produce for this record. The limit bounds their running
	// time.
	credit int64

	unsure  bool // gojq must redo the current expression, so the steps' outputs no longer count
	failed  bool // the evaluator is unsure, and gojq must run the whole program
	metered bool // gojq has run on this record, so the memory meter is running

	misses uint // consecutive records for which gojq had to run the whole program
}

// A program that exceeds these limits is left to gojq, whose memory is measured and which can be canceled.
const (
	maxPushed   = 1 << 14  // outputs of all steps for one record
	maxBuilt    = 64 << 10 // bytes, in addition to builtFactor times the record
	builtFactor = 8

	// A step may scan its whole input, so a loop over a variable can take quadratic time. The
	// outputs of all steps may have this many times the bytes of the record, plus maxBuilt.
	passFactor = 32
)

var null, yes, no = []byte("null"), []byte("true"), []byte("false")

// evaluate runs a program on the scanned record. If it returns true, e.stack holds the results.
func (e *evaluator) evaluate(s *subset, raw bool) bool {
	e.stack, e.built, e.pushed = e.stack[:0], e.built[:0], 0
	e.credit = maxBuilt + passFactor*int64(len(e.record))
	e.computed.added, e.computed.lost = 0, false
	e.unsure, e.failed, e.metered = false, false, false
	// A record that falls back to gojq is run twice. After many such records in a row, try only one in every 32.
	const patience = 32
	e.misses++
	if s == nil || e.misses > patience && e.misses%patience != 0 || mayExceedDepth(e.line, s.levels) {
		return false
	}
	s.run(e, e.record)
	for i, v := range e.stack {
		if raw && v[0] == '"' {
			v = e.text(v)
		} else if start := len(e.built); e.maySpace(v) {
			e.write(v)
			v = e.built[start:]
		}
		e.stack[i] = slices.Clip(v)
	}
	if !e.unsure {
		e.misses = 0
	}
	return !e.unsure
}

// mayExceedDepth reports whether line could exceed the depth limit once a program has wrapped it in levels more
// containers.
func mayExceedDepth(line []byte, levels int) bool {
	room := jsonl.MaxDepth - levels
	return levels > 0 && len(line)/2 > room && bytes.Count(line, []byte("{"))+bytes.Count(line, []byte("[")) > room
}

func (e *evaluator) push(v []byte) {
	// A scanned record costs no credit, because its members are found without reading it again.
	if !e.isRecord(v) || e.structure.Len() == 0 {
		e.credit -= int64(len(v))
	}
	e.pushed++
	if e.pushed > maxPushed || e.credit < 0 {
		e.unsure, e.failed = true, true
	}
	if !e.unsure {
		e.stack = append(e.stack, v)
	}
}

func (e *evaluator) pushBool(b bool) {
	if b {
		e.push(yes)
	} else {
		e.push(no)
	}
}

func (e *evaluator) pushString(text []byte) {
	if start := len(e.built); e.fits() {
		e.built = appendQuoted(e.built, view(text))
		e.push(e.built[start:])
	}
}

// one runs s and returns its only output. If s has none or several, the evaluator becomes unsure.
func (e *evaluator) one(s step, in []byte) []byte {
	base := len(e.stack)
	s(e, in)
	outputs := e.pop(base)
	if len(outputs) != 1 {
		e.unsure = true
		return null
	}
	return outputs[0]
}

// each runs the steps on in, and returns the only output of each. The result is valid until the next push.
func (e *evaluator) each(steps []step, in []byte) [][]byte {
	base := len(e.stack)
	for _, s := range steps {
		e.push(e.one(s, in))
	}
	return e.pop(base)
}

// pop removes the outputs from base on. They are valid until the next push.
func (e *evaluator) pop(base int) [][]byte {
	outputs := e.stack[base:]
	e.stack = e.stack[:base]
	return outputs
}

// maySpace reports whether v is a container from the record, which may hold white space.
func (e *evaluator) maySpace(v []byte) bool { return isContainer(v) && within(view(v), view(e.record)) }

// fits reports whether e.built may grow further.
func (e *evaluator) fits() bool {
	if (len(e.built)-maxBuilt)/builtFactor > len(e.record) {
		e.unsure, e.failed = true, true
	}
	return !e.unsure
}

// write appends the compact form of v to e.built.
func (e *evaluator) write(v []byte) {
	switch {
	case !e.fits():
	case e.maySpace(v):
		e.built = jsonl.AppendCompact(e.built, v)
	default:
		e.built = append(e.built, v...)
		if n, ok := e.computed.find(v); ok {
			e.remember(e.built[len(e.built)-len(v):], n)
		}
	}
}

// text returns the characters of the string v.
func (e *evaluator) text(v []byte) []byte {
	if v[0] != '"' {
		e.unsure = true
		return nil
	}
	if v = v[1 : len(v)-1]; bytes.IndexByte(v, '\\') < 0 || !e.fits() {
		return v
	}
	start := len(e.built)
	e.built = jsonl.AppendUnescaped(e.built, v)
	return e.built[start:]
}

// member returns the value of key in the object in, or nil. The last duplicate wins.
func (e *evaluator) member(in []byte, key string) []byte {
	if in[0] != '{' {
		e.unsure = true
		return nil
	}
	return e.lookUp(in, key)
}

// element returns element i of the array in, or null. A negative i counts from the end.
func (e *evaluator) element(in []byte, i int) []byte {
	switch base := len(e.stack); {
	case isNull(in):
	case in[0] != '[':
		e.unsure = true
	case i < 0:
		e.elements(in)
		if all := e.pop(base); len(all)+i >= 0 {
			return all[len(all)+i]
		}
	default:
		for v := range jsonl.Elements(in) {
			if i == 0 {
				return v
			}
			i--
		}
	}
	return null
}

// elements pushes the elements of an array, as .[] does. It leaves an object to gojq, which visits the members in
// sorted order.
func (e *evaluator) elements(in []byte) {
	e.unsure = e.unsure || in[0] != '['
	for v := range jsonl.Elements(in) {
		e.push(v)
		if e.unsure {
			return
		}
	}
}

func (e *evaluator) array(elements [][]byte) []byte {
	start := len(e.built)
	e.built = append(e.built, '[')
	for i, v := range elements {
		if i > 0 {
			e.built = append(e.built, ',')
		}
		e.write(v)
	}
	e.built = append(e.built, ']')
	return e.built[start:]
}

// concatenate pushes the texts of some scalars as one string.
func (e *evaluator) concatenate(values ...[]byte) {
	values = slices.DeleteFunc(values, func(v []byte) bool { return string(v) == `""` })
	if len(values) == 1 && values[0][0] == '"' {
		e.push(values[0]) // an unchanged string keeps its escapes
		return
	}
	e.scratch = e.scratch[:0]
	for _, v := range values {
		if v[0] == '"' || isContainer(v) { // gojq would sort the keys in a container
			v = e.text(v)
		}
		e.scratch = append(e.scratch, v...)
	}
	e.pushString(e.scratch)
}

// operate applies +, -, * or / to two values.
func (e *evaluator) operate(op gojq.Operator, a, b []byte) {
	if op == gojq.OpAdd && isNull(b) {
		a, b = b, a
	}
	switch base := len(e.stack); {
	case op != gojq.OpAdd || isNumber(a):
		e.calculate(op, e.number(a), e.number(b))
	case isNull(a):
		e.push(b)
	case a[0] == '"' && b[0] == '"':
		e.concatenate(a, b)
	case a[0] == '{' && b[0] == '{':
		e.push(e.merge(a, b))
	default:
		e.elements(a)
		e.elements(b)
		e.push(e.array(e.pop(base)))
	}
}

// compare orders two values as gojq does. That is the order of a filter, except that gojq may round numbers.
func (e *evaluator) compare(a, b []byte) int {
	if x, _, _, ok := jsonl.ShortDecimal(a); ok {
		if y, _, _, ok := jsonl.ShortDecimal(b); ok {
			return cmp.Compare(x, y)
		}
	}
	switch {
	case isNumber(a) && isNumber(b):
		return gojq.Compare(e.decodeNumber(a, view(a)), e.decodeNumber(b, view(b)))
	case isContainer(a) && a[0] == b[0] && min(len(a), len(b)) > len("[]"):
		e.unsure = true // they may hold numbers that gojq would round
		return 0
	}
	return filter.CompareValues(a, b)
}

func isNull(v []byte) bool      { return v[0] == 'n' }
func isFalsy(v []byte) bool     { return v[0] == 'n' || v[0] == 'f' }
func isNumber(v []byte) bool    { return v[0] == '-' || '0' <= v[0] && v[0] <= '9' }
func isContainer(v []byte) bool { return v[0] == '{' || v[0] == '[' }
