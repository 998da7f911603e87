package server

import (
	"fmt"
	"hash/crc32"
	"math"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/query"
)

// entry is a record with its identity and what the console shows of it.
type entry struct {
	ID        string    `json:"id"`
	Partition int       `json:"partition"`
	Offset    uint64    `json:"offset"`
	Time      time.Time `json:"time,omitzero"`
	Level     string    `json:"level,omitempty"`
	Message   string    `json:"message,omitempty"`
	Size      int       `json:"size"`
	Checksum  string    `json:"checksum"`
	Data      string    `json:"data"`
	Truncated bool      `json:"truncated,omitempty"`
	Suspect   bool      `json:"suspect,omitempty"` // the record is in a block that does not match its checksum, so it may be wrong
	Erased    bool      `json:"erased,omitempty"`  // the record was erased, so Data is blank
	Columns   []cell    `json:"columns,omitempty"` // one for each parameter column
	Summary   string    `json:"summary,omitempty"`
	Nested    bool      `json:"nested,omitempty"` // Summary shows the record better than its fields do
}

func (p *params) truncate() int { return int(p.number("truncate", math.MaxInt32, 0, math.MaxInt32)) }

func newEntry(rec *query.Record, timeField jsonl.TimeField, truncate int) entry {
	detected := jsonl.Detect(rec.Data)
	var message []byte
	if detected.Message != nil {
		message, _ = jsonl.AppendMessage(nil, detected.Message)
	}
	e := entry{
		ID: rec.ID.String(), Partition: rec.ID.Partition, Offset: rec.ID.Offset, Size: len(rec.Data),
		Message: string(prefix(message, truncate)), Data: string(prefix(rec.Data, truncate)), Truncated: len(rec.Data) > truncate,
	}
	e.Checksum = fmt.Sprintf("%08x", crc32.ChecksumIEEE(rec.Data))
	at, raw := jsonl.FindTime(rec.Data, timeField)
	if origin := (*jsonl.Origin)(&rec.Origin); raw != nil {
		at = origin.Rezone(at, raw, timeField)
	} else if jsonl.IsDefaultField(timeField) && !origin.Time.IsZero() {
		at = origin.Time
	}
	if year := at.Year(); year >= 0 && year <= 9999 { // the range of RFC 3339
		e.Time = at
	}
	if detected.Level != 0 {
		e.Level = query.Level(detected.Level).String()
	}
	return e
}

// textBytes returns the length of the parts of e that depend on the size of its record.
func (e *entry) textBytes() int {
	n := len(e.Data) + len(e.Message) + len(e.Summary)
	for _, c := range e.Columns {
		for _, value := range c.Values {
			n += len(value)
		}
	}
	return n
}

// prefix returns at most n bytes of text, without splitting a character.
func prefix[T string | []byte](text T, n int) T {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}

// summaries describes the summaries that a request asks for. The zero value asks for none.
type summaries struct {
	width int // in columns of a terminal
	find  recordfmt.Finder
}

// summaries parses the parameter summary. If q searches for text, a summary shows the match.
func (p *params) summaries(q *selection) summaries {
	const minWidth, maxWidth = 24, 1000
	s := summaries{width: int(p.number("summary", 0, minWidth, maxWidth))}
	if q.Grep != nil {
		s.find = q.Grep.Find
	}
	return s
}

// addTo gives an entry the summary of its whole record.
func (s summaries) addTo(e *entry, record []byte) {
	if s.width > 0 {
		e.Summary = string(new(recordfmt.Summarizer).AppendLine(nil, record, s.width, s.find))
		e.Nested = e.Level == "" && paging.NeedsSummary(record) // A level decides this without another pass over the record.
	}
}

// These limits bound the columns of an entry, whatever the size of its record.
const (
	maxColumns    = 100
	maxCellValues = 100
	maxCellBytes  = 4 << 10
)

// cell holds the values of one field in a record, each as JSON. A field has several values only if its name contains [].
type cell struct {
	Values    []string `json:"values"`
	Truncated bool     `json:"truncated,omitempty"` // the last value is cut, or further values are left out
}

// column finds the values of one field. It is not safe for concurrent use.
type column struct{ field *filter.Elements }

// columns parses the parameter column, which can be repeated.
func (p *params) columns() (columns []column) {
	names := p.texts("column")
	if len(names) > maxColumns {
		p.reject("column", fmt.Errorf("the parameter is given %d times; the limit is %d", len(names), maxColumns))
		return nil
	}
	for _, name := range names {
		field, err := filter.NewElements([]string{name})
		p.reject("column", err)
		columns = append(columns, column{field})
	}
	return columns
}

// cellOf returns the values of the field in a whole record. A line that is not JSON has none.
func (c column) cellOf(rec *query.Record) cell {
	result := cell{Values: []string{}}
	c.field.Origin = jsonl.Origin(rec.Origin)
	found, err := c.field.Find(rec.Data, false)
	if err != nil {
		return result
	}
	room := maxCellBytes
	add := func(depth int) {
		if depth != c.field.Depths[0] || found[0] == nil || result.Truncated {
			return
		}
		if len(result.Values) == maxCellValues {
			result.Truncated = true
			return
		}
		value := prefix(found[0], room)
		if len(value) > 0 {
			result.Values = append(result.Values, string(value))
		}
		room -= len(value)
		result.Truncated = len(value) < len(found[0])
	}
	add(0)
	c.field.Walk(add)
	return result
}
