package reader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

const (
	maxLate      = 2048     // default of TimeRange.Slack
	probeRecords = 256      // records read at one place to find a timestamp
	bisectBytes  = 64 << 10 // a byte range of this size is read instead of being halved
)

// timeSearch is a binary search by timestamp over the keys [start, end). Keys are
// offsets, or byte positions if file is set.
type timeSearch struct {
	TimeRange
	log        *Log
	ctx        context.Context
	file       *openSegment
	start, end uint64
	grain      uint64 // the search stops halving at this many keys

	skip  func(Damage) error // the damage policy of walk
	small bool               // checkLog has read every record

	unreadable unreadable
	inRange    bool      // the last timestamp that collect saw is in the range
	last       time.Time // that timestamp
	found      []Span
}

// probe is the keys and the timestamp of one record.
type probe struct {
	Span
	time  time.Time
	timed bool
	data  []byte // valid only during the visit
}

func (l *Log) newTimeSearch(ctx context.Context, r *TimeRange, file *openSegment, start, end uint64) *timeSearch {
	s := &timeSearch{log: l, ctx: ctx, file: file, start: start, end: end, skip: l.opts.quietSkip()}
	if r != nil {
		s.TimeRange = *r
	}
	if file != nil {
		s.grain = bisectBytes
	}
	s.Slack = min(cmp.Or(s.Slack, maxLate), math.MaxInt64) // leaves room for additions
	return s
}

// name returns the name of the log for messages.
func (s *timeSearch) name() string { return cmp.Or(s.log.opts.name, s.log.opts.Name, s.log.place.Path) }

// noTime returns ErrNoTime with an explanation that is based on the first JSON object.
func (s *timeSearch) noTime() error {
	var object []byte
	left := probeRecords
	err := s.walkReadable(s.start, s.reach(s.start, probeRecords), func(p probe) bool {
		if data := bytes.TrimSpace(bytes.TrimPrefix(p.data, bom)); bytes.HasPrefix(data, []byte("{")) {
			object = bytes.Clone(data)
		}
		left--
		return object == nil && left > 0
	})
	return cmp.Or(err, fmt.Errorf("%s: %w: %s", s.name(), ErrNoTime, jsonl.ExplainNoTime(object, s.Field)))
}

