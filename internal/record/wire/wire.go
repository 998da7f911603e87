// Package wire reads protobuf and JSON in place, for the decoders of shippers' batches.
// Generated code allocates for each attribute before that memory can be reserved, and a request
// of OTLP takes 50% more CPU time with it.
// No type is safe for concurrent use, and results share memory with the input.
package wire

import (
	"bytes"
	"fmt"
	"math"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/jsonl"
)

// NextField removes the first field from a message, and returns its value without the tag and length.
func NextField(message *[]byte) (number protowire.Number, typ protowire.Type, value []byte, err error) {
	const oneByte = 0x80 // a varint below this value takes one byte, as most tags and lengths do
	m := *message
	if len(m) >= 2 && m[0] < oneByte && m[1] < oneByte {
		number, typ = protowire.DecodeTag(uint64(m[0]))
		if end := 2 + int(m[1]); typ == protowire.BytesType && number > 0 && end <= len(m) {
			*message = m[end:]
			return number, typ, m[2:end], nil
		}
	}
	number, typ, end := protowire.ConsumeField(m)
	if end < 0 {
		return 0, 0, nil, fmt.Errorf("invalid protobuf: %w", protowire.ParseError(end))
	}
	_, start := protowire.ConsumeVarint(m)
	value, *message = m[start:end], m[end:]
	if typ == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	}
	return number, typ, value, nil
}

// Cursor reads valid JSON in one pass. Nested calls of [jsonl.Members] would instead scan a value once for
// each level that encloses it.
type Cursor struct {
	Text []byte
	At   int // the start of the next key, value or closing bracket
}

// Peek returns the first byte of the next token.
func (c *Cursor) Peek() byte { return c.Text[c.At] }

// Skip advances past a token of n bytes, and past the white space, commas and colons that follow. The JSON is valid, so
// those separators need no check.
func (c *Cursor) Skip(n int) {
	text, at := c.Text, c.At+n
	for at < len(text) && (text[at] == ':' || text[at] == ',' || text[at] <= ' ') {
		at++
	}
	c.At = at
}

// Value consumes the next key or value, and returns it as it is written.
func (c *Cursor) Value() []byte {
	value := c.Text[c.At:jsonl.SkipValue(c.Text, c.At)]
	c.Skip(len(value))
	return value
}

// Enter consumes the opening bracket of the next value, if it is the given one. Otherwise it skips the whole
// value and returns false.
func (c *Cursor) Enter(bracket byte) bool {
	if c.Peek() != bracket {
		c.Value()
		return false
	}
	c.Skip(1)
	return true
}

// More reports whether the current object or array has another element. If not, it consumes the closing bracket.
func (c *Cursor) More() bool {
	if next := c.Peek(); next != '}' && next != ']' {
		return true
	}
	c.Skip(1)
	return false
}

// Unquote returns the contents of a raw string, with its escapes, or any other value unchanged.
func Unquote(raw []byte) []byte {
	if raw[0] == '"' {
		return raw[1 : len(raw)-1]
	}
	return raw
}

// Budget reserves memory for the buffers in which a decoder builds one line after another.
type Budget struct {
	Reserve func(n int) error // called before n bytes are allocated; may be nil
	Err     error             // the error of Reserve or of the decoder; once it is set, no more lines can be built
	longest int               // memory has been reserved for lines of up to this many bytes
}

// Fits reserves memory for a line of n bytes, and reports whether b is still free of errors.
func (b *Budget) Fits(n int) bool {
	const buffers, step = 4, 4096
	if n > b.longest && b.Reserve != nil && b.Err == nil {
		b.Err = b.Reserve(buffers * (n + step - b.longest))
		b.longest = n + step
	}
	return b.Err == nil
}

// Quote appends text as a JSON string, like [jsonl.AppendEscaped]. It stops early, with b.Err set, if memory cannot be
// reserved. newline is the escape to write for a newline.
func (b *Budget) Quote(dst, text []byte, newline string) []byte {
	dst = append(dst, '"')
	for b.Fits(len(dst)+len(text)) && len(text) > 0 {
		n := 0
		for n < len(text) && text[n] >= ' ' && text[n] < utf8.RuneSelf && text[n] != '"' && text[n] != '\\' {
			n++
		}
		switch {
		case n > 0:
			dst = append(dst, text[:n]...)
		case text[0] == '\n':
			dst, n = append(dst, newline...), 1
		default:
			_, n = utf8.DecodeRune(text)
			dst, _ = jsonl.AppendEscaped(dst, text[:n], math.MaxInt)
		}
		text = text[n:]
	}
	return append(dst, '"')
}

// RepairUTF8 returns the JSON text with each byte that is not UTF-8 escaped as by [jsonl.AppendEscaped]. Log
// shippers pass such bytes on. It returns text itself if there are none. reserve, if not nil, is called
// before n bytes are allocated.
//
// If a JSON string itself holds JSON, the caller must unescape the string before the repair. Unescaping it afterwards
// would leave the invalid escape \x in the inner JSON.
func RepairUTF8(text []byte, reserve func(n int) error) ([]byte, error) {
	if utf8.Valid(text) {
		return text, nil
	}
	size := len(text) + len(`\\xNN`)*(len(text)-len(bytes.ToValidUTF8(text, nil)))
	if reserve != nil {
		if err := reserve(size); err != nil {
			return nil, err
		}
	}
	repaired := make([]byte, 0, size)
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		if r == utf8.RuneError {
			repaired, _ = jsonl.AppendEscaped(repaired, text[:n], math.MaxInt)
		} else {
			repaired = append(repaired, text[:n]...)
		}
		text = text[n:]
	}
	return repaired, nil
}

// Repair is like [RepairUTF8], but reserves its memory from b and stores an error in b.Err. It returns nil
// once b.Err is set.
func (b *Budget) Repair(text []byte) []byte {
	if b.Err != nil {
		return nil
	}
	text, b.Err = RepairUTF8(text, b.Reserve)
	if !b.Fits(len(text)) {
		return nil
	}
	return text
}
