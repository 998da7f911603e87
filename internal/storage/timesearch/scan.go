package timesearch

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/segment"
)

// This file turns the times of records into spans, without relying on their order.

// maxSpans limits the number of separate ranges that a scan can return, so that they take at most 64 MiB.
const maxSpans = 4 << 20

// unreadable describes the damaged or missing records that a search has skipped.
type unreadable struct {
	records uint64
	cause   error // the first error
	fatal   error // the first error that the log's options do not skip
}

func (u *unreadable) add(more unreadable) {
	u.records += more.records
	u.cause, u.fatal = cmp.Or(u.cause, more.cause), cmp.Or(u.fatal, more.fatal)
}

func isTrimmed(err error) bool {
	_, trimmed := errors.AsType[*segment.RangeError](err)
	return trimmed
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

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

// sweep adds the records in the time range to Search.found, as it is told of the timestamps of a log in order.
//
// Unreadable records are an error if a bound of the range lies between the readable records around them, because they
// could then be on either side. If the caller skips them, they belong to the range that they touch, so that its read
// reports them. Elsewhere they count as having the time of the record before them, with a warning if that omits them.
type sweep struct {
	s *Search
	// firstOnly asks only for the first span, from its first readable record. Unreadable records after that do not matter.
	firstOnly bool

	side  int    // the side of the range on which the last timestamp lies; see [Range.Side]
	from  uint64 // the key at which the records on that side begin
	timed bool   // there was a timestamp

	pending     unreadable // the unreadable records since the last timestamp
	pendingFrom uint64     // the key of the first of them
	omitted     unreadable // the earlier ones that are taken to be outside the range
}

func (s *Search) newSweep(firstOnly bool) *sweep {
	s.found = nil
	return &sweep{s: s, firstOnly: firstOnly, side: s.Side(time.Time{}), from: s.Start}
}

// skip notes unreadable records that begin at key.
func (w *sweep) skip(key uint64, u unreadable) {
	if w.firstOnly && w.side == 0 || u.records == 0 {
		return
	}
	if w.pending.records == 0 {
		w.pendingFrom = key
	}
	w.pending.add(u)
}

// reach notes that the record at key has a timestamp on the given side of the range.
func (w *sweep) reach(key uint64, side int) error {
	w.timed = true
	switch {
	case w.pending.records == 0:
	case side != w.side && w.pending.fatal != nil:
		return w.pending.fatal
	case w.side == 0:
	case side != 0:
		w.omitted.add(w.pending)
	case !w.firstOnly:
		key = w.pendingFrom
	}
	w.pending = unreadable{}
	if side == w.side {
		return nil
	}
	if w.side == 0 {
		w.s.add(Span{w.from, key})
	}
	w.from, w.side = key, side
	if len(w.s.found) > maxSpans {
		return w.s.errScattered()
	}
	return nil
}

// finish notes the end of the log, which counts as later than any time.
func (w *sweep) finish() error {
	s := w.s
	if !w.timed && w.pending.fatal != nil {
		return w.pending.fatal
	}
	if !w.timed && !s.allBlank() {
		return s.NoTime()
	}
	if err := w.reach(s.End, s.Side(Never)); err != nil {
		return err
	}
	if w.side == 0 {
		s.add(Span{w.from, s.End})
	}
	if u := w.omitted; u.records > 0 {
		s.Notify(notice.Newf(notice.RecordsDamaged, s.Name,
			"the search by time assumes that unreadable records are outside the range (records %d): %w", u.records, u.cause))
	}
	return nil
}

// scanToFirst tests every record up to the first one in the range, with which s.found then begins. It calls usable for
// each record in order, and ignores the time of those that it rejects.
func (s *Search) scanToFirst(usable func(probe) bool) error {
	w, next := s.newSweep(true), s.Start
	var failed error
	err := s.walk(s.Start, s.End, true, func(p probe) bool {
		w.skip(next, s.takeUnreadable())
		next = p.To
		if !usable(p) {
			return true
		}
		failed = w.reach(p.From, s.Side(p.time))
		return failed == nil && w.side != 0
	})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	w.skip(next, s.takeUnreadable())
	return w.finish()
}

// takeUnreadable returns the records that were skipped since its last call.
func (s *Search) takeUnreadable() unreadable {
	u := s.unreadable
	s.unreadable = unreadable{}
	return u
}

// WarnOfOlder raises a notice if a record older than s.Since comes after the given offset, which is that of the first
// record at or after s.Since. No single offset then separates the older records from the newer ones. Unless the caller
// has stated the order, s.found must be the result of a survey.
func (s *Search) WarnOfOlder(offset uint64) error {
	from, end := offset, s.End
	if !s.bisects() && len(s.found) > 0 {
		from = s.found[0].To // the first older record, if there is one
	} else if s.bisects() && s.SlackTime <= 0 {
		end = s.reach(offset, s.Slack+1)
	}
	return s.walk(from, end, true, func(p probe) bool {
		if p.timed && p.time.Before(s.Since) {
			s.Notify(notice.Newf(notice.TimeUnordered, s.Name,
				"the log is not in time order: offset %d is the first record at or after %s, but offset %d is older", offset, formatTime(s.Since), p.From))
			return false
		}
		return !s.bisects() || s.SlackTime <= 0 || !p.timed || p.time.Sub(s.Since) < s.SlackTime
	})
}
