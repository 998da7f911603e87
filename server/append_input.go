package server

import (
	"bytes"
	"net/http"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/server/internal/protocol"
)

// wrapText replaces the lines that are not JSON by records that hold their text, and counts them.
// It sets b.Sources, because those records have another time in a repeated request.
func (c *call) wrapText(events *protocol.Events, b *ingest.Batch) (wrapped int, err error) {
	lines, numbers, limit := events.Records, events.Numbers, c.recordLimit()
	wrapper := ingest.NewWrapper(limit)
	events.Records, events.Numbers = nil, nil
	add := func(n int, record, source []byte) {
		events.Records, events.Numbers = append(events.Records, record), append(events.Numbers, numbers[n])
		if b.IdempotencyKey != "" {
			b.Sources = append(b.Sources, source)
		}
	}
	for n, line := range lines {
		if jsonl.CheckStrict(line, limit) == nil || !wrapper.Usable() {
			add(n, line, nil)
			continue
		}
		wrapped++
		for text := bytes.TrimSuffix(line, []byte("\r")); text != nil; {
			line, text = wrapper.Next(text, false)
			var source []byte
			if b.IdempotencyKey != "" {
				source = wrapper.Source(line)
			}
			if err := events.Reserve(cap(line) + cap(source)); err != nil {
				return 0, err
			}
			add(n, line, source)
		}
	}
	return wrapped, nil
}

// elements converts a body with JSON arrays to a line for each element. An object counts as an
// array if that is its only member. Any other is a record, because its members must not be lost.
func (c *call) elements(body []byte) ([]byte, error) {
	if err := c.reserveMemory(&c.server.bodyBytes, 2*len(body)); err != nil { // the reader has buffers too
		return nil, err
	}
	kind := frame.Array
	if body = bytes.TrimSpace(jsonl.SkipBOM(body)); bytes.HasPrefix(body, []byte("{")) {
		var last []byte
		members := 0
		if jsonl.Members(body, func(_, value []byte) { last, members = value, members+1 }) && members == 1 && last[0] == '[' {
			body = last
		} else {
			kind = frame.Values
		}
	}
	out := bytes.NewBuffer(make([]byte, 0, len(body)+bytes.MinRead))
	if _, err := out.ReadFrom(frame.NewReader(bytes.NewReader(body), frame.Options{Kind: kind, Stored: true})); err != nil {
		return nil, failure(http.StatusBadRequest, "%v; nothing was stored", err)
	}
	return out.Bytes(), nil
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
