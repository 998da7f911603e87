package timesearch

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/notice"
)

// This file searches by time without relying on the order of the records.

// maxSpans limits the number of separate ranges that a scan can return, so that they take at most 64 MiB.
const maxSpans = 4 << 20

// unreadable describes the damaged or missing records that a search has skipped.
type unreadable struct {
	records uint64
	cause   error // the first error
	fatal   error // the first error that the log's options do not skip
}

// find chooses how to search the log. If the log is small, has few records, has a search index or must be scanned, find
// runs a survey, which is one pass that works in any order. It then sets s.surveyed, and leaves up to keep spans in
// s.found. Otherwise, or if the survey meets damage, it checks the time order and calls binary, the caller's binary search.
// If neither method works, it sets s.Scan, and the caller must test every record.
func (s *Search) find(keep int, binary func() error) (err error) {
	survey := func(save bool) error {
		if s.Damaged {
			return nil
		}
		err := s.survey(keep, save)
		s.Damaged = err == errUnreadable
		if s.Damaged {
			s.found, err = nil, nil
		}
		s.surveyed, s.Notes.Zoned = !s.Damaged, !s.Damaged && s.Notes.Zones != nil
		return err
	}
	s.small, err = s.Log.Small()
	if err != nil {
		return err
	}
	indexed, damaged := s.Notes.Zones != nil, s.Damaged
	if !s.small && !indexed && !s.Scan {
		s.long, err = s.hasFewLongRecords()
		if err != nil {
			return err
		}
	}
	if s.small || s.long || indexed || s.Scan {
		if err := survey(!indexed && !s.Scan); err != nil || s.surveyed {
			return err
		}
	}
	if s.long {
		// That survey was only a shortcut, so the search continues as in any large log.
		s.long, s.Damaged = false, damaged
	}
	// s.Slack, which says how far records may be out of time order, is counted in records. A search by byte position
	// therefore cannot check it exactly. If the log is small, scan it instead.
	s.Scan = s.Scan || s.small && s.File != nil
	if s.Scan {
		return nil
	}
	if err = s.checkLog(); err == nil {
		err = binary()
	}
	_, s.Scan = errors.AsType[*unorderedError](err)
	if !s.Scan {
		s.Notes.Assumed = s.Notes.Assumed || err == nil && !s.small && !s.stated
		return err
	}
	switch {
	case s.small:
	case s.Unordered != nil:
		if err := s.Unordered(err); err != nil {
			return err
		}
	default:
		s.Notify(notice.New(notice.TimeScanned, s.Name, err))
	}
	return survey(false)
}

// hasFewLongRecords reports whether a binary search would read much of a large log. Its probes read some thousand records,
// whatever their size. In a search by byte position, the number of records is estimated from samples.
func (s *Search) hasFewLongRecords() (bool, error) {
	probed := uint64(4 * endRecords)
	if s.SlackTime <= 0 {
		probed += 6 * min(s.Slack, defaultSlack) // Several steps each pass over the slack around a bound of the range.
	}
	if s.File == nil {
		records := s.End - s.Start
		return records <= probed && uint64(s.Log.Size()) > records*shortLine, nil
	}
	// The samples cover one byte in share. Each counts only up to a limit, so that one burst of short lines does not
	// decide, and a log of short lines is recognized after a few small reads.
	const share, mostPerSample = 64, 32
	stride, found := s.End/samples, uint64(0)
	for i := range uint64(samples) {
		from := i*stride + stride/2
		n, err := s.File.Count(from, from+stride/share, mostPerSample)
		if err != nil {
			return false, err
		}
		found += n
		if found*share > probed {
			return false, nil
		}
	}
	return s.End > max(found, 1)*share*shortLine, nil
}

func (s *Search) errScattered() error {
	return fmt.Errorf("%s: the time range is scattered over more than %d parts of the log; narrow the range or sort the log", s.Name, maxSpans)
}

// Side returns -1, 0 or 1 for a time before, in or after the range.
func (r *Range) Side(t time.Time) int {
	switch {
	case r.Holds(t):
		return 0
	case t.Before(r.Since):
		return -1
	}
	return 1
}

// scan sets s.found by testing every record, or with firstOnly, every record up to the
// first one in the range. It calls usable for each record in order, and ignores the time of those that it rejects.
//
// Unreadable records are an error if a bound of the range lies between the readable records around them, because they
// could then be on either side. Otherwise they count as having the time of the record before them. Those in the range are
// reported when the caller reads them, and scan warns of the others.
func (s *Search) scan(firstOnly bool, usable func(probe) bool) error {
	s.found, s.unreadable = nil, unreadable{}
	var omitted unreadable
	at, side, timed := s.Start, s.Side(time.Time{}), false

	// advance adds the records from at to key to the result if they are in the range. next says whether the
	// record at key is before (-1), in (0) or after (1) the range.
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
			return s.errScattered()
		}
		at, side, s.unreadable = key, next, unreadable{}
		return nil
	}
	var failed error
	err := s.walk(s.Start, s.End, true, func(p probe) bool {
		if !usable(p) {
			return true
		}
		timed = true
		failed = advance(p.From, s.Side(p.time))
		return failed == nil && !(firstOnly && side == 0)
	})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	if !timed && s.unreadable.fatal != nil {
		return s.unreadable.fatal
	}
	if !timed && !s.allBlank() {
		return s.NoTime()
	}
	endSide := 1 // The end of the log counts as later than any time.
	if s.Until.IsZero() {
		endSide = 0
	}
	if err = advance(s.End, endSide); err == nil && omitted.records > 0 {
		s.Notify(notice.Newf(notice.RecordsDamaged, s.Name,
			"the search by time assumes that unreadable records are outside the range (records %d): %w", omitted.records, omitted.cause))
	}
	return err
}

// WarnOfOlder raises a notice if a record older than s.Since comes after the given offset, which is that of the first
// record at or after s.Since. No single offset then separates the older records from the newer ones.
func (s *Search) WarnOfOlder(offset uint64) error {
	from, end := offset, s.End
	if s.surveyed && len(s.found) > 0 {
		from = s.found[0].To // the first older record, if there is one
	} else if !s.Scan && s.SlackTime <= 0 {
		end = s.reach(offset, s.Slack+1)
	}
	return s.walk(from, end, true, func(p probe) bool {
		if p.timed && p.time.Before(s.Since) {
			s.Notify(notice.Newf(notice.TimeUnordered, s.Name,
				"the log is not in time order: offset %d is the first record at or after %s, but offset %d is older", offset, formatTime(s.Since), p.From))
			return false
		}
		return s.Scan || s.SlackTime <= 0 || !p.timed || p.time.Sub(s.Since) < s.SlackTime
	})
}
