package jsonl

import (
	"bytes"
	"time"
)

// timeKind says how certain it is that a value is a time.
type timeKind uint8

const (
	notTime   timeKind = iota
	anyNumber          // readable as a time, but more likely a duration, a counter or unset
	timestamp
)

// ValueTime parses a raw JSON value as a time, and returns it in UTC. It accepts:
//
//   - RFC 3339, also with slashes, with a space for the T, without separators, or
//     without the seconds, time of day or zone. The default zone is UTC.
//   - any date with a four-digit year that starts with the year, names the month
//     in English, or has the form 2.3.2026, with a 24-hour or 12-hour time of day
//   - a number, also in a string, of units since 1970: seconds below 10^11,
//     milliseconds below 10^14, microseconds below 10^17, and otherwise
//     nanoseconds. Fractions are exact to the nanosecond.
//   - the date objects of .NET, MongoDB, PHP, Protocol Buffers and Log4j
func ValueTime(raw []byte) (time.Time, bool) {
	t, kind := valueTime(raw, time.UTC)
	return t, kind != notTime
}

// valueTime is ValueTime with loc as the default zone.
func valueTime(raw []byte, loc *time.Location) (time.Time, timeKind) {
	if len(raw) > 0 && raw[0] == '{' {
		return objectTime(raw)
	}
	return scalarTime(raw, loc)
}

func scalarTime(raw []byte, loc *time.Location) (time.Time, timeKind) {
	text := unquote(raw)
	t, ok := parseRFC3339(text)
	if !ok {
		if t, ok = new(lastDate).parseWall(text); ok {
			t = wallTime(t, loc)
		}
	}
	if !ok {
		var buf [64]byte
		quoted := len(text) < len(raw)
		if quoted {
			if len(text) > 6*len(buf) {
				return time.Time{}, notTime
			}
			text = bytes.TrimSpace(AppendUnescaped(buf[:0], text))
			if n := len(text); n > 2 && text[0] == '[' && text[n-1] == ']' && bytes.IndexByte(text, ':') > 0 {
				text = text[1 : n-1] // Apache's %t, and a common TimestampFormat in .NET
			}
			if t, ok := parseDotNet(text); ok {
				return t, unixKind(t)
			}
		}
		// As Unix milliseconds, a 14-digit date would be after the year 2500.
		if quoted || len(text) == len("20060102150405") {
			if t, ok := parseBasic(text, loc); ok {
				return t, timestamp
			}
		}
		if t, ok := parseUnix(text); ok {
			return t, unixKind(t)
		}
		t, ok = parseClockIn(text, loc)
	}
	switch {
	case !ok:
		return time.Time{}, notTime
	case t.IsZero(): // an unset time in Go or .NET
		return t, anyNumber
	}
	return t, timestamp
}

// parseDotNet reads /Date(1772438400000)/, which Windows PowerShell writes. The
// milliseconds are in UTC even if an offset follows them.
func parseDotNet(text []byte) (time.Time, bool) {
	text, ok := bytes.CutPrefix(text, []byte("/Date("))
	if !ok {
		return time.Time{}, false
	}
	text, closed := bytes.CutSuffix(text, []byte(")/"))
	if i := len(text) - len("+0100"); i > 0 && (text[i] == '+' || text[i] == '-') {
		text = text[:i]
	}
	d, ok := parseDecimal(text)
	if !ok || !closed || d.point > 15 {
		return time.Time{}, false
	}
	return d.unix(d.point - 3), true
}

// unixKind classifies a time that was written as a number.
func unixKind(t time.Time) timeKind {
	if !Plausible(t) {
		return anyNumber
	}
	return timestamp
}

// Plausible reports whether t is in the years 1990 to 2099, in which a number counts as a timestamp.
func Plausible(t time.Time) bool {
	const year1990, year2100 = 631152000, 4102444800
	return t.Unix() >= year1990 && t.Unix() < year2100
}

// objectTime parses a time that is written as an object.
func objectTime(obj []byte) (time.Time, timeKind) {
	var mongo, dotNet, date, zone, seconds, nanos []byte
	Members(obj, func(key, value []byte) {
		switch string(key) {
		case "$date":
			mongo = value
		case "value":
			dotNet = value
		case "date":
			date = value
		case "timezone":
			zone = value
		case "seconds", "epochSecond":
			seconds = value
		case "nanos", "nanoOfSecond":
			nanos = value
		}
	})
	switch {
	case mongo != nil:
		if long, ok := member(mongo, "$numberLong"); ok {
			mongo = unquote(long)
		}
		if d, ok := parseDecimal(mongo); ok && d.point <= 15 {
			return d.unix(d.point - 3), timestamp // always milliseconds
		}
		return scalarTime(mongo, time.UTC)
	case bytes.Contains(dotNet, []byte("/Date(")): // PowerShell's Get-Date
		return scalarTime(dotNet, time.UTC)
	case date != nil:
		if loc := loadZone(string(AppendUnescaped(nil, unquote(zone)))); loc != nil {
			return scalarTime(date, loc)
		}
	case seconds != nil:
		// A Protocol Buffers duration has the same fields.
		if t, ok := parseUnix(unquote(seconds)); ok && unixKind(t) == timestamp {
			return t.Add(nanoseconds(nanos)), timestamp
		}
	}
	return time.Time{}, notTime
}

