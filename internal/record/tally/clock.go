package tally

import "time"

// Clock divides time into buckets that are aligned to the wall clock of a zone. It is
// not safe for concurrent use, but it may be copied.
type Clock struct {
	Every time.Duration
	Zone  *time.Location

	phase time.Duration // how far the bucket boundaries lie after those of time.Time.Truncate

	// These fields cache the latest result of Start, which is start for all times in [from, to).
	start, from, to time.Time

	// Within the Unix seconds [evenFrom, evenTo), the zone's offset does not change, so a bucket starts every
	// step seconds. Start then needs only a division, even for times that are out of order.
	evenFrom, evenTo, step int64
}

// NewClock returns a clock whose buckets are counted from midnight on 1970-01-01, or
// from a Monday if they are whole weeks.
func NewClock(every time.Duration, zone *time.Location) Clock {
	origin := time.Unix(0, 0)
	if every%(7*24*time.Hour) == 0 {
		origin = time.Date(1970, 1, 5, 0, 0, 0, 0, time.UTC)
	}
	return Clock{Every: every, Zone: zone, phase: origin.Sub(origin.Truncate(every))}
}

// Start returns the start of the bucket that contains t. When the clock is set back,
// buckets of up to an hour repeat, and longer ones grow. When the clock jumps over a
// boundary, the bucket starts at the jump.
func (c *Clock) Start(t time.Time) time.Time {
	if at := t.Unix(); c.evenFrom <= at && at < c.evenTo {
		return time.Unix(at-int64(uint32(at-c.evenFrom)%uint32(c.step)), 0).In(c.Zone)
	}
	if t.Before(c.to) && !t.Before(c.from) {
		return c.start
	}
	t = t.In(c.Zone)
	start, offset := c.floor(t)
	change, next := t.ZoneBounds()
	c.findEvenPeriod(start.Unix(), change, next)
	from, to := start, start.Add(c.Every)
	if !next.IsZero() && next.Before(to) {
		to = next
	}
	if !change.IsZero() && (start.Before(change) || start.Equal(change) && c.Every > time.Hour) {
		// The zone's offset changed within this bucket or at its start. The bucket began before the
		// change if the time just before the change has the same wall-clock start.
		before, oldOffset := c.floor(change.Add(-1))
		continues := before.Add(oldOffset).Equal(start.Add(offset))
		if start, from = change, change; continues {
			start = c.Start(change.Add(-1))
		}
	}
	c.start, c.from, c.to = start, from, to
	return start
}

// findEvenPeriod sets evenFrom and evenTo to a period in which the buckets have equal lengths.
// boundary is the start of one bucket, in Unix seconds. change and next are the changes of the
// zone's offset before and after it, or zero if there are none.
func (c *Clock) findEvenPeriod(boundary int64, change, next time.Time) {
	const reach = 1 << 30 // Start can then divide in 32 bits, which is faster
	c.step = int64(c.Every / time.Second)
	if c.Every%time.Second != 0 || c.step >= reach {
		return
	}
	back := int64(reach)
	if !change.IsZero() {
		// In the year in which a zone adopted its present rule, ZoneBounds can report a
		// start that is too early.
		if _, end := change.ZoneBounds(); !end.Equal(next) {
			return
		}
		back = min(back, boundary-change.Unix()-1)
	}
	steps := (back+c.step)/c.step - 1 // rounded down, although back may be negative
	c.evenFrom, c.evenTo = boundary-steps*c.step, boundary+reach
	if !next.IsZero() {
		c.evenTo = min(c.evenTo, next.Unix())
	}
}

// floor is Start for a zone whose offset never changes. It also returns that offset.
func (c *Clock) floor(t time.Time) (time.Time, time.Duration) {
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
