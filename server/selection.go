package server

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// selection is the query that the common parameters describe.
type selection struct {
	query.Query
	now   time.Time // in the request's zone
	notes notes
}

// notes collects the events of a query for its response.
type notes struct {
	Skipped  uint64   `json:"skipped,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

func (n *notes) add(e query.Event) {
	const maxWarnings = 10
	if e.Kind >= query.Damaged && e.Kind <= query.Invalid {
		n.Skipped += e.Records
	}
	if e.Err != nil && len(n.Warnings) < maxWarnings && !slices.Contains(n.Warnings, eventText(e)) {
		n.Warnings = append(n.Warnings, eventText(e))
	}
}

// eventText describes an event that has an error.
func eventText(e query.Event) string {
	text := e.Err.Error()
	if doubt, ok := errors.AsType[*frame.AmbiguousError](e.Err); ok {
		advice := "pass input=%s to the count, fields or records route to read the records in it, or input=lines to silence this warning"
		if doubt.Stored || doubt.Maybe == frame.Prefixed {
			advice = "pipe the records into a jlq command with --input %s"
		}
		text = fmt.Sprintf("%s: %s; "+advice, doubt.Path, cmp.Or(doubt.Reason, "the records may be inside the lines"), doubt.Maybe)
	}
	if e.Kind == query.Warning || e.Kind == query.Trimmed || e.ID.Offset == reader.UnknownOffset {
		dir, _ := filepath.Split(e.Path) // it means nothing to a client
		return strings.TrimPrefix(text, dir)
	}
	return fmt.Sprintf("skipped %s at %v: %v", ui.Records(e.Records), e.ID, e.Err)
}

// timeSearch parses the parameters that determine how a time is read and found.
func (p *params) timeSearch() (now time.Time, search reader.TimeRange) {
	now = time.Now().In(parsed(p, "zone", time.UTC, grammar.Zone))
	field := p.field("time_field")
	field = parsed(p, "time_layout", field, func(layout string) (string, error) { return reader.TimeField(field, layout) })
	return now, reader.TimeRange{Field: field, Scan: p.flag("scan")}
}

func (p *params) offsets(name string, now time.Time) query.Range {
	all := query.Range{From: query.Bound{Kind: query.AtStart}, To: query.Bound{Kind: query.AtEnd}, Single: true}
	return parsed(p, name, all, func(text string) (query.Range, error) { return query.ParseRange(text, now) })
}

// selection parses the parameters that select records.
func (p *params) selection() *selection {
	q := &selection{}
	q.Notify, p.selected = q.notes.add, q
	q.now, q.Times = p.timeSearch()
	q.Range = p.offsets("offset", q.now)

	parseTime := func(text string) (time.Time, error) { return grammar.Time(text, q.now) }
	q.Times.Since, q.Times.Until = parsed(p, "since", time.Time{}, parseTime), parsed(p, "until", time.Time{}, parseTime)
	if !q.Times.Until.IsZero() && q.Times.Until.Before(q.Times.Since) {
		p.reject("until", errors.New("the time is before since"))
	}

	var err error
	if where := (grammar.Where{Exprs: p.texts("where"), Level: parsed(p, "level", 0, jsonl.ParseLevel)}); where.Given() {
		q.Filter, err = where.Compile(q.now)
		p.reject("where", err)
	}
	if pattern, opts := p.text("grep"), (query.GrepOptions{Fixed: p.flag("fixed"), IgnoreCase: p.flag("ignore_case")}); pattern != "" {
		q.Grep, err = query.CompileGrep([]string{pattern}, &opts)
		p.reject("grep", err)
	}
	q.MaxBytes = maxGroupBytes
	p.param("related", func(text string) error {
		fields, err := recordfmt.SplitFields(text)
		switch {
		case len(fields) != 1:
			return cmp.Or(err, errors.New("expected one field, such as trace_id"))
		case q.Filter == nil && q.Grep == nil:
			return errors.New("the parameter requires where, level or grep")
		}
		q.Related = fields[0]
		return nil
	})
	if q.OnBad = query.Fail; p.choice("on_bad", "fail", "skip") == "skip" {
		q.OnBad = query.Skip
	}
	return q
}

// order parses the parameters that order records.
func (p *params) order(q *selection) {
	if q.Reverse = p.flag("reverse"); p.choice("order", "time", "partition") == "partition" {
		q.Order = query.ByPartition
	}
	q.Sort = parsed(p, "sort", nil, query.ParseSort)
}

// openInput is like openRange, but returns the records that the parameter input finds in a file.
func (c *call) openInput(r query.Range) (name string, _ *query.Source, _ error) {
	framing := query.Framing(c.choice("input", "auto", "lines", "array", "docker", "journald", "otlp", "logfmt"))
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
	source, err := query.Open(cmp.Or(l.copy, l.loc.Path()), &query.Options{Logger: c.server.catalog.opts.Logger, Framing: framing})
	if err == nil {
		c.onReturn(func() { _ = source.Close() }) // it was only read
	}
	return l.name, source, err
}

// openRange is like openLog, and also checks that a record ID in r belongs to that log.
func (c *call) openRange(r query.Range) (*openLog, error) {
	l, err := c.openLog()
	if err == nil && c.selected != nil {
		c.selected.notes.Warnings = slices.Clone(l.set.warnings)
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
