package protocol

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

// loki is a request to the push API of Grafana Loki.
type loki struct {
	merger
	req              *http.Request
	labels, metadata []pair // of the current stream and entry
	buf, message     []byte
}

// Loki begins a Loki push. Any content type but JSON stands for protobuf in a snappy block.
func Loki(req *http.Request) Exchange { return &loki{req: req} }

func (l *loki) Decode(body []byte, out *Events) error {
	l.budget.Reserve = out.Reserve
	if strings.HasPrefix(strings.ToLower(l.req.Header.Get("Content-Type")), "application/json") {
		return l.decodeJSON(body, out)
	}
	return l.decodeProtobuf(body, out)
}

// add stores an entry. sent is zero if its timestamp, whose JSON is stamp, is not a time.
func (l *loki) add(sent time.Time, stamp, line, metadata []byte, out *Events) error {
	if !l.budget.Fits(len(line)) {
		return l.budget.Err
	}
	at := sent
	if at.Unix() <= 0 || at.Year() > 9999 { // RFC 3339 ends there
		at = out.Received
	}
	object := bytes.TrimSpace(line)
	if bytes.IndexByte(object, '\n') >= 0 {
		object, _ = jsonl.Compact(nil, object) // nil unless it is JSON
	}
	l.metadata = readLabels(l.metadata[:0], metadata, "metadata")
	isText := l.begin(object) != nil
	own := l.putTime(l.own, at)
	for _, name := range [...]string{"level", "detected_level", "severity"} {
		l.putLevel(findPair(l.metadata, []byte(name)))
		l.putLevel(findPair(l.labels, []byte(name)))
	}
	if isText {
		l.message = l.quote(l.message[:0], line)
		l.putFree(l.message, "message")
	}
	// Loki's timestamp is kept if it is not the record's time. 0 means that there is none.
	if sent.IsZero() && stamp != nil {
		l.putFree(stamp, "loki_ts")
	} else if sent.Unix() != 0 && !sent.Equal(own) {
		l.putFree(l.quoteTime(sent), "loki_ts")
	}
	l.putAll("metadata.", l.metadata)
	l.putAll("labels.", l.labels)
	// A key such as start_time is detected only while no other ends in time, Time or TIME.
	if added := l.record[max(len(l.own), 1)-1:]; bytes.Contains(added, []byte("ime")) || bytes.Contains(added, []byte("IME")) {
		l.putTime(append(l.record, '}'), own)
	}
	return cmp.Or(l.budget.Err, out.Add(append(l.record, '}')))
}

// Reply succeeds if anything was stored. After Loki's 400, winston-loki would repeat the batch for ever.
func (l *loki) Reply(w http.ResponseWriter, events *Events) error {
	status, refused := http.StatusOK, events.Refused
	switch {
	case events.Count == 0:
		return l.Fail(w, http.StatusBadRequest, "the body has no entries; "+errLokiShape.Error())
	case len(refused) == 0:
		w.WriteHeader(http.StatusNoContent)
		return nil
	case len(events.Records) == 0:
		status = http.StatusBadRequest
	}
	return l.Fail(w, status, fmt.Sprintf("refused %d of %d entries; entry %d: %s", len(refused), events.Count, refused[0].Number+1, refused[0].Reason))
}

func (l *loki) Fail(w http.ResponseWriter, status int, message string) error {
	http.Error(w, message, status)
	return nil
}

var errLokiShape = errors.New(`expected {"streams":[{"stream":{LABELS},"values":[["TIME","LINE",{METADATA}]]}]}`)

func (l *loki) decodeJSON(body []byte, out *Events) (err error) {
	body = bytes.TrimSpace(body)
	if jsonl.CheckStrict(body, -1) != nil { // it may only span lines, or have bytes that are not UTF-8
		if body, err = repairUTF8(body, out); err != nil {
			return err
		}
		if body, err = jsonl.Compact(nil, body); err != nil {
			return fmt.Errorf("the body is not JSON: %w", err)
		}
	}
	c := &wire.Cursor{Text: body}
	return eachElement(c, "streams", "", out, func() error {
		l.labels = readLabels(l.labels[:0], findLabels(*c), "labels")
		return eachElement(c, "values", "stream", out, func() error { return l.jsonEntry(c, out) })
	})
}

// eachElement passes an object, and calls read at each element of its array with the key list. It
// refuses members other than that and known, because they may hold entries or labels.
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
	return l.add(lokiTime(stamp), stamp, line, metadata, out)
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

