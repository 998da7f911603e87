package jsonl

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// zoneHours has the UTC offsets of the abbreviations that have one meaning today
// in the time zone database, from which PostgreSQL and most loggers take them.
var zoneHours = map[string]float64{
	"": 0, "Z": 0, "z": 0, "UTC": 0, "GMT": 0,
	"WET": 0, "WEST": 1, "BST": 1, "CET": 1, "CEST": 2, "MET": 1, "MEST": 2, "EET": 2, "EEST": 3, "MSK": 3,
	"WAT": 1, "CAT": 2, "SAST": 2, "EAT": 3,
	"PKT": 5, "WIB": 7, "WITA": 8, "WIT": 9, "HKT": 8, "SGT": 8, "JST": 9, "KST": 9,
	"AWST": 8, "ACST": 9.5, "ACDT": 10.5, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13,
	"NST": -3.5, "NDT": -2.5, "EST": -5, "EDT": -4, "MST": -7, "MDT": -6, "AKST": -9, "AKDT": -8, "HST": -10, "HDT": -9,
}

// ambiguousZones suggests zones for the abbreviations that have several meanings, which
// the user must resolve. Their summer names count as ambiguous too. Otherwise a log that
// spans a clock change would be accepted, and silently lose the times of its winter
// records.
var ambiguousZones = map[string][]string{
	"CST": {"America/Chicago", "Asia/Shanghai"}, "CDT": {"America/Chicago", "America/Havana"},
	"PST": {"America/Los_Angeles", "Asia/Manila"}, "PDT": {"America/Los_Angeles"},
	"IST": {"Asia/Kolkata", "Europe/Dublin", "Asia/Jerusalem"}, "IDT": {"Asia/Jerusalem"},
	"AST": {"America/Halifax", "+03:00"}, "ADT": {"America/Halifax"},
}

// abbreviationOffset returns the UTC offset of a zone abbreviation at the wall-clock time
// wall. An ambiguous or unknown name takes the offset of loc, if loc uses that name
// within a day of wall or is a fixed offset without a name.
func abbreviationOffset(name []byte, wall time.Time, loc *time.Location) (time.Duration, bool) {
	if hours, ok := zoneHours[string(name)]; ok {
		return time.Duration(hours * float64(time.Hour)), true
	}
	for _, shift := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		if used, offset := wall.Add(shift).In(loc).Zone(); used == string(name) || used == "" && len(name) > 2 {
			return time.Duration(offset) * time.Second, true
		}
	}
	return 0, false
}

// cutZone splits FIELD@ZONE. Without a valid zone, it returns the whole text and nil.
func cutZone(field string) (string, *time.Location) {
	if name, zone, found := strings.CutLast(field, "@"); found && name != "" {
		if loc := loadZone(zone); loc != nil {
			return name, loc
		}
	}
	return field, nil
}

// Loading a zone reads a file, so results are cached. Records supply names too,
// so the cache is bounded.
var (
	zoneCache   sync.Map
	zonesLoaded atomic.Int64
)

const maxCachedZones = 1024

// loadZone returns the zone for a name such as Europe/Berlin, +01:00 or CET, or nil.
func loadZone(name string) *time.Location {
	if name == "" || len(name) > 64 {
		return nil
	}
	if loc, ok := zoneCache.Load(name); ok {
		return loc.(*time.Location)
	}
	var loc *time.Location
	c := clock{text: []byte(name)}
	// GMT+1 is rejected, because it is east of Greenwich in JavaScript but west of it in
	// the TZ variable.
	if offset := c.zone(time.Time{}, time.UTC); !c.bad && c.end() && strings.IndexAny(name, "+-") < 3 {
		loc = time.FixedZone("", int(offset/time.Second))
	} else if loaded, err := time.LoadLocation(name); err == nil {
		loc = loaded
	}
	if zonesLoaded.Add(1) <= maxCachedZones {
		zoneCache.Store(strings.Clone(name), loc)
	}
	return loc
}
