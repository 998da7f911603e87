package tally

import "time"

// Clock divides time into buckets that are aligned to the wall clock of a zone.
type Clock struct {
	Every time.Duration
	Zone  *time.Location

	phase time.Duration // the distance of the boundaries from those of Time.Truncate
}

// NewClock returns a clock whose buckets are counted from midnight on 1970-01-01, or
// from a Monday if they are whole weeks.
func NewClock(every time.Duration, zone *time.Location) Clock {
	origin := time.Unix(0, 0)
	if every%(7*24*time.Hour) == 0 {
		origin = time.Date(1970, 1, 5, 0, 0, 0, 0, time.UTC)
	}
	return Clock{every, zone, origin.Sub(origin.Truncate(every))}
}

// Start returns the start of the bucket that contains t. When the clock is set back,
// buckets of up to an hour repeat, and longer ones grow. When the clock jumps over a
// boundary, the bucket starts at the jump.
func (c Clock) Start(t time.Time) time.Time {
	t = t.In(c.Zone)
	for {
		start, offset := c.floor(t)
		change, _ := t.ZoneBounds()
		if change.IsZero() || start.After(change) || start.Equal(change) && c.Every <= time.Hour {
			return start
		}
		// The bucket continues before the change if it has the same wall-clock start there.
		t = change.Add(-1)
		if before, oldOffset := c.floor(t); !before.Add(oldOffset).Equal(start.Add(offset)) {
			return change
		}
	}
}

// floor is Start for a zone whose offset never changes. It also returns that offset.
func (c Clock) floor(t time.Time) (time.Time, time.Duration) {
	_, seconds := t.Zone()
	offset := time.Duration(seconds) * time.Second
	return t.Add(offset - c.phase).Truncate(c.Every).Add(c.phase - offset), offset
}

// Stamp formats the start of a bucket as RFC 3339.
func Stamp(t time.Time) string {
	if _, offset := t.Zone(); offset%60 != 0 {
		t = t.UTC() // the format cannot express the seconds of a historical offset
	}
	return t.Format(time.RFC3339Nano)
}
