package jq

import (
	"strings"
	"unsafe"

	"example.com/jlq/internal/record/jsonl"
)

// document decodes JSON text into gojq values and tracks their byte ranges.
type document struct {
	evaluator *evaluator
	copies    bool // gojq may keep strings after a run, so text must be a copy of data

	data   []byte // a valid JSON value
	text   string // data as a string; decoded strings and numbers are substrings of it
	spaced bool   // there may be white space between tokens
	whole  any    // the decoded value, or nil if not all of it has been decoded

	depth, deepest int // the current and the greatest nesting depth

	containers spanTable      // the byte ranges of the decoded objects and arrays
	escaped    spanTable      // the byte ranges of the decoded strings that contain escapes
	stack      []any          // elements of the arrays being decoded
	projected  map[string]any // the result if only some members of an object are decoded; reused
}

// decode converts data, a valid JSON value, to a gojq value. If data is an object, decode may leave
// out the members that are not in p. The result and the recorded spans are valid until the next
// call.
func (d *document) decode(data []byte, p *projection) any {
	if d.data == nil || &data[0] != &d.data[0] { // several parts of a program often have the same input
		d.reset(data)
	}
	if d.whole == nil && (p.all || data[0] != '{') {
		d.whole, _ = d.value(0)
	}
	if d.whole != nil || data[0] != '{' {
		return d.whole
	}
	for _, name := range p.names {
		if d.projected[name] != nil {
			continue
		}
		if v := d.evaluator.lookUp(data, name); v != nil {
			d.projected[name], _ = d.value(position(view(v), view(data)))
		}
	}
	d.spaced = true
	return d.projected
}

func (d *document) reset(data []byte) {
	d.data, d.text, d.spaced, d.whole, d.deepest = data, view(data), false, nil, 0
	if d.copies {
		d.text = string(data)
	}
	clear(d.projected)
	d.escaped.reset()
	d.containers.reset()
	d.containers.add(span{mapAddress(d.projected), 0, 0, len(data)})
}

// space returns the first position at or after i that is not white space.
func (d *document) space(i int) int {
	if i >= len(d.data) || d.data[i] > ' ' {
		return i
	}
	d.spaced = true
	return jsonl.SkipSpace(d.data, i)
}

// value decodes the value at i and returns the position after it. Strict validation has
// bounded the recursion depth.
func (d *document) value(i int) (v any, end int) {
	switch d.data[i] {
	case '{':
		return d.object(i)
	case '[':
		return d.array(i)
	case '"':
		return d.string(i)
	case 't':
		return true, i + len("true")
	case 'f':
		return false, i + len("false")
	case 'n':
		return nil, i + len("null")
	}
	end = jsonl.SkipValue(d.data, i)
	return d.evaluator.decodeNumber(d.data[i:end], d.text[i:end]), end
}

func (d *document) enter() {
	d.depth++
	d.deepest = max(d.deepest, d.depth)
}

func (d *document) object(start int) (any, int) {
	m := map[string]any{}
	d.enter()
	i := d.space(start + 1)
	for d.data[i] != '}' {
		var name string
		name, i = d.string(i)
		i = d.space(d.space(i) + 1) // skip the colon
		m[name], i = d.value(i)
		if i = d.space(i); d.data[i] == ',' {
			i = d.space(i + 1)
		}
	}
	d.depth--
	d.containers.add(span{mapAddress(m), 0, start, i + 1})
	return m, i + 1
}

func (d *document) array(start int) (any, int) {
	base := len(d.stack)
	d.enter()
	i := d.space(start + 1)
	for d.data[i] != ']' {
		var v any
		v, i = d.value(i)
		d.stack = append(d.stack, v)
		if i = d.space(i); d.data[i] == ',' {
			i = d.space(i + 1)
		}
	}
	a := make([]any, len(d.stack)-base)
	copy(a, d.stack[base:])
	clear(d.stack[base:])
	d.stack = d.stack[:base]
	d.depth--
	if len(a) > 0 { // all empty arrays share one address
		d.containers.add(span{unsafe.Pointer(unsafe.SliceData(a)), len(a), start, i + 1})
	}
	return a, i + 1
}

func (d *document) string(start int) (string, int) {
	end := jsonl.SkipString(d.data, start)
	s := d.text[start+1 : end-1]
	if strings.IndexByte(s, '\\') < 0 {
		return s, end
	}
	// Spans are found by address, and string(b) would give all equal strings of one byte the same
	// address.
	s = view(jsonl.AppendUnescaped(make([]byte, 0, len(s)), d.data[start+1:end-1]))
	d.escaped.add(span{unsafe.Pointer(unsafe.StringData(s)), len(s), start, end})
	return s, end
}
