package timesearch

import (
	"bytes"
	"io"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
)

const (
	probeRecords = 256      // the number of records that are read at one point to find a timestamp
	bisectBytes  = 64 << 10 // a byte range of this size is read instead of being halved
	shortLine    = 4 << 10  // a length in bytes that most lines stay below
)

// probe is one record that a search has read, with its offset or byte range and its timestamp.
type probe struct {
	Span
	time    time.Time
	timed   bool
	rivaled bool   // another field that could hold the time disagrees with the one that was used
	data    []byte // the record; valid only until the callback that receives the probe returns
}

// NoTime returns ErrNoTime with an explanation that is based on a record whose time cannot be read, or else on the
// first record that is a JSON object.
func (s *Search) NoTime() error {
	if d := s.Notes.Doubt; d.Unreadable() {
		return NoTimeError(s.Name, d.Example, s.TimeField())
	}
	var object []byte
	left := probeRecords
	err := s.walk(s.Start, s.reach(s.Start, probeRecords), true, func(p probe) bool {
		if data := bytes.TrimSpace(bytes.TrimPrefix(p.data, []byte(jsonl.BOM))); bytes.HasPrefix(data, []byte("{")) {
			object = bytes.Clone(data)
		}
		left--
		return object == nil && left > 0
	})
	if err != nil {
		return err
	}
	return NoTimeError(s.Name, object, s.TimeField())
}

// NoTimeError returns the ErrNoTime of the named log, and explains it with an example line, which may be nil.
func NoTimeError(name string, example []byte, field jsonl.TimeField) error {
	return notice.Errorf("%s: %w: %w", name, ErrNoTime, whyNoTime(example, field).Err())
}

// binary runs a binary search. The lines that it happens to read show whether the log has usable times.
func (s *Search) binary(search func() error) error {
	tally := NewTally(s.Since, s.Until)
	s.seen = tally
	err := search()
	s.seen = nil
	if err != nil || tally.lines() == 0 {
		return err
	}
	d := tally.Doubt()
	d.Records, d.Rivaled, d.Of = 0, 0, 0 // Some lines were read twice, and most not at all.
	if err := s.noteDoubt(d); err != nil || tally.timed() > 0 {
		return err
	}
	return s.NoTime()
}

// allBlank reports whether the log has only blank lines, as when every record is erased. Like an empty log, it then
// lacks no timestamp. A failed read counts as false, and NoTime reports it.
func (s *Search) allBlank() bool {
	blank := true
	err := s.walk(s.Start, s.End, false, func(p probe) bool {
		blank = erasure.IsBlank(p.data)
		return blank
	})
	return blank && err == nil
}

// align moves key, a byte position, forward to the start of a record, or to limit if there is none. In a search by offset
// it returns key unchanged.
func (s *Search) align(key, limit uint64) (uint64, error) {
	if s.File == nil || key == 0 {
		return key, nil
	}
	near := min(key+shortLine, limit)
	at, err := s.File.LineEnd(key-1, near)
	if err == io.EOF {
		at, err = s.File.LineEnd(near, limit)
	}
	if err == io.EOF {
		return limit, nil
	}
	return at, err
}

// back returns the offset or byte position that is n records before key, or the start of the log.
func (s *Search) back(key, n uint64) (uint64, error) {
	if s.File == nil {
		return key - min(n, key-s.Start), nil
	}
	return s.File.Back(key, n+1)
}

// reach returns the offset up to which to read in order to see n records from key. In a search by byte position their
// length is unknown, so it returns the end of the log.
func (s *Search) reach(key, n uint64) uint64 {
	if s.File != nil {
		return s.End
	}
	return key + min(n, s.End-key)
}

// first returns the first record of [from, to) that has a timestamp. If since is not nil, it skips the records older than
// *since. found.timed is false if there is no such record. The first read covers n records, and each further read at
// least twice as many.
func (s *Search) first(from, to, n uint64, since *time.Time) (found probe, err error) {
	for ; from < to && !found.timed && err == nil; n = max(2*n, probeRecords) {
		end := min(s.reach(from, n), to)
		err = s.walk(from, end, false, func(p probe) bool {
			if since == nil || !p.time.Before(*since) {
				found = p
			}
			return !found.timed
		})
		from = end
	}
	return found, err
}

