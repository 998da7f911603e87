package jsonl

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/human"
)

// WithZone returns field with loc as the zone of times that have none. It returns field unchanged if that has the form
// FIELD@ZONE. field may have an earlier zone. loc is nil or [time.Local] for the machine's
// zone, which every field has by default. Any other loc is a fixed offset in whole minutes, or comes from [time.LoadLocation].
//
// The zone never decides which field holds the time, or whether that can be read. A time without a zone is the one that
// UTC gives, taken as a wall-clock time in loc.
func WithZone(field TimeField, loc *time.Location) TimeField {
	switch {
	case field.HasOwnZone():
	case loc == nil || loc == time.Local:
		field.Format.zone = nil
	case isFixed(loc):
		field.Format.zone = namedZone(time.Time{}.In(loc).Format("Z07:00"))
	default:
		field.Format.zone = namedZone(loc.String())
	}
	return field
}

// DetectedInUTC is the time field that detects each record's time, and reads one without a zone as UTC. It is for results
// that are stored, and so must not depend on the machine.
var DetectedInUTC = TimeField{Format: TimeFormat{zone: utcZone}}

// ownZone returns the zone of a name of the form FIELD@ZONE, or nil.
func (f TimeField) ownZone() *time.Location {
	_, loc := cutZone(f.Name)
	return loc
}

// CutZone returns the two parts of a name of the form FIELD@ZONE. For any other name, the zone is nil.
func (f TimeField) CutZone() (string, *time.Location) { return cutZone(f.Name) }

// HasOwnZone reports whether the name of f has the form FIELD@ZONE.
func (f TimeField) HasOwnZone() bool { return f.ownZone() != nil }

// ZoneOf returns the zone in which [Time] reads a time that has none: that of FIELD@ZONE, that of [WithZone], or else
// [time.Local]. Every zone that always equals UTC is returned as [time.UTC].
func ZoneOf(field TimeField) *time.Location {
	if own := field.ownZone(); own != nil {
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

// DefaultZone reads the times that have no zone in one location. It is safe for concurrent use.
type DefaultZone struct {
	given *time.Location // the argument of NewDefaultZone
	loc   *time.Location // given, or time.UTC if that is the same
	// days caches the offsets of days that are far from any clock change, because a time after the last listed change of
	// a zone makes package time parse the zone's rule again. An entry is day<<32 | 1<<31 | (offset + secondsPerDay).
	days [512]atomic.Int64
}

const secondsPerDay = 24 * 60 * 60

var (
	machineZone atomic.Pointer[DefaultZone]
	utcZone     = &DefaultZone{given: time.UTC, loc: time.UTC}
	namedZones  sync.Map // by name
)

// NewDefaultZone returns a DefaultZone for loc.
func NewDefaultZone(loc *time.Location) *DefaultZone {
	return &DefaultZone{given: loc, loc: simplify(loc)}
}

// ValueTime is like the function [ValueTime], but reads a time without a zone in z. A nil z means UTC.
func (z *DefaultZone) ValueTime(raw []byte) (time.Time, bool) {
	t, ok := ValueTime(raw)
	if ok && !z.IsUTC() && lacksZone(t, raw, TimeField{}) {
		t = z.instant(t)
	}
	return t, ok
}

// IsUTC reports whether z reads times in UTC, as a nil z does.
func (z *DefaultZone) IsUTC() bool { return z == nil || z.loc == time.UTC }

// Assumed reports whether z is [time.Local] and differs from UTC. Programs write times without a zone in either of
// the two, so a step that cannot be undone must not rely on such a zone.
func (z *DefaultZone) Assumed() bool { return z.given == time.Local && z.loc != time.UTC }

// ErrNoZone is matched by the refusal to delete by a time that has no zone, if only the machine supplies one.
var ErrNoZone = errors.New("has no zone, and this machine is not in UTC")

// RequireValueZone returns an error that matches [ErrNoZone] if a raw JSON value is a time without a zone.
func RequireValueZone(raw []byte) error {
	if t, ok := ValueTime(raw); ok && lacksZone(t, raw, TimeField{}) {
		return noZoneError(raw)
	}
	return nil
}

// ZoneCheck returns a function whose error matches [ErrNoZone] if the [Time] of a record depends on the machine's zone.
// It returns nil if no time can, because field has a zone or the machine is in UTC.
func ZoneCheck(field TimeField) func(rec []byte) error {
	if field.HasOwnZone() || field.Format.zone != nil || !defaultZone(field).Assumed() {
		return nil
	}
	inUTC := WithZone(field, time.UTC)
	return func(rec []byte) error {
		if t, raw := FindTime(rec, inUTC); lacksZone(t, raw, field) {
			return noZoneError(raw)
		}
		return nil
	}
}

func noZoneError(raw []byte) error {
	return fmt.Errorf("the time %s %w", human.Excerpt(raw), ErrNoZone)
}

// defaultZone returns the zone that [WithZone] has given to field, or else the machine's.
func defaultZone(field TimeField) *DefaultZone {
	if z := field.Format.zone; z != nil {
		return z
	}
	z := machineZone.Load()
	if z == nil || z.given != time.Local { // A program may assign to time.Local.
		z = NewDefaultZone(time.Local)
		machineZone.Store(z)
	}
	return z
}

// namedZone returns the zone with a name or an offset, or nil if there is none. A name always gives the same pointer, so
// that a cache which is keyed by a [TimeField] serves every caller who has loaded that zone.
func namedZone(name string) *DefaultZone {
	if name == "Z" {
		return utcZone
	}
	cached, ok := namedZones.Load(name)
	if !ok {
		// CET, EET, MET and WET have summer time as locations, but loadZone takes them for abbreviations, which have none.
		loc, err := time.LoadLocation(name)
		if err != nil {
			loc = loadZone(name)
		}
		if loc == nil {
			return nil
		}
		cached, _ = namedZones.LoadOrStore(strings.Clone(name), NewDefaultZone(loc))
	}
	return cached.(*DefaultZone)
}

// instant is [wallTime] in z.
func (z *DefaultZone) instant(wall time.Time) time.Time {
	day := wall.Unix() / secondsPerDay
	slot := &z.days[uint64(day)%uint64(len(z.days))]
	if entry := slot.Load(); entry>>32 == day && entry&(1<<31) != 0 {
		return wall.Add(-time.Duration(entry&(1<<31-1)-secondsPerDay) * time.Second)
	}
	t := wallTime(wall, z.loc)
	_, before := t.Add(-48 * time.Hour).In(z.loc).Zone()
	_, after := t.Add(48 * time.Hour).In(z.loc).Zone()
	if before == after && wall.Sub(t) == time.Duration(after)*time.Second {
		slot.Store(day<<32 | 1<<31 | int64(after+secondsPerDay))
	}
	return t
}

// inDefaultZone returns the instant of a time that was read from raw as if the default zone of field were UTC.
func inDefaultZone(t time.Time, raw []byte, field TimeField) time.Time {
	z := defaultZone(field)
	if z.loc == time.UTC || !lacksZone(t, raw, field) {
		return t
	}
	return z.instant(t)
}

// lacksZone reports whether raw, which is the time t in UTC, is another instant in another zone.
func lacksZone(t time.Time, raw []byte, field TimeField) bool {
	if raw == nil || t.IsZero() {
		return false
	}
	// The most common forms need not be parsed again.
	layout := field.Layout()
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
