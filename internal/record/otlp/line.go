package otlp

import (
	"bytes"
	"strconv"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

// setResource makes the Resource in message the current one, and prepares the JSON members with which the line of
// each of its records ends. url is its schema URL.
func (r *Reader) setResource(message, url []byte) {
	r.shared = r.appendList(r.shared[:0], resource, message, listField)
	if rest := r.appendObject(r.body[:0], resource, message, listField, url); len(rest) > len("{}") {
		r.shared = append(separate(r.shared[:len(r.shared)-1]), `"resource":`...)
		r.shared = append(append(r.shared, rest...), '}')
	}
	r.resource, r.service, r.sender = r.resource[:0], "", 0
	jsonl.Members(r.shared, func(key, value []byte) {
		if r.Fits(len(r.shared) + 24*len(r.resource)) { // an element costs as much memory as 24 bytes of a line
			r.resource = append(r.resource, [2][]byte{key, value})
		}
		r.sender = r.sender.With(key, value)
		isName := string(key) == "service.name" || string(key) == "k8s.pod.name" && r.service == ""
		if isName && value[0] == '"' && len(value) > len(`""`) {
			r.service = string(jsonl.AppendUnescaped(nil, wire.Unquote(value)))
		}
	})
}

// plainKeys holds the JSON keys of the LogRecord fields that are copied to a line unchanged, by field number.
var plainKeys = []string{severityField: "severity_number", droppedField: "droppedAttributesCount", flagsField: "flags",
	traceField: "trace_id", spanField: "span_id", eventField: "eventName"}

// flatten writes a LogRecord to r.line as one JSON object. If several members have the same key, the first keeps
// it and the others are renamed.
func (r *Reader) flatten(record []byte) jsonl.Origin {
	f := r.fields(record, logRecord)
	structured := r.readBody(f[bodyField])
	times := r.chooseTime(record, structured, f[timeField], f[observedField])
	at, observed := times.at, times.observed
	level := f[levelField]
	if n := number(integer, f[severityField]); level == nil && n > 0 && n <= uint64(4*len(severities)) {
		level = []byte(severities[(n-1)/4])
	}
	r.line = append(r.line[:0], '{')
	r.keys = keySet{list: append(r.keys.list[:0], '\n'), copies: 2}
	if !at.IsZero() {
		r.line = appendTime(r.ownKey("time", "ts"), at)
	}
	if times.hideTimestamp {
		r.keys.claim([]byte("timestamp"))
		r.keys.claim([]byte("@timestamp"))
	}
	if level != nil {
		r.line = r.appendString(r.ownKey("level", "@l", "levelname", "level_name", "LevelDisplayName", "levelno"), level)
	}
	switch {
	case structured != nil || string(r.body) == `""` || string(r.body) == "null":
	case r.body[0] == '"':
		r.line = append(r.ownKey("message", "msg", "formattedMessage"), r.body...)
	default:
		r.line = append(r.ownKey("body"), r.body...)
	}
	if !observed.IsZero() {
		r.line = appendTime(r.ownKey("observed_time"), observed)
	}
	if len(r.scope) > len("{}") {
		r.line = append(r.ownKey("scope"), r.scope...)
	}
	for n, key := range plainKeys {
		if key != "" && f[n] != nil {
			r.line = r.appendValue(r.ownKey(key), schema[logRecord][n].kind, f[n])
		}
	}
	jsonl.Members(structured, func(key, value []byte) { r.line = append(r.key("body.", key), value...) })
	for n, pair := r.next(&record, logRecord); n > 0; n, pair = r.next(&record, logRecord) {
		if n == attributesField {
			key, value := r.pair(pair)
			r.body = r.appendString(r.body[:0], key) // the body has been written
			r.line = r.appendValue(r.key("attributes.", wire.Unquote(r.body)), anyValue, value)
		}
	}
	for _, member := range r.resource {
		r.line = append(r.key("resource.", member[0]), member[1]...)
	}
	r.line = append(r.line, '}')
	if times.doubted && !r.LocalTimes {
		detected, _ := jsonl.Time(r.line, jsonl.DetectedInUTC)
		r.LocalTimes = !detected.Equal(times.origin.Time)
	}
	return times.origin
}

// readBody converts the body of a record to JSON in r.body. If the body is an object, or holds one as a string, it
// returns that object in compact form. Otherwise it returns nil.
func (r *Reader) readBody(body []byte) []byte {
	k, value := r.content(body)
	if object := bytes.TrimSpace(value); k == text && bytes.HasPrefix(object, []byte("{")) {
		object = r.Repair(object)
		if n, ok := jsonl.FirstValue(object); ok && n == len(object) {
			r.body = jsonl.AppendCompact(r.body[:0], object)
			return r.body
		}
	}
	r.body = r.appendValue(r.body[:0], k, value)
	if r.body[0] == '{' {
		return r.body
	}
	return nil
}

// ownKey returns r.line with keys[0] appended as the key of one of OTLP's own fields. It also reserves the other
// keys, which the detection of times, levels and messages would prefer, so that no attribute overrides the field.
func (r *Reader) ownKey(keys ...string) []byte {
	for _, key := range keys {
		r.keys.claim([]byte(key))
	}
	return append(append(append(separate(r.line), '"'), keys[0]...), '"', ':')
}

// key returns r.line with key appended as the start of a member. If the line already has that key, the prefix is
// added to it. If the result is taken too, a number is appended.
func (r *Reader) key(prefix string, key []byte) []byte {
	if !r.Fits(len(r.line) + len(key)) {
		return r.line[:1] // the line will be discarded, and must not grow
	}
	line := append(separate(r.line), '"')
	if r.keys.claim(key) {
		return append(append(line, key...), '"', ':')
	}
	start := len(line)
	line = append(append(line, prefix...), key...)
	for end := len(line); !r.keys.claim(line[start:]); r.keys.copies++ {
		line = strconv.AppendInt(append(line[:end], '.'), int64(r.keys.copies), 10)
	}
	return append(line, '"', ':')
}

// unixNano converts a protobuf field of Unix nanoseconds to a time. It returns the zero time for a missing field.
func unixNano(value []byte) time.Time {
	if n := number(nanos, value); n != 0 {
		return time.Unix(int64(n/1e9), int64(n%1e9)).UTC()
	}
	return time.Time{}
}

func appendTime(dst []byte, t time.Time) []byte {
	return append(t.AppendFormat(append(dst, '"'), time.RFC3339Nano), '"')
}

// keySet holds the keys of one line. With a map, it would take most of the time that converting a record needs.
type keySet struct {
	list   []byte    // the keys, with a newline before and after each; an escaped key contains none
	hashes [512]bool // true at the hash of each key, so that most new keys need no search of list
	copies int       // the next number to append to a duplicate key
}

// claim adds key to the set, and reports whether it was new. To bound the time of a search, the set
// remembers only 8 KiB of keys.
func (s *keySet) claim(key []byte) bool {
	hash, end := 0, len(s.list)
	if n := len(key); n > 0 {
		hash = (n*67 + int(key[0])*13 + int(key[n/2])*5 + int(key[n-1])) % len(s.hashes)
	}
	s.list = append(append(s.list, key...), '\n')
	free := !s.hashes[hash] || !bytes.Contains(s.list[:end], s.list[end-1:])
	s.hashes[hash] = true
	if !free || len(s.list) > 8<<10 {
		s.list = s.list[:end]
	}
	return free
}
