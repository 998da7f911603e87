package jsonl

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"
	"time"
)

// Time returns the time of rec in UTC. See [ValueTime] for the formats. Time does
// not validate rec, and may stop reading once it has found the time.
//
// A value that has no zone is in that of [ZoneOf]. If field has no name, Time uses
// the first of these:
//
//  1. a timestamp in a field that a known logger writes, preferably the logger's own
//  2. the only timestamp in a field whose name ends in "time" or "timestamp"
//  3. any number in ts, time, timestamp or @timestamp
//
// A number counts as a timestamp if it falls in the years 1990 to 2099. Of duplicates
// of a named field, the first with a timestamp wins, or else the last.
func Time(rec []byte, field TimeField) (time.Time, bool) {
	t, raw := FindTime(rec, field)
	return t, raw != nil
}

// FindTime is like [Time], but also returns the raw value, which shares memory
// with rec. The value is nil if rec has no time.
func FindTime(rec []byte, field TimeField) (time.Time, []byte) {
	t, raw, _ := findTime(rec, field)
	return t, raw
}

// findTime is [FindTime], and also returns a value in another field that could be the time instead.
func findTime(rec []byte, field TimeField) (t time.Time, raw, rival []byte) {
	obj, ok := soleValue(SkipBOM(rec))
	if !ok || obj[len(obj)-1] != '}' {
		return time.Time{}, nil, nil
	}
	if !DetectsTime(field) {
		if t, raw, kind := namedTime(obj, field); kind != notTime {
			return t, raw, nil
		}
		return time.Time{}, nil, nil
	}
	if IsDefaultField(field) {
		if t, raw := leadingTime(obj, new(lastDate)); raw != nil {
			return t, raw, nil
		}
	}
	layout := field.Layout()
	t, raw, rival = detectTime(obj, layout)
	t = inDefaultZone(t, raw, field)
	if rival != nil { // In the right zone, a local time agrees with one that has a zone.
		other, kind := fieldTime(nil, rival, layout, time.UTC)
		if kind == timestamp && !lacksZone(other, rival, field) && other.Sub(t).Abs() < timeTolerance-time.Second {
			rival = nil
		}
	}
	return t, raw, rival
}

// detectTime is [findTime] for an object whose time field is not named. It reads a time without a zone as UTC.
func detectTime(obj []byte, layout string) (t time.Time, raw, rival []byte) {
	d := timeDetector{record: obj, layout: layout}
	switch {
	case !d.walk(obj, timeFields()):
	case (d.contested || d.unreadable != nil) && d.known.raw != nil && d.settle(), d.known.raw != nil && d.known.role == timeRole:
		t, raw = refineTime(obj, &d.known)
		return t, raw, d.rival
	case d.unreadable != nil && (d.number.raw == nil || len(d.unreadable) > len(`"15:04:05.000"`)):
		// The record has a timestamp, so a substitute would be silently wrong. A
		// value too short to include a date is no better than a number.
	case d.known.raw != nil && (d.guesses != 1 || !strings.EqualFold(d.known.key, "date")): // a date may lack the time of day
		return d.known.time, d.known.raw, nil
	case d.guesses == 1:
		return d.guess.time, d.guess.raw, nil
	default:
		return d.number.time, d.number.raw, nil
	}
	return time.Time{}, nil, nil
}

