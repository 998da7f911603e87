package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"example.com/jlq/internal/jsonl"
	"example.com/jlq/internal/segment"
)

const (
	maxLate     = 2048     // default of TimeRange.Slack
	neighbours  = 256      // records read at one place to find a timestamp
	samples     = 64       // places read before concluding that a log has no timestamps
	bisectBytes = 64 << 10 // a byte range of this size is read instead of being halved
)

// timeSearch is a binary search by timestamp over the keys [start, end). Keys are
// offsets, or byte positions if file is set.
type timeSearch struct {
	TimeRange
	log        *Log
	ctx        context.Context
	file       *source
	start, end uint64
	grain      uint64 // the search stops halving at this many keys

	inRange bool // the last timestamp that collect saw is in the range
	found   []Span
}

// probe is the keys and the timestamp of one record.
type probe struct {
	Span
	time  time.Time
	timed bool
}

// newTimeSearch prepares a search. It samples the log first, so that a misspelled
// field fails at once instead of after a full scan.
func (l *Log) newTimeSearch(ctx context.Context, r *TimeRange, file *source, start, end uint64) (timeSearch, error) {
	s := timeSearch{log: l.quiet(), ctx: ctx, file: file, start: start, end: end}
	if r != nil {
		s.TimeRange = *r
	}
	if file != nil {
		s.grain = bisectBytes
	}
	s.Slack = min(cmp.Or(s.Slack, maxLate), end-start)
	if start == end {
		return s, nil
	}
	var missing error
	step := max(1, s.grain, (end-start)/samples)
	for at, n := start, uint64(neighbours); at < end; at, n = at+step, min(step, neighbours/8) {
		from, err := s.align(at, end)
		if err != nil {
			return s, err
		}
		timed := false
		err = s.walk(from, s.reach(from, n), func(p probe) bool {
			timed, n = p.timed, n-1
			return !timed && n > 0
		})
		if gap, ok := s.gap(err); ok { // other segments may have timestamps
			at, missing = max(at, gap.To-min(gap.To, step)), err
		} else if timed || err != nil {
			return s, err
		}
	}
	return s, cmp.Or(missing, l.noTime(s.Field))
}

// noTime returns ErrNoTime with the names of the fields that were tried.
func (l *Log) noTime(field string) error {
	names := "ts, time, timestamp, @timestamp"
	if field != "" {
		names = strconv.Quote(field)
	}
	return fmt.Errorf("%s: %w: looked for %s", l.place.Path, ErrNoTime, names)
}

// walk calls visit for the records of [from, to) until it returns false.
func (s *timeSearch) walk(from, to uint64, visit func(probe) bool) (err error) {
	r := s.log.borrowRange(from, s.file == nil)
	defer r.giveBack()
	if s.file == nil {
		err = r.bound(to)
	} else {
		err = r.boundAt(Stretch{int64(from), int64(to)}, false)
	}
	var failed error
	r.records(err, func(rec Record, err error) bool {
		if err != nil || s.ctx.Err() != nil {
			failed = cmp.Or(err, context.Cause(s.ctx))
			return false
		}
		p := probe{Span: Span{rec.Offset, rec.Offset + 1}}
		if at := uint64(rec.Position); s.file != nil {
			p.Span = Span{at, min(at+uint64(len(rec.Data))+1, s.end)}
		}
		p.time, p.timed = jsonl.Time(rec.Data, s.Field)
		return visit(p)
	})
	return failed
}

// align moves key forward to the start of a record, or to limit if there is none.
func (s *timeSearch) align(key, limit uint64) (uint64, error) {
	if s.file == nil || key == 0 {
		return key, nil
	}
	at, err := s.log.lineEnd(s.ctx, s.file, int64(key), int64(limit))
	if err == io.EOF {
		return limit, nil
	}
	return uint64(at), err
}

// reach returns a key up to which to read in order to see n records from key.
func (s *timeSearch) reach(key, n uint64) uint64 {
	if s.file != nil {
		return s.end
	}
	return key + min(n, s.end-key)
}

// first returns the first record of [from, to) that has a timestamp, ignoring those
// before since unless that is nil. The result is not timed if there is no such record.
// It is usually among the first n, so reads start with those and then grow.
func (s *timeSearch) first(from, to, n uint64, since *time.Time) (found probe, err error) {
	for ; from < to && !found.timed && err == nil; n = max(2*n, neighbours) {
		end := min(s.reach(from, n), to)
		err = s.walk(from, end, func(p probe) bool {
			if since == nil || !p.time.Before(*since) {
				found = p
			}
			return !found.timed
		})
		from = end
	}
	return found, err
}

