package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const (
	maxBodyLines = 500_000
	lineOverhead = 256 // bytes of memory that a batch needs for each record
)

// stored describes the records that an append stored.
type stored struct {
	Partition  *int     `json:"partition,omitempty"`
	First      *uint64  `json:"first,omitempty"`
	Count      uint64   `json:"count"`
	Keyless    uint64   `json:"keyless,omitempty"`
	Partitions []stored `json:"partitions,omitempty"`
	Runs       []run    `json:"runs,omitempty"`          // nil if the offsets are consecutive
	Missing    []int    `json:"missing_lines,omitempty"` // of the body, from 1, if only some partitions of a topic failed
}

// run is a range of consecutive offsets.
type run struct {
	First uint64 `json:"first"`
	Count uint64 `json:"count"`
}

// newStored describes the result of an append. The IDs of one partition must be in order.
func newStored(ids []topic.ID, total *ingest.Result) *stored {
	s := &stored{Keyless: total.Keyless}
	for line := 0; line < len(ids) && total.Stored > 0; line++ {
		switch id := ids[line]; {
		case id == ingest.NotStored:
			s.Missing = append(s.Missing, line+1)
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
	if err := c.checkParams(); err != nil {
		return err
	}
	body, err := c.body(s.opts.MaxBodyBytes, &s.bodyBytes)
	if err != nil {
		return err
	}
	lines := bytes.Count(bytes.TrimSuffix(body, []byte{'\n'}), []byte{'\n'}) + 1
	if lines > maxBodyLines {
		return failure(http.StatusRequestEntityTooLarge, "the body has more than %d lines; send smaller batches", maxBodyLines)
	}
	if len(bytes.TrimSpace(jsonl.SkipBOM(body))) == 0 {
		return failure(http.StatusBadRequest, "the body is empty; send one JSON value per line")
	}
	if err := c.reserve(&s.bodyBytes, int64(lines)*lineOverhead); err != nil {
		return err
	}

	var total ingest.Result
	batch.Records = ingest.Lines(body)
	// A complete body is stored even if its client has disconnected.
	err = s.catalog.append(context.WithoutCancel(c.ctx), c.req.PathValue("log"), batch, &total)
	result := newStored(batch.IDs, &total)
	if err == nil {
		return c.reply(result)
	}
	if total.Stored > 0 || total.Unknown || errors.Is(err, store.ErrUnavailable) {
		e := classify(c.appendError(err))
		e.Stored, e.Unknown = result, total.Unknown
		return e
	}
	return c.appendError(err)
}

// appendError words an error in terms of the request's parameters and body.
func (c *call) appendError(err error) error {
	switch name := c.req.PathValue("log"); {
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
	case bytes.HasPrefix(invalid.Raw, []byte("\x1f\x8b")):
		hint = "; for gzip, send the header 'Content-Encoding: gzip'"
	case c.req.Header.Get("Content-Type") == "application/x-www-form-urlencoded" && bytes.Contains(invalid.Raw, []byte("}{")):
		hint = "; curl -d removes newlines, so use --data-binary"
	}
	e.Message = fmt.Sprintf("line %d, column %d: %s; nothing was stored%s", e.Line, e.Column, reason, hint)
	return e
}