// nanoseconds reads the optional sub-second field of a time.
func nanoseconds(raw []byte) time.Duration {
	if n, ok := atoi(raw); ok && len(raw) <= 9 {
		return time.Duration(n)
	}
	return 0
}

// A decimal is a number in decimal digits: 0.d[0]d[1]…d[n-1] × 10^point. Times
// are read through it because a float64 cannot hold nanoseconds.
type decimal struct {
	negative bool
	n        int
	point    int
	digits   [40]byte
}

// at returns digit i, or 0 if i is out of range.
func (d *decimal) at(i int) int64 {
	if i < 0 || i >= d.n {
		return 0
	}
	return int64(d.digits[i] - '0')
}

// number returns the value of the n digits that start at i.
func (d *decimal) number(i, n int) (v int64) {
	for ; n > 0; n-- {
		v = v*10 + d.at(i)
		i++
	}
	return v
}

// add appends a digit. It drops digits that are too small to affect a nanosecond.
func (d *decimal) add(c byte) {
	if d.n == 0 && c == '0' {
		d.point--
		return
	}
	if d.n < len(d.digits) {
		d.digits[d.n] = c
		d.n++
	}
}

// parseDecimal reads a JSON number. It accepts leading zeros, which occur in strings.
func parseDecimal(s []byte) (d decimal, ok bool) {
	d.negative = len(s) > 0 && s[0] == '-'
	if d.negative {
		s = s[1:]
	}
	end := digits(s, 0)
	if end == 0 {
		return d, false
	}
	d.point = end
	for _, c := range s[:end] {
		d.add(c)
	}
	if s = s[end:]; len(s) > 0 && s[0] == '.' {
		if end = digits(s, 1); end == 1 {
			return d, false
		}
		for _, c := range s[1:end] {
			d.add(c)
		}
		s = s[end:]
	}
	exp, ok := parseExponent(s)
	d.point += exp
	return d, ok
}

// parseExponent reads the exponent of a number, up to 99 either way.
func parseExponent(s []byte) (int, bool) {
	if len(s) == 0 {
		return 0, true
	}
	if s[0]|0x20 != 'e' {
		return 0, false
	}
	s = s[1:]
	negative := len(s) > 0 && s[0] == '-'
	if negative || len(s) > 0 && s[0] == '+' {
		s = s[1:]
	}
	for len(s) > 2 && s[0] == '0' {
		s = s[1:]
	}
	exp, ok := atoi(s)
	if negative {
		exp = -exp
	}
	return exp, ok && len(s) <= 2
}

// parseUnix reads a number of seconds or smaller units since 1970.
func parseUnix(s []byte) (time.Time, bool) {
	var n uint64
	i := 0
	for ; i < min(len(s), 19) && isDigit(s[i]); i++ {
		n = n*10 + uint64(s[i]-'0')
	}
	// Nearly all are whole numbers, or seconds with a fraction.
	switch nanos, ok := parseNanos(s[i:]); {
	case !ok || i == 0:
	case n < 1e11:
		return time.Unix(int64(n), nanos).UTC(), true
	case i < len(s):
	case n < 1e14:
		return time.UnixMilli(int64(n)).UTC(), true
	case n < 1e17:
		return time.UnixMicro(int64(n)).UTC(), true
	default:
		return time.Unix(int64(n/1e9), int64(n%1e9)).UTC(), true
	}
	d, ok := parseDecimal(s)
	if !ok || d.point > 19 {
		return time.Time{}, false
	}
	seconds := d.point // how many digits count whole seconds
	switch {
	case d.point > 17:
		seconds -= 9
	case d.point > 14:
		seconds -= 6
	case d.point > 11:
		seconds -= 3
	}
	return d.unix(seconds), true
}

// unix converts d to a time, given how many of its digits count whole seconds.
func (d *decimal) unix(seconds int) time.Time {
	sec, nsec := d.number(0, seconds), d.number(seconds, 9)
	if d.negative {
		sec, nsec = -sec, -nsec
	}
	return time.Unix(sec, nsec).UTC()
}

// atoi parses decimal digits. It ignores overflow, so callers must limit the length.
func atoi(s []byte) (n int, ok bool) {
	for _, c := range s {
		if !isDigit(c) {
			return 0, false
		}
		n = n*10 + int(c-'0')
	}
	return n, len(s) > 0
}
