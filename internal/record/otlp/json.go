package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

// ReadJSON sets Batch from OTLP's JSON encoding, or sets Err and returns false. It checks the whole batch, so
// Next finds no malformed record later. It may allocate twice the size of in, without a call of Reserve.
func (r *Reader) ReadJSON(in []byte) bool {
	in = bytes.TrimSpace(jsonl.SkipBOM(in))
	if jsonl.CheckStrict(in, -1) != nil {
		// The strict check is too strict here: a batch may span lines, and the OpenTelemetry
		// Collector passes on bytes that are not UTF-8.
		valid := bytes.ToValidUTF8(in, []byte("?"))
		if n, ok := jsonl.FirstValue(valid); !ok || n < len(valid) {
			r.Err = fmt.Errorf("expected one JSON object of at most %d levels, but found %.20q at byte %d", jsonl.MaxDepth, valid[n:], n)
			return false
		}
	}
	c := converter{Reader: r, Cursor: wire.Cursor{Text: in}, out: make([]byte, 0, len(in)/2)}
	c.message(request)
	r.Batch = c.out
	r.zones, r.surveyed = jsonl.Zones{}, false
	return r.Err == nil
}

// Begin is like [Reader.ReadJSON], but also refuses a batch with an unknown field that could hold records,
// because those would be lost. It resets r after a refusal, so that r can go on to the next line of a file.
func (r *Reader) Begin(line []byte) bool {
	if r.ReadJSON(line) && !r.Foreign {
		return true
	}
	*r = Reader{}
	return false
}

// IsBatch reports whether [Reader.Begin] accepts line.
func IsBatch(line []byte) bool { return new(Reader).Begin(line) }

// converter converts valid JSON to protobuf. It stops at the first fault.
type converter struct {
	*Reader
	wire.Cursor
	out []byte
}

func (c *converter) expected(what string, at int) {
	c.Err = fmt.Errorf("expected %s, but found %.40q at byte %d", what, c.Text[at:], at)
}

func (c *converter) message(k kind) {
	if at := c.At; !c.Enter('{') {
		c.expected("an object", at)
	}
	for c.Err == nil && c.More() {
		n := c.fieldNumber(schema[k])
		switch at, first := c.At, c.Peek(); {
		case n == 0: // OTLP requires that unknown fields are ignored
			c.Foreign = c.Foreign || k == request || k.holdsRecords() && first == '['
			c.Value()
		case first == 'n': // null is like a missing field
			c.Value()
		case !schema[k][n].repeated:
			c.field(k, n)
		case c.Enter('['):
			for c.Err == nil && c.More() {
				c.field(k, n)
			}
		default:
			c.expected("an array", at)
		}
	}
}

// fieldNumber consumes the next key, and returns its index in fields, or 0 if it is unknown.
func (c *converter) fieldNumber(fields []field) int {
	// Comparing the input with each name is faster than finding the end of the key.
	rest := c.Text[c.At+1:]
	for n := 1; n < len(fields); n++ {
		if name := fields[n].name; len(name) < len(rest) && rest[len(name)] == '"' && name != "" && name == string(rest[:len(name)]) {
			c.Skip(len(name) + len(`""`))
			return n
		}
	}
	// Generic protobuf libraries write keys such as time_unix_nano for timeUnixNano. Ignoring those
	// keys would store empty records.
	key := bytes.ReplaceAll(jsonl.AppendUnescaped(nil, wire.Unquote(c.Value())), []byte("_"), nil)
	return max(0, slices.IndexFunc(fields, func(f field) bool { return bytes.EqualFold(key, []byte(f.name)) }))
}

// field converts the next value to the field n of a parent message.
func (c *converter) field(parent kind, n int) {
	f, at, tagAt := &schema[parent][n], c.At, len(c.out)
	typ := f.kind.wireType()
	c.out = append(c.out, byte(protowire.EncodeTag(protowire.Number(n), typ))) // all numbers are small
	if typ == protowire.BytesType {
		c.out = append(c.out, 0) // for the length, which is not yet known
	}
	start := len(c.out)
	switch {
	case schema[f.kind] != nil:
		c.message(f.kind)
	case c.scalar(f.kind, c.Value()):
	case parent == anyValue && n == intField: // JavaScript sends numbers such as 1e21 as an intValue
		c.out, c.At = c.out[:tagAt], at
		c.field(anyValue, doubleField)
	default:
		c.expected("a valid "+f.name, at)
	}
	if size := uint64(len(c.out) - start); typ == protowire.BytesType && protowire.SizeVarint(size) == 1 {
		c.out[start-1] = byte(size)
	} else if typ == protowire.BytesType {
		c.out = slices.Replace(c.out, start-1, start, protowire.AppendVarint(make([]byte, 0, 10), size)...)
	}
}

// scalar appends a value, and reports whether it is valid. A number may be in a string.
func (c *converter) scalar(k kind, raw []byte) bool {
	if k.wireType() == protowire.BytesType && raw[0] != '"' {
		return false
	}
	value := wire.Unquote(raw)
	if k != text && raw[0] == '"' && bytes.IndexByte(value, '\\') >= 0 {
		value = jsonl.AppendUnescaped(nil, value) // some encoders escape the = and / of base64, or the + of an exponent
	}
	var err error
	switch {
	case k == text:
		c.out = jsonl.AppendUnescaped(c.out, value)
	case k == id && !bytes.HasSuffix(value, []byte("=")): // generic protobuf libraries write IDs in base64
		c.out, err = hex.AppendDecode(c.out, value)
	case k == id || k == blob:
		value = bytes.TrimRight(value, "=")
		value = bytes.ReplaceAll(bytes.ReplaceAll(value, []byte("-"), []byte("+")), []byte("_"), []byte("/")) // the URL alphabet
		c.out, err = base64.RawStdEncoding.AppendDecode(c.out, value)
	case k == boolean:
		c.out = protowire.AppendVarint(c.out, protowire.EncodeBool(string(raw) == "true"))
		return string(raw) == "true" || string(raw) == "false"
	case k == integer:
		n, err := parseSigned(value)
		c.out = protowire.AppendVarint(c.out, uint64(n))
		return err == nil
	case k == double:
		x, err := strconv.ParseFloat(string(value), 64)
		c.out = protowire.AppendFixed64(c.out, math.Float64bits(x))
		return err == nil
	case k == flags:
		n, err := parseUnsigned(value, 32)
		c.out = protowire.AppendFixed32(c.out, uint32(n))
		return err == nil
	case k == nanos:
		n, err := parseUnsigned(value, 64)
		c.out = protowire.AppendFixed64(c.out, n)
		return err == nil
	}
	return err == nil
}
