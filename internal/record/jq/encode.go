package jq

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"unicode/utf8"
	"unsafe"

	"example.com/jlq/internal/record/jsonl"
)

// encoder writes results as compact JSON.
type encoder struct {
	doc       *document // the decoded input, whose unchanged values are copied as stored
	order     *order
	evaluator *evaluator // is told of computed numbers and invalid UTF-8, whose JSON text loses information
	meter     *meter     // limits memory, because a small value with shared parts can have a huge text

	dst     []byte
	members []member // a stack of the members of the objects that are being written
}

// append appends v to dst as JSON. depth is the number of containers in which the result may be
// placed. It returns a [*Failure] if v cannot be encoded, or would then be nested too deeply.
func (e *encoder) append(dst []byte, v any, depth int) (out []byte, err error) {
	e.dst, e.members = dst, e.members[:0]
	if err := e.value(v, depth); err != nil {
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
	case bool:
		e.dst = strconv.AppendBool(e.dst, v)
	case int:
		if n := float64(v); math.Abs(n) < maxExact {
			e.dst = e.evaluator.appendComputed(e.dst, number{value: n})
		} else {
			e.dst = strconv.AppendInt(e.dst, int64(v), 10)
		}
	case float64:
		e.dst = e.evaluator.appendComputed(e.dst, number{v, true})
	case *big.Int:
		if v.Sign() == 0 {
			return e.value(0, depth)
		}
		e.dst = v.Append(e.dst, 10)
	case error:
		return v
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
	if !utf8.ValidString(s) {
		e.evaluator.unsure = true
	}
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
	base := len(e.members)
	for key := range m {
		e.members = append(e.members, member{key: key})
	}
	for i, member := range e.order.arrange(e.members[base:]) {
		if i > 0 {
			e.dst = append(e.dst, ',')
		}
		e.string(member.key)
		e.dst = append(e.dst, ':')
		if err := e.value(m[member.key], depth); err != nil {
			return err
		}
	}
	e.members = e.members[:base]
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
	if e.doc.spaced {
		e.dst = jsonl.AppendCompact(e.dst, e.doc.data[p.start:p.end])
	} else {
		e.dst = append(e.dst, e.doc.data[p.start:p.end]...)
	}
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
	for i := skipPlain(s, 0); i < len(s); i = skipPlain(s, i) {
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

// skipPlain skips ASCII characters that need no escape, from s[i] on. It may stop early in the
// last eight bytes.
func skipPlain(s string, i int) int {
	const lo, hi = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(s); i += 8 {
		w := binary.LittleEndian.Uint64([]byte(s[i : i+8]))
		// A carry affects only the bytes after the first one that is marked.
		if marks := (w | (w + lo) | (w - lo*' ') | ((w ^ lo*'"') - lo) | ((w ^ lo*'\\') - lo)) & hi; marks != 0 {
			return i + bits.TrailingZeros64(marks)/8
		}
	}
	return i
}