// bisect returns the start of the log or the key after a record that is older than
// t. If timestamps ascend, that is the last such record, to within s.grain.
func (s *timeSearch) bisect(t time.Time) (uint64, error) {
	low, high := s.start, s.end
	for low+s.grain < high {
		mid := low + (high-low)/2
		from, err := s.align(mid, high)
		if err != nil {
			return 0, err
		}
		p, err := s.first(from, high, 1, nil)
		gap, missing := s.gap(err)
		if missing {
			// Probe after the missing segment. If t is not there, search before it:
			// the caller then reads into the gap, and fails, only if it has to.
			mid = min(mid, gap.From)
		}
		for ; missing; gap, missing = s.gap(err) {
			from = max(from+1, gap.To)
			p, err = s.first(from, high, 1, nil)
		}
		switch {
		case err != nil:
			return 0, err
		case p.timed && p.time.Before(t):
			low = p.To
		default:
			high = mid
		}
	}
	return low, nil
}

// gap reports whether err is about a missing segment, and returns the offsets from
// there to the next existing segment.
func (s *timeSearch) gap(err error) (Span, bool) {
	e, ok := errors.AsType[*segment.SegmentAwayError](err)
	if !ok {
		return Span{}, false
	}
	for _, slot := range s.log.layout.Load().slots {
		if slot.Base > e.Base {
			return Span{e.Base, slot.Base}, true
		}
	}
	return Span{e.Base, s.end}, true
}

// boundary returns a key before which all records are older than t. Without
// SlackTime it is the greatest such key.
func (s *timeSearch) boundary(t time.Time) (uint64, error) {
	if s.SlackTime > 0 {
		return s.bisect(t.Add(-s.SlackTime))
	}
	low, err := s.bisect(t)
	if err != nil {
		return 0, err
	}
	// The search may have ended at an out-of-order record, so go back by the slack.
	from := max(s.start, low-min(low, s.Slack))
	if s.file != nil {
		at, err := s.log.lineStart(s.file, int64(low), 0, s.Slack+1)
		if err != nil {
			return 0, err
		}
		from = uint64(at)
	}
	p, err := s.first(from, s.end, low-from+1, &t)
	if err == nil && !p.timed {
		return s.end, nil
	}
	return p.From, err
}

// spans returns the keys of the records in the range. Only the records near its two
// boundaries are read.
func (s *timeSearch) spans() (_ []Span, err error) {
	at := s.start
	if s.inRange = s.Since.IsZero(); !s.inRange {
		if at, err = s.boundary(s.Since); err != nil {
			return nil, err
		}
		if at, err = s.collect(s.Since, at, at); err != nil {
			return nil, err
		}
	}
	if s.Until.IsZero() {
		s.add(Span{at, s.end})
		return s.found, nil
	}
	end, err := s.boundary(s.Until)
	if err != nil {
		return nil, err
	}
	s.add(Span{at, end})
	_, err = s.collect(s.Until, end, max(at, end))
	return s.found, err
}

// collect tests each record from key at, for as long as records older than t can
// still follow its boundary. It returns the key after the last record tested.
func (s *timeSearch) collect(t time.Time, boundary, at uint64) (uint64, error) {
	end, left, settled := s.end, s.Slack+1, t.Add(s.SlackTime)
	if s.SlackTime <= 0 {
		end = s.reach(boundary, left)
	}
	err := s.walk(at, end, func(p probe) bool {
		if s.inRange {
			s.add(Span{at, p.From}) // unreadable records, which the caller's read must report
		}
		if p.timed {
			s.inRange = s.Holds(p.time)
		}
		if s.inRange {
			s.add(p.Span)
		}
		at, left = p.To, left-1
		if s.SlackTime > 0 {
			return !p.timed || p.time.Before(settled)
		}
		return left > 0
	})
	return at, err
}

// add appends span to the result, merging it with an adjacent predecessor.
func (s *timeSearch) add(span Span) {
	switch last := len(s.found) - 1; {
	case span.From >= span.To:
	case last >= 0 && s.found[last].To == span.From:
		s.found[last].To = span.To
	default:
		s.found = append(s.found, span)
	}
}
