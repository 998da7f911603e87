package server

import (
	"errors"
	"maps"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/service/grammar"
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
	Data      string    `json:"data"`
	Truncated bool      `json:"truncated,omitempty"`
}

func (p *params) truncate() int { return int(p.number("truncate", math.MaxInt32, 0, math.MaxInt32)) }

func newEntry(rec *query.Record, timeField string, truncate int) entry {
	detected := query.Detect(rec.Data, timeField)
	e := entry{
		ID: rec.ID.String(), Partition: rec.ID.Partition, Offset: rec.ID.Offset, Size: len(rec.Data),
		Message: strings.Clone(prefix(detected.Message, truncate)), Data: string(prefix(rec.Data, truncate)), Truncated: len(rec.Data) > truncate,
	}
	if year := detected.Time.Year(); year >= 0 && year <= 9999 { // the range of RFC 3339
		e.Time = detected.Time
	}
	if detected.Level != 0 {
		e.Level = detected.Level.String()
	}
	return e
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

var errPageFull = errors.New("the page is full")

// readPage returns records from a cursor, and the cursors on both sides of them.
func (s *Server) readPage(c *call) error {
	q := c.selection()
	c.order(q)
	limit, truncate := c.number("limit", 100, 0, 10_000), c.truncate()
	var at cursor
	var atTime *query.Query
	c.param("cursor", func(text string) (err error) {
		if !strings.HasPrefix(text, "@") {
			at, err = parseCursor(text)
			return err
		}
		atTime = &query.Query{Times: q.Times, Notify: q.Notify, Range: query.Range{From: query.Bound{Kind: query.AtTime}, Partition: q.Range.Partition}}
		atTime.Range.From.Time, err = grammar.Time(text, q.now)
		return err
	})
	l, err := c.openRange(q.Range)
	if err != nil {
		return err
	}
	if atTime != nil {
		spans, err := l.source.Spans(c.ctx, atTime)
		if err != nil {
			return err
		}
		at = cursor{}
		for n, span := range spans {
			at[n] = span.From
		}
	}

	if q.Spans, err = l.source.Spans(c.ctx, &q.Query); err != nil {
		return err
	}
	start, err := at.carried(l, q.Spans)
	if err != nil {
		return err
	}
	finish := maps.Clone(start) // where a page that exhausts the range ends
	for n, span := range q.Spans {
		from := q.Range.From
		wanted, named := at[n]
		if from.Kind == query.AtOffset {
			wanted, named = max(wanted, from.N), true
		}
		if named && wanted < span.From && !q.Reverse && (from.Kind == query.AtStart || from.Kind == query.AtOffset) {
			q.Notify(query.Event{Kind: query.Trimmed, Err: trimmedError(n, wanted, span.From)})
		}
		// A partition that is not in the cursor was added later, so it counts as offset 0.
		offset := min(max(at[n], span.From), span.To)
		if at == nil && q.Reverse {
			offset = span.To
		}
		if start[n] = offset; q.Reverse {
			span.To, finish[n] = offset, span.From
		} else {
			span.From, finish[n] = offset, span.To
		}
		q.Spans[n] = span
	}

	records, end, size := []entry{}, maps.Clone(start), 0
	q.Take = query.First(limit)
	_, err = l.source.Run(c.ctx, &q.Query, func(rec *query.Record) error {
		e := newEntry(rec, q.Times.Field, truncate)
		records = append(records, e)
		if end[e.Partition] = e.Offset; !q.Reverse {
			end[e.Partition]++
		}
		if size += len(e.Data) + len(e.Message); size >= maxReplyBytes {
			return errPageFull
		}
		return nil
	})
	if err != nil && err != errPageFull {
		return err
	}
	if err == nil && uint64(len(records)) < limit {
		maps.Copy(end, finish)
	}
	return c.reply(struct {
		Records []entry `json:"records"`
		Start   string  `json:"start"`
		End     string  `json:"end"`
		More    bool    `json:"more"`
		notes
	}{records, start.String(), end.String(), !maps.Equal(end, finish), q.notes})
}
