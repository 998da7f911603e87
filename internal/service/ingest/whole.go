package ingest

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

// AppendWhole stores the JSON lines of data as one batch. Unlike [Appender.Append], it
// stores nothing if a line is invalid, and returns an [*InvalidError] for the first such
// line. It ignores a leading byte order mark and blank lines at the end. Input, Compact,
// Skip and Rejects do not apply.
func (a *Appender) AppendWhole(name string, data []byte) error {
	items := a.splitWhole(name, data)
	stored, err := a.write(items)
	if err != nil && stored == 0 {
		if invalid := a.CheckWhole(name, data); invalid != nil {
			return invalid
		}
	}
	return a.acknowledge(items, stored, err)
}

// CheckWhole returns the [*InvalidError] that AppendWhole would, or nil. It needs no
// destination.
func (a *Appender) CheckWhole(name string, data []byte) error {
	for _, it := range a.splitWhole(name, data) {
		if err := a.check(it.data); err != nil {
			return &InvalidError{Input: name, Line: it.line, Raw: it.data, Err: err}
		}
	}
	return nil
}

func (a *Appender) splitWhole(name string, data []byte) []item {
	items := make([]item, 0, bytes.Count(data, newline)+1)
	for line := range bytes.Lines(jsonl.SkipBOM(data)) {
		items = append(items, item{data: bytes.TrimSuffix(line, newline), line: len(items) + 1})
	}
	for len(items) > 0 && isBlank(items[len(items)-1].data) {
		items = items[:len(items)-1]
	}
	if a.WrapText {
		return a.wrapText(name, items)
	}
	return items
}
