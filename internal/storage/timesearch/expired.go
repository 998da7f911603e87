package timesearch

import (
	"errors"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
)

// This file judges times for steps that cannot be undone.

// Classify returns the time of a line and its kind. Only the kind Dated shows on which side of the range the line is.
func (r *Range) Classify(line []byte) (time.Time, Kind) {
	p := probe{data: line}
	p.time, p.timed, p.rivaled = new(jsonl.Origin).ReadTime(line, r.Field)
	return p.time, r.kindOf(p)
}

// kindOf is [KindOf] for the bounds of r. Against calendar dates, the time of a clock that was never set is a Number,
// however it is written. Against small numbers, the log counts from its own start, so such times are Dated.
func (r *Range) kindOf(p probe) Kind {
	kind := KindOf(p.data, r.Field, p.time, p.timed, p.rivaled).Within(p.data, r.Field, p.time, r.Since, r.Until)
	calendar := jsonl.Plausible(r.Since) || jsonl.Plausible(r.Until)
	switch {
	case kind == Number && !calendar:
		return Dated
	case kind == Dated && calendar && !jsonl.Plausible(p.time) && p.time.UTC().Year() == 1970:
		return Number
	}
	return kind
}

// Expired returns the offset below which all records are certainly older than s.Since. It tests each of them, so the
// log may be in any order. s.Until must be zero.
//
// A record whose time is missing or doubtful is old enough if a later record is, or if it was stored before s.Since.
// storedBefore returns the offset up to which the records from a given offset on were stored that early.
func (s *Search) Expired(storedBefore func(from uint64) (uint64, error)) (uint64, error) {
	expired, timed := s.Start, false
	err := s.scan(true, func(p probe) bool {
		kind := s.kindOf(p)
		if kind == Dated && p.time.Before(s.Since) || kind == blank && p.From == expired {
			expired = p.To
		}
		timed = timed || p.timed
		return kind < Number // A stray number must not stop retention, even if it reads as a time in the future.
	})
	// If no record has the time field that the user named, using the age of the segments would hide that mistake.
	if err != nil && (!errors.Is(err, ErrNoTime) || !timed && !jsonl.DetectsTime(s.Field)) {
		return 0, err
	}
	noTime := err
	recent := s.End // the first record at or after s.Since
	if len(s.found) > 0 {
		recent = s.found[0].From
	}
	if expired < recent {
		stored, err := storedBefore(expired)
		if err != nil {
			return 0, err
		}
		expired = min(max(expired, stored), recent)
	}
	if noTime != nil && !timed && expired == s.Start {
		return 0, noTime
	}

	err = s.walk(expired, recent, true, func(p probe) bool {
		var why string
		switch s.kindOf(p) {
		case blank:
			return true
		case Rivaled:
			why = "for example, " + jsonl.ExplainRival(p.data, s.Field)
		case Day:
			why = "the first has only a date, and that time divides its day"
		default:
			why = Explain(p.data, s.Field)
		}
		s.Notify(notice.Newf(notice.TimeUncertain, s.Name, "no usable time in %s from offset %d, which may therefore be newer than %s; %s",
			human.Count(recent-p.From, "record"), p.From, formatTime(s.Since.Truncate(time.Second)), why))
		return false
	})
	if err != nil {
		return 0, err
	}
	small, err := s.Log.Small()
	if err != nil {
		return 0, err
	}
	s.Scan = s.Scan || small // All the rest of a small log is searched for old records that have to stay.
	return expired, s.WarnOfOlder(recent)
}
