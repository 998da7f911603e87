package server

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
)

// A count gets a tenth of the groups that the command line allows, because many run at once.
const (
	maxGroups     = 100_000
	maxGroupBytes = 32 << 20
)

func (s *Server) count(c *call) error {
	q := c.selection()
	g := &query.Grouping{
		By:       c.parsed("by", nil, recordfmt.SplitElementFields),
		Every:    c.duration("every", 0, time.Nanosecond, 100*365*24*time.Hour),
		Top:      int(c.number("top", 0, 0, maxGroups)),
		Stats:    c.text("stats"),
		Distinct: c.text("distinct"),
		Share:    c.parsed("share", nil, func(text string) (*query.Filter, error) { return q.compile(grammar.Where{Exprs: []string{text}}) }),
		Zone:     q.now.Location(), MaxGroups: maxGroups, MaxBytes: maxGroupBytes,
	}
	c.param("sample", func(text string) error {
		fraction, err := strconv.ParseFloat(text, 64)
		if err != nil || !(fraction >= 0 && fraction <= 1) {
			return errors.New("expected a fraction from 0 to 1")
		}
		if fraction < 1 { // a scan is much faster than drawing every record
			q.Take, q.Order = query.Fraction(fraction, 1), query.ByPartition // a fixed seed keeps a chart steady
		}
		return nil
	})
	if g.Top > 0 && g.By == nil && g.Every == 0 {
		c.reject("top", errors.New("the parameter requires by or every"))
	}
	c.reject("by", checkGrouping(&query.Grouping{By: g.By}))
	c.reject("stats", checkGrouping(&query.Grouping{By: g.By, Every: g.Every, Stats: g.Stats}))
	c.reject("distinct", checkGrouping(g))
	source, err := c.openBefore(q, c.parsed("before", nil, parseCursor))
	if err != nil {
		return err
	}

	reply := struct {
		Count    uint64            `json:"count"`
		Elements uint64            `json:"elements,omitempty"`
		Columns  []string          `json:"columns,omitzero"`
		Groups   []json.RawMessage `json:"groups,omitzero"`
		Omitted  int               `json:"omitted,omitempty"`
		Filter   *filterParts      `json:"filter,omitempty"`
		notes
	}{Filter: q.parts}
	if g.By == nil && g.Every == 0 && g.Stats == "" && g.Distinct == "" && g.Share == nil {
		reply.Count, err = source.Count(c.ctx, &q.Query)
		if err != nil {
			return err
		}
		reply.notes = q.found.notes()
		return c.reply(reply)
	}
	private.Of(&q.Query).SetCache(&s.counts)
	counts, err := source.CountBy(c.ctx, &q.Query, g)
	if err != nil {
		return err
	}
	reply.Count, reply.Columns, reply.Omitted, reply.Groups = counts.Records, counts.Columns, counts.Omitted, []json.RawMessage{}
	reply.Elements = counts.Elements
	for i := range counts.Groups {
		reply.Groups = append(reply.Groups, counts.AppendJSON(nil, i))
	}
	reply.notes = q.found.notes()
	return c.reply(reply)
}

// openBefore opens the records to count. If before is not nil, it limits q to those that precede this cursor. A partition
// that the cursor lacks was added later, so none of its records count.
func (c *call) openBefore(q *selection, before position.Set) (*query.Source, error) {
	if before == nil {
		_, source, err := c.openInput(q.Range)
		return source, err
	}
	c.param("input", func(string) error { return errors.New("the parameter cannot be combined with before") })
	l, err := c.openRange(q.Range)
	if err != nil {
		return nil, err
	}
	q.Spans, err = l.source.Spans(c.ctx, &q.Query)
	if err != nil {
		return nil, err
	}
	if _, err := l.carried(before, q.Spans); err != nil {
		return nil, err
	}
	issued := position.Set{}
	for n, span := range q.Spans {
		span.To = max(span.From, min(span.To, before[n].Offset))
		q.Spans[n] = span
		if isIssued(before[n]) {
			issued[n] = before[n]
		}
	}
	return l.source, c.confirm(l, issued)
}

// checkGrouping counts no records, which separates a fault of the request from one of the log.
func checkGrouping(g *query.Grouping) error {
	_, err := query.Union().CountBy(context.Background(), nil, g)
	return err
}

func (s *Server) fields(c *call) (err error) {
	q := c.selection()
	q.Take = query.Last(c.number("limit", 2000, 0, 100_000))
	name, source, err := c.openInput(q.Range)
	if err != nil {
		return err
	}
	if q.Filter == nil { // a filter validates the records, which a profile requires
		q.Filter, err = query.CompileFilter("true", q.now)
		if err != nil {
			return err
		}
	}
	fields, _, err := query.Aggregate(c.ctx, source, &q.Query, func() *fieldstats.Profile { return fieldstats.New(fieldstats.MaxPaths) })
	if err != nil {
		return err
	}
	report := render.NewFieldsReport(name, fields)
	found := q.found.notes()
	report.Invalid = found.Skipped
	return c.reply(struct {
		*render.FieldsReport
		notes
	}{report, found})
}
