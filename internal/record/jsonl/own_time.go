package jsonl

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
)

// This file chooses among several times in one record. If the keys show which time the logger wrote, that one is used.
// Otherwise the order of timeFields decides, and a time that disagrees with the chosen one is reported as its rival.
// Each record is judged alone, so that every way of reading a log agrees.

// timeTolerance is how far two times of one event may differ, such as the time when it happened and the time when it
// arrived.
const timeTolerance = time.Minute

// timeSignatures lists runs of adjacent keys that identify a logger, and so show which key holds the time that it
// wrote. first and last are the keys with which the logger starts and ends its records, or "" if those vary.
var timeSignatures = []struct {
	first, last string
	keys        []string
	time        int // the index in keys of the key that holds the time
}{
	{"level", "", []string{"time", "message"}, 0}, // zerolog
	{"level", "", []string{"time", "caller", "message"}, 0},
	{"level", "", []string{"level", "time", "pid"}, 1}, // pino
	{"level", "msg", []string{"level", "time"}, 1},
	{"name", "", []string{"msg", "time", "v"}, 1}, // bunyan
	{"name", "", []string{"msg", "time", "src"}, 1},
	{"name", "", []string{"created", "msecs"}, 0}, // Python
	{"asctime", "", []string{"asctime", "levelname"}, 0},
	{"created", "", []string{"created", "levelno"}, 0},
	{"created", "", []string{"created", "levelname"}, 0},
	{"", "timestamp", []string{"event", "level", "timestamp"}, 2}, // structlog
	{"ts", "", []string{"ts", "caller", "msg"}, 0},                // Kubernetes
	{"@t", "", []string{"@t", "@mt"}, 0},                          // Serilog
	{"@t", "", []string{"@t", "@m"}, 0},
	{"", "", []string{"@message", "@timestamp"}, 1},                      // hclog
	{"@timestamp", "", []string{"@timestamp", "@version", "message"}, 0}, // logback
	{"", "", []string{"@timestamp", "log.level"}, 0},                     // ECS
	{"log.level", "", []string{"log.level", "@timestamp"}, 1},
}

// mayBeOwn reports whether f can hold the time at which a logger wrote a record.
func (f *knownField) mayBeOwn() bool {
	return f.role == timeRole && !f.secondary || f.key == "created"
}

// timeMember is one top-level key and value of a record in which several fields hold a time.
type timeMember struct {
	key []byte
	// timeCandidate is set only if the value resembles a time and key is one that loggers use for their timestamp.
	timeCandidate
	readable bool // the value was parsed as a timestamp
}

func (m timeMember) is(key string) bool { return string(m.key) == key }

// settle chooses among several times in the record. If the keys show which one the logger wrote, it makes that d.known
// and returns true. Otherwise it sets d.rival to a time that disagrees with d.known, if there is one.
func (d *timeDetector) settle() bool {
	members := make([]timeMember, 0, 16)
	Members(d.record, func(key, value []byte) {
		m := timeMember{key: key}
		// Outside Python, created is the time of the record's subject.
		if f := timeFields().child(key); f != nil && f.mayBeOwn() && (f.role == timeRole || bytes.Contains(d.record, []byte(`"leveln`))) {
			t, kind := fieldTime(key, value, d.layout, time.UTC)
			m.readable = kind == timestamp
			if m.readable || kind == notTime && resemblesTime(value) {
				m.timeCandidate = timeCandidate{candidate{f, value}, t}
			}
		}
		if len(members) < 1024 { // bounds the memory for a huge record
			members = append(members, m)
		}
	})
	if own := ownTime(d.record, members); own != nil && own.readable {
		if !d.sameInstant(own, d.known.time, d.known.raw, time.Second) {
			d.known = own.timeCandidate
		}
		return true
	}
	t, raw := refineTime(d.record, &d.known)
	for i := range members {
		// A duplicate of the chosen key is not a rival, because --time-field could not choose between them.
		if m := &members[i]; m.raw != nil && m.knownField != d.known.knownField && !d.sameInstant(m, t, raw, timeTolerance) {
			d.rival = m.raw
			break
		}
	}
	return false
}

// sameInstant reports whether m is another spelling of t, which was read from raw.
func (d *timeDetector) sameInstant(m *timeMember, t time.Time, raw []byte, tolerance time.Duration) bool {
	if !m.readable { // a log shipper adds @timestamp to a time that it has parsed
		return d.known.key == "@timestamp" || bytes.Contains(m.raw, t.AppendFormat(nil, "04:05"))
	}
	apart := m.time.Truncate(time.Second).Sub(t.Truncate(time.Second)).Abs()
	// A local time can be the same instant as t, a zone offset apart. That counts only if t has the zone, because t is
	// the time that will be used.
	return apart < tolerance ||
		apart < 15*time.Hour && (apart-apart.Round(15*time.Minute)).Abs() < tolerance && !d.hasZone(m.raw) && d.hasZone(raw)
}

var someZone = time.FixedZone("", 3600)

// hasZone reports whether a timestamp means the same instant in every zone.
func (d *timeDetector) hasZone(raw []byte) bool {
	here, _ := fieldTime(nil, raw, d.layout, time.UTC)
	there, _ := fieldTime(nil, raw, d.layout, someZone)
	return here.Equal(there)
}

// ownTime returns the member of rec that holds the logger's time, or nil if nothing shows which does.
func ownTime(rec []byte, members []timeMember) *timeMember {
	for _, s := range timeSignatures {
		if s.first != "" && !members[0].is(s.first) || s.last != "" && !members[len(members)-1].is(s.last) {
			continue
		}
		for i := 0; i+len(s.keys) <= len(members); i++ {
			if m := &members[i+s.time]; m.raw != nil && slices.EqualFunc(members[i:i+len(s.keys)], s.keys, timeMember.is) {
				return m
			}
		}
	}
	// Many loggers start with the time and the level, and write the attributes after the message.
	// Sorted keys can look like that by accident, and a log shipper puts @timestamp first.
	if len(members) < 3 || members[0].is("@timestamp") ||
		slices.IsSortedFunc(members, func(a, b timeMember) int { return bytes.Compare(a.key, b.key) }) {
		return nil
	}
	own, level := &members[0], &members[1]
	if own.raw == nil {
		own, level = level, own
	}
	if f := entryFields().child(level.key); own.raw == nil || f == nil || f.role != levelRole {
		return nil
	}
	var d detector
	d.read(rec, nil)
	for i, message := 2, d.best[messageRole]; message.raw != nil && i < len(members) && members[i].raw == nil; i++ {
		if members[i].is(message.key) {
			return own
		}
	}
	return nil
}

// ExplainRival names the field that [Time] uses in rec and the one that disagrees with it, and
// ends in the options that choose one. The text is safe to print on a terminal.
func ExplainRival(rec []byte, field TimeField) error {
	_, raw, rival := findTime(rec, field)
	var values [2]string
	var options [2]notice.Remedy
	Members(bytes.TrimSpace(SkipBOM(rec)), func(key, value []byte) {
		for i, wanted := range [...][]byte{raw, rival} {
			if f := timeFields().child(key); f != nil && values[i] == "" && bytes.Contains(value, wanted) {
				values[i] = fmt.Sprintf("%s (%+.40q)", f.key, unquote(wanted))
				options[i] = TimeOptions(layoutField(f.key, field.Layout()))
			}
		}
	})
	return notice.Errorf("%s was used, not %s; choose with %s or %s", values[0], values[1], options[0], options[1])
}
