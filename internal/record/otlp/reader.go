package otlp

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/jsonl"
)

// Reader yields the lines of a batch. It is not safe for concurrent use.
type Reader struct {
	Batch    []byte            // the unread part of an ExportLogsServiceRequest in protobuf
	Received time.Time         // the time of a record that has none; may be zero
	Reserve  func(n int) error // is called before n bytes are allocated; may be nil
	Err      error             // of Reserve, or about a malformed batch
	Foreign  bool              // the batch has an unknown field that could hold records

	scopes, records       []byte // the unread parts of the current ResourceLogs and ScopeLogs
	depth, reserved       int
	service               string
	scope, shared         []byte      // objects
	resource              [][2][]byte // the keys and values of shared
	line, body, unescaped []byte
	taken                 []byte    // the keys of the line, between newlines
	hashes                [512]bool // of those keys; a map would take most of the time
	copies                int       // the last number that a key was given
}

// Next returns the line of the next record without a newline, or nil at the end and after an
// error. The line is valid until the next call.
func (r *Reader) Next() ([]byte, jsonl.Origin) {
	for r.Err == nil && len(r.Batch)+len(r.scopes)+len(r.records) > 0 {
		if n, record := r.next(&r.records, scopeLogs); n == 2 {
			if origin := r.flatten(record); r.Err == nil {
				return r.line, origin
			}
		} else if n > 0 {
			continue
		} else if n, logs := r.next(&r.scopes, resourceLogs); n == 2 {
			f := r.fields(logs, scopeLogs)
			r.records, r.scope = logs, r.appendObject(r.scope[:0], scope, f[1], 1, f[3])
		} else if n == 0 {
			_, r.scopes = r.next(&r.Batch, request)
			f := r.fields(r.scopes, resourceLogs)
			r.setResource(f[1], f[3])
		}
	}
	return nil, jsonl.Origin{}
}

// shortSizes has the size of a small number with its tag, for each wire type.
var shortSizes = [8]int{protowire.VarintType: 2, protowire.Fixed64Type: 9, protowire.Fixed32Type: 5}

// next removes the first known field from a message of kind k. The number is 0 if there is none.
func (r *Reader) next(message *[]byte, k kind) (number int, value []byte) {
	for m := *message; len(m) > 0 && r.Err == nil; m = *message {
		number, wire, size := protowire.Number(m[0]>>3), protowire.Type(m[0]&7), 0
		if len(m) > 1 && m[0]|m[1] < 0x80 && wire == protowire.BytesType && int(m[1])+2 <= len(m) { // most fields
			value, *message = m[2:2+m[1]], m[2+m[1]:]
		} else if size = shortSizes[wire]; size > 0 && size <= len(m) && m[0] < 0x80 && (size > 2 || m[1] < 0x80) {
			value, *message = m[1:size], m[size:]
		} else if number, wire, size = protowire.ConsumeField(m); size < 0 {
			r.Err = fmt.Errorf("invalid protobuf: %w", protowire.ParseError(size))
			break
		} else {
			_, tag := protowire.ConsumeVarint(m)
			if value, *message = m[tag:size], m[size:]; wire == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
		}
		if fields := schema[k]; int(number) >= len(fields) || fields[number].name == "" {
			r.Foreign = r.Foreign || k < logRecord
		} else if wire == wireTypes[fields[number].kind] {
			return int(number), value
		} else { // nothing else tells spans and metrics from logs
			r.Err = fmt.Errorf("the field %s has the wrong type, as in traces and metrics", fields[number].name)
		}
	}
	return 0, nil
}

// fields returns the last value of each field. It omits defaults, which an encoder may omit too.
func (r *Reader) fields(message []byte, k kind) (values [13][]byte) {
	for n, value := r.next(&message, k); n > 0; n, value = r.next(&message, k) {
		if f := &schema[k][n]; f.repeated || len(value) > 0 && (f.kind < boolean || number(f.kind, value) != 0) {
			values[n] = value
		}
	}
	return values
}

func (r *Reader) pair(message []byte) (key, value []byte) {
	var values [3][]byte
	for n, content := r.next(&message, keyValue); n > 0; n, content = r.next(&message, keyValue) {
		values[n] = content
	}
	return values[1], values[2]
}

// reserve reports whether a buffer may grow to n bytes. All of them hold at most four lines.
func (r *Reader) reserve(n int) bool {
	if n > r.reserved && r.Reserve != nil && r.Err == nil {
		r.Err, r.reserved = r.Reserve(4*(n+4096-r.reserved)), n+4096
	}
	return r.Err == nil
}
