package jsonl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// Marshal encodes v as one line, like encoding/json but without escaping <, > and &.
// The caller owns the result, which passes [CheckStrict] apart from its size. Invalid
// UTF-8 becomes U+FFFD in a Go string, and is an error in the output of MarshalJSON.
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
		err = CheckStrict(rec, -1) // a json.Marshaler can write any bytes, at any depth
	}
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return rec, nil
}

// Unmarshal decodes rec into v like encoding/json, so numbers in an any become float64;
// a [json.Number] keeps them exact. v shares no memory with rec. If rec is not one JSON
// value, Unmarshal returns a [*SyntaxError] and leaves v unchanged. If it does not fit
// v, the error is that of encoding/json, which names the field.
func Unmarshal(rec []byte, v any) error {
	text := SkipBOM(rec)
	if pos, reason := scan(text, true); reason != "" {
		e := syntaxError(text, pos, reason)
		e.Position += len(rec) - len(text)
		return e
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
