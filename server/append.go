package server

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"net/http"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/server/internal/protocol"
	"example.com/jlq/topic"
)

const maxBodyLines = 500_000

func (s *Server) appendRecords(c *call) error {
	key, err := c.idempotencyKey()
	if err != nil {
		return err
	}
	batch := &ingest.Batch{Routing: ingest.Routing{Key: c.field("key"), Atomic: c.flag("atomic"), IdempotencyKey: key}}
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
	body, err := c.textBody(s.opts.MaxBodyBytes, &s.bodyBytes)
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(jsonl.SkipBOM(body))) == 0 && !skip && !wrap {
		return failure(http.StatusBadRequest, "the body is empty; send one JSON value per line")
	}
	// With skip or wrap, a compressed body would otherwise be lost with the status 200.
	for _, format := range [...]struct{ encoding, magic string }{{"gzip", "\x1f\x8b"}, {"zstd", "\x28\xb5\x2f\xfd"}} {
		if bytes.HasPrefix(body, []byte(format.magic)) {
			e := failure(http.StatusBadRequest, "the body is compressed; nothing was stored; for %s, send the header 'Content-Encoding: %[1]s'", format.encoding)
			e.Line, e.Column = 1, 1
			return e
		}
	}
	if array {
		if body, err = c.elements(body); err != nil {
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
	events.Records, events.Numbers = ingest.Lines(body, c.has("on_bad") && !skip)
	var warnings []string
	if (array || !c.has("input")) && len(events.Records) > 0 && isBatch(events.Records[0], array || len(events.Records) == 1) {
		hint := "pass input=array to store its elements, or input=lines to keep it whole"
		if array {
			hint = "only the outermost array is split, or the only member of an object"
		}
		warnings = append(warnings, fmt.Sprintf("%s %d holds an array of records, but was stored as one record; %s", c.unit(), events.Numbers[0]+1, hint))
	}
	if wrap {
		if wrapped, err = c.wrapText(events, batch); err != nil {
			return err
		}
	}
	var total ingest.Result
	err = c.store(events, batch, skip, &total)
	if invalid, ok := errors.AsType[*ingest.InvalidError](err); ok {
		invalid.Line = events.Numbers[invalid.Line-1] + 1 // the log has counted records
	}
	result := newStored(batch.IDs, events.Numbers, &total)
	if err == nil {
		for _, warning := range warnings {
			s.refusals.warn(c, http.StatusOK, "stored an array of records as one record", "reason", warning)
		}
		for _, r := range events.Refused[:min(len(events.Refused), 10)] {
			warnings = append(warnings, fmt.Sprintf("skipped %s %d: %s", c.unit(), r.Number+1, r.Reason))
		}
		if total.Again > 0 {
			warnings = append(warnings, fmt.Sprintf("stored %s again, because the log no longer has all that the Idempotency-Key stored; readers may get duplicates", ui.Records(total.Again)))
		}
		result.Skipped, result.Wrapped, result.Warnings = len(events.Refused), wrapped, warnings
		return c.reply(result)
	}
	if total.Stored > 0 || total.Unknown || errors.Is(err, store.ErrUnavailable) {
		e := classify(c.appendError(err))
		e.Stored, e.Unknown = result, total.Unknown
		switch {
		case e.Reason != "": // a repeat would fail in the same way
		case key != "":
			e.Message += "; it is safe to repeat the request with the same Idempotency-Key"
		case total.Stored > 0 || total.Unknown:
			e.Message += "; the request had no Idempotency-Key, so check the log before you repeat it"
		}
		return e
	}
	return c.appendError(err)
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
	case c.req.Header.Get("Content-Type") == "application/x-www-form-urlencoded" && bytes.Contains(invalid.Raw, []byte("}{")):
		hint = "; curl -d removes newlines, so use --data-binary"
	}
	e.Message = fmt.Sprintf("%s %d, column %d: %s; nothing was stored%s", c.unit(), e.Line, e.Column, reason, hint)
	return e
}
