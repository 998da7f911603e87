package timesearch

import (
	"bytes"
	"slices"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// Within returns Day for a line that has only a date, if one of a query's time bounds falls inside that day, so that the
// line could be on either side of the bound. Otherwise it returns k, the line's kind. t is the line's time. The result
// depends on the query, so it must not be saved for other queries.
func (k Kind) Within(line []byte, field jsonl.TimeField, t time.Time, bounds ...time.Time) Kind {
	if k != Dated || !dividesDay(t, field, bounds...) {
		return k
	}
	_, raw := jsonl.FindTime(line, field)
	digits := 0
	for _, c := range raw {
		if '0' <= c && c <= '9' {
			digits++
		}
	}
	if raw == nil || digits > len("20060102") || bytes.Contains(raw, []byte(":")) {
		return k
	}
	return Day
}

// dividesDay reports whether start can be a date without a time of day, which is parsed as midnight, and one of a
// query's time bounds falls inside that day. field is the name of the timestamp field, which may include its time zone.
func dividesDay(start time.Time, field jsonl.TimeField, bounds ...time.Time) bool {
	const quarterHour, day = 15 * 60, 24 * 60 * 60
	// In any zone, midnight is at some multiple of a quarter of an hour in UTC.
	if start.Unix()%quarterHour != 0 || start.Unix()%day != 0 && jsonl.ZoneOf(field) == time.UTC {
		return false
	}
	// A bound at 23:59 is meant as the end of the day, so it does not divide the day.
	end := start.In(jsonl.ZoneOf(field)).AddDate(0, 0, 1).Add(-time.Minute)
	return slices.ContainsFunc(bounds, func(b time.Time) bool { return b.After(start) && b.Before(end) })
}
