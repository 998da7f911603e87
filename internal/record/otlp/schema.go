// Package otlp converts a batch of OpenTelemetry logs to one flat JSON line for each log record.
// It reads protobuf, whose length prefixes let it find a resource and a scope without scanning
// their records. JSON is converted to protobuf first, so both encodings give the same lines.
//
// The package does not use the generated types of go.opentelemetry.io/proto/otlp. These figures compare it
// with version 1.12.0 of those types, with the same flattening, in a server that stores the records in a log:
//
//	                                      this package   generated types
//	CPU time for 1,000 records, protobuf  4.5 ms         6.8 ms with proto.Unmarshal
//	CPU time for 1,000 records, JSON      6.8 ms         19 ms with protojson
//	peak memory, 8 MiB of empty records   106 MiB        687 MiB, or 768 MiB for JSON
//
// Both of the library's decoders build the whole batch before its memory can be reserved, which breaks the server's
// limit for one request. Both also refuse a whole batch for one byte that is not UTF-8, which jlq stores as \xNN.
package otlp

import "google.golang.org/protobuf/encoding/protowire"

// kind is a message of opentelemetry.proto.logs.v1 or its imports, or a scalar type.
type kind uint8

const (
	request, resourceLogs, scopeLogs, logRecord kind = 0, 1, 2, 3
	resource, scope, entityRef                  kind = 4, 5, 6
	keyValue, anyValue, arrayValue, kvlistValue kind = 7, 8, 9, 10
	text, id, blob                              kind = 11, 12, 13 // in JSON, an ID is hexadecimal and a blob base64
	boolean, integer, flags, double, nanos      kind = 14, 15, 16, 17, 18
)

// holdsRecords reports whether k is one of the messages that enclose log records.
func (k kind) holdsRecords() bool { return k == request || k == resourceLogs || k == scopeLogs }

func (k kind) wireType() protowire.Type {
	switch k {
	case boolean, integer:
		return protowire.VarintType
	case flags:
		return protowire.Fixed32Type
	case double, nanos:
		return protowire.Fixed64Type
	}
	return protowire.BytesType
}

// field describes a field of a protobuf message.
type field struct {
	name     string // the field's name in JSON; empty if the message has no field with this number
	kind     kind
	repeated bool
}

// These are the protobuf numbers of the fields that the code refers to.
const (
	headerField, childrenField, urlField = 1, 2, 3 // of resourceLogs and scopeLogs
	keyField, valueField                 = 1, 2    // of keyValue
	intField, doubleField                = 3, 4    // of anyValue
	listField                            = 1       // of arrayValue and kvlistValue, and the attributes of a resource

	timeField, severityField, levelField, bodyField, attributesField, droppedField = 1, 2, 3, 5, 6, 7 // of logRecord
	flagsField, traceField, spanField, observedField, eventField                   = 8, 9, 10, 11, 12
)

// schema has the fields of each message, by their numbers in protobuf. A scalar has none.
var schema = [nanos + 1][]field{
	request:      {1: {"resourceLogs", resourceLogs, true}},
	resourceLogs: {1: {"resource", resource, false}, {"scopeLogs", scopeLogs, true}, {"schemaUrl", text, false}},
	scopeLogs:    {1: {"scope", scope, false}, {"logRecords", logRecord, true}, {"schemaUrl", text, false}},
	logRecord: {1: {"timeUnixNano", nanos, false}, {"severityNumber", integer, false}, {"severityText", text, false},
		5: {"body", anyValue, false}, {"attributes", keyValue, true}, {"droppedAttributesCount", integer, false}, {"flags", flags, false},
		{"traceId", id, false}, {"spanId", id, false}, {"observedTimeUnixNano", nanos, false}, {"eventName", text, false}},
	resource:  {1: {"attributes", keyValue, true}, {"droppedAttributesCount", integer, false}, {"entityRefs", entityRef, true}},
	scope:     {1: {"name", text, false}, {"version", text, false}, {"attributes", keyValue, true}, {"droppedAttributesCount", integer, false}},
	entityRef: {1: {"schemaUrl", text, false}, {"type", text, false}, {"idKeys", text, true}, {"descriptionKeys", text, true}},
	keyValue:  {1: {"key", text, false}, {"value", anyValue, false}},
	anyValue: {1: {"stringValue", text, false}, {"boolValue", boolean, false}, {"intValue", integer, false}, {"doubleValue", double, false},
		{"arrayValue", arrayValue, false}, {"kvlistValue", kvlistValue, false}, {"bytesValue", blob, false}},
	arrayValue:  {1: {"values", anyValue, true}},
	kvlistValue: {1: {"values", keyValue, true}},
}

// severities names each group of four severity numbers, from 1 on.
var severities = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}
