package recordfmt

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// template is an output format of literal text and tokens such as %o or %{field}.
type template struct {
	opts   *Options
	parts  []part
	fields filter.Fields
	looks  bool // some token names a field, so each record must be parsed
	cell   []byte
}

// part is a piece of a template: a token, or literal text.
type part struct {
	token byte // the character after %, or 0 for text
	text  string
	field int // for %{field}, the index of the field among those of the template
}

func (t *template) uses(token byte) bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return p.token == token })
}

func (t *template) append(dst []byte, rec *Record) ([]byte, error) {
	var values [][]byte
	if t.looks {
		var err error
		if values, err = rec.find(&t.fields); err != nil {
			return dst, err
		}
	}
	for i := range t.parts {
		p := &t.parts[i]
		switch p.token {
		case 0:
			dst = append(dst, p.text...)
		case '{':
			dst = t.appendField(dst, values[p.field])
		default:
			dst = t.appendToken(dst, p.token, rec)
		}
	}
	return dst, nil
}

func (t *template) appendToken(dst []byte, token byte, rec *Record) []byte {
	switch token {
	case 'o':
		return rec.appendOffset(dst)
	case 'i':
		return rec.appendID(dst)
	case 'p':
		return strconv.AppendInt(dst, int64(rec.Partition), 10)
	case 't':
		if at, ok := rec.Origin.TimeOf(rec.json(), t.opts.TimeField); ok {
			return at.In(t.opts.Zone).AppendFormat(dst, time.RFC3339Nano)
		}
		return dst
	case 'b':
		if rec.Position < 0 {
			return append(dst, '?')
		}
		return strconv.AppendInt(dst, rec.Position, 10)
	case 'S':
		return strconv.AppendInt(dst, int64(len(rec.Data)), 10)
	}
	return t.opts.appendShown(dst, rec.Data)
}

// appendField appends a string unescaped, and any other value as compact JSON.
func (t *template) appendField(dst, raw []byte) []byte {
	switch {
	case len(raw) == 0:
		return dst
	case raw[0] == '{' || raw[0] == '[':
		t.cell = jsonl.AppendCompact(t.cell[:0], raw)
		raw = t.cell
	case raw[0] == '"' && len(raw) > 1:
		raw = raw[1 : len(raw)-1]
		if bytes.IndexByte(raw, '\\') >= 0 {
			t.cell = jsonl.AppendUnescaped(t.cell[:0], raw)
			raw = t.cell
		}
	}
	return t.opts.appendShown(dst, raw)
}
