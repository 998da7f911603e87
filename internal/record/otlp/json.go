package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

// ReadJSON sets Batch from OTLP's JSON encoding, or sets Err and returns false. It finds every
// fault of the batch. It may allocate twice the size of in, without a call of Reserve.
func (r *Reader) ReadJSON(in []byte) bool {
	if in = bytes.TrimSpace(jsonl.SkipBOM(in)); jsonl.CheckStrict(in, -1) != nil {
		// A batch may span lines, and the Collector passes on bytes that are not UTF-8.
		valid := bytes.ToValidUTF8(in, []byte("?"))
		if n, ok := jsonl.FirstValue(valid); !ok || n < len(valid) {
			r.Err = fmt.Errorf("expected one JSON object of at most %d levels, but found %.20q at byte %d", jsonl.MaxDepth, valid[n:], n)
			return false
		}
	}
	c := converter{Reader: r, in: in, out: make([]byte, 0, len(in)/2)}
	c.message(request)
	r.Batch = c.out
	return r.Err == nil
}

// converter reads valid JSON in one pass. Between calls, in[at] is the start of a token.
type converter struct {
	*Reader
	in, out []byte
	at      int
}

// more enters an object or array, or passes a comma, and reports whether an element follows.
// Otherwise it leaves the object or array.
func (c *converter) more() bool {
	if c.Err != nil {
		return false
	} else if c.in[c.at]|0x20 != '}' { // or ]
		if c.at = jsonl.SkipSpace(c.in, c.at+1); c.in[c.at]|0x20 != '}' {
			return true
		}
	}
	c.at = jsonl.SkipSpace(c.in, c.at+1)
	return false
}

// raw passes a value.
func (c *converter) raw() []byte {
	start, end := c.at, jsonl.SkipValue(c.in, c.at)
	c.at = jsonl.SkipSpace(c.in, end)
	return c.in[start:end]
}

func (c *converter) expect(ok bool, start int, what string) bool {
	if !ok && c.Err == nil {
		c.Err = fmt.Errorf("expected %s, but found %.40q at byte %d", what, c.in[start:], start)
	}
	return ok
}

func (c *converter) message(k kind) {
	for fields, ok := schema[k], c.expect(c.in[c.at] == '{', c.at, "an object"); ok && c.more(); {
		// Comparing the input with each name is faster than finding the end of the key.
		key, number := c.in[c.at+1:], 1
		for ; number < len(fields); number++ {
			if name := fields[number].name; len(name) < len(key) && key[len(name)] == '"' && name != "" && name == string(key[:len(name)]) {
				c.at += len(name) + len(`""`)
				break
			}
		}
		if number == len(fields) {
			c.raw()
		}
		switch c.at = jsonl.SkipSpace(c.in, jsonl.SkipSpace(c.in, c.at)+1); {
		case number == len(fields) || c.in[c.at] == 'n': // OTLP requires that unknown fields are ignored
			c.Foreign = c.raw()[0] == '[' && k < logRecord || k == request && number == len(fields) || c.Foreign
		case !fields[number].repeated:
			c.field(number, &fields[number])
		case c.expect(c.in[c.at] == '[', c.at, "an array"):
			for c.more() {
				c.field(number, &fields[number])
			}
		}
	}
}

func (c *converter) field(number int, f *field) {
	c.out = append(c.out, byte(number<<3)|byte(wireTypes[f.kind]), 0)
	start, at := len(c.out), c.at
	if f.kind < text {
		c.message(f.kind)
	} else if ok := c.scalar(f.kind, c.raw()); !ok && f.name == "intValue" { // JavaScript sends 1e21 as one
		c.out, c.at = c.out[:start-2], at
		c.field(number+1, &schema[anyValue][number+1])
	} else if !ok {
		c.expect(false, at, "a valid "+f.name)
	}
	if size := len(c.out) - start; f.kind < boolean && size < 0x80 {
		c.out[start-1] = byte(size)
	} else if f.kind < boolean {
		c.out = slices.Replace(c.out, start-1, start, binary.AppendUvarint(make([]byte, 0, 10), uint64(size))...)
	}
}

// scalar appends a value, and reports whether it is valid. A number replaces the byte for the length.
func (c *converter) scalar(k kind, raw []byte) bool {
	var err error
	switch value := unquote(raw); {
	case k < boolean && raw[0] != '"':
		return false
	case k == text:
		c.out = jsonl.AppendUnescaped(c.out, value)
	case k == id && !bytes.HasSuffix(value, []byte("=")): // generic protobuf libraries write IDs in base64
		c.out, err = hex.AppendDecode(c.out, value)
	case k < boolean:
		value = bytes.TrimRight(jsonl.AppendUnescaped(nil, value), "=")
		c.out, err = base64.RawStdEncoding.AppendDecode(c.out, bytes.ReplaceAll(bytes.ReplaceAll(value, []byte("-"), []byte("+")), []byte("_"), []byte("/")))
	case k == boolean:
		c.out[len(c.out)-1] = byte(slices.Index([]string{"false", "true"}, string(raw)))
		return c.out[len(c.out)-1] <= 1
	case k == integer:
		if name, ok := bytes.CutPrefix(value, []byte("SEVERITY_NUMBER_")); ok {
			group := slices.IndexFunc(severities, func(group []byte) bool { return bytes.HasPrefix(name, group) })
			value = fmt.Append(nil, max(0, 4*group+2+bytes.IndexByte([]byte("234"), raw[len(raw)-2])))
		}
		n, err := strconv.ParseInt(string(value), 10, 64)
		c.out = binary.AppendUvarint(c.out[:len(c.out)-1], uint64(n))
		return err == nil
	case k == double:
		x, err := strconv.ParseFloat(string(value), 64)
		c.out = binary.LittleEndian.AppendUint64(c.out[:len(c.out)-1], math.Float64bits(x))
		return err == nil
	default:
		n, err := strconv.ParseUint(string(value), 10, 64)
		c.out = binary.LittleEndian.AppendUint64(c.out[:len(c.out)-1], n)[:len(c.out)-2+shortSizes[wireTypes[k]]]
		return err == nil
	}
	return err == nil
}