// leadingTime is a shortcut for the many loggers that start a record with ts or time, or with the level and one of those.
// It returns that time and its raw value. raw is nil if the record starts differently, or if a later field could be a
// better choice. obj must not be empty.
func leadingTime(obj []byte, date *lastDate) (t time.Time, raw []byte) {
	start, visited := 1, 1
	if at := len(`{"level":`); len(obj) > at && hasPrefix(obj, `{"level":`) && (obj[at] == '"' || isDigit(obj[at])) {
		start, visited = SkipToken(obj, at)+1, 2
		if start >= len(obj) || obj[start-1] != ',' {
			return t, nil
		}
	}
	var key string
	switch {
	case obj[0] != '{':
		return t, nil
	case hasPrefix(obj[start:], `"ts":`):
		key = "ts"
	case hasPrefix(obj[start:], `"time":`):
		key = "time"
	default:
		return t, nil
	}
	start += len(key) + len(`"":`)
	n := bytes.IndexByte(obj[start:], ',')
	if n < len("1700000000") {
		return t, nil
	}
	end := start + n
	raw = obj[start:end:end]
	var ok bool
	switch {
	case raw[0] == '"':
		t, ok = date.parseRFC3339(raw[1 : n-1])
		ok = ok && raw[n-1] == '"' && !t.IsZero()
	case n == len("20060102150405") && raw[10] != '.', n == len("1700000000") && key == "time":
		// The first may be a date, and the second a duration.
	default:
		t, ok = parseUnix(raw)
		ok = ok && Plausible(t)
	}
	if !ok || !unrivaled(obj, end, visited, key) {
		return t, nil
	}
	return t, raw
}

// hasPrefix is like [bytes.HasPrefix], but compiles to a few comparisons if prefix is a constant.
func hasPrefix(text []byte, prefix string) bool {
	return len(text) >= len(prefix) && string(text[:len(prefix)]) == prefix
}

// TimeBounds returns the earliest and the latest [Time] of whole lines, or zero times if no line has one. certain reports
// that every line has a time, and no field that disagrees with it.
func TimeBounds(lines []byte, field TimeField) (earliest, latest time.Time, certain bool) {
	var date lastDate
	found := false // A record can have the zero time.
	certain = true
	for line := range bytes.Lines(lines) {
		var t time.Time
		var raw, rival []byte
		if n := len(line); IsDefaultField(field) && n > 2 && string(line[n-2:]) == "}\n" {
			t, raw = leadingTime(line[:n-1], &date)
		}
		if raw == nil {
			t, raw, rival = findTime(line, field)
			certain = certain && raw != nil && rival == nil
		}
		switch {
		case raw == nil:
		case !found:
			earliest, latest, found = t, t, true
		case t.After(latest):
			latest = t
		case t.Before(earliest):
			earliest = t
		}
	}
	return earliest, latest, certain
}

// refineTime returns the time of obj and its raw value, given the chosen field c. That is usually the time in c, but
// for a few keys another member completes or replaces it.
func refineTime(obj []byte, c *timeCandidate) (time.Time, []byte) {
	switch {
	case c.key == "timestampSeconds":
		nanos, _ := member(obj, "timestampNanos")
		return c.time.Add(nanoseconds(nanos)), c.raw
	case c.key == "asctime":
		// Python's asctime is local time without a zone, and created is the same instant.
		if t, raw, kind := memberTime(obj, "created", "", time.UTC); kind == timestamp && t.Sub(c.time).Abs() < 15*time.Hour && t.Second() == c.time.Second() {
			return t, raw
		}
	case c.key == "time" && len(c.raw) <= 10 && isDigit(c.raw[0]) && bytes.Contains(obj, []byte("@timestamp")):
		// A few seconds in nanoseconds look like a Unix time, but one far from @timestamp.
		_, next, _ := bytes.Cut(obj, c.raw)
		if next = bytes.TrimLeft(next, ", "); bytes.HasPrefix(obj, []byte(`{"level"`)) &&
			(bytes.HasPrefix(next, []byte(`"pid"`)) || bytes.HasPrefix(next, []byte(`"message"`))) {
			break // pino and zerolog write their own time in this position
		}
		if t, raw, kind := memberTime(obj, "@timestamp", "", time.UTC); kind == timestamp && t.Sub(c.time).Abs() > 30*24*time.Hour {
			return t, raw
		}
	}
	return c.time, c.raw
}

// namedTime reads the field that the user named. raw is nil if the field is missing.
func namedTime(obj []byte, field TimeField) (t time.Time, raw []byte, kind timeKind) {
	layout := field.Layout()
	name, loc := cutZone(field.Name)
	if loc != nil {
		return memberTime(obj, name, layout, loc)
	}
	t, raw, kind = memberTime(obj, name, layout, time.UTC)
	return inDefaultZone(t, raw, field), raw, kind
}

