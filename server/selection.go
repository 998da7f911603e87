package server

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// selection is the query that the parameters of a request describe, such as where, since and offset.
type selection struct {
	query.Query
	now   time.Time // the time from which relative times count, in the request's time zone
	found findings
	parts *filterParts // nil unless the request has the parameter filter

	recordZone *time.Location // the zone of the records' times that have none
}

// filterParts tells a client how the parameter filter was read, so that it needs no parser to highlight the words or
// to add a condition.
type filterParts struct {
	Words      []string `json:"words"`
	Expression string   `json:"expression"` // the end of the filter; may be empty
}

// timeSearch parses the parameters that determine how a time is read and found.
func (p *params) timeSearch() (now time.Time, recordZone *time.Location, search reader.TimeRange) {
	now = time.Now().In(p.parsed("zone", time.Local, grammar.Zone))
	recordZone = p.parsed("record_zone", now.Location(), grammar.Zone)
	field := jsonl.WithZone(jsonl.TimeField{Name: p.field("time_field")}, recordZone)
	field = p.parsed("time_layout", field, func(layout string) (jsonl.TimeField, error) { return jsonl.WithLayout(field, layout) })
	return now, recordZone, reader.TimeRange{Field: field.Name, Format: field.Format, Scan: p.flag("scan")}
}

// timeField returns the field from which the selection takes the time of a record.
func (s *selection) timeField() jsonl.TimeField { return timesearch.Range(s.Times).TimeField() }

// parseNow parses the time from which the relative times of a request count.
func parseNow(text string) (time.Time, error) {
	now, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return now, errors.New("expected a time with a zone, such as 2026-03-02T08:00:00Z")
	}
	return now, nil
}

func (p *params) offsets(name string, now time.Time) query.Range {
	all := query.Range{From: query.Bound{Kind: query.AtStart}, To: query.Bound{Kind: query.AtEnd}, Single: true}
	return p.parsed(name, all, func(text string) (query.Range, error) { return query.ParseRange(text, now) })
}

// selection parses the parameters that select records.
func (p *params) selection() *selection {
	q := &selection{}
	q.Notify, p.selected = q.found.add, q
	q.now, q.recordZone, q.Times = p.timeSearch()
	q.now = p.parsed("now", q.now, parseNow).In(q.now.Location())
	q.Range = p.offsets("offset", q.now)

	parseTime := func(text string) (time.Time, error) { return grammar.Time(text, q.now) }
	q.Times.Since, q.Times.Until = p.parsed("since", time.Time{}, parseTime), p.parsed("until", time.Time{}, parseTime)
	p.reject("until", grammar.CheckEnds(q.now, p.values.Get("since"), p.values.Get("until"), p.values.Get("offset")))
	if !q.Times.Until.IsZero() && q.Times.Until.Before(q.Times.Since) {
		p.reject("until", errors.New("the time is before since"))
	}
	private.Of(&q.Query).SelectByTime()

	var err error
	where := grammar.Where{Exprs: p.texts("where"), Level: p.parsed("level", 0, jsonl.ParseLevel)}
	short := p.parsed("filter", grammar.Short{}, func(text string) (grammar.Short, error) { return grammar.ParseFilter(text, true, q.now) })
	if p.has("filter") {
		q.parts = &filterParts{orEmpty(short.Words), short.Expr}
	}
	if short.Remark != "" {
		q.Notify(warningEvent(notice.FilterDoubtful, "%s", short.Remark))
	}
	if condition := short.Condition(); condition != "" {
		where.Exprs = append(slices.Clip(where.Exprs), condition)
	}
	if where.Given() {
		q.Filter, err = q.compile(where)
		p.reject("where", err)
	}
	pattern := p.text("grep")
	opts := query.GrepOptions{Fixed: p.flag("fixed"), IgnoreCase: p.flag("ignore_case"), Stored: !p.flagOr("decoded", true)}
	if pattern != "" {
		q.Grep, err = query.CompileGrep([]string{pattern}, &opts)
		p.reject("grep", err)
	}
	p.reject("filter", short.AddWords(&q.Query))
	q.MaxBytes = maxGroupBytes
	q.Latest, q.Related = p.parsed("latest", "", grammar.Field), p.parsed("related", "", grammar.Field)
	if q.Related != "" && q.Filter == nil && q.Grep == nil {
		p.reject("related", errors.New("the parameter requires where, level or grep"))
	}
	q.OnBad = query.Fail
	if p.choice("on_bad", "fail", "skip") == "skip" {
		q.OnBad = query.Skip
	}
	if !p.has("on_bad") {
		private.Of(&q.Query).PassOverBlankLines()
	}
	switch {
	case p.choice("on_mismatch", "warn", "fail") == "fail":
		private.Of(&q.Query).SetOnMismatch(reader.MismatchFail)
	case p.has("on_mismatch"): // otherwise on_bad decides, as --on-bad does
		private.Of(&q.Query).SetOnMismatch(reader.MismatchWarn)
	}
	return q
}

