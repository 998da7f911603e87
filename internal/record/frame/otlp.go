package frame

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// otlpBatch holds the log records of one line of OTLP JSON that are not yet written.
type otlpBatch struct {
	entries []otlpEntry
	written map[string]bool // the keys that are taken in the current record
}

type otlpEntry struct {
	record          []byte // as in the line
	resource, scope []byte // plain objects
	service         string
}

// parse reports whether line holds nothing but logs.
func (b *otlpBatch) parse(line []byte) bool {
	ok := hasPrefix(line, "{") && jsonl.CheckStrict(line, -1) == nil
	each := func(parent []byte, key string, visit func(object []byte)) {
		list := member(parent, key)
		ok = ok && (list == nil || list[0] == '[')
		for element := range jsonl.Elements(list) {
			if ok = ok && element[0] == '{'; ok {
				visit(element)
			}
		}
	}
	jsonl.Members(line, func(key, _ []byte) { ok = ok && string(key) == "resourceLogs" })
	each(line, "resourceLogs", func(logs []byte) {
		ok = ok && member(logs, "instrumentationLibraryLogs") == nil // the layout before OTLP 0.15
		resource := appendAttributes(nil, member(member(logs, "resource"), "attributes"))
		service := firstName(member(resource, "service.name"), member(resource, "k8s.pod.name"))
		each(logs, "scopeLogs", func(logs []byte) {
			scope := []byte{'{'}
			jsonl.Members(member(logs, "scope"), func(key, value []byte) {
				if string(key) == "attributes" {
					value = appendAttributes(nil, value)
				}
				scope = append(appendKey(scope, key), value...)
			})
			scope = append(scope, '}')
			each(logs, "logRecords", func(record []byte) {
				b.entries = append(b.entries, otlpEntry{record, resource, scope, service})
			})
		})
	})
	if !ok {
		b.entries = nil
	}
	return ok
}

// member returns the value of a key, or nil if it is missing or null.
func member(object []byte, key string) []byte {
	if value, ok := jsonl.Field(object, key); ok && string(value) != "null" {
		return value
	}
	return nil
}

// appendOTLP appends the next record of the batch, if there is one.
func (e *envelopes) appendOTLP(dst []byte) []byte {
	b := &e.batch
	if len(b.entries) == 0 {
		return dst
	}
	entry := b.entries[0]
	if b.entries = b.entries[1:]; b.written == nil {
		b.written = map[string]bool{}
	}
	clear(b.written)
	// add also reserves the keys that detection would prefer, so that no attribute overrides the value.
	add := func(key string, value []byte, preferred ...string) {
		if value != nil && string(value) != `""` && string(value) != "{}" {
			dst, b.written[key] = append(appendKey(dst, key), value...), true
			for _, key := range preferred {
				b.written[key] = true
			}
		}
	}
	var stamp, observed, level, number, body, attributes []byte
	others := append(e.text[:0], '{')
	jsonl.Members(entry.record, func(key, value []byte) {
		switch string(key) {
		case "timeUnixNano":
			stamp = value
		case "observedTimeUnixNano":
			observed = value
		case "severityText":
			level = value
		case "severityNumber":
			number = value
		case "body":
			body = appendAnyValue(nil, value)
		case "attributes":
			attributes = appendAttributes(nil, value)
		case "traceId", "spanId":
			if len(value) > len(`""`) {
				others = append(appendKey(others, string(key[:len(key)-len("Id")])+"_id"), value...)
			}
		default:
			others = append(appendKey(others, key), value...)
		}
	})
	e.text = append(others, '}')

	fields := body // of a structured body
	if hasPrefix(body, `"`) {
		fields = jsonl.AppendCompact(nil, asObject(jsonl.AppendUnescaped(nil, unquote(body))))
	}
	at, observedAt := unixNano(stamp), unixNano(observed)
	origin := jsonl.Origin{Name: entry.service, Time: cmp.Or(at, observedAt)}
	untimed := func(object []byte) bool {
		t, ok := jsonl.Time(object, "")
		return origin.Replaces(object, "", t, ok)
	}
	if at.IsZero() && untimed(fields) && untimed(attributes) {
		at, observedAt = observedAt, time.Time{}
	}
	e.mark(dst, origin)
	if dst = append(dst, '{'); !at.IsZero() {
		add("time", appendTime(nil, at), "ts")
	}
	if !hasPrefix(level, `"`) || len(level) == len(`""`) {
		level = severityName(number)
	}
	add("level", level, "@l", "levelname", "level_name", "LevelDisplayName", "levelno")
	if hasPrefix(body, `"`) && len(fields) == 0 {
		add("message", body, "msg", "formattedMessage")
	} else if !hasPrefix(fields, "{") && string(body) != "null" {
		add("body", body)
	}
	add("severity_number", number)
	if !observedAt.IsZero() {
		add("observed_time", appendTime(nil, observedAt))
	}
	add("scope", entry.scope)
	for _, part := range [...]struct {
		prefix string
		object []byte
	}{{"record.", e.text}, {"body.", fields}, {"attributes.", attributes}, {"resource.", entry.resource}} {
		jsonl.Members(part.object, func(key, value []byte) {
			name := string(key)
			if b.written[name] {
				name = part.prefix + name
			}
			dst, b.written[name] = append(appendKey(dst, name), value...), true
		})
	}
	return append(dst, "}\n"...)
}

