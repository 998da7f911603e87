package protocol

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/wire"
)

const maxOwnFields, maxLabels = 1000, 128 // bound the work for one record
var errNotObject = errors.New("not a JSON object of at most 1,000 fields")

// pair is a member of an object. The key is escaped in one way only, and the value is raw JSON.
type pair struct{ key, value []byte }

func newPair(key, value []byte) pair {
	if slices.Contains(key, '\\') {
		key, _ = jsonl.AppendEscaped(nil, jsonl.AppendUnescaped(nil, key), math.MaxInt)
	}
	return pair{key, value}
}

// readLabels appends the members of valid JSON to an empty buf. Too many, or another value, become one with a name.
func readLabels(buf []pair, value []byte, name string) []pair {
	buf = appendMembers(buf, value, maxLabels)
	if len(buf) > maxLabels || len(value) > 0 && value[0] != '{' && string(value) != "null" {
		return append(buf[:0], pair{[]byte(name), value})
	}
	return buf
}

// appendMembers appends at most limit+1 members of an object, which shows whether it has too many.
func appendMembers(pairs []pair, object []byte, limit int) []pair {
	jsonl.Members(object, func(key, value []byte) {
		if len(pairs) <= limit {
			pairs = append(pairs, newPair(key, value))
		}
	})
	return pairs
}

func findPair(pairs []pair, key []byte) []byte {
	if i := slices.IndexFunc(pairs, func(p pair) bool { return string(p.key) == string(key) }); i >= 0 {
		return pairs[i].value
	}
	return nil
}

// merger builds a record from the fields that an application logged and those that its log shipper adds. The
// application's fields come first and stay unchanged, because a logger's format is detected by their order.
type merger struct {
	own    []byte // the application's JSON object, or nil
	record []byte // the record so far, without its closing brace
	stamp  []byte // a buffer for a quoted time

	fields  []pair          // the members of record
	level   jsonl.Level     // the level of record, or 0 if it is not known yet
	scanned jsonl.Structure // the positions of the members of own
	budget  wire.Budget

	zones        jsonl.Zones // the offsets of the local times in the request
	contradicted bool        // a time was replaced, but a later entry of its sender has another offset
}

// begin starts a record with the fields of a JSON object. After an error, the record is empty.
func (m *merger) begin(object []byte) error {
	m.own, m.record, m.fields, m.level = nil, append(m.record[:0], '{'), m.fields[:0], 0
	if len(object) == 0 || object[0] != '{' {
		return errNotObject
	}
	if err := m.scanned.Check(object); err != nil {
		return err
	}
	for i := range m.scanned.Len() {
		start, end := m.scanned.Value(object, i)
		m.fields = append(m.fields, newPair(m.scanned.Key(object, i), object[start:end]))
	}
	if len(m.fields) == 0 { // the scan lists only the members of a typical record
		m.fields = appendMembers(m.fields, object, maxOwnFields)
	}
	if len(m.fields) > maxOwnFields {
		return m.begin(nil) // which empties the record, and fails
	}
	m.own, m.record = object, append(m.record, object[1:len(object)-1]...)
	return nil
}

// put adds a field, unless the record has it. A key gets the prefix while it is taken, or with rename.
func (m *merger) put(prefix string, key, value []byte, rename bool) {
	old := findPair(m.fields, key)
	if old != nil && bytes.Equal(bytes.Trim(old, `"`), bytes.Trim(value, `"`)) {
		return
	}
	if len(m.fields) > 0 {
		m.record = append(m.record, ',')
	}
	m.record = append(append(m.record, '"'), key...)
	start := len(m.record) - len(key)
	for taken := rename || old != nil; taken; taken = findPair(m.fields, m.record[start:]) != nil {
		m.record = append(append(m.record[:len(m.record)-len(key)], prefix...), key...)
	}
	m.fields = append(m.fields, pair{m.record[start:], value})
	m.record = append(append(m.record, `":`...), value...)
}

// putFree adds a field under the first of keys that is free, or else under the last with a prefix.
func (m *merger) putFree(value []byte, keys ...string) {
	for len(keys) > 1 && findPair(m.fields, []byte(keys[0])) != nil {
		keys = keys[1:]
	}
	m.put("_", []byte(keys[0]), value, false)
}

// putAll adds a shipper's fields, and renames those that would compete for the time, level or message.
func (m *merger) putAll(prefix string, fields []pair) {
	for _, f := range fields {
		level, other := jsonl.KeyRole(f.key)
		m.put(prefix, f.key, f.value, other || level && m.hasLevel() && m.level != jsonl.NamedLevel(f.value))
	}
}

func (m *merger) hasLevel() bool {
	if m.level == 0 && m.own != nil {
		m.level = m.scanned.Detect(m.own).Level
	}
	return m.level != 0
}

// putLevel gives the record the level that a value names, unless it has one.
func (m *merger) putLevel(value []byte) {
	if value != nil && jsonl.NamedLevel(value) != 0 && !m.hasLevel() {
		m.level = jsonl.NamedLevel(value)
		m.putFree(value, "level", "severity", "log_level")
	}
}

// putTime gives the record the time t, unless its logger wrote one. It returns the record's time.
func (m *merger) putTime(t time.Time) time.Time {
	if own, ok := jsonl.LoggedTime(m.own); ok {
		return own
	}
	m.putFree(m.quoteTime(t), "time", "@timestamp", "logged_at")
	return t
}

// quoteTime returns a JSON string that is valid until the next call.
func (m *merger) quoteTime(t time.Time) []byte {
	m.stamp = append(t.AppendFormat(append(m.stamp[:0], '"'), time.RFC3339Nano), '"')
	return m.stamp
}

func (m *merger) quote(dst, text []byte) []byte { return m.budget.Quote(dst, text, `\u000a`) }
