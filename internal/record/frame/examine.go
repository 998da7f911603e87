package frame

import (
	"bytes"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// Use is a set of things that a query takes from the records.
type Use uint8

// The uses that an envelope can affect.
const (
	UseCount  Use = 1 << iota // how many there are
	UseTime                   // their times
	UseLevel                  // their levels
	UseFields                 // members that the envelope does not have
)

// Examine returns the kind of envelope that line is, or Auto. affected are the uses that
// get another result if the line is read as that kind, and reason says why.
func Examine(line []byte) (kind Kind, affected Use, reason string) {
	const split, all = UseCount | UseLevel | UseFields, UseCount | UseTime | UseLevel | UseFields
	// Text searches come first, because every line of a log in an envelope is examined.
	switch line = bytes.Trim(jsonl.SkipBOM(line), blanks+"\n"); {
	case !hasPrefix(line, "{"):
		if jsonl.ResemblesLogfmt(line) {
			return Logfmt, all &^ UseCount, "lines of key=value pairs are not JSON"
		}
	case bytes.Contains(line[:min(len(line), 24)], []byte(`"resourceLogs"`)):
		const batched = "each line is an OpenTelemetry batch, and is read as one record"
		var b otlpBatch
		if bytes.Count(line, []byte(`"logRecords"`)) == 1 && soleLogRecord(line) {
			// A search by time may never see the larger batches.
			return OTLP, UseTime | UseFields, batched
		} else if b.parse(line) {
			return OTLP, all, batched
		}
	case bytes.Contains(line[:min(len(line), 8)], []byte(`"log"`)) && bytes.Contains(line, []byte(`"stream"`)):
		if !bytes.Contains(line, []byte(`\n","stream":"`)) {
			if m, ok := parseDocker(line, nil); ok && m.partial && (!m.short || beginsObject(m.text) && asObject(m.text) == nil) {
				return Docker, split, "Docker has split long records, and each part is read as one record"
			}
		}
		if hasPrefix(line[skip(line, len(`{"log"`), ": "):], `"{\"`) {
			return Docker, UseFields, `the application's records are strings in Docker's "log" field`
		}
		return Docker, 0, ""
	case bytes.Contains(line, []byte(`"__REALTIME_TIMESTAMP"`)):
		_, rest, _ := bytes.Cut(line, []byte(`"MESSAGE"`))
		rest = rest[skip(rest, 0, `: "[`):]
		if hasPrefix(rest, "{") || hasPrefix(rest, "123") || bytes.Contains(line, []byte(`"line-max"`)) || bytes.Contains(line, []byte(`_PARTIAL_MESSAGE"`)) {
			if m, ok := parseJournal(line, nil); ok && m.partial {
				return Journald, split, "a long MESSAGE is split, and each part is read as one record"
			} else if ok && asObject(m.text) != nil {
				return Journald, UseLevel | UseFields, "MESSAGE holds JSON, whose level and fields are not read"
			}
		}
		return Journald, 0, ""
	}
	return Auto, 0, ""
}

// soleLogRecord reports whether the first list of records in a batch has one element.
func soleLogRecord(line []byte) bool {
	_, rest, _ := bytes.Cut(line, []byte(`"logRecords"`))
	n := 0
	for range jsonl.Elements(rest[skip(rest, 0, ": "):]) {
		n++
	}
	return n == 1
}

// Owns reports whether the envelope k itself has a top-level member with that key.
func (k Kind) Owns(key string) bool {
	switch k {
	case Docker:
		return key == "log" || key == "stream" || key == "time" || key == "attrs"
	case Journald:
		return key == strings.ToUpper(key)
	}
	return k == OTLP && key == "resourceLogs"
}

// ListKey returns the key of the array that Array reads in record, if record resembles the
// response of an API more than an event that has an array. Otherwise it returns "".
func ListKey(record []byte) string {
	record = bytes.TrimSpace(jsonl.SkipBOM(record))
	if !hasPrefix(record, "{") {
		return ""
	}
	lists, _ := findLists(record, 0, 1)
	if len(lists) != 1 || !beginsObjectArray(record[lists[0].at:]) {
		return ""
	}
	entry := jsonl.Detect(record)
	if _, timed := jsonl.Time(record, ""); timed || entry.Level != 0 || entry.Message != nil {
		return ""
	}
	return string(unquote(lists[0].key))
}
