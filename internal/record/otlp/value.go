package otlp

import (
	"encoding/base64"
	"encoding/hex"
	"math"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
)

// maxDepth limits the nesting of values. It exceeds what fits in OTLP's JSON encoding, so only
// protobuf can reach it. A deeper value is kept as its protobuf in base64.
const maxDepth = 334

// content returns what an AnyValue holds. The kind is anyValue if it is empty.
func (r *Reader) content(message []byte) (k kind, value []byte) {
	k = anyValue
	for n, field := r.next(&message, anyValue); n > 0; n, field = r.next(&message, anyValue) {
		k, value = schema[anyValue][n].kind, field
	}
	return k, value
}

// appendValue converts the value of a protobuf field to plain JSON.
func (r *Reader) appendValue(dst []byte, k kind, value []byte) []byte {
	if k == anyValue {
		k, value = r.content(value)
	}
	if (k == arrayValue || k == kvlistValue) && r.depth >= maxDepth {
		k = blob
	}
	if !r.Fits(len(dst)) || k == anyValue || (k == id || k == blob) && !r.Fits(len(dst)+hex.EncodedLen(len(value))) {
		return append(dst, "null"...)
	}
	switch k {
	case text:
		return r.appendString(dst, value)
	case id:
		return append(hex.AppendEncode(append(dst, '"'), value), '"')
	case blob:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), value), '"')
	case boolean:
		return strconv.AppendBool(dst, number(k, value) != 0)
	case integer, flags:
		return strconv.AppendInt(dst, int64(number(k, value)), 10)
	case double:
		switch x := math.Float64frombits(number(k, value)); { // formatted as in JavaScript
		case math.IsNaN(x):
			return append(dst, `"NaN"`...)
		case math.IsInf(x, 1):
			return append(dst, `"Infinity"`...)
		case math.IsInf(x, -1):
			return append(dst, `"-Infinity"`...)
		case x != 0 && (math.Abs(x) < 1e-6 || math.Abs(x) >= 1e21):
			return strconv.AppendFloat(dst, x, 'e', -1, 64)
		default:
			return strconv.AppendFloat(dst, x, 'f', -1, 64)
		}
	case keyValue:
		key, value := r.pair(value)
		return r.appendValue(append(r.appendString(dst, key), ':'), anyValue, value)
	case entityRef:
		return r.appendObject(dst, k, value, 0, nil)
	}
	return r.appendList(dst, k, value, listField)
}

// appendList converts a repeated field of a message to an array, or to an object if it has keys.
func (r *Reader) appendList(dst []byte, k kind, message []byte, number int) []byte {
	element, brackets := schema[k][number].kind, "[]"
	if element == keyValue {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	r.depth++
	for n, value := r.next(&message, k); n > 0; n, value = r.next(&message, k) {
		if n == number {
			dst = r.appendValue(separate(dst), element, value)
		}
	}
	r.depth--
	return append(dst, brackets[1])
}

// appendObject appends a message as a JSON object, without the field whose number is omit. It adds
// url as the member schemaUrl unless url is nil.
func (r *Reader) appendObject(dst []byte, k kind, message []byte, omit int, url []byte) []byte {
	dst = append(dst, '{')
	for n, value := range r.fields(message, k) {
		if n == omit || value == nil {
			continue
		}
		dst = append(jsonl.AppendQuoted(separate(dst), schema[k][n].name), ':')
		if f := &schema[k][n]; f.repeated {
			dst = r.appendList(dst, k, message, n)
		} else {
			dst = r.appendValue(dst, f.kind, value)
		}
	}
	if url != nil {
		dst = r.appendString(append(separate(dst), `"schemaUrl":`...), url)
	}
	return append(dst, '}')
}

// appendString appends text as a JSON string. It writes a newline as \n, because \u000a would make
// stack traces hard to read.
func (r *Reader) appendString(dst, text []byte) []byte { return r.Quote(dst, text, `\n`) }

// separate appends a comma, unless dst ends in the start of an object or array.
func separate(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '{' || last == '[' {
		return dst
	}
	return append(dst, ',')
}
