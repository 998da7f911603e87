// Package codec converts between Go values and records.
//
// It is the only package that imports sonic, so a program that handles records only as
// bytes does not link sonic. Package jsonl validates the records in both directions,
// because sonic accepts some invalid input. All functions are safe for concurrent use.
//
// # Differences from encoding/json
//
// sonic runs on amd64 and arm64, unless the build has the tag jlq_nosonic. When it encodes:
//
//   - It does not escape U+2028 and U+2029. It writes \u0008 and \u000c instead of \b and \f.
//   - The option omitempty does not omit a negative zero. On arm64, a negative zero is written as 0.
//   - An empty map with bool keys is encoded, and is not an error.
//
// When it decodes:
//
//   - If the values of a repeated key decode into maps, it merges the maps instead
//     of keeping the last. A null may leave an earlier value of its key in place.
//   - The number -0 may lose its sign.
//   - It rounds a float32 twice, which in rare cases changes the last bit.
//   - In a key, ſ does not match the S of a field's name, and ς does not match Σ.
//   - A field with the option "string" may not get its UnmarshalText method called. On amd64, the
//     value can be stored without that call. On arm64, decoding fails.
//
// After a type mismatch or invalid UTF-8, a custom method for encoding or decoding may be called twice.
package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"example.com/jlq/internal/record/jsonl"
)

// Marshal encodes v as one line, like encoding/json but without escaping <, > and &.
// The caller owns the result, which passes [jsonl.CheckStrict] apart from its size.
// Invalid UTF-8 becomes U+FFFD in a Go string, and is an error in the output of MarshalJSON.
//
// Unlike encoding/json, Marshal never skips a pointer-receiver marshaler: it
// calls the method or returns an error.
func Marshal(v any) ([]byte, error) {
	value := v
	changed, err := addressable(reflect.ValueOf(v), 0)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	if changed.IsValid() {
		value = changed.Interface()
	}
	rec, err := encode(value)
	if err == nil {
		err = jsonl.CheckStrict(rec, -1) // a json.Marshaler can write any bytes, at any depth
	}
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return rec, nil
}

// Unmarshal decodes rec into v like encoding/json, so numbers in an any become float64;
// a [json.Number] keeps them exact. v shares no memory with rec. If rec is not one JSON
// value, Unmarshal returns a [*jsonl.SyntaxError] and leaves v unchanged. If it does not
// fit v, the error is that of encoding/json, which names the field. A byte order mark is skipped.
func Unmarshal(rec []byte, v any) error {
	text, err := validText(rec)
	if err != nil {
		return err
	}
	// decodeZero gets only zero values, because it resets its target before a second attempt.
	p := reflect.ValueOf(v)
	if p.Kind() != reflect.Pointer || p.IsNil() || !pointsToZero(p) {
		return decodeStd(text, v)
	}
	return decodeZero(text, v, traitsOf(p.Type()))
}

// validText returns rec without its byte order mark, or an error if the rest is not one JSON value.
func validText(rec []byte) ([]byte, error) {
	text := jsonl.SkipBOM(rec)
	err := jsonl.CheckText(text)
	if err == nil {
		return text, nil
	}
	if syntax, ok := errors.AsType[*jsonl.SyntaxError](err); ok {
		syntax.Position += len(rec) - len(text)
	}
	return nil, err
}

// pointsToZero reports whether the pointer p, which is not nil, points to a zero value. It first looks for memory that
// is all zeros, as that of a new variable is, because IsZero visits each field of a struct.
func pointsToZero(p reflect.Value) bool {
	v := p.Elem()
	memory := unsafe.Slice((*byte)(p.UnsafePointer()), v.Type().Size())
	return bytes.Count(memory, []byte{0}) == len(memory) || v.IsZero()
}

// Decoder decodes many records into values of type T. Create it with [NewDecoder].
type Decoder[T any] struct{ traits traits }

// NewDecoder returns a Decoder for T.
func NewDecoder[T any]() Decoder[T] { return Decoder[T]{traitsOf(reflect.TypeFor[*T]())} }

// Decode is [Unmarshal] into *v, which must be zero. If valid is set, the caller guarantees that rec passes
// [jsonl.CheckStrict], and it is not checked again. The decoded value holds no pointer into *v, so the
// caller may copy it and then reuse *v.
func (d Decoder[T]) Decode(rec []byte, valid bool, v *T) (err error) {
	if !valid {
		if rec, err = validText(rec); err != nil {
			return err
		}
	}
	if !d.traits.aliases {
		return decodeZero(rec, v, d.traits)
	}
	// An unmarshaler may store a pointer to a part of its receiver.
	own := new(T)
	err = decodeZero(rec, own, d.traits)
	*v = *own
	return err
}

func encodeStd(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// decodeStd decodes with encoding/json. It clones rec, because an UnmarshalJSON method may keep its argument.
func decodeStd(rec []byte, v any) error { return json.Unmarshal(bytes.Clone(rec), v) }
