package timesearch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
)

// This file judges times for steps that cannot be undone.

// Classify returns the time of a line and its kind. Only the kind Dated shows on which side of the range the line is.
func (r *Range) Classify(line []byte) (time.Time, Kind) {
	p := probe{data: line}
	p.time, p.timed, p.rivaled = new(jsonl.Origin).ReadTime(line, r.TimeField())
	return p.time, r.kindOf(p)
}

// kindOf is [KindOf] for the bounds of r. Against calendar dates, the time of a clock that was never set is a Number,
// however it is written. Against small numbers, the log counts from its own start, so such times are Dated.
//
// A detected time that no logger wrote, such as created_at, is Rivaled if it makes a record old that also has a new time.
// That happens after a program has renamed its time field.
func (r *Range) kindOf(p probe) Kind {
	kind := KindOf(p.data, r.TimeField(), p.time, p.timed, p.rivaled).Within(p.data, r.TimeField(), p.time, r.Since, r.Until)
	calendar := jsonl.Plausible(r.Since) || jsonl.Plausible(r.Until)
	switch {
	case kind == Number && !calendar:
		return Dated
	case kind == Dated && calendar && !jsonl.Plausible(p.time) && p.time.UTC().Year() == 1970:
		return Number
	case kind == Dated && jsonl.DetectsTime(r.TimeField()) && p.time.Before(r.cutoff()):
		if _, logged := jsonl.LoggedTime(bytes.TrimSpace(jsonl.SkipBOM(p.data))); !logged && r.newField(p.data) != "" {
			return Rivaled
		}
	}
	return kind
}

// cutoff returns the last bound of r.
func (r *Range) cutoff() time.Time { return cmp.Or(r.Until, r.Since) }

// ahead is how far in the future a correct time can seem, if it is read in the wrong zone.
const ahead = 15 * time.Hour

// newField returns a field of line with a time between the cutoff and now, or "". A time in the future, such as that of
// an expiry, says nothing about the age of a record.
func (r *Range) newField(line []byte) string {
	return jsonl.FieldWithTime(line, r.TimeField(), r.cutoff(), time.Now().Add(ahead))
}

// Explain says why the time of a line that is neither Dated nor blank is in doubt, and what to do.
func (r *Range) Explain(line []byte) error {
	_, kind := r.Classify(line)
	_, _, rivaled := new(jsonl.Origin).ReadTime(line, r.TimeField())
	switch {
	case rivaled:
		return notice.Errorf("for example, %w", jsonl.ExplainRival(line, r.TimeField()))
	case kind == Rivaled:
		return fmt.Errorf("for example, %s has a newer time in %q; name the right field with --time-field", human.Excerpt(line), r.newField(line))
	case kind == Day:
		return errors.New("the first has only a date, and that time divides its day")
	}
	return Explain(line, r.TimeField())
}

// Expired returns the offset below which all records are certainly older than s.Since. It tests each of them, so the
// log may be in any order. s.Until must be zero.
//
// A record whose time is missing or doubtful is old enough if it was stored before s.Since. It is also old enough if a
// later record is, unless one of its fields has a new time, because that later record may just have arrived late.
// storedBefore returns the offset up to which the records from a given offset on were stored that early.
func (s *Search) Expired(storedBefore func(from uint64) (uint64, error)) (uint64, error) {
	expired, timed, seemsNew := s.Start, false, false
	checkZone := jsonl.ZoneCheck(s.TimeField())
	var noZone error
	err := s.scanToFirst(func(p probe) bool {
		if checkZone != nil && noZone == nil {
			noZone = checkZone(p.data)
		}
		kind := s.kindOf(p)
		seemsNew = seemsNew || kind != Dated && s.newField(p.data) != ""
		if kind == Dated && p.time.Before(s.Since) && !seemsNew || kind == blank && p.From == expired {
			expired = p.To
		}
		timed = timed || p.timed
		return kind < Number // A stray number must not stop retention, even if it reads as a time in the future.
	})
	if noZone != nil {
		return 0, fmt.Errorf("%s: %w", s.Name, noZone)
	}
	// If no record has the time field that the user named, using the age of the segments would hide that mistake.
	if err != nil && (!errors.Is(err, ErrNoTime) || !timed && !jsonl.DetectsTime(s.TimeField())) {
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
		if kind := s.kindOf(p); kind == Dated || kind == blank {
			return true
		}
		s.Notify(notice.Newf(notice.TimeUncertain, s.Name, "no usable time at offset %d, so %s from there may be newer than %s; %w",
			p.From, human.Count(recent-p.From, "record"), formatTime(s.Since.Truncate(time.Second)), s.Explain(p.data)))
		return false
	})
	if err != nil {
		return 0, err
	}
	// The record that stops a trim is usually just after the cutoff. Tomorrow's trim passes it, so older records behind it
	// need no warning.
	var stop time.Time
	err = s.walk(recent, min(recent+1, s.End), true, func(p probe) bool {
		stop = p.time
		return false
	})
	switch {
	case err != nil:
		return 0, err
	case stop.Sub(s.Since) < 24*time.Hour:
		return expired, nil
	case time.Until(stop) > ahead && s.Since.Before(time.Now()):
		s.Notify(notice.Newf(notice.TimeUncertain, s.Name, "offset %d has a time in the future, %s, which holds back all later records; "+
			"trim with --max-age instead, which ignores the times in records, or in a local log run: jlq erase --execute %s %d",
			recent, formatTime(stop), human.ShellPath(s.Name), recent))
		return expired, nil
	}
	if !s.bisects() && recent < s.End {
		// Search the rest of the log for old records that have to stay.
		rest := New(s.ctx, s.Range, s.Config)
		rest.Start, rest.Surveyed = recent, new(atomic.Pointer[Surveyed]) // Its summaries would lack the start of the log.
		if err := rest.survey(true); err != nil {
			return 0, err
		}
		s.found = rest.found
	}
	return expired, s.WarnOfOlder(recent)
}
