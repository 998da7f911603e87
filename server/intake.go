package server

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/server/internal/protocol"
)

// logName returns the name of the log that an append is for.
func logName(req *http.Request) string { return cmp.Or(req.PathValue("log"), inbox) }

// newEvents limits the records of a request, which can be far larger than its body, because
// each repeats the attributes that they share.
func (c *call) newEvents() *protocol.Events {
	var used int64
	limit := c.server.bodyBytes.limit / 2
	return &protocol.Events{Received: time.Now().UTC(), MaxBytes: c.server.opts.MaxBodyBytes, Reserve: func(n int) error {
		used += int64(n)
		if used > limit {
			return failure(http.StatusRequestEntityTooLarge, "the records of the request need more than %s of memory; send smaller batches", human.Size(limit))
		}
		return c.reserveMemory(&c.server.bodyBytes, n)
	}}
}

// store appends the records of events as b, and returns when they are durable. With skip, it
// moves the invalid ones to events.Refused. Otherwise one of them fails the whole batch.
func (c *call) store(events *protocol.Events, b *ingest.Batch, skip bool, total *ingest.Result) (err error) {
	s, name, maxLogs := c.server, logName(c.req), c.server.opts.MaxLogs
	if c.shipper {
		maxLogs = cmp.Or(maxLogs, defaultMaxLogs)
	}
	write := func() error {
		b.Records = events.Records
		if len(b.Records) == 0 && b.Expect == nil {
			return nil
		}
		b.KeepTogether(events.Numbers)
		// A complete body is stored even if its client has disconnected.
		return s.catalog.append(context.WithoutCancel(c.ctx), name, b, maxLogs, total)
	}
	// The log validates a batch anyway, so valid ones are not checked twice.
	if err = write(); skip && hasType[*ingest.InvalidError](err) {
		kept := 0
		for i, record := range events.Records {
			if invalid := jsonl.CheckStrict(record, c.recordLimit()); invalid != nil {
				events.Refused = append(events.Refused, protocol.Refusal{Number: events.Numbers[i], Reason: cmp.Or(jsonl.Cause(invalid), invalid.Error())})
				continue
			}
			events.Records[kept], events.Numbers[kept] = record, events.Numbers[i]
			kept++
		}
		events.Records, events.Numbers = events.Records[:kept], events.Numbers[:kept]
		slices.SortStableFunc(events.Refused, func(a, b protocol.Refusal) int { return a.Number - b.Number })
		err = write()
	}
	if err != nil {
		return err
	}
	if total.Repeated > 0 && total.Repeated == total.Stored {
		c.Header().Set("Idempotent-Replayed", "true")
		return nil // the first request has reported the refusals
	}
	s.refusals.events(c, events.Refused)
	return nil
}

// recordLimit returns the size of the largest record that the log of the request accepts.
func (c *call) recordLimit() int {
	r, _ := c.server.catalog.resolve(logName(c.req))
	return min(jsonl.DefaultMaxBytes, r.dir.MaxBytes())
}
