package skipindex

import (
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
)

// Flags describe the lines of a block.
type Flags uint8

// The flags of a block.
const (
	Invalid  Flags = 1 << iota // a line may not be valid JSON
	Opaque                     // the summary does not describe every line, so the block must be read
	Timed                      // a line has a timestamp
	Inherits                   // the first line has no timestamp
	Dated                      // every line has a real timestamp; release 0.2.0 sets neither Dated nor Doubtful
	Doubtful                   // the time of a line is unreadable, ambiguous or only an implausible number
	AllZoned                   // every timestamp has a zone; releases up to 0.11.0 set neither AllZoned nor AllLocal
	AllLocal                   // no timestamp has a zone
)

const zoneFlags = AllZoned | AllLocal

// Summary describes consecutive lines. As stored, it takes a timestamp without a zone to be in UTC.
type Summary struct {
	Longest  int64 // length of the longest line, without its newline
	Flags    Flags
	Min, Max time.Time // the earliest and latest timestamp, if Flags has Timed
	Last     time.Time // the last timestamp, which a following line without one inherits

	// Margin is set by [Summary.In]. The earliest timestamp may be that much after Min, and the latest and the last may be
	// that much before Max and Last.
	Margin time.Duration
}

// addLine extends s by the time of the following line. first says that s describes no line yet.
func (s *Summary) addLine(times *jsonl.TimeReader, line []byte, first bool) {
	t, ok, rivaled, local := times.Read(line)
	if first {
		s.Flags |= Dated | zoneFlags
	}
	if kind := timesearch.KindOf(line, times.Field(), t, ok, rivaled); kind.Doubtful() {
		s.Flags = s.Flags&^Dated | Doubtful
	} else if kind != timesearch.Dated {
		s.Flags &^= Dated
	}
	if !ok {
		if first {
			s.Flags |= Inherits
		}
		return
	}
	if local {
		s.Flags &^= AllZoned
	} else {
		s.Flags &^= AllLocal
	}
	switch {
	case s.Flags&Timed == 0:
		s.Min, s.Max, s.Flags = t, t, s.Flags|Timed
	case t.After(s.Max):
		s.Max = t
	case t.Before(s.Min):
		s.Min = t
	}
	s.Last = t
}

// Add extends s by the summary of the following lines. Both are as stored. Adding s to itself changes nothing.
func (s *Summary) Add(next Summary) {
	if next.Flags&Timed != 0 {
		if s.Flags&Timed == 0 || next.Min.Before(s.Min) {
			s.Min = next.Min
		}
		if s.Flags&Timed == 0 || next.Max.After(s.Max) {
			s.Max = next.Max
		}
		s.Last = next.Last
	}
	const ofEveryLine = Dated | zoneFlags
	s.Longest = max(s.Longest, next.Longest)
	s.Flags = (s.Flags|next.Flags)&^(Inherits|ofEveryLine) | s.Flags&Inherits | s.Flags&next.Flags&ofEveryLine
}

// StoredField returns the form of a time field that a search index stores. It lacks the reader's default zone.
func StoredField(field jsonl.TimeField) jsonl.TimeField { return jsonl.WithZone(field, nil) }

// ZoneFor returns the zone to pass to [Summary.In] for a query of field.
func ZoneFor(field jsonl.TimeField) *time.Location {
	if field.HasOwnZone() {
		return time.UTC // The stored times of FIELD@ZONE were read in that zone already.
	}
	return jsonl.ZoneOf(field)
}

// In converts a stored summary for a reader who takes timestamps without a zone to be in loc. Near a clock change, and if
// only some timestamps may have a zone, the bounds widen to cover every reading.
func (s Summary) In(loc *time.Location) Summary {
	if loc == time.UTC || s.Flags&Timed == 0 || s.Flags&AllZoned != 0 {
		return s
	}
	least, most := offsetsNear(loc, s.Min, s.Max)
	if s.Flags&AllLocal == 0 {
		least, most = min(least, 0), max(most, 0)
	}
	s.Min, s.Max, s.Last, s.Margin = s.Min.Add(-most), s.Max.Add(-least), s.Last.Add(-least), most-least
	return s
}

// offsetsNear returns bounds on the UTC offsets with which the wall-clock times [from, to] of loc are read.
func offsetsNear(loc *time.Location, from, to time.Time) (least, most time.Duration) {
	const day = 24 * time.Hour // No offset is larger.
	if to.Sub(from) > 3650*day {
		return -day, day
	}
	least, most = day, -day
	for at := from.Add(-day).In(loc); !at.After(to.Add(day)); {
		_, seconds := at.Zone()
		offset := time.Duration(seconds) * time.Second
		least, most = min(least, offset), max(most, offset)
		_, end := at.ZoneBounds()
		if end.IsZero() {
			break
		}
		if !end.After(at) { // On the last day of a leap year, package time can report an end that has passed.
			end = at.Add(time.Hour)
		}
		at = end
	}
	return least, most
}
