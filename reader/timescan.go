package reader

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// This file searches by time without relying on the order of the records.

// maxSpans limits the result of a scan to 64 MiB.
const maxSpans = 4 << 20

// unreadable describes the records that walkReadable has passed over.
type unreadable struct {
	records uint64
	cause   error // the first error
	fatal   error // the first error that the log's options do not skip
}

// walkReadable is like walk, but adds unreadable records to s.unreadable instead of
// failing, because they may lie far from the requested range.
func (s *timeSearch) walkReadable(from, to uint64, visit func(probe) bool) error {
	policy := s.skip
	defer func() { s.skip = policy }()
	s.skip = func(d Damage) error {
		if u := &s.unreadable; d.Records > 0 {
			u.records, u.cause = u.records+d.Records, cmp.Or(u.cause, d.Err)
			if policy == nil || policy(d) != nil {
				u.fatal = cmp.Or(u.fatal, d.Err)
			}
		}
		return nil
	}
	return s.walk(from, to, visit)
}

// tryBinary runs a binary search unless the log has to be scanned, in which case it sets
// s.Scan. The search itself may also find disorder.
func (s *timeSearch) tryBinary(search func() error) error {
	if s.Scan {
		return nil
	}
	err := s.checkLog()
	if err == nil {
		err = search()
	}
	if _, s.Scan = errors.AsType[*unorderedError](err); !s.Scan {
		return err
	}
	switch {
	case s.small:
	case s.log.unordered != nil:
		return s.log.unordered(err)
	default:
		s.log.logger.Warn(err.Error())
	}
	return nil
}

// side returns -1, 0 or 1 for a time before, in or after the range.
func (r *TimeRange) side(t time.Time) int {
	switch {
	case r.Holds(t):
		return 0
	case t.Before(r.Since):
		return -1
	}
	return 1
}

// scan sets s.found by testing every record, or with firstOnly, every record up to the
// first one in the range.
//
// Unreadable records are an error where the records around them lie on different sides
// of a boundary, as in a binary search. Elsewhere they go with their predecessor: the
// caller's read reports those in the range, and scan warns of the others.
func (s *timeSearch) scan(firstOnly bool) error {
	s.found, s.unreadable = nil, unreadable{}
	var omitted unreadable
	at, side, timed := s.start, s.side(time.Time{}), false

	// advance decides the records before key, at which a record on side next starts.
	advance := func(key uint64, next int) error {
		if side != next && s.unreadable.fatal != nil {
			return s.unreadable.fatal
		}
		if side == 0 {
			s.add(Span{at, key})
		} else if s.unreadable.records > 0 {
			omitted.records += s.unreadable.records
			omitted.cause = cmp.Or(omitted.cause, s.unreadable.cause)
		}
		if len(s.found) > maxSpans {
			return fmt.Errorf("%s: the time range is scattered over more than %d parts of the log; narrow the range or sort the log", s.name(), maxSpans)
		}
		at, side, s.unreadable = key, next, unreadable{}
		return nil
	}
	var failed error
	err := s.walkReadable(s.start, s.end, func(p probe) bool {
		if !p.timed {
			return true
		}
		timed, failed = true, advance(p.From, s.side(p.time))
		return failed == nil && !(firstOnly && side == 0)
	})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	if !timed {
		return cmp.Or(s.unreadable.fatal, s.noTime())
	}
	endSide := 1 // the end of the log counts as later than any time
	if s.Until.IsZero() {
		endSide = 0
	}
	if err = advance(s.end, endSide); err == nil && omitted.records > 0 {
		s.log.logger.Warn("the search by time assumes that unreadable records are outside the range",
			"path", s.name(), "records", omitted.records, "reason", omitted.cause)
	}
	return err
}

// warnOfOlder logs a warning if a record older than s.Since follows offset, because
// then no offset separates the older records from the newer ones.
func (s *timeSearch) warnOfOlder(offset uint64) error {
	if !s.log.logger.Enabled(s.ctx, slog.LevelWarn) {
		return nil
	}
	end := s.end
	if !s.Scan && s.SlackTime <= 0 {
		end = s.reach(offset, s.Slack+1)
	}
	return s.walkReadable(offset, end, func(p probe) bool {
		if p.timed && p.time.Before(s.Since) {
			s.log.logger.Warn(fmt.Sprintf("%s: the log is not in time order: offset %d is the first record at or after %s, but offset %d is older; "+
				"to select each record by its own timestamp, use 'jlq cat' with --since or --until",
				s.name(), offset, formatTime(s.Since), p.From))
			return false
		}
		return s.Scan || s.SlackTime <= 0 || !p.timed || p.time.Sub(s.Since) < s.SlackTime
	})
}
