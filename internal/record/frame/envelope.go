package frame

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// minEnvelopeBytes is the size that an envelope may always have, even if the limit for a record is lower. One envelope
// may hold many small records.
var minEnvelopeBytes = jsonl.DefaultMaxBytes

// Batches decodes the lines of the kind OTLP. Package otlp implements it.
type Batches interface {
	// Begin starts on line, and reports whether it is a batch of logs. If not, Next yields nothing.
	Begin(line []byte) bool
	// Next returns the next record of the batch, or nil. It is valid until the next call.
	Next() ([]byte, jsonl.Origin)
}

// envelopes unwraps lines of the kinds Docker, Journald, OTLP and Logfmt. Such a line is an envelope: a wrapper that a
// logging tool has put around the records. Blank lines are omitted, and other lines that are not envelopes are copied.
type envelopes struct {
	kind    Kind
	mark    marker             // reports the origin of each line that is written
	zone    *jsonl.DefaultZone // reads the time in a prefix
	addTime bool               // add the envelope's time to a record that has none
	limit   int                // the most bytes in one line, and in all unfinished messages together
	// found receives two counts. Opaque counts the envelopes that were not unwrapped, and Unfinished counts the split
	// messages that were cut short.
	found *Format

	line       []byte     // the part of the current line that has arrived
	logfmt     []byte     // the line of logfmt that is being converted; nil for other kinds
	text       []byte     // scratch space
	unfinished []*message // split messages that await their next part, oldest first
	batches    Batches    // the decoder, if kind is OTLP
}

func newEnvelopes(kind Kind, opts Options, mark marker, found *Format) *envelopes {
	e := &envelopes{kind: kind, mark: mark, zone: opts.zone(), addTime: opts.AddTime, limit: max(opts.MaxBytes, minEnvelopeBytes), found: found, batches: opts.Batches}
	if opts.MaxBytes < 0 {
		e.limit = math.MaxInt
	}
	return e
}

func (e *envelopes) convert(dst, data []byte, atEOF bool) (_ []byte, n int, err error) {
	// Each call writes one record of a batch. Every record repeats the batch's resource attributes, so all of them
	// together could be far larger than the input.
	if e.kind == OTLP {
		if line, origin := e.batches.Next(); line != nil {
			e.mark(dst, origin, nil)
			return append(append(dst, line...), '\n'), 0, nil
		}
	}
	line, _, ended := bytes.Cut(data, newline)
	if e.kind == Logfmt && len(e.line) == 0 {
		if i := bytes.IndexByte(line, '\r'); i >= 0 && parseCRI(line).length == 0 {
			line, ended = line[:i], true
		}
	}
	if !ended && canGrow(data, atEOF) {
		return dst, 0, nil
	}
	if len(e.line)+len(line) > e.limit {
		return dst, 0, e.tooLarge("an entry")
	}
	e.line = append(e.line, line...)
	n = min(len(line)+1, len(data))
	if !ended && !atEOF {
		return dst, n, nil
	}
	line, e.line = e.line, e.line[:0]

	switch entry := bytes.Trim(jsonl.SkipBOM(line), blanks); {
	case len(entry) == 0:
		for len(data) == 0 && len(e.unfinished) > 0 {
			if e.unfinished[0].split() && asObject(e.unfinished[0].text) == nil {
				e.found.Unfinished++
			}
			dst = e.finish(dst, 0)
		}
		return dst, n, nil
	case e.kind == Logfmt:
		m := criMessage(jsonl.SkipBOM(line))
		dst, err = e.join(dst, &m)
		return dst, n, err
	case e.kind == OTLP:
		if e.batches.Begin(entry) {
			dst, _, err = e.convert(dst, nil, false) // Write the first record now, because a call without output may be the last.
			return dst, n, err
		}
		e.found.Opaque++
	default:
		if m, ok := parseMessage(e.kind, entry, e.text[:0]); ok {
			e.text = m.text
			dst, err = e.join(dst, &m)
			return dst, n, err
		} else if m.omitted {
			e.found.Opaque++
			e.mark(dst, m.origin, nil)
		}
	}
	return append(append(dst, line...), '\n'), n, nil
}

func (e *envelopes) tooLarge(what string) error {
	return fmt.Errorf("%w: %s of the %s input is larger than the limit of %d bytes; raise it with --max-record", ErrMalformed, what, e.kind, e.limit)
}

// appendRecord appends a valid JSON object from an envelope as one line. If e.addTime is set and the object has no usable
// time, it adds the time of origin.
func (e *envelopes) appendRecord(dst, object []byte, origin jsonl.Origin) []byte {
	e.mark(dst, origin, e.logfmt)
	if bytes.IndexByte(object, '\n') >= 0 {
		object = jsonl.AppendCompact(nil, object)
	}
	if e.addTime && !origin.Time.IsZero() {
		if own, timed := jsonl.Time(object, jsonl.DetectedInUTC); origin.Replaces(object, jsonl.TimeField{}, own, timed) {
			for _, key := range [...]string{"time", "@timestamp", "logged_at"} {
				if _, taken := jsonl.Field(object, key); !taken {
					dst = append(dst, bytes.TrimRight(object[:len(object)-1], blanks)...)
					return append(appendTime(appendKey(dst, key), origin.Time), "}\n"...)
				}
			}
		}
	}
	return append(append(dst, object...), '\n')
}

// asObject returns text without the white space around it if it is a JSON object, or else nil.
func asObject(text []byte) []byte {
	if text = bytes.Trim(text, blanks+"\n"); hasPrefix(text, "{") && text[len(text)-1] == '}' {
		if jsonl.CheckStrict(text, -1) == nil {
			return text
		} else if n, ok := jsonl.FirstValue(text); ok && n == len(text) && bytes.IndexByte(text, '\n') >= 0 {
			return text
		}
	}
	return nil
}

// appendKey appends a key and its colon to the unfinished JSON object at the end of dst. key is already escaped.
func appendKey[T string | []byte](dst []byte, key T) []byte {
	return append(append(append(separate(dst), '"'), key...), `":`...)
}

// separate appends a comma, unless dst ends in the start of an object or array.
func separate(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '{' || last == '[' {
		return dst
	}
	return append(dst, ',')
}

func appendText(dst, text []byte) []byte {
	dst, _ = jsonl.AppendEscaped(append(dst, '"'), text, math.MaxInt)
	return append(dst, '"')
}

func appendTime(dst []byte, t time.Time) []byte {
	return append(t.AppendFormat(append(dst, '"'), time.RFC3339Nano), '"')
}

// unquote returns the contents of a raw string, with its escapes, or any other value unchanged.
func unquote(raw []byte) []byte {
	if len(raw) > 1 && raw[0] == '"' {
		return raw[1 : len(raw)-1]
	}
	return raw
}

// firstName returns the text of the first raw JSON value that is a non-empty string, or "".
func firstName(values ...[]byte) string {
	for _, raw := range values {
		if len(raw) > len(`""`) && raw[0] == '"' {
			return string(jsonl.AppendUnescaped(nil, unquote(raw)))
		}
	}
	return ""
}
