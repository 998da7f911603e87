package jq

import (
	"bytes"
	"encoding/json"
	"strings"
	"unsafe"

	"example.com/jlq/internal/record/jsonl"
)

// document decodes a record into gojq values and tracks their byte ranges.
type document struct {
	data   []byte // the validated line
	text   string // a copy of data that backs decoded strings and numbers
	spaced bool   // there is white space between tokens

	projection     *projection // top-level fields to decode
	depth, deepest int

	containers spanTable // objects and arrays
	escaped    spanTable // strings that contain escapes
	names      []string
	stack      []any // elements of the arrays being decoded
}

// decode decodes a line that passed strict validation. The result and the recorded
// spans are valid until the next call.
func (d *document) decode(line []byte) any {
	d.data, d.text, d.spaced, d.deepest = line, string(line), false, 0
	d.containers.reset()
	d.escaped.reset()
	d.names = d.names[:0]
	v, _ := d.value(d.space(0))
	return v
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
	return json.Number(d.text[i:end]), end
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
		if d.depth > 1 || d.projection.has(name) {
			d.names = append(d.names, name)
			m[name], i = d.value(i)
		} else {
			i = d.skip(i)
		}
		if i = d.space(i); d.data[i] == ',' {
			i = d.space(i + 1)
		}
	}
	d.depth--
	d.containers.add(span{mapAddress(m), 0, start, i + 1})
	return m, i + 1
}

// skip skips the value at i. It still detects white space, because the whole record may
// be a result and then needs compacting.
func (d *document) skip(i int) int {
	end := jsonl.SkipValue(d.data, i)
	if c := d.data[i]; c == '{' || c == '[' {
		d.spaced = d.spaced || bytes.ContainsAny(d.data[i:end], " \t\r")
	}
	return end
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
	// A conversion would give all equal strings of one byte the same address.
	s = view(jsonl.AppendUnescaped(nil, d.data[start+1:end-1]))
	d.escaped.add(span{unsafe.Pointer(unsafe.StringData(s)), len(s), start, end})
	return s, end
}