// compile returns a filter that reads times as the rest of the selection does.
func (q *selection) compile(where grammar.Where) (*query.Filter, error) {
	f, err := where.Compile(q.now)
	if err != nil || !private.Of(f).Compiled().HasTime() {
		return f, err
	}
	compiled, err := filter.CompileForZone(where.Text(), q.now, q.recordZone)
	if err != nil {
		return nil, err
	}
	compiled.UseZoneOf(jsonl.TimeField{Name: q.Times.Field})
	private.Of(f).SetCompiled(compiled)
	return f, nil
}

// order parses the parameters that order records.
func (p *params) order(q *selection) {
	q.Reverse = p.flag("reverse")
	if p.choice("order", "time", "partition") == "partition" {
		q.Order = query.ByPartition
	}
	q.Sort = p.parsed("sort", nil, query.ParseSort)
}

// openInput is like openRange, but returns the records that the parameter input finds in a file.
func (c *call) openInput(r query.Range) (name string, _ *query.Source, _ error) {
	framing := query.Framing(c.choice("input", "auto", "lines", "array", "docker", "journald", "otlp", "logfmt", "python"))
	l, err := c.openRange(r)
	switch {
	case err != nil:
		return "", nil, err
	case framing == "auto":
		return l.name, l.source, nil
	case l.kind != inspect.KindFile:
		c.reject("input", errors.New("the parameter applies only to files, not to partitions and topics"))
		return "", nil, c.checkParams()
	}
	opts := &query.Options{Logger: c.server.catalog.opts.Logger, Framing: framing}
	if c.selected != nil {
		opts.Zone = c.selected.recordZone
	}
	source, err := query.Open(cmp.Or(l.copy, l.loc.Path()), opts)
	if err == nil {
		c.onReturn(func() { _ = source.Close() }) // it was only read
	}
	return l.name, source, err
}

// openRange is like openLog, and also checks that a record ID in r belongs to that log.
func (c *call) openRange(r query.Range) (*openLog, error) {
	l, err := c.openLog()
	if err == nil && c.selected != nil {
		err = c.selected.found.begin(l, c.selected.OnBad)
	}
	if err != nil || r.Partition == nil {
		return l, err
	}
	own := topic.ID{Partition: r.Partition.Partition}
	if l.kind == inspect.KindTopic {
		own.Topic = l.source.Topic().Meta().Name
		err = l.source.Topic().Refresh() // the partition may be new
	} else if inputs, err := l.source.Inputs(); err != nil {
		return nil, err
	} else {
		own = inputs[0].ID
	}
	if l.set.copied && r.Partition.Partition != own.Partition {
		return nil, errShifted
	} else if r.Partition.Topic != own.Topic || r.Partition.Partition != own.Partition {
		return nil, failure(http.StatusBadRequest, "the record ID belongs to another log; the IDs of %s look like %v", l.name, own)
	}
	return l, err
}