// memberTime reads the time at a key or a path with dots. raw is nil if there is no such member.
func memberTime(obj []byte, field, layout string, loc *time.Location) (t time.Time, raw []byte, kind timeKind) {
	done := false
	visit := func(key, value []byte) {
		if StringIs(key, field) {
			t, kind = fieldTime(key, value, layout, loc)
			raw, done = value, kind == timestamp
		}
	}
	ok := membersUntil(obj, &done, visit)
	for ok && raw == nil {
		var parent string
		if parent, field, ok = strings.Cut(field, "."); ok {
			obj, _ = member(obj, parent)
			ok = membersUntil(obj, &done, visit)
		}
	}
	if !ok {
		return time.Time{}, nil, notTime
	}
	return t, raw, kind
}

// fieldTime parses the value of a key. Only the key can tell whether the number
// 20260302 is a date or a counter. A value that does not fit layout is read as
// usual, because one query can cover the logs of several programs.
func fieldTime(key, value []byte, layout string, loc *time.Location) (time.Time, timeKind) {
	if layout != "" {
		if t, ok := parseLayout(value, layout, loc); ok {
			return t, timestamp
		}
	}
	if len(value) == len("20060102") && (hasSuffixFold(key, "date") || hasSuffixFold(key, "day")) {
		if t, ok := parseBasic(value, loc); ok {
			return t, timestamp
		}
	}
	if hasSuffixFold(key, "unixnano") { // OpenTelemetry's uint64, in which 0 means unset
		if d, ok := parseDecimal(unquote(value)); ok && d.n > 0 && d.point >= 19 && d.point <= 20 {
			return d.unix(d.point - 9), timestamp
		}
	}
	return valueTime(value, loc)
}

type timeCandidate struct {
	candidate
	time time.Time
}

// timeDetector collects the fields of one record that may hold its time.
type timeDetector struct {
	record     []byte
	layout     string
	ignored    *knownField   // a field that is not read, or nil
	known      timeCandidate // the best timestamp in a field that a known logger writes
	guess      timeCandidate // a timestamp in another field whose name ends in "time" or "timestamp"
	number     timeCandidate // any other number in ts, time, timestamp or @timestamp
	visited    int           // the number of keys read so far
	read       int           // a lower bound on the bytes of record read so far
	guesses    int           // the number of fields that could have been stored in guess
	unreadable []byte        // a value in a logger's time field that has a time of day but cannot be parsed
	rival      []byte        // the value of another field that could be the time, and disagrees with known
	// contested means that the time which the logger wrote may be in another field than the one stored in known.
	contested bool
	done      bool // no later field can be a better choice for the time
}

// walk collects the times in obj. It returns false if it finds that obj is not an object.
func (d *timeDetector) walk(obj []byte, parent *knownField) bool {
	return membersUntil(obj, &d.done, func(key, value []byte) {
		d.visited++
		if len(obj) == len(d.record) {
			d.read += len(key) + len(value) + len(`,"":`)
		}
		f := parent.child(key)
		switch {
		case f == nil:
			if len(value) > 8 && (hasSuffixFold(key, "time") || hasSuffixFold(key, "timestamp")) {
				// A ten-digit response_time is likely to be a duration in nanoseconds.
				duration := len(unquote(value)) <= 10 && hasSuffixFold(key, "time")
				if t, kind := fieldTime(nil, value, d.layout, time.UTC); kind == timestamp && !duration {
					d.guess = timeCandidate{candidate{raw: value}, t}
					d.guesses++
				}
			}
		case f == d.ignored:
		case f.role == parentRole:
			d.descend(value, f)
		case !d.known.losesTo(f):
			d.contested = d.contested || len(value) >= 10 && f.mayBeOwn()
		default:
			t, kind := fieldTime(key, value, d.layout, time.UTC)
			standard := f.rank < len(standardTimes)
			switch {
			case kind == timestamp:
				d.contested = d.contested || d.known.raw != nil && d.known.mayBeOwn()
				d.known = timeCandidate{candidate{f, value}, t}
				d.done = standard && !d.contested && unrivaled(d.record, d.read, d.visited, f.key)
			case kind == anyNumber && standard && (d.number.raw == nil || f.rank <= d.number.rank):
				d.number = timeCandidate{candidate{f, value}, t}
			case kind == notTime && f.role == timeRole && value[0] == '"':
				d.contested = d.contested || f.mayBeOwn()
				if i := bytes.IndexByte(value, ':'); i > 0 && isDigit(value[i-1]) {
					d.unreadable = value
				}
			}
		}
	})
}

