package timesearch

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// Within returns Day if k is Dated, the line's time t is only a date, and one of a query's bounds falls within
// that day. Otherwise it returns k. The result depends on the query, so it must not be saved for other
// queries.
func (k Kind) Within(line []byte, field string, t time.Time, bounds ...time.Time) Kind {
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

// dividesDay reports whether start may be a midnight, and a bound lies within the day after it.
func dividesDay(start time.Time, field string, bounds ...time.Time) bool {
	const quarterHour, day = 15 * 60, 24 * 60 * 60
	// A field may name a zone, whose offset is a multiple of a quarter of an hour.
	if start.Unix()%quarterHour != 0 || start.Unix()%day != 0 && strings.LastIndexByte(field, '@') <= 0 {
		return false
	}
	end := start.Add(24*time.Hour - time.Minute) // People write 23:59 for the end of a day.
	return slices.ContainsFunc(bounds, func(b time.Time) bool { return b.After(start) && b.Before(end) })
}
