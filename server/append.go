package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/server/internal/protocol"
	"example.com/jlq/topic"
)

const maxBodyLines = 500_000

// stored describes the records that an append stored.
type stored struct {
	Partition  *int     `json:"partition,omitempty"`
	First      *uint64  `json:"first,omitempty"`
	Count      uint64   `json:"count"`
	Keyless    uint64   `json:"keyless,omitempty"`
	Partitions []stored `json:"partitions,omitempty"`
	Runs       []run    `json:"runs,omitempty"`          // nil if the offsets are consecutive
	Missing    []int    `json:"missing_lines,omitempty"` // of the body, from 1, if only some partitions of a topic failed

	Skipped  int      `json:"skipped,omitempty"`
	Wrapped  int      `json:"wrapped,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// run is a range of consecutive offsets.
type run struct {
	First uint64 `json:"first"`
	Count uint64 `json:"count"`
}

// newStored describes the result of an append. The IDs of one partition must be in order.
// lines has the line of each, from 0.
func newStored(ids []topic.ID, lines []int, total *ingest.Result) *stored {
	s := &stored{Keyless: total.Keyless}
	for n := 0; n < len(ids) && total.Stored > 0; n++ {
		switch id := ids[n]; {
		case id == ingest.NotStored:
			s.Missing = append(s.Missing, lines[n]+1)
		case id.Topic == "":
			s.addOffset(id.Offset)
		default:
			s.Count++
			i, found := slices.BinarySearchFunc(s.Partitions, id.Partition, func(p stored, n int) int { return *p.Partition - n })
			if !found {
				s.Partitions = slices.Insert(s.Partitions, i, stored{Partition: new(id.Partition)})
			}
			s.Partitions[i].addOffset(id.Offset)
		}
	}
	return s
}

// addOffset counts a record of one partition. On a cluster, the records of other producers
// can come between the batches of one request.
func (s *stored) addOffset(offset uint64) {
	if s.First == nil {
		s.First = new(offset)
	}
	if s.Runs == nil && offset != *s.First+s.Count {
		s.Runs = []run{{*s.First, s.Count}}
	}
	if s.Count++; s.Runs == nil {
		return
	}
	if last := &s.Runs[len(s.Runs)-1]; offset == last.First+last.Count {
		last.Count++
	} else {
		s.Runs = append(s.Runs, run{offset, 1})
	}
}

func (s *Server) appendRecords(c *call) error {
	batch := &ingest.Batch{Routing: ingest.Routing{Key: c.field("key")}}
	if expect := c.number("expect", 0, 0, math.MaxInt64); c.has("expect") {
		batch.Expect = &expect
	}
	if number := int(c.number("partition", 0, 0, topic.MaxPartitions)); c.has("partition") {
		batch.Partition = &number
	}
	if c.has("key") && batch.Key == "" {
		c.reject("key", errEmptyValue)
	}
	if c.has("key") && (c.has("partition") || c.has("expect")) {
		c.reject("key", errors.New("the parameter cannot be combined with partition or expect"))
	}
	array, skip, wrap := c.choice("input", "lines", "array") == "array", c.choice("on_bad", "fail", "skip") == "skip", c.flag("wrap_text")
	if err := c.checkParams(); err != nil {
		return err
	}
	body, err := c.body(s.opts.MaxBodyBytes, &s.bodyBytes)
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(jsonl.SkipBOM(body))) == 0 && !skip && !wrap {
		return failure(http.StatusBadRequest, "the body is empty; send one JSON value per line")
	}
	var warnings []string
	if array {
		if body, warnings, err = c.elements(body); err != nil {
			return err
		}
	}
	lines := bytes.Count(bytes.TrimSuffix(body, []byte{'\n'}), []byte{'\n'}) + 1
	if lines > maxBodyLines {
		return failure(http.StatusRequestEntityTooLarge, "the body has more than %d lines; send smaller batches", maxBodyLines)
	}
	if err := c.reserveMemory(&s.bodyBytes, lines*protocol.Overhead); err != nil {
		return err
	}

	events, wrapped := c.newEvents(), 0
	events.Records = ingest.Lines(body)
	if !c.has("input") && len(events.Records) > 0 && isBatch(events.Records[0], lines == 1) {
		warnings = append(warnings, "line 1 holds an array of records, but was stored as one record; pass input=array to store its elements, or input=lines to keep it whole")
	}
	events.Numbers = make([]int, len(events.Records))
	for i := range events.Numbers {
		events.Numbers[i] = i
	}
	if wrap {
		if wrapped, err = c.wrapText(events); err != nil {
			return err
		}
	}
	var total ingest.Result
	err = c.store(events, batch, skip, &total)
	result := newStored(batch.IDs, events.Numbers, &total)
	if err == nil {
		for _, warning := range warnings {
			s.refusals.warn(c, "stored a doubtful batch", "reason", warning)
		}
		for _, r := range events.Refused[:min(len(events.Refused), 10)] {
			warnings = append(warnings, fmt.Sprintf("skipped %s %d: %s", c.unit(), r.Number+1, r.Reason))
		}
		result.Skipped, result.Wrapped, result.Warnings = len(events.Refused), wrapped, warnings
		return c.reply(result)
	}
	if total.Stored > 0 || total.Unknown || errors.Is(err, store.ErrUnavailable) {
		e := classify(c.appendError(err))
		e.Stored, e.Unknown = result, total.Unknown
		return e
	}
	return c.appendError(err)
}

// store appends the records of events as b, and returns when they are durable. With skip, it
// moves the invalid ones to events.Refused. Otherwise one of them fails the whole batch.
func (c *call) store(events *protocol.Events, b *ingest.Batch, skip bool, total *ingest.Result) (err error) {
	s, name, maxLogs := c.server, logName(c.req), c.server.opts.MaxLogs
	if c.shipper {
		maxLogs = cmp.Or(maxLogs, defaultMaxLogs)
	}
	write := func() error {
		if b.Records = events.Records; len(b.Records) == 0 && b.Expect == nil {
			return nil
		}
		// A complete body is stored even if its client has disconnected.
		return s.catalog.append(context.WithoutCancel(c.ctx), name, b, maxLogs, total)
	}
	// The log validates a batch anyway, so valid ones are not checked twice.
	if err = write(); skip && hasType[*ingest.InvalidError](err) {
		kept := 0
		for i, record := range events.Records {
			if invalid := jsonl.CheckStrict(record, c.recordLimit()); invalid != nil {
				events.Refused = append(events.Refused, protocol.Refusal{Number: events.Numbers[i], Reason: jsonl.Cause(invalid)})
				continue
			}
			events.Records[kept], events.Numbers[kept] = record, events.Numbers[i]
			kept++
		}
		events.Records, events.Numbers = events.Records[:kept], events.Numbers[:kept]
		slices.SortStableFunc(events.Refused, func(a, b protocol.Refusal) int { return a.Number - b.Number })
		err = write()
	}
	if err == nil {
		s.refusals.events(c, events.Refused)
	}
	return err
}

// recordLimit returns the size of the largest record that the log of the request accepts.
func (c *call) recordLimit() int {
	r, _ := c.server.catalog.resolve(logName(c.req))
	return min(jsonl.DefaultMaxBytes, r.dir.MaxBytes())
}

// wrapText replaces the lines that are not JSON by records that hold their text, and counts them.
func (c *call) wrapText(events *protocol.Events) (wrapped int, err error) {
	lines, limit := events.Records, c.recordLimit()
	wrapper := ingest.NewWrapper(limit)
	events.Records, events.Numbers = nil, events.Numbers[:0]
	for n, line := range lines {
		if jsonl.CheckStrict(line, limit) == nil || !wrapper.Usable() {
			events.Records, events.Numbers = append(events.Records, line), append(events.Numbers, n)
			continue
		}
		wrapped++
		for text := bytes.TrimSuffix(line, []byte("\r")); text != nil; {
			line, text = wrapper.Next(text, false)
			if err := events.Reserve(cap(line)); err != nil {
				return 0, err
			}
			events.Records, events.Numbers = append(events.Records, line), append(events.Numbers, n)
		}
	}
	return wrapped, nil
}

// elements converts a body with JSON arrays to a line for each element.
func (c *call) elements(body []byte) (lines []byte, warnings []string, err error) {
	if err := c.reserveMemory(&c.server.bodyBytes, 2*len(body)); err != nil { // the reader has buffers too
		return nil, nil, err
	}
	r := frame.NewReader(bytes.NewReader(body), frame.Options{Kind: frame.Array, Stored: true})
	out := bytes.NewBuffer(make([]byte, 0, len(body)+bytes.MinRead))
	if _, err := out.ReadFrom(r); err != nil {
		return nil, nil, failure(http.StatusBadRequest, "%v; nothing was stored", err)
	}
	if omitted := r.Format().Omitted; omitted != "" {
		warnings = append(warnings, "the body has other arrays, which were not stored:"+omitted)
	}
	return out.Bytes(), warnings, nil
}

// isBatch reports whether a line looks like several records. alone means that it is the whole body.
func isBatch(line []byte, alone bool) bool {
	rest, isArray := bytes.CutPrefix(bytes.TrimSpace(line), []byte("["))
	return isArray && bytes.HasPrefix(bytes.TrimSpace(rest), []byte("{")) || alone && frame.ListKey(line, true) != ""
}

// unit names the parts of the body that become records.
func (c *call) unit() string {
	if c.values.Get("input") == "array" {
		return "element"
	}
	return "line"
}

// appendError words an error in terms of the request's parameters and body.
func (c *call) appendError(err error) error {
	switch name := logName(c.req); {
	case errors.Is(err, ingest.ErrNeedsTopic):
		return failure(http.StatusBadRequest, "key and partition require a topic, and %s is not one", name)
	case errors.Is(err, ingest.ErrNeedsPartition):
		return failure(http.StatusBadRequest, "%s is a topic, so expect requires partition", name)
	case errors.Is(err, partition.ErrNoKey) && !c.server.catalog.dir.Can(store.Signing): // a signing key would not help
		return failure(http.StatusConflict, "%v", err)
	}
	invalid, ok := errors.AsType[*ingest.InvalidError](err)
	if !ok {
		return err
	}
	e := &apiError{status: http.StatusBadRequest, Line: invalid.Line, Column: 1}
	reason, hint := invalid.Err.Error(), ""
	if syntax, ok := errors.AsType[*partition.SyntaxError](err); ok {
		reason, e.Column = syntax.Reason, ui.Locate(invalid.Raw, syntax.Position).Column
	}
	switch {
	case errors.Is(err, partition.ErrTooLarge):
		e.status = http.StatusRequestEntityTooLarge
	case e.Line > 1:
		hint = "; pass on_bad=skip or wrap_text=true to store the rest"
	case string(bytes.TrimSpace(invalid.Raw)) == "[":
		hint = "; for a JSON array, pass input=array"
	case bytes.HasPrefix(invalid.Raw, []byte("\x28\xb5\x2f\xfd")):
		hint = "; for zstd, send the header 'Content-Encoding: zstd'"
	case bytes.HasPrefix(invalid.Raw, []byte("\x1f\x8b")):
		hint = "; for gzip, send the header 'Content-Encoding: gzip'"
	case c.req.Header.Get("Content-Type") == "application/x-www-form-urlencoded" && bytes.Contains(invalid.Raw, []byte("}{")):
		hint = "; curl -d removes newlines, so use --data-binary"
	}
	e.Message = fmt.Sprintf("%s %d, column %d: %s; nothing was stored%s", c.unit(), e.Line, e.Column, reason, hint)
	return e
}
