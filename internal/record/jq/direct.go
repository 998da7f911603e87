package jq

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// A step is a compiled part of a program. It pushes its outputs for the input in. Every
// value is JSON text without white space around it.
type step func(e *evaluator, in []byte)

// evaluator runs steps on the bytes of a record. It has no errors: wherever gojq would fail
// or might answer differently, it becomes unsure, and its outputs are discarded.
type evaluator struct {
	line      []byte
	record    []byte // line without the white space around it
	structure jsonl.Structure
	members   []member // of the record, on first use, if structure does not list them

	stack   [][]byte // the outputs of the unfinished steps
	built   []byte   // backs the values that are not part of the record
	scratch []byte
	pushed  int
	unsure  bool
}

type member struct{ key, value []byte }

// These limits leave a program that grows or runs long to gojq, which has a meter.
const (
	maxPushed   = 1 << 14  // outputs of all steps for one record
	maxBuilt    = 64 << 10 // bytes, in addition to builtFactor times the record
	builtFactor = 8
)

var null, yes, no = []byte("null"), []byte("true"), []byte("false")

// Direct returns all results for a line without running gojq. They are valid until the next
// call of Direct or Start, and must not be modified. ok is false if the program is not
// [Program.Direct], or if this line needs [Runner.Start], as every error does.
func (r *Runner) Direct(line []byte) (results [][]byte, ok bool) {
	e, s := &r.evaluator, r.program.subset
	e.line = jsonl.SkipBOM(line)
	if s == nil || e.structure.Check(e.line) != nil || mayExceedDepth(e.line, s.levels) {
		return nil, false
	}
	e.record, _ = jsonl.Field(e.line) // a valid line has a value
	e.members, e.stack, e.built, e.pushed, e.unsure = e.members[:0], e.stack[:0], e.built[:0], 0, false
	s.run(e, e.record)
	for i, v := range e.stack {
		if r.Raw && v[0] == '"' {
			v = e.text(v)
		} else if start := len(e.built); e.maySpace(v) {
			e.write(v)
			v = e.built[start:]
		}
		e.stack[i] = slices.Clip(v)
	}
	if e.unsure {
		return nil, false
	}
	return e.stack, true
}

// mayExceedDepth reports whether line could be too deep inside so many more levels.
func mayExceedDepth(line []byte, levels int) bool {
	room := jsonl.MaxDepth - levels
	return levels > 0 && len(line)/2 > room && bytes.Count(line, []byte("{"))+bytes.Count(line, []byte("[")) > room
}

func (e *evaluator) push(v []byte) {
	if e.pushed++; e.pushed > maxPushed {
		e.unsure = true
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

// one returns the output of a step that should have exactly one.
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

// each returns the one output of each step. They are valid until the next push.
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
	e.unsure = e.unsure || (len(e.built)-maxBuilt)/builtFactor > len(e.record)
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
	switch s := &e.structure; {
	case in[0] != '{':
		e.unsure = true
	case &in[0] != &e.record[0]:
		v, _ := jsonl.Field(in, key)
		return v
	case s.Len() > 0:
		return s.Member(e.line, key)
	default:
		if len(e.members) == 0 {
			jsonl.Members(in, func(key, value []byte) { e.members = append(e.members, member{key, value}) })
		}
		for _, m := range slices.Backward(e.members) {
			if jsonl.StringIs(m.key, key) {
				return m.value
			}
		}
	}
	return nil
}

// elements is .[] for an array. gojq visits the members of an object in sorted order.
func (e *evaluator) elements(in []byte) {
	e.unsure = e.unsure || in[0] != '['
	for v := range jsonl.Elements(in) {
		if e.push(v); e.unsure {
			return
		}
	}
}

// length leaves numbers and objects, whose keys may repeat, to gojq.
func (e *evaluator) length(in []byte) {
	n := 0
	if in[0] == '[' {
		for range jsonl.Elements(in) {
			n++
		}
	} else if !isNull(in) {
		n = utf8.RuneCount(e.text(in))
	}
	start := len(e.built)
	e.built = strconv.AppendInt(e.built, int64(n), 10)
	e.push(e.built[start:])
}

// compare orders two values as gojq does. A filter differs only in that it never rounds a number.
func (e *evaluator) compare(a, b []byte) int {
	if x, ok := shortNumber(a); ok {
		if y, ok := shortNumber(b); ok {
			return cmp.Compare(x, y)
		}
	}
	switch {
	case isNumber(a) && isNumber(b):
		return gojq.Compare(json.Number(view(a)), json.Number(view(b)))
	case isContainer(a) && a[0] == b[0] && min(len(a), len(b)) > len("[]"):
		e.unsure = true // they may hold such numbers
		return 0
	}
	return filter.CompareValues(a, b)
}

// shortNumber returns the float64 that is nearest to v, if v is a number without an exponent
// and has so few digits that no other such number has the same result.
func shortNumber(v []byte) (_ float64, ok bool) {
	const floatDigits = 15
	if len(v) > floatDigits {
		return 0, false
	}
	var mantissa, divisor, base int64 = 0, 1, 1
	for _, c := range v {
		switch {
		case '0' <= c && c <= '9':
			mantissa, divisor = mantissa*10+int64(c-'0'), divisor*base
		case c == '.':
			base = 10
		case c == '-':
			divisor = -1
		default:
			return 0, false
		}
	}
	return float64(mantissa) / float64(divisor), true
}

func isNull(v []byte) bool      { return v[0] == 'n' }
func isFalsy(v []byte) bool     { return v[0] == 'n' || v[0] == 'f' }
func isNumber(v []byte) bool    { return v[0] == '-' || '0' <= v[0] && v[0] <= '9' }
func isContainer(v []byte) bool { return v[0] == '{' || v[0] == '[' }