// walk calls visit for the records of [from, to) until it returns false.
func (s *timeSearch) walk(from, to uint64, visit func(probe) bool) (err error) {
	r := s.log.borrowRange(from, s.file == nil)
	defer r.recycle()
	r.skip = s.skip
	switch {
	case from >= to:
		return nil
	case s.file != nil:
		r.brief = !s.Scan
		err = r.boundAt(Stretch{int64(from), int64(to)}, false)
	case s.log.indexed():
		// The search knows the high watermark. Loading it again costs more than a probe.
		r.to, r.limit, r.bounded = to, to, true
	default:
		err = r.bound(to)
	}
	var failed error
	r.records(err, func(rec Record, err error) bool {
		if err != nil || s.ctx.Err() != nil {
			failed = cmp.Or(err, context.Cause(s.ctx))
			return false
		}
		p := probe{Span: Span{rec.Offset, rec.Offset + 1}, data: rec.Data}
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
	near := int64(min(key+smallRead, limit)) // most lines end before this
	at, err := s.log.lineEnd(s.ctx, s.file, int64(key-1), near)
	if err == io.EOF {
		at, err = s.log.lineEnd(s.ctx, s.file, near, int64(limit))
	}
	if err == io.EOF {
		return limit, nil
	}
	return uint64(at), err
}

// back returns the key n records before key, or the start of the log.
func (s *timeSearch) back(key, n uint64) (uint64, error) {
	if s.file == nil {
		return key - min(n, key-s.start), nil
	}
	at, err := s.log.lineStart(s.file, int64(key), 0, n+1)
	return uint64(at), err
}

// forward returns the key n records after key, or the end of the log. n is at least 1.
func (s *timeSearch) forward(key, n uint64) (uint64, error) {
	found := s.reach(key, n)
	if s.file == nil {
		return found, nil
	}
	err := s.log.scan(s.ctx, s.file, int64(key), int64(s.end), func(at int64, p []byte) bool {
		if lines := uint64(bytes.Count(p, newline)); lines < n {
			n -= lines
			return true
		}
		found = uint64(at) + uint64(nthNewline(p, n)) + 1
		return false
	})
	return found, err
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
	for ; from < to && !found.timed && err == nil; n = max(2*n, probeRecords) {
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
			// Probe after the gap. If t is not there, search before it:
			// the caller then reads into the gap, and fails, only if it has to.
			mid = min(mid, gap.From)
		}
		for ; missing; gap, missing = s.gap(err) {
			from = max(from+1, gap.To)
			p, err = s.first(from, high, high-min(from, high), nil) // an error then covers the whole gap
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

// gap reports whether err is about damaged records or a missing segment, and returns
// their offsets.
func (s *timeSearch) gap(err error) (Span, bool) {
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Records > 0 && s.file == nil {
		return Span{e.Offset, e.Offset + e.Records}, true
	}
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

// boundary returns the key of the first record at or after t, or the end of the log. The
// error may be an *unorderedError.
func (s *timeSearch) boundary(t time.Time) (uint64, error) {
	low, err := s.bisect(t.Add(-max(s.SlackTime, 0)))
	from := low
	if err == nil && s.SlackTime <= 0 {
		// The record before low may be out of order, so go back from it by the slack.
		from, err = s.back(low, s.Slack+1)
	}
	if err != nil {
		return 0, err
	}
	p, err := s.first(from, s.end, low-from+1, &t)
	if err != nil {
		return 0, err
	}
	if !p.timed {
		p.From = s.end
	}
	return p.From, s.checkBoundary(low, p.From)
}

// search sets s.found to the keys of the records in the range. Only the records near its
// two boundaries are read.
func (s *timeSearch) search() (err error) {
	at := s.start
	if s.inRange = s.Since.IsZero(); !s.inRange {
		if at, err = s.boundary(s.Since); err != nil {
			return err
		}
		skipped, err := s.skippedBefore(at)
		if err != nil {
			return err
		}
		s.add(Span{skipped, at})
		if at, err = s.collect(s.Since, at, at); err != nil {
			return err
		}
	}
	if s.Until.IsZero() {
		s.add(Span{at, s.end})
		return nil
	}
	end, err := s.boundary(s.Until)
	if err != nil {
		return err
	}
	s.add(Span{at, end})
	_, err = s.collect(s.Until, end, max(at, end))
	return err
}

// skippedBefore returns the start of the damaged records that Options.Skip let the search
// pass over just before the boundary at key, or key if there are none. They may be in the
// range, so the caller's read must report them.
func (s *timeSearch) skippedBefore(key uint64) (uint64, error) {
	if s.file != nil || s.log.opts.Skip == nil {
		return key, nil
	}
	for _, err := range s.log.View(s.ctx, ViewOptions{RejectNUL: s.log.opts.RejectNUL, Skip: func(d Damage) error {
		if errors.Is(d.Err, jsonl.ErrTooLarge) {
			return d.Err
		}
		key -= min(d.Records, key-s.start)
		return nil
	}}).Backward(key) {
		if isIOError(err) {
			return 0, err
		}
		break // at the first record that is readable, too large or trimmed
	}
	return key, nil
}

// collect tests each record from key at, for as long as records older than t can
// still follow its boundary. It returns the key after the last record tested.
func (s *timeSearch) collect(t time.Time, boundary, at uint64) (uint64, error) {
	end, left, settled := s.end, s.Slack+1, t.Add(s.SlackTime)
	if s.SlackTime <= 0 {
		end = s.reach(boundary, left)
	}
	test := func(p probe) bool {
		if s.inRange {
			s.add(Span{at, p.From}) // unreadable records, which the caller's read must report
		}
		if p.timed {
			s.inRange, s.last = s.Holds(p.time), p.time
		}
		if s.inRange {
			s.add(p.Span)
		}
		at, left = p.To, left-min(left, 1)
		if s.SlackTime > 0 {
			return !p.timed || p.time.Before(settled)
		}
		return left > 0 || s.last.Before(t)
	}
	err := s.walk(at, end, test)
	if left = 0; err == nil && end < s.end && s.last.Before(t) {
		// Records without a timestamp may follow the last late record, and go with it.
		err = s.walk(at, s.end, test)
	}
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
