// Package codec converts between Go values and records.
//
// It is the only package that imports sonic, so a program that handles records only as
// bytes does not link sonic. Package jsonl validates the records in both directions,
// because sonic accepts some invalid input. All functions are safe for concurrent use.
package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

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
	text := jsonl.SkipBOM(rec)
	if err := jsonl.CheckText(text); err != nil {
		if syntax, ok := errors.AsType[*jsonl.SyntaxError](err); ok {
			syntax.Position += len(rec) - len(text)
		}
		return err
	}
	return decode(text, v)
}

func encodeStd(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// decodeStd clones rec, because an UnmarshalJSON method may keep its argument.
func decodeStd(rec []byte, v any) error { return json.Unmarshal(bytes.Clone(rec), v) }