// unrivaled reports whether key, a standard time field, is sure to hold the record's time whatever follows it. It is the
// last of visited members, which take at least read bytes. The switch recognizes the usual loggers by their first keys,
// which spares a search of the whole record.
func unrivaled(record []byte, read, visited int, key string) bool {
	rest := record[read:]
	switch {
	case visited > 2 || key == "@timestamp":
	case visited == 1 && key == "ts" && hasPrefix(rest, `,"level"`), visited == 2 && hasPrefix(rest, `,"pid"`):
		return true
	case visited == 1 && key == "ts":
		// The leading ts is the logger's, unless structlog wrote the record and put an attribute first. A record of
		// structlog ends in "timestamp" or "level", with a short value.
		i := len(rest) - 1
		for stop := max(0, i-40); i > stop && (rest[i] != ':' || rest[i-1] != '"'); {
			i--
		}
		if !bytes.HasSuffix(rest[:i], []byte(`"timestamp"`)) && !bytes.HasSuffix(rest[:i], []byte(`"level"`)) {
			return true
		}
	case visited == 1 && hasPrefix(rest, `,"level"`), visited == 2 && hasPrefix(record, `{"level"`):
		// A time that stands next to the level and before the message is the logger's own. In zap, logger and caller
		// may precede msg.
		for i := 0; i < 3 && !hasPrefix(rest, `,"t`); i++ {
			if hasPrefix(rest, `,"msg"`) || visited == 1 && hasPrefix(rest, `,"message"`) {
				return true
			}
			rest = rest[1+bytes.IndexByte(rest[1:], ','):]
		}
	}
	return !mayHaveTimeKey(record[read:], standardTimes[:3])
}

// descend collects the times in value, which is an object or an array of objects. In an array, it stops at the first
// object with a time. It must not be inlined, because its loop in walk's callback would move every detector to the
// heap.
//
//go:noinline
func (d *timeDetector) descend(value []byte, f *knownField) {
	if value[0] != '[' {
		d.walk(value, f)
		return
	}
	for element := range Elements(value) {
		if d.known.raw != nil {
			return
		}
		d.walk(element, f)
	}
}

// mayHaveTimeKey returns false only if obj has none of keys, which all start with
// t. It tests eight bytes at a time, which is faster than visiting the members.
func mayHaveTimeKey(obj []byte, keys []string) bool {
	// A long record tends to have long strings, which are skipped faster still.
	if len(obj) > 1024 || len(obj) < 9 || bytes.IndexByte(obj, '\\') >= 0 && bytes.Contains(obj, []byte(`\u00`)) {
		return true
	}
	const lo, hi = 0x0101010101010101, 0x8080808080808080
	for i := 0; i < len(obj)-1; i += 8 {
		i = min(i, len(obj)-9)
		b := obj[i : i+9 : i+9]
		w := (binary.LittleEndian.Uint64(b) ^ lo*'"') | (binary.LittleEndian.Uint64(b[1:]) ^ lo*'t')
		for m := (w - lo) &^ w & hi; m != 0; m &= m - 1 {
			rest := obj[i+1+bits.TrailingZeros64(m)/8:]
			for _, key := range keys {
				if n := len(key); len(rest) > n && rest[n] == '"' && string(rest[:n]) == key {
					return true
				}
			}
		}
	}
	return false
}

// hasSuffixFold reports whether key ends in suffix, a lower-case word, in any case.
func hasSuffixFold(key []byte, suffix string) bool {
	for i := 1; i <= len(suffix); i++ {
		if i > len(key) || key[len(key)-i]|0x20 != suffix[len(suffix)-i] {
			return false
		}
	}
	return true
}