// The numbers of the fields of Loki's PushRequest and the messages in it.
const (
	pushStreams, streamLabels, streamEntries      = 1, 1, 2
	entryTime, entryLine, entryMetadata           = 1, 2, 3
	timeSeconds, timeNanos, labelName, labelValue = 1, 2, 1, 2
)

func (l *loki) decodeProtobuf(body []byte, out *Events) error {
	size, err := snappy.DecodedLen(body) // Decode repeats the error
	if err == nil && size > out.MaxBytes {
		return &http.MaxBytesError{Limit: int64(out.MaxBytes)}
	}
	if err := out.Reserve(size); err != nil {
		return err
	}
	if body, err = snappy.Decode(nil, body); err != nil {
		return errors.New("the body is not a snappy block; for JSON, send the header 'Content-Type: application/json'")
	}
	_, err = readMessage(body, protowire.BytesType, pushStreams, func(stream []byte) error {
		// The labels may follow the entries, so they need a pass of their own. The second repeats its error.
		fields, _ := readMessage(stream, protowire.BytesType, 0, nil)
		l.labels = readLabels(l.labels[:0], l.labelObject(string(fields[streamLabels])), "labels")
		_, err := readMessage(stream, protowire.BytesType, streamEntries, func(entry []byte) error { return l.protobufEntry(entry, out) })
		return err
	})
	return cmp.Or(l.budget.Err, err)
}

func (l *loki) protobufEntry(entry []byte, out *Events) error {
	l.buf = append(l.buf[:0], '{')
	fields, err := readMessage(entry, protowire.BytesType, entryMetadata, func(label []byte) error {
		fields, err := readMessage(label, protowire.BytesType, 0, nil)
		l.buf = l.appendLabel(l.buf, fields[labelName], fields[labelValue])
		return cmp.Or(l.budget.Err, err)
	})
	stamp, timeErr := readMessage(fields[entryTime], protowire.VarintType, 0, nil)
	if err = errors.Join(err, timeErr); err != nil {
		return out.Refuse(err.Error())
	}
	seconds, _ := protowire.ConsumeVarint(stamp[timeSeconds]) // 0 if it is missing
	nanos, _ := protowire.ConsumeVarint(stamp[timeNanos])
	return l.add(time.Unix(int64(seconds), int64(int32(nanos))).UTC(), nil, fields[entryLine], l.buf, out)
}

// readMessage returns the fields 1 and 2 of a message, and visits each one with the number
// repeated. In each of Loki's messages, all of these have one type.
func readMessage(message []byte, typ protowire.Type, repeated protowire.Number, visit func([]byte) error) (fields [3][]byte, err error) {
	for len(message) > 0 && err == nil {
		switch number, found, value, invalid := wire.NextField(&message); {
		case invalid != nil:
			err = invalid
		case number != repeated && int(number) >= len(fields): // such as the hash of a stream
		case found != typ:
			err = fmt.Errorf("invalid protobuf: field %d has the wrong type for a Loki push", number)
		case number == repeated:
			err = visit(value)
		default:
			fields[number] = value
		}
	}
	return fields, err
}

// labelObject converts {a="1", b="2"} to JSON. It keeps other text whole; winston-loki escapes nothing.
func (l *loki) labelObject(text string) []byte {
	object := []byte{'{'}
	for rest := strings.TrimLeft(text, "{ "); rest != "" && rest != "}"; rest = strings.TrimLeft(rest, ", ") {
		name, after, _ := strings.Cut(rest, "=")
		after = strings.TrimLeft(after, " ")
		quoted, _ := strconv.QuotedPrefix(after) // empty after an error, so Unquote fails too
		value, err := strconv.Unquote(quoted)
		rest = after[len(quoted):]
		if err != nil || strings.IndexAny(rest, ", }") != 0 {
			return l.appendLabel([]byte{'{'}, []byte("labels"), []byte(text))
		}
		object = l.appendLabel(object, []byte(strings.Trim(name, `" `)), []byte(value))
	}
	return object
}

// appendLabel adds a string to an object, or to an opening brace.
func (l *loki) appendLabel(object, name, value []byte) []byte {
	if len(object) > 1 {
		object[len(object)-1] = ','
	}
	return append(l.quote(append(l.quote(object, name), ':'), value), '}')
}