// unixNano returns the zero time for 0, which means unknown.
func unixNano(raw []byte) time.Time {
	n, err := strconv.ParseUint(string(unquote(raw)), 10, 64)
	if err != nil || n == 0 {
		return time.Time{}
	}
	return time.Unix(int64(n/1e9), int64(n%1e9)).UTC()
}

// severityName returns the quoted name of a severity number, which may be spelled as an enum.
func severityName(raw []byte) []byte {
	text := string(unquote(raw))
	for i, name := range [...]string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"} {
		if n, err := strconv.Atoi(text); err == nil && n > 4*i && n <= 4*i+4 || strings.HasPrefix(text, "SEVERITY_NUMBER_"+name) {
			return jsonl.AppendQuoted(nil, name)
		}
	}
	return nil
}

// appendAttributes converts a list of keys and values to an object.
func appendAttributes(dst, list []byte) []byte {
	dst = append(dst, '{')
	for pair := range jsonl.Elements(list) {
		key := member(pair, "key")
		if !hasPrefix(key, `"`) {
			key = nil // protobuf omits an empty string
		}
		dst = appendAnyValue(appendKey(dst, unquote(key)), member(pair, "value"))
	}
	return append(dst, '}')
}

// appendAnyValue converts a value such as {"intValue":"7"} to plain JSON.
func appendAnyValue(dst, value []byte) []byte {
	var kind, content []byte
	members := 0
	isObject := jsonl.Members(value, func(key, value []byte) { kind, content, members = key, value, members+1 })
	switch {
	case value == nil || isObject && members == 0:
		return append(dst, "null"...)
	case members != 1 || !bytes.HasSuffix(kind, []byte("Value")):
		return append(dst, value...)
	case string(kind) == "kvlistValue":
		return appendAttributes(dst, member(content, "values"))
	case string(kind) == "arrayValue":
		dst = append(dst, '[')
		for element := range jsonl.Elements(member(content, "values")) {
			dst = appendAnyValue(separate(dst), element)
		}
		return append(dst, ']')
	case (string(kind) == "intValue" || string(kind) == "doubleValue") && isNumber(unquote(content)):
		content = unquote(content)
	}
	return append(dst, content...)
}

func isNumber(text []byte) bool {
	if len(text) == 0 || text[0] != '-' && (text[0] < '0' || text[0] > '9') {
		return false
	}
	n, ok := jsonl.FirstValue(text)
	return ok && n == len(text)
}
