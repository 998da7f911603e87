package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/wire"
)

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
