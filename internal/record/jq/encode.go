package jq

import (
	"encoding/json"
	"fmt"
	"math/big"
	"unicode/utf8"
	"unsafe"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// encoder writes results as compact JSON.
type encoder struct {
	doc   *document
	uses  *uses
	order order
	dst   []byte
	meter *meter // a small value with shared parts can have a huge text
}

// append appends v to dst. It returns a [*Failure] if v is not a valid record.
func (e *encoder) append(dst []byte, v any) (out []byte, err error) {
	e.dst = dst
	if err := e.value(v, 0); err != nil {
		e.dst = nil
		return dst, err
	}
	return e.dst, nil
}

func (e *encoder) value(v any, depth int) error {
	if err := e.meter.Err(); err != nil {
		return err
	}
	switch v := v.(type) {
	case string:
		e.string(v)
	case json.Number:
		e.dst = append(e.dst, v...)
	case map[string]any:
		return e.object(v, depth+1)
	case []any:
		return e.array(v, depth+1)
	case nil:
		e.dst = append(e.dst, "null"...)
	case bool, int, float64, *big.Int:
		text, err := gojq.Marshal(v)
		e.dst = append(e.dst, text...)
		return err
	default:
		return &Failure{fmt.Sprintf("the result is a %T, which cannot be encoded as JSON", v)}
	}
	return nil
}

// string encodes s, reusing the stored bytes if s comes from the record. A substring of
// a string without escapes needs no escaping.
func (e *encoder) string(s string) {
	if len(s) > 0 && within(s, e.doc.text) {
		e.dst = append(append(append(e.dst, '"'), s...), '"')
		return
	}
	if p, ok := e.doc.escaped.find(unsafe.Pointer(unsafe.StringData(s)), len(s)); ok && len(s) > 0 {
		e.dst = append(e.dst, e.doc.data[p.start:p.end]...)
		return
	}
	e.dst = appendQuoted(e.dst, s)
}

var errDeep = &Failure{fmt.Sprintf("the result is nested deeper than %d", jsonl.MaxDepth)}

func (e *encoder) array(a []any, depth int) error {
	if len(a) > 0 && e.stored(unsafe.Pointer(unsafe.SliceData(a)), len(a), depth) {
		return nil
	}
	if depth > jsonl.MaxDepth {
		return errDeep
	}
	e.dst = append(e.dst, '[')
	for i, v := range a {
		if i > 0 {
			e.dst = append(e.dst, ',')
		}
		if err := e.value(v, depth); err != nil {
			return err
		}
	}
	e.dst = append(e.dst, ']')
	return nil
}

func (e *encoder) object(m map[string]any, depth int) error {
	if m != nil && e.stored(mapAddress(m), 0, depth) {
		return nil
	}
	if depth > jsonl.MaxDepth {
		return errDeep
	}
	e.dst = append(e.dst, '{')
	base := len(e.order.names)
	for i, name := range e.order.of(m, e) {
		if i > 0 {
			e.dst = append(e.dst, ',')
		}
		e.string(name)
		e.dst = append(e.dst, ':')
		if err := e.value(m[name], depth); err != nil {
			return err
		}
	}
	e.order.names = e.order.names[:base]
	e.dst = append(e.dst, '}')
	return nil
}

// stored copies an unchanged container from the record and reports whether it did. It
// declines if the result might exceed the depth limit, so that the caller encodes the
// value and checks its exact depth.
func (e *encoder) stored(address unsafe.Pointer, length, depth int) bool {
	p, ok := e.doc.containers.find(address, length)
	if !ok || depth-1+e.doc.deepest > jsonl.MaxDepth {
		return false
	}
	if !e.doc.spaced {
		e.dst = append(e.dst, e.doc.data[p.start:p.end]...)
		return true
	}
	dst, err := jsonl.Compact(e.dst, e.doc.data[p.start:p.end])
	if err != nil {
		return false
	}
	e.dst = dst
	return true
}

// shortEscapes maps a byte to the second character of its two-character escape.
var shortEscapes = [0x60]byte{'"': '"', '\\': '\\', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// appendQuoted appends s as a JSON string. Like jq, it escapes only DEL and the
// characters that JSON requires. Invalid UTF-8 becomes U+FFFD.
func appendQuoted(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	done := 0
	for i := 0; i < len(s); {
		c := s[i]
		size := 1
		switch {
		case c >= utf8.RuneSelf:
			var r rune
			if r, size = utf8.DecodeRuneInString(s[i:]); r == utf8.RuneError && size == 1 {
				dst = append(append(dst, s[done:i]...), "\uFFFD"...)
				done = i + 1
			}
		case c < ' ' || c == '"' || c == '\\' || c == 0x7f:
			dst = append(dst, s[done:i]...)
			done = i + 1
			if c < 0x60 && shortEscapes[c] != 0 {
				dst = append(dst, '\\', shortEscapes[c])
			} else {
				dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
			}
		}
		i += size
	}
	return append(append(dst, s[done:]...), '"')
}
