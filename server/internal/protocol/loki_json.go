package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

var errLokiShape = errors.New(`expected {"streams":[{"stream":{LABELS},"values":[["TIME","LINE",{METADATA}]]}]}`)

func (l *loki) decodeJSON(body []byte, out *Events) error {
	body = bytes.TrimSpace(jsonl.SkipBOM(body))
	if jsonl.CheckStrict(body, -1) != nil { // it may only span lines, or have bytes that are not UTF-8
		if err := out.Reserve(2 * len(body)); err != nil { // for the two copies below
			return err
		}
		// The invalid bytes stay in the body, because a line can be repaired only after it is unescaped.
		if err := jsonl.CheckText(bytes.ToValidUTF8(body, []byte("?"))); err != nil {
			return fmt.Errorf("the body is not JSON: %w", err)
		}
		body = jsonl.AppendCompact(make([]byte, 0, len(body)), body)
	}
	c := &wire.Cursor{Text: body}
	return eachElement(c, "streams", "", out, func() error {
		l.labels = readLabels(l.labels[:0], l.budget.Repair(findLabels(*c)), "labels")
		return eachElement(c, "values", "stream", out, func() error { return l.jsonEntry(c, out) })
	})
}

// eachElement reads the JSON object at c, and calls read for each element of the array whose key is list. It skips the
// member whose key is known. It reports any other member to out as refused, because that may hold entries or labels.
func eachElement(c *wire.Cursor, list, known string, out *Events, read func() error) (err error) {
	if !c.Enter('{') {
		return errLokiShape
	}
	for err == nil && c.More() {
		switch key := wire.Unquote(c.Value()); {
		case c.Peek() == 'n' || known != "" && jsonl.StringIs(key, known): // null is like a missing key
			c.Value()
		case !jsonl.StringIs(key, list):
			c.Value()
			err = out.Refuse(fmt.Sprintf("unknown key %.20q; %v", key, errLokiShape))
		case c.Enter('['):
			for err == nil && c.More() {
				err = read()
			}
		default:
			return errLokiShape
		}
	}
	return err
}

// findLabels looks ahead in a stream, because its labels may follow its entries.
func findLabels(c wire.Cursor) []byte {
	isObject := c.Enter('{')
	for isObject && c.More() {
		if key, value := c.Value(), c.Value(); jsonl.StringIs(wire.Unquote(key), "stream") && value[0] != 'n' {
			return value
		}
	}
	return nil
}

func (l *loki) jsonEntry(c *wire.Cursor, out *Events) error {
	parts, n := [3][]byte{}, 0
	isArray := c.Enter('[')
	for ; isArray && c.More(); n++ {
		parts[min(n, len(parts)-1)] = c.Value()
	}
	stamp, line, metadata := parts[0], parts[1], parts[2]
	if line == nil || n > len(parts) {
		return out.Refuse(errLokiShape.Error())
	}
	if line[0] == '"' && l.budget.Fits(len(line)) {
		l.buf = jsonl.AppendUnescaped(l.buf[:0], wire.Unquote(line))
		line = l.buf
	}
	return l.add(lokiTime(stamp), stamp, line, l.budget.Repair(metadata), out)
}

// lokiTime returns the zero time if raw is not a time. Loki's unit is the nanosecond, but some clients
// send others. A guess of the unit counts only if it is plausible, since an uptime has as few digits.
func lokiTime(raw []byte) time.Time {
	t, _ := jsonl.ValueTime(wire.Unquote(raw))
	if !jsonl.Plausible(t) {
		if n, err := strconv.ParseInt(string(wire.Unquote(raw)), 10, 64); err == nil && n != 0 && n < 1e17 { // not read as nanoseconds
			return time.Time{}
		}
	}
	return t
}
