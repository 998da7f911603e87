package jsonl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// Marshal encodes v as one line, as encoding/json does but without escaping
// <, > and &, which people want to read. What it returns passes [CheckStrict],
// but for size, and is the caller's. Invalid UTF-8 in a Go string becomes
// U+FFFD; in the output of a MarshalJSON method it is an error.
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

// Unmarshal decodes rec into v as encoding/json does, so that numbers in an any
// become float64; a [json.Number] keeps them exact. Nothing in v shares
// memory with rec. Bytes that are not one JSON value are refused before v is
// touched, with a [*SyntaxError]; what does not fit into v is refused with the
// error of encoding/json, which names the field.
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
