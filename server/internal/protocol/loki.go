package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"

	"example.com/jlq/internal/record/jsonl"
)

// loki is a request to the push API of Grafana Loki.
type loki struct {
	merger
	req              *http.Request
	labels, metadata []pair
	buf, message     []byte
}

var errLokiShape = errors.New(`expected {"streams":[{"stream":{LABELS},"values":[["TIME","LINE",{METADATA}]]}]}`)

// Loki begins a Loki push. Any content type but JSON stands for protobuf in a snappy block.
func Loki(req *http.Request) Exchange { return &loki{req: req} }

func (l *loki) Decode(body []byte, out *Events) error {
	if strings.HasPrefix(strings.ToLower(l.req.Header.Get("Content-Type")), "application/json") {
		return l.decodeJSON(body, out)
	}
	size, err := snappy.DecodedLen(body)
	if err == nil && size > out.MaxBytes {
		return &http.MaxBytesError{Limit: int64(out.MaxBytes)}
	} else if err := out.Reserve(size); err != nil {
		return err
	} else if body, err = snappy.Decode(nil, body); err != nil {
		return errors.New("the body is not a snappy block; for JSON, send the header 'Content-Type: application/json'")
	}
	_, err = readMessage(body, 1, func(stream []byte) error {
		fields, _ := readMessage(stream, 0, nil) // the next call meets the same error
		l.labels = readLabels(l.labels[:0], labelObject(string(fields[1].bytes)), "labels")
		_, err := readMessage(stream, 2, func(entry []byte) error {
			l.buf = append(l.buf[:0], '{')
			fields, err := readMessage(entry, 3, func(label []byte) error {
				fields, err := readMessage(label, 0, nil)
				l.buf = appendLabel(l.buf, fields[1].bytes, fields[2].bytes)
				return err
			})
			unix, timeErr := readMessage(fields[1].bytes, 0, nil)
			if err = errors.Join(err, timeErr); err != nil {
				return out.Refuse(err.Error())
			}
			return l.add(time.Unix(int64(unix[1].value), int64(int32(unix[2].value))).UTC(), nil, fields[2].bytes, l.buf, out)
		})
		return err
	})
	return err
}

// readMessage returns the fields 1 and 2 of a message, and visits each one with the number repeated.
func readMessage(message []byte, repeated int, visit func([]byte) error) (fields [3]field, err error) {
	for f := (field{}); len(message) > 0 && err == nil; {
		if f, message, err = nextField(message); err == nil && int(f.number) == repeated {
			err = visit(f.bytes)
		} else if f.number <= 2 {
			fields[f.number] = f
		}
	}
	return fields, err
}

// labelObject converts {a="1", b="2"} to JSON. It keeps other text whole; winston-loki escapes nothing.
func labelObject(text string) []byte {
	object := []byte{'{'}
	for rest := strings.TrimLeft(text, "{ "); rest != "" && rest != "}"; rest = strings.TrimLeft(rest, ", ") {
		name, after, _ := strings.Cut(rest, "=")
		quoted, _ := strconv.QuotedPrefix(strings.TrimLeft(after, " ")) // empty after an error
		value, err := strconv.Unquote(quoted)
		if rest = strings.TrimLeft(after, " ")[len(quoted):]; err != nil || strings.IndexAny(rest, ", }") != 0 {
			return appendLabel([]byte{'{'}, []byte("labels"), []byte(text))
		}
		object = appendLabel(object, []byte(strings.Trim(name, `" `)), []byte(value))
	}
	return object
}

// appendLabel adds a string to an object, or to an opening brace.
func appendLabel(object, name, value []byte) []byte {
	if len(object) > 1 {
		object[len(object)-1] = ','
	}
	return append(quoteText(append(quoteText(object, name), ':'), value), '}')
}