// bisect returns the offset or byte position after a record that is older than t, or the start of the log. If
// timestamps ascend, that record is the last one older than t, to within s.grain offsets or bytes.
func (s *Search) bisect(t time.Time) (uint64, error) {
	low, high := s.Start, s.End
	for low+s.grain < high {
		mid := low + (high-low)/2
		from, err := s.align(mid, high)
		if err != nil {
			return 0, err
		}
		p, err := s.first(from, high, 1, nil)
		gap, missing := s.Log.Gap(err)
		if missing {
			// The read hit a gap of missing records, so the loop below reads the first record after the gap. Unless that
			// is older than t, the search continues before the gap. The caller then fails only if it needs the missing
			// records.
			mid = min(mid, gap.From)
		}
		for ; missing; gap, missing = s.Log.Gap(err) {
			from = max(from+1, gap.To)
			p, err = s.first(from, high, high-min(from, high), nil) // Read up to high, so that an error describes the whole gap.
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

// boundary returns the offset or byte position of the first record at or after t, or the end of the log.
func (s *Search) boundary(t time.Time) (uint64, error) {
	low, err := s.bisect(t.Add(-max(s.SlackTime, 0)))
	from := low
	if err == nil && s.SlackTime <= 0 {
		// Records may be out of order by s.Slack records, so one at or after t can precede low. Start that far back.
		from, err = s.back(low, s.Slack+1)
	}
	if err != nil {
		return 0, err
	}
	p, err := s.first(from, s.End, low-from+1, &t)
	if err != nil {
		return 0, err
	}
	if !p.timed {
		p.From = s.End
	}
	return p.From, nil
}

// search sets s.found to the spans of the records in the time range, by binary search. Only the records near the two ends
// of the range are tested one by one.
func (s *Search) search() (err error) {
	at := s.Start
	s.inRange = s.Since.IsZero()
	if !s.inRange {
		if at, err = s.boundary(s.Since); err != nil {
			return err
		}
		skipped, err := s.Log.SkippedBefore(at)
		if err != nil {
			return err
		}
		s.add(Span{max(skipped, s.Start), at})
		if at, err = s.collect(s.Since, at, at); err != nil {
			return err
		}
	}
	if s.Until.IsZero() {
		s.add(Span{at, s.End})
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

// collect tests the records just after one end of the time range, t, and adds those in the range to s.found. boundary is
// the first record at or after t, but older ones can follow it, because records may be out of order by s.Slack records or
// by s.SlackTime. collect starts at the parameter at, an offset or byte position, tests as far as that disorder can reach,
// and returns where it stopped.
func (s *Search) collect(t time.Time, boundary, at uint64) (uint64, error) {
	end, left, settled := s.End, s.Slack+1, t.Add(s.SlackTime)
	if s.SlackTime <= 0 {
		end = s.reach(boundary, left)
	}
	test := func(p probe) bool {
		if s.inRange {
			s.add(Span{at, p.From}) // Include any skipped records, so that the caller's read reports them.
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
	err := s.walk(at, end, false, test)
	left = 0
	if err == nil && end < s.End && s.last.Before(t) {
		// Records without a timestamp take that of the record before them, so continue to the next timestamp.
		err = s.walk(at, s.End, false, test)
	}
	return at, err
}

// add appends span to s.found, merging it with an adjacent predecessor.
func (s *Search) add(span Span) {
	switch last := len(s.found) - 1; {
	case span.From >= span.To:
	case last >= 0 && s.found[last].To == span.From:
		s.found[last].To = span.To
	default:
		s.found = append(s.found, span)
	}
}

// EndsBeforeLog reports whether the caller has stated that the log is in order, and its last readable record is later than
// the time range, which is in one piece. If so, any records missing from the end of the log are outside the range too.
func (s *Search) EndsBeforeLog() bool {
	if !s.bisects() || s.Until.IsZero() || s.Start == s.End {
		return false
	}
	p, err := s.first(s.End-1, s.End, 1, &s.Until)
	return err == nil && p.timed && len(s.found) <= 1
}
