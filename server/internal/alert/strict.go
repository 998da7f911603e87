package alert

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jsonl"
)

// decodeStrict is json.Unmarshal with a line and column in each error. It also refuses
// what Unmarshal lets pass: null, and keys that are unknown, repeated or in another case.
// Errors quote no values, because these may be secrets.
func decodeStrict(data []byte, v any) error {
	if len(bytes.TrimSpace(data)) == 0 {
		return errors.New(`the file is empty; write a JSON object with "rules" and "receivers"`)
	}
	c := checker{data, json.NewDecoder(bytes.NewReader(data))}
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size == 1 {
			return c.errorAt(i, charset.Advice)
		}
		i += size
	}
	// The wording and the position of a syntax error of encoding/json differ between releases of Go.
	if syntax, ok := errors.AsType[*jsonl.SyntaxError](jsonl.CheckText(data)); ok {
		return c.errorAt(syntax.Position, "%s; write plain JSON, without comments or trailing commas", syntax.Reason)
	}
	c.dec.UseNumber()
	if err := c.value(reflect.TypeOf(v), "the file"); err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}

// checker compares well-formed JSON with a Go type.
type checker struct {
	data []byte
	dec  *json.Decoder
}

// value consumes one value, which must fit t. Errors call it name.
func (c checker) value(t reflect.Type, name string) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	token, start, err := c.next()
	if err != nil {
		return err
	}
	switch t.Kind() {
	case reflect.String, reflect.Bool:
		if reflect.TypeOf(token) != t {
			return c.errorAt(start, "%s must be %s", name, map[reflect.Kind]string{reflect.String: "a string in double quotes", reflect.Bool: "true or false"}[t.Kind()])
		}
		return nil
	case reflect.Uint64:
		number, ok := token.(json.Number)
		if _, err := strconv.ParseUint(string(number), 10, 64); !ok || err != nil {
			return c.errorAt(start, "%s must be a whole number, such as 0 or 100", name)
		}
		return nil
	case reflect.Slice:
		if token != json.Delim('[') {
			return c.errorAt(start, "%s must be an array in [ ]", name)
		}
		for c.dec.More() {
			if err := c.value(t.Elem(), "each item of "+name); err != nil {
				return err
			}
		}
	default:
		if token != json.Delim('{') {
			return c.errorAt(start, "%s must be an object in { }", name)
		}
		var known []string
		if t.Kind() == reflect.Struct {
			for field := range t.Fields() {
				known = append(known, field.Tag.Get("json"))
			}
		}
		seen := map[string]bool{}
		for c.dec.More() {
			token, start, err := c.next()
			if err != nil {
				return err
			}
			key := token.(string)
			switch i := slices.Index(known, key); {
			case seen[key]:
				return c.errorAt(start, "the key %q appears twice; remove one", key)
			case t.Kind() == reflect.Map:
				err = c.value(t.Elem(), "each value of this object")
			case i < 0:
				return c.errorAt(start, "unknown key %q; the keys here are %s", key, strings.Join(known, ", "))
			default:
				err = c.value(t.Field(i).Type, key)
			}
			if err != nil {
				return err
			}
			seen[key] = true
		}
	}
	_, err = c.dec.Token() // the closing bracket
	return err
}

// next returns the next token and the position of its first byte.
func (c checker) next() (token json.Token, start int, err error) {
	rest := bytes.TrimLeft(c.data[c.dec.InputOffset():], " \t\r\n,:")
	token, err = c.dec.Token()
	return token, len(c.data) - len(rest), err
}

// errorAt returns an error about the byte at pos. Columns count characters, as editors do.
func (c checker) errorAt(pos int, format string, args ...any) error {
	before := c.data[:pos]
	line := bytes.Count(before, []byte("\n")) + 1
	column := utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
	return fmt.Errorf("line %d, column %d: %s", line, column, fmt.Sprintf(format, args...))
}