// add stores an entry. sent is zero if its timestamp, whose JSON is stamp, is not a time.
func (l *loki) add(sent time.Time, stamp, line, metadata []byte, out *Events) error {
	at, object := sent, bytes.TrimSpace(line)
	if l.metadata = readLabels(l.metadata[:0], metadata, "metadata"); at.Unix() <= 0 || at.Year() > 9999 {
		at = out.Received
	}
	if bytes.IndexByte(object, '\n') >= 0 {
		object, _ = jsonl.Compact(nil, object) // nil unless it is JSON
	}
	isText := l.begin(object) != nil
	own := l.putTime(l.own, at)
	for _, name := range [...]string{"level", "detected_level", "severity"} {
		l.putLevel(findPair(l.metadata, []byte(name)))
		l.putLevel(findPair(l.labels, []byte(name)))
	}
	if isText {
		l.message = quoteText(l.message[:0], line)
		l.putFree(l.message, "message")
	}
	if sent.IsZero() && stamp != nil {
		l.putFree(stamp, "loki_ts")
	} else if sent.Unix() != 0 && !sent.Equal(own) {
		l.putFree(l.quoteTime(sent), "loki_ts")
	}
	l.putAll("metadata.", l.metadata)
	l.putAll("labels.", l.labels)
	if added := l.record[max(len(l.own), 1)-1:]; bytes.Contains(added, []byte("ime")) || bytes.Contains(added, []byte("IME")) {
		l.putTime(append(l.record, '}'), own) // a time such as start_time is not detected beside another
	}
	return out.Add(append(l.record, '}'))
}

// Reply succeeds if anything was stored. After Loki's 400, winston-loki would repeat the batch for ever.
func (l *loki) Reply(w http.ResponseWriter, events *Events) error {
	status, refused := http.StatusOK, events.Refused
	if events.Count == 0 {
		return l.Fail(w, http.StatusBadRequest, "the body has no entries; "+errLokiShape.Error())
	} else if len(refused) == 0 {
		w.WriteHeader(http.StatusNoContent)
		return nil
	} else if len(events.Records) == 0 {
		status = http.StatusBadRequest
	}
	return l.Fail(w, status, fmt.Sprintf("refused %d of %d entries; entry %d: %s", len(refused), events.Count, refused[0].Number+1, refused[0].Reason))
}

func (l *loki) Fail(w http.ResponseWriter, status int, message string) error {
	http.Error(w, message, status)
	return nil
}

func (l *loki) decodeJSON(body []byte, out *Events) (err error) {
	if body = bytes.TrimSpace(body); jsonl.CheckStrict(body, -1) != nil {
		if body, err = repairUTF8(body, out); err != nil {
			return err
		} else if body, err = jsonl.Compact(nil, body); err != nil {
			return fmt.Errorf("the body is not JSON: %w", err)
		}
	}
	c := jsonCursor(body)
	return c.each('{', `"streams"`, func() error {
		return c.each('[', "", func() error {
			ahead, labels := c, []byte(nil) // the labels may follow the entries; an error ends the search
			_ = ahead.each('{', `"stream"`, func() error { labels = ahead.value(); return errLokiShape })
			l.labels = readLabels(l.labels[:0], labels, "labels")
			return c.each('{', `"values"`, func() error { return c.each('[', "", func() error { return l.decodeEntry(&c, out) }) })
		})
	})
}

func (l *loki) decodeEntry(c *jsonCursor, out *Events) error {
	parts, n := [4][]byte{}, 0
	if c.each('[', "", func() error { parts[min(n, 3)], n = c.value(), n+1; return nil }) != nil || n < 2 || n > 3 {
		return out.Refuse(errLokiShape.Error())
	} else if line := parts[1]; line[0] == '"' {
		l.buf = jsonl.AppendUnescaped(l.buf[:0], line[1:len(line)-1])
		parts[1] = l.buf
	}
	at, _ := jsonl.ValueTime(bytes.Trim(parts[0], `"`)) // faster without the quotes
	return l.add(at, parts[0], parts[1], parts[2], out)
}

// jsonCursor is the rest of valid JSON. [jsonl.Members] would scan a line once for each level above it.
type jsonCursor []byte

// take returns the next n bytes, and drops the separators after them.
func (c *jsonCursor) take(n int) (token []byte) {
	for token, *c = (*c)[:n], (*c)[n:]; len(*c) > 0 && ((*c)[0] <= ' ' || (*c)[0] == ',' || (*c)[0] == ':'); {
		*c = (*c)[1:]
	}
	return token
}

func (c *jsonCursor) value() []byte { return c.take(jsonl.SkipValue(*c, 0)) }

// each calls read at each element of an array, or at each member of an object that has a quoted key.
func (c *jsonCursor) each(opening byte, key string, read func() error) error {
	if (*c)[0] != opening {
		c.value()
		return errLokiShape
	}
	for c.take(1); (*c)[0] != '}' && (*c)[0] != ']'; {
		if opening == '{' && (string(c.value()) != key || (*c)[0] == 'n') { // null is like a missing key
			c.value()
		} else if err := read(); err != nil {
			return err
		}
	}
	c.take(1)
	return nil
}
