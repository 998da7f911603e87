package recordfmt

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// The limits on the fields that a user names. Each field is compared with those before it.
const (
	maxFields     = 2000
	MaxFieldBytes = 4096 // the length of one name or path
)

// CheckFieldLimits fails if a list that has count fields cannot take the field text.
func CheckFieldLimits(count int, text string) error {
	switch {
	case count >= maxFields:
		return fmt.Errorf("more than %d fields", maxFields)
	case len(text) > MaxFieldBytes:
		return fmt.Errorf("the name of a field is longer than %d bytes", MaxFieldBytes)
	}
	return nil
}

// SplitFields splits a list in the syntax of Options.Fields, such as ts,user.id,."a,b".
func SplitFields(list string) ([]string, error) { return splitFields(list, false) }

// SplitElementFields is like [SplitFields], but allows [] in a path.
func SplitElementFields(list string) ([]string, error) { return splitFields(list, true) }

func splitFields(list string, elements bool) (fields []string, err error) {
	parse := filter.ParsePath
	if elements {
		parse = filter.ParseElementPath
	}
	if list == "" {
		return nil, nil
	}
	if !utf8.ValidString(list) {
		return nil, fmt.Errorf("%q is not UTF-8", list)
	}
	for from := 0; from <= len(list); {
		end := len(list)
		if n := unquoted(list[from:], ','); n >= 0 {
			end = from + n
		}
		text := strings.TrimSpace(list[from:end])
		if text == "" {
			return nil, &SpotError{Expr: list, Position: from, Reason: "expected a field name", What: "fields"}
		}
		if err := CheckFieldLimits(len(fields), text); err != nil {
			return nil, &SpotError{Expr: list, Position: from, Reason: err.Error(), What: "fields"}
		}
		if strings.HasPrefix(text, ".") {
			if _, err := parse(text); err != nil {
				e := *err.(*SpotError)
				e.What = "fields"
				e.Expr, e.Position = list, e.Position+strings.Index(list[from:], text)+from
				return nil, &e
			}
		}
		fields = append(fields, text)
		from = end + 1
	}
	return fields, nil
}

// unquoted returns the position of the first c in text that is outside double quotes, or -1.
func unquoted(text string, c byte) int {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '\\' && quoted:
			i++
		case text[i] == '"':
			quoted = !quoted
		case text[i] == c && !quoted:
			return i
		}
	}
	return -1
}

// ColumnName returns the heading of a field: its text without the leading dot, and
// unquoted if it is one quoted key.
func ColumnName(text string) string {
	name := strings.TrimPrefix(text, ".")
	if name == "" {
		return text
	}
	if len(name) > 1 && name[0] == '"' && jsonl.CheckStrict([]byte(name), -1) == nil {
		return string(jsonl.AppendUnescaped(nil, []byte(name[1:len(name)-1])))
	}
	return name
}

// object is the raw, json or pretty format with a field list. It writes an object of the
// fields that are present, in the requested order and under the requested names.
type object struct {
	opts   *Options
	style  style
	fields filter.Fields
	keys   [][]byte // the text `"name":` for each field
	buf    []byte
	shaped []byte
}

func newObject(o *Options, fields []string, style style) (*object, error) {
	f := &object{opts: o, style: style}
	seen := map[string]bool{}
	for _, text := range fields {
		name := ColumnName(text)
		if seen[name] {
			continue // JSON parsers disagree about duplicate keys
		}
		seen[name] = true
		if _, err := f.fields.AddPrinted(text); err != nil {
			return nil, err
		}
		f.keys = append(f.keys, append(jsonl.AppendQuoted(nil, name), ':'))
	}
	return f, nil
}

func (f *object) append(dst []byte, rec *Record) ([]byte, error) {
	values, err := rec.find(&f.fields)
	if err != nil {
		return dst, err
	}
	f.buf = append(f.buf[:0], '{')
	for i, raw := range values {
		if raw == nil {
			continue
		}
		if len(f.buf) > 1 {
			f.buf = append(f.buf, ',')
		}
		f.buf = append(append(f.buf, f.keys[i]...), raw...)
	}
	f.buf = append(f.buf, '}')
	if f.style == indented {
		f.shaped, err = jsonl.Indent(f.shaped[:0], f.buf, indent)
		if err != nil {
			return dst, err
		}
	} else {
		f.shaped = jsonl.AppendCompact(f.shaped[:0], f.buf)
	}
	return f.opts.appendJSON(dst, f.opts.readable(f.style, f.shaped)), nil
}
