package jsonl

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// WithZone returns field with loc as the zone of times that have none. It returns field unchanged if that has the form
// FIELD@ZONE. field may be empty, and may have a layout or an earlier zone. loc is nil or [time.Local] for the machine's
// zone, which every field has by default. Any other loc is a fixed offset in whole minutes, or comes from [time.LoadLocation].
//
// The zone never decides which field holds the time, or whether that can be read. A time without a zone is the one that
// UTC gives, taken as a wall-clock time in loc.
func WithZone(field string, loc *time.Location) string {
	name, layout := CutLayout(field)
	switch _, own := cutZone(name); {
	case own != nil:
		return field
	case loc == nil || loc == time.Local:
		return joinField(name, layout, "")
	case isFixed(loc):
		return joinField(name, layout, time.Time{}.In(loc).Format("Z07:00"))
	}
	return joinField(name, layout, loc.String())
}

// ZoneOf returns the zone in which [Time] reads a time that has none: that of FIELD@ZONE, that of [WithZone], or else
// [time.Local]. Every zone that always equals UTC is returned as [time.UTC].
func ZoneOf(field string) *time.Location {
	name, _ := CutLayout(field)
	if _, own := cutZone(name); own != nil {
		return simplify(own)
	}
	return defaultZone(field).loc
}

// isFixed reports whether loc has always had the same offset from UTC.
func isFixed(loc *time.Location) bool {
	start, end := time.Unix(0, 0).In(loc).ZoneBounds()
	return start.IsZero() && end.IsZero()
}

// simplify returns [time.UTC] if loc always equals it, and otherwise loc.
func simplify(loc *time.Location) *time.Location {
	if _, offset := time.Unix(0, 0).In(loc).Zone(); offset == 0 && isFixed(loc) {
		return time.UTC
	}
	return loc
}

// wallZone converts wall-clock times to instants. It is safe for concurrent use.
type wallZone struct {
	name  string         // as in a field; empty for the machine's zone
	local *time.Location // the value of time.Local that the machine's zone stands for
	loc   *time.Location
	// days caches the offsets of days that are far from any clock change, because a time after the last listed change of
	// a zone makes package time parse the zone's rule again. An entry is day<<32 | 1<<31 | (offset + secondsPerDay).
	days [512]atomic.Int64
}

const secondsPerDay = 24 * 60 * 60

var (
	machineZone atomic.Pointer[wallZone]
	latestZone  atomic.Pointer[wallZone] // the named zone that was used last
	wallZones   sync.Map                 // by name
)

// defaultZone returns the zone that [WithZone] has given to field.
func defaultZone(field string) *wallZone {
	name := zoneName(field)
	if name == "" {
		z := machineZone.Load()
		if z == nil || z.local != time.Local { // A program may assign to time.Local.
			z = &wallZone{local: time.Local, loc: simplify(time.Local)}
			machineZone.Store(z)
		}
		return z
	}
	if z := latestZone.Load(); z != nil && z.name == name {
		return z
	}
	cached, ok := wallZones.Load(name)
	if !ok {
		loc := loadZone(name)
		if loc == nil {
			return defaultZone("")
		}
		z := &wallZone{name: strings.Clone(name), loc: simplify(loc)}
		cached, _ = wallZones.LoadOrStore(z.name, z)
	}
	z := cached.(*wallZone)
	latestZone.Store(z)
	return z
}

// instant is [wallTime] in z.
func (z *wallZone) instant(wall time.Time) time.Time {
	day := wall.Unix() / secondsPerDay
	slot := &z.days[uint64(day)%uint64(len(z.days))]
	if entry := slot.Load(); entry>>32 == day && entry&(1<<31) != 0 {
		return wall.Add(-time.Duration(entry&(1<<31-1)-secondsPerDay) * time.Second)
	}
	t := wallTime(wall, z.loc)
	const margin = 3 * secondsPerDay * time.Second
	if start, end := t.In(z.loc).ZoneBounds(); (start.IsZero() || t.Sub(start) > margin) && (end.IsZero() || end.Sub(t) > margin) {
		slot.Store(day<<32 | 1<<31 | (int64(wall.Sub(t)/time.Second) + secondsPerDay))
	}
	return t
}

// inDefaultZone returns the instant of a time that was read from raw as if the default zone of field were UTC.
func inDefaultZone(t time.Time, raw []byte, field string) time.Time {
	z := defaultZone(field)
	if z.loc == time.UTC || !lacksZone(t, raw, field) {
		return t
	}
	return z.instant(t)
}

// lacksZone reports whether raw, which is the time t in UTC, is another instant in another zone.
func lacksZone(t time.Time, raw []byte, field string) bool {
	if raw == nil || t.IsZero() {
		return false
	}
	// The most common forms need not be parsed again.
	_, layout := CutLayout(field)
	if n := len(raw); layout == "" && n >= len(`"2006-01-02T15:04:05"`) && raw[5] == '-' && raw[8] == '-' && raw[14] == ':' && raw[17] == ':' {
		switch rest := raw[len(`"2006-01-02T15:04:05`) : n-1]; {
		case len(rest) == 0, (rest[0] == '.' || rest[0] == ',') && digits(rest, 1) == len(rest):
			return true
		case rest[len(rest)-1] == 'Z':
			return false
		}
	}
	// Only a key that names a date makes a number such as 20260302 one.
	there, _ := fieldTime([]byte("date"), raw, layout, someZone)
	return t.Sub(there) == time.Hour
}
