package ingest

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

const (
	wrapTime      = "2006-01-02T15:04:05.000000Z"
	wrapEnd       = `"}`
	wrapPartial   = `","partial":true}`
	longestEscape = len(`\u0000`)
)

// splitKey is the routing key of all records that hold parts of a split line. It keeps them in one
// partition of a topic, and so in order.
var splitKey = []byte("partial")

// Wrapper stores lines of text in records.
type Wrapper struct {
	start []byte // the start of each record, up to the opening quote of its text
	room  int    // the most bytes of escaped text that fit in one record
}

// NewWrapper returns a Wrapper whose records have the current time, and up to limit bytes.
func NewWrapper(limit int) Wrapper {
	start := []byte(`{"time":"` + time.Now().UTC().Format(wrapTime) + `","msg":"`)
	return Wrapper{start, limit - len(start) - len(wrapPartial)}
}

// Usable reports whether a record has room for any text.
func (w Wrapper) Usable() bool { return w.room >= longestEscape }

// Next returns a record with as much of text as fits, and the rest of text. The record has
// "partial":true if there is a rest, or if partial says that text is itself only a part of its line.
func (w Wrapper) Next(text []byte, partial bool) (record, rest []byte) {
	record = make([]byte, 0, len(w.start)+min(len(text), w.room)+len(wrapPartial))
	record, rest = jsonl.AppendEscaped(append(record, w.start...), text, w.room)
	if partial || len(rest) > 0 {
		return append(record, wrapPartial...), rest
	}
	return append(record, wrapEnd...), nil
}

// Source returns a record that Next made, without its time, for [Batch.Sources].
func (Wrapper) Source(record []byte) []byte {
	return slices.Concat(record[:1], record[len(`{"time":"`+wrapTime+`",`):])
}

// wrapText replaces the items that are not JSON by records that hold their text. The result
// is valid until the next call.
func (a *Appender) wrapText(name string, items []item) []item {
	opts, limit := &a.To.opts.Log, a.To.loc.MaxBytes()
	if opts.MaxRecordBytes >= 0 {
		limit = min(limit, cmp.Or(opts.MaxRecordBytes, jsonl.DefaultMaxBytes))
	}
	wrapper := NewWrapper(limit)

	out := a.wrapped[:0]
	for _, it := range items {
		invalid := it.err
		if invalid == nil {
			invalid = jsonl.CheckStrict(it.data, limit)
		}
		if it.blank || invalid == nil && !it.cut || a.Skip != nil && errors.Is(invalid, jsonl.ErrTooLarge) || !wrapper.Usable() {
			out = append(out, it)
			continue
		}
		if kind := jsonl.SuggestInput(invalid); kind != "" && a.Input == frame.Auto && !slices.Contains(a.suggested, kind) {
			a.suggested = append(a.suggested, kind)
			notice(opts, "%s: storing the line as text (%s); --input %s reads such lines as JSON", location(name, it.line, false), jsonl.Cause(invalid), kind)
		}
		text := it.data
		if it.continued {
			a.unwrapped = append(a.unwrapped, text...)
			text = a.unwrapped
		}
		if !it.more {
			text = bytes.TrimSuffix(text, []byte("\r"))
		}
		// While more of the line follows, a record is made only once the text overfills it, so that
		// the splits do not depend on the sizes of reads.
		for more := true; more && (!it.more || len(text)-utf8.UTFMax > wrapper.room); it.continued = true {
			part := item{raw: it.raw, line: it.line, continued: it.continued, wrapped: true}
			part.data, text = wrapper.Next(text, it.cut)
			more = len(text) > 0
			part.more = more
			out = append(out, part)
		}
		a.unwrapped = append(a.unwrapped[:0], text...)
	}
	a.wrapped = out
	return out
}
