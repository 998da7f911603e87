package otlp

import (
	"encoding/binary"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

// Reader yields the lines of a batch. It is not safe for concurrent use.
type Reader struct {
	Batch       []byte    // the unread part of an ExportLogsServiceRequest in protobuf
	Received    time.Time // the time of a record that has none; may be zero
	Foreign     bool      // set if the batch has an unknown field that could hold records
	LocalTimes  bool      // set if a line keeps a time without a zone that disagrees with the shipper's
	wire.Budget           // limits memory; its Err also reports a malformed batch

	scopes, records []byte      // the unread parts of the current ResourceLogs and ScopeLogs
	scope, shared   []byte      // the current scope and resource, as JSON objects
	resource        [][2][]byte // the key and value of each member of the JSON object in shared
	service         string      // the service or pod name of the current resource
	line, body      []byte
	keys            keySet // the keys already written to line
	depth           int    // the nesting depth of the value that is being written

	sender   jsonl.Sender // identifies the current resource
	zones    jsonl.Zones  // the offset from UTC that each sender's times without a zone imply
	surveyed bool         // zones also covers the unread records
}

// Next returns the line of the next record without a newline, or nil at the end and after an
// error. The line is valid until the next call.
func (r *Reader) Next() ([]byte, jsonl.Origin) {
	if record, ok := r.nextRecord(); ok {
		if origin := r.flatten(record); r.Err == nil {
			return r.line, origin
		}
	}
	return nil, jsonl.Origin{}
}

// nextRecord returns the next LogRecord, and makes its scope and resource the current ones.
func (r *Reader) nextRecord() (record []byte, ok bool) {
	for r.Err == nil && len(r.records)+len(r.scopes)+len(r.Batch) > 0 {
		switch {
		case len(r.records) > 0:
			if n, record := r.next(&r.records, scopeLogs); n == childrenField {
				return record, true
			}
		case len(r.scopes) > 0:
			if n, logs := r.next(&r.scopes, resourceLogs); n == childrenField {
				f := r.fields(logs, scopeLogs)
				r.scope = r.appendObject(r.scope[:0], scope, f[headerField], 0, f[urlField])
				r.records = logs
			}
		default:
			_, r.scopes = r.next(&r.Batch, request)
			f := r.fields(r.scopes, resourceLogs)
			r.setResource(f[headerField], f[urlField])
		}
	}
	return nil, false
}

// next removes fields from the start of a message of kind k, and returns the first known one. The
// number is 0 if there is none.
func (r *Reader) next(message *[]byte, k kind) (number int, value []byte) {
	for len(*message) > 0 && r.Err == nil {
		n, typ, value, err := wire.NextField(message)
		switch known := schema[k]; {
		case err != nil:
			r.Err = err
		case int(n) >= len(known) || known[n].name == "":
			r.Foreign = r.Foreign || k.holdsRecords()
		case typ != known[n].kind.wireType(): // nothing else tells spans and metrics from logs
			r.Err = fmt.Errorf("the field %s has the wrong type, as in traces and metrics", known[n].name)
		default:
			return int(n), value
		}
	}
	return 0, nil
}

// fields returns the last value of each field of a message, by field number. A default value is
// returned as nil, because an encoder may omit it.
func (r *Reader) fields(message []byte, k kind) (values [eventField + 1][]byte) {
	for n, value := r.next(&message, k); n > 0; n, value = r.next(&message, k) {
		f := &schema[k][n]
		if f.repeated || len(value) > 0 && (f.kind.wireType() == protowire.BytesType || number(f.kind, value) != 0) {
			values[n] = value
		} else if schema[f.kind] == nil { // in protobuf, a default replaces an earlier scalar, but not an earlier message
			values[n] = nil
		}
	}
	return values
}

// pair returns the key and the value of a KeyValue message. It is faster than the method fields.
func (r *Reader) pair(message []byte) (key, value []byte) {
	var values [valueField + 1][]byte
	for len(message) > 0 && r.Err == nil {
		n, content := r.next(&message, keyValue)
		values[n] = content
	}
	return values[keyField], values[valueField]
}

// number decodes a field that is a number. A missing one is 0.
func number(k kind, value []byte) (n uint64) {
	if k.wireType() == protowire.VarintType {
		n, _ = protowire.ConsumeVarint(value)
		return n
	}
	var padded [8]byte
	copy(padded[:], value)
	return binary.LittleEndian.Uint64(padded[:])
}
