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
	"example.com/jlq/topic"
)

const (
	wrapTime      = "2006-01-02T15:04:05.000000Z"
	wrapEnd       = `"}`
	wrapPartial   = `","partial":true}`
	longestEscape = len(`\u0000`)
)

// splitKey keeps the records of a split line in one partition of a topic, and so in order.
var splitKey = []byte("partial")

// Wrapper stores lines of text in records.
type Wrapper struct {
	start []byte
	room  int // for the escaped text of one record
}

// NewWrapper returns a Wrapper whose records have the current time, and up to limit bytes.
func NewWrapper(limit int) Wrapper {
	start := []byte(`{"time":"` + time.Now().UTC().Format(wrapTime) + `","msg":"`)
	return Wrapper{start, limit - len(start) - len(wrapPartial)}
}

// Usable reports whether a record has room for any text.
func (w Wrapper) Usable() bool { return w.room >= longestEscape }

// Next returns a record with as much of text as fits. It is marked as partial if there is a
// rest, or if text itself is only a part of its line.
func (w Wrapper) Next(text []byte, partial bool) (record, rest []byte) {
	record = make([]byte, 0, len(w.start)+min(len(text), w.room)+len(wrapPartial))
	record, rest = jsonl.AppendEscaped(append(record, w.start...), text, w.room)
	if partial || len(rest) > 0 {
		return append(record, wrapPartial...), rest
	}
	return append(record, wrapEnd...), nil
}

// Source returns a record of Next without its time, for [Batch.Sources].
func (w Wrapper) Source(record []byte) []byte {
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
		if invalid == nil && !it.cut || a.Skip != nil && errors.Is(invalid, jsonl.ErrTooLarge) || !wrapper.Usable() {
			out = append(out, it)
			continue
		}
		if kind := jsonl.SuggestInput(invalid); kind != "" && a.Input == frame.Auto && !slices.Contains(a.suggested, kind) {
			a.suggested = append(a.suggested, kind)
			notice(opts, "%s: storing the line as text (%s); --input %s reads such lines as JSON", location(name, it.line, false), jsonl.Cause(invalid), kind)
		}
		text := it.data
		if len(a.splitRune) > 0 {
			text, a.splitRune = append(a.splitRune, text...), nil
		}
		if !it.more {
			text = bytes.TrimSuffix(text, []byte("\r"))
		} else if n := incompleteRune(text); n > 0 {
			text, a.splitRune = text[:len(text)-n], bytes.Clone(text[len(text)-n:])
		}
		for more := true; more; it.continued = true {
			part := item{raw: it.raw, line: it.line, continued: it.continued, wrapped: true}
			part.data, text = wrapper.Next(text, it.more || it.cut)
			more = len(text) > 0
			part.more = more || it.more
			out = append(out, part)
		}
	}
	a.wrapped = out
	return out
}

// idsOfLines reduces a.batch.IDs, which belong to items, to one ID for each line, and counts the
// wrapped lines. A partition stores a prefix of its batch, so a line whose last record is
// stored is complete.
func (a *Appender) idsOfLines(items []item) []topic.ID {
	ids := a.batch.IDs[:0]
	for i, id := range a.batch.IDs {
		it := &items[i]
		if it.more {
			continue
		}
		if ids = append(ids, id); it.wrapped && id != NotStored {
			if a.Result.Wrapped++; it.continued {
				a.Result.Split++
			}
		}
	}
	return ids
}

// incompleteRune returns the length of the unfinished UTF-8 sequence at the end of text.
func incompleteRune(text []byte) int {
	for n := 1; n < utf8.UTFMax && n <= len(text); n++ {
		if end := text[len(text)-n:]; utf8.RuneStart(end[0]) && !utf8.FullRune(end) {
			return n
		}
	}
	return 0
}
