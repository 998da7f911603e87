package jsonl

import (
	"bytes"
	"slices"
	"time"
)

// This file decides which of several times in a record the logger wrote. The others are the
// application's attributes. Each record is judged alone, so that every way of reading a log agrees.

// timeCompanions lists the time fields that are a logger's own only beside one of its other keys.
var timeCompanions = map[string][]string{
	"@t": {"@mt", "@m", "@i"}, "Timestamp": {"MessageTemplate", "LogLevel"}, // Serilog, .NET
	"T": {"M"}, "t": {"s", "lvl"}, // zap, MongoDB, log15
	"asctime": {"levelname", "levelno"}, "created": {"levelname", "levelno"}, // Python
	"instant": {"loggerName"}, "timeMillis": {"loggerName"}, // Log4j
	"EventTime": {"EventReceivedTime", "SourceModuleName"}, // NXLog
}

// timeSignatures has the adjacent keys around the time of each logger that writes attributes
// before it. first is the key that starts its records, if that is fixed.
var timeSignatures = []struct {
	first string
	keys  []string
	time  int // an index in keys
}{
	{"level", []string{"time", "message"}, 0}, // zerolog
	{"level", []string{"time", "caller", "message"}, 0},
	{"name", []string{"msg", "time", "v"}, 1}, // bunyan
	{"name", []string{"msg", "time", "src"}, 1},
	{"name", []string{"created", "msecs"}, 0},        // Python's LogRecord
	{"", []string{"event", "level", "timestamp"}, 2}, // structlog
	{"", []string{"event", "timestamp", "level"}, 1},
	{"", []string{"event", "logger", "level", "timestamp"}, 3},
	{"", []string{"event", "level", "logger", "timestamp"}, 3},
}

// mayBeOwn reports whether ownTime can prefer f to a field that is listed before it.
func (f *knownField) mayBeOwn() bool {
	return f.rank < len(standardTimes) || timeCompanions[f.key] != nil
}

// timeMember is a member of a record, as ownTime sees it.
type timeMember struct {
	key           []byte
	timeCandidate // raw is nil unless the member states a date in a field that may be the logger's own
	readable      bool
}

// settle sets d.known to the logger's own time, or to none if that is unreadable or cannot be told
// from an attribute. It returns false if the order of the table is to decide instead.
func (d *timeDetector) settle() bool {
	members := make([]timeMember, 0, 16)
	Members(d.record, func(key, value []byte) {
		m := timeMember{key: key}
		if f := timeFields().child(key); f != nil && f.mayBeOwn() {
			t, kind := fieldTime(key, value, d.layout, time.UTC)
			if m.readable = kind == timestamp; m.readable || kind == notTime && resemblesTime(value) {
				m.timeCandidate = timeCandidate{candidate{f, value}, t}
			}
		}
		if len(members) < 1024 { // bounds the memory for a huge record
			members = append(members, m)
		}
	})
	own, ambiguous := ownTime(members)
	other := d.known
	switch {
	case ambiguous:
		d.known = timeCandidate{}
	case own == nil:
		return false
	case bytes.Equal(own.raw, other.raw):
		d.known.time, d.known.raw = refineTime(d.record, &other)
	case !own.readable:
		// A log shipper adds @timestamp, and some programs write one instant in two spellings.
		if other.key == "@timestamp" || bytes.Contains(own.raw, other.time.AppendFormat(nil, "04:05")) {
			return false
		}
		d.known = timeCandidate{}
	default:
		// Of a local time and the same instant with a zone, only the second is right.
		apart := own.time.Truncate(time.Second).Sub(other.time.Truncate(time.Second)).Abs()
		if apart == 0 || apart < 15*time.Hour && apart%(15*time.Minute) == 0 && !d.hasZone(own.raw) && d.hasZone(other.raw) {
			return false
		}
		d.known = own.timeCandidate
		d.known.time, d.known.raw = refineTime(d.record, &d.known)
	}
	return true
}

var someZone = time.FixedZone("", 3600)

// hasZone reports whether a timestamp means the same instant in every zone.
func (d *timeDetector) hasZone(raw []byte) bool {
	here, _ := fieldTime(nil, raw, d.layout, time.UTC)
	there, _ := fieldTime(nil, raw, d.layout, someZone)
	return here.Equal(there)
}

// ownTime returns the member that holds the logger's time, or nil if nothing shows which does.
// Loggers place their time in one of three ways: after the attributes and between fixed keys,
// among sorted keys and under a name that goes with the message's, or before the message.
func ownTime(members []timeMember) (own *timeMember, ambiguous bool) {
	is := func(m timeMember, key string) bool { return string(m.key) == key }
	has := func(key string) bool {
		return slices.ContainsFunc(members, func(m timeMember) bool { return is(m, key) })
	}
	for _, s := range timeSignatures {
		for i := 0; i+len(s.keys) <= len(members) && (s.first == "" || is(members[0], s.first)); i++ {
			if m := &members[i+s.time]; m.raw != nil && slices.EqualFunc(members[i:i+len(s.keys)], s.keys, is) {
				return m, false
			}
		}
	}

	var first, second *timeMember // of the times that precede the message
	var named [len(standardTimes)]*timeMember
	message, header := false, false // header: a logger's record, even if it has no message
	for i := range members {
		m := &members[i]
		switch {
		case m.raw == nil:
			f := entryFields().child(m.key)
			message = message || f != nil && f.role == messageRole
			header = header || i > 0 && first == &members[i-1] && (i == 1 && is(*m, "level") || is(*m, "pid"))
			continue
		case m.rank < len(standardTimes):
			named[m.rank] = m
		case !slices.ContainsFunc(timeCompanions[string(m.key)], has):
			continue
		}
		if first == nil && !message {
			first = m
		} else if second == nil && !message {
			second = m
		}
	}
	ts, plain, stamp, at := named[0], named[1], named[2], named[3]
	sorted := slices.IsSortedFunc(members, func(a, b timeMember) int { return bytes.Compare(a.key, b.key) })
	switch {
	case !message && !header:
		return nil, false
	case first != nil && first != at:
		return first, false
	case at != nil && has("@message"): // hclog
		return at, false
	case stamp != nil && (has("levelname") || sorted && (has("event") || has("message") && stamp.isDate())): // Python, winston
		return stamp, false
	case sorted && has("msg") && ts != nil && plain != nil:
		// logrus writes time in whole seconds. go-kit writes ts in nanoseconds, and usually a caller.
		logrus := plain.isDate() && plain.time.Nanosecond() == 0
		switch goKit := ts.isDate() && (ts.time.Nanosecond()%1e6 != 0 || has("caller")); {
		case !goKit && plain.isDate():
			return plain, false
		case logrus && !has("caller"):
			return nil, ts.time.Sub(plain.time).Abs() > time.Second
		}
		return ts, false
	case sorted && has("msg"), first == &members[0] && second != nil: // a log shipper puts @timestamp first
		return second, false
	}
	return first, false
}

// isDate reports whether the time is spelled out, as opposed to a Unix time.
func (m *timeMember) isDate() bool { return bytes.IndexByte(m.raw, ':') >= 0 }
