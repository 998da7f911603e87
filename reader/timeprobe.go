package reader

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// This file decides whether a binary search by time can be trusted. It reports disorder
// only for two records that exceed the slack, so jitter never causes a scan.

const (
	smallLogBytes = 8 << 20 // every record of a log up to this size is checked
	samples       = 64      // evenly spaced places that are read in a larger log
	sampleRecords = 8       // records read at each place
	endRecords    = 1024    // records read at each end
)

// unorderedError names two records that are further out of order than the slack allows.
type unorderedError struct {
	path, unit   string
	newer, older stamp
}

func (e *unorderedError) Error() string {
	return fmt.Sprintf("%s: the log is not in time order (%s %d has %s, but %[2]s %[5]d has %s); scanning it instead of using binary search",
		e.path, e.unit, e.newer.offset, formatTime(e.newer.time), e.older.offset, formatTime(e.older.time))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// checkedOrder is a successful check of a log, saved for later searches.
type checkedOrder struct {
	orderKey
	end    uint64
	latest time.Time
	small  bool
}

// orderKey holds what must be unchanged for a checkedOrder to apply.
type orderKey struct {
	times   TimeRange // without Since and Until
	byBytes bool
	start   uint64
	file    vfs.Info // of the last segment
}

// checkLog returns an *unorderedError if it finds disorder, and ErrNoTime if it finds no
// timestamp. It sets s.small. It does not reread what the previous search checked.
func (s *timeSearch) checkLog() error {
	file, err := s.log.lastFile()
	if err != nil {
		return err
	}
	key := orderKey{TimeRange{Field: s.Field, Slack: s.Slack, SlackTime: s.SlackTime}, s.file != nil, s.start, file}
	known := s.log.ordered.Load()
	reuse := known != nil && known.orderKey == key && known.end <= s.end
	if reuse && known.end == s.end {
		s.small = known.small
		return nil
	}
	if s.small, err = s.log.isSmall(); err != nil {
		return err
	}
	var o orderChecker
	if reuse {
		// One record at the start stands for all that were checked. That exaggerates any
		// jitter in the appended records, so a failure needs the full check.
		o.take(stamp{s.start, known.latest})
		err = s.checkFrom(&o, known.end)
	}
	if _, unordered := errors.AsType[*unorderedError](err); unordered || !reuse {
		o = orderChecker{}
		err = s.checkFrom(&o, s.start)
	}
	switch {
	case err != nil:
		return err
	case len(o.peaks) == 0 && !s.small:
		return cmp.Or(s.unreadable.fatal, fmt.Errorf("%w (only a sample was checked; --scan checks every record)", s.noTime()))
	case len(o.peaks) == 0:
		return cmp.Or(s.unreadable.fatal, s.noTime())
	case s.unreadable.records == 0: // a missing segment may be restored
		s.log.ordered.Store(&checkedOrder{key, s.end, o.Last, s.small})
	}
	return nil
}

// lastFile identifies the last segment. Another program may rewrite a plain file in
// place, so every change to such a file changes the result.
func (l *Log) lastFile() (vfs.Info, error) {
	last := l.layout.Load().last()
	if last == nil {
		return vfs.Info{}, nil
	}
	seg, err := l.acquire(last)
	if err != nil {
		return vfs.Info{}, ignoreMissing(err)
	}
	defer seg.release()
	if l.indexed() {
		return seg.RecInfo, nil
	}
	return seg.Rec.Stat()
}

// isSmall reports whether the existing segments are small enough to check every record.
func (l *Log) isSmall() (bool, error) {
	if l.remote != nil {
		return l.remote.small.Load(), nil
	}
	left := l.smallBytes
	for _, s := range l.layout.Load().slots {
		info, err := l.store.Stat(s.Pair)
		if left -= info.Size; left < 0 || ignoreMissing(err) != nil {
			return false, err
		}
	}
	return true, nil
}

// sample is a run of records to check. In a search by position, at may be inside a line.
type sample struct{ at, records uint64 }

// checkFrom checks the records from key from on: all of them in a small log, and
// otherwise both ends and evenly spaced samples.
func (s *timeSearch) checkFrom(o *orderChecker, from uint64) error {
	if s.small {
		o.peaks = slices.Grow(o.peaks, int(min(s.end-from, maxPeaks+1)))
		return s.checkSamples(o, []sample{{from, s.end - from}})
	}
	if s.file == nil && !s.log.indexed() {
		// Sampling a plain file by offset would count up to a block of lines at each place.
		seg, size, err := s.log.openPlain()
		if err != nil {
			return err
		}
		defer seg.release()
		byBytes := s.log.newTimeSearch(s.ctx, &s.TimeRange, seg, 0, uint64(size))
		err = byBytes.checkFrom(o, 0)
		s.unreadable = byBytes.unreadable
		return err
	}
	tail, err := s.back(s.end, endRecords)
	if err != nil {
		return err
	}
	last, err := s.back(s.end, 1)
	if err != nil {
		return err
	}
	places, err := s.samplesAround(last, from)
	if err != nil {
		return err
	}
	places = append(places, sample{from, endRecords}, sample{tail, endRecords + 1})
	for at := from; at < s.end; at += (s.end-from)/samples + 1 {
		places = append(places, sample{at, sampleRecords})
	}
	return s.checkSamples(o, slices.DeleteFunc(places, func(p sample) bool { return p.at < from }))
}

// checkBoundary checks the surroundings of a boundary that a binary search has found.
// low is the result of bisect.
func (s *timeSearch) checkBoundary(low, boundary uint64) error {
	if s.small {
		return nil
	}
	older, err := s.back(low, 1)
	if err != nil {
		return err
	}
	places, err := s.samplesAround(older, boundary)
	if err != nil {
		return err
	}
	return s.checkSamples(&orderChecker{peaks: make([]stamp, 0, len(places)*sampleRecords)}, places)
}

// samplesAround returns samples at growing distances before one key and after another,
// from just beyond the slack up to where the evenly spaced samples suffice.
//
// A clock that was set back by n records affects only boundaries within n records of
// that point. No gap between these samples exceeds their distance from the key, so at
// a steady rate of records the two samples around that point are out of order.
func (s *timeSearch) samplesAround(before, after uint64) ([]sample, error) {
	n := s.Slack + 1
	if s.SlackTime > 0 {
		n = sampleRecords
	}
	low, err := s.back(before, n)
	if err != nil {
		return nil, err
	}
	high, err := s.forward(after, n)
	if err != nil {
		return nil, err
	}
	places := []sample{{low, sampleRecords}, {before, sampleRecords}, {after, sampleRecords}, {high, sampleRecords}}
	gap := max(before-low, high-after, 1)
	if s.file != nil {
		gap += gap / 16 // lines vary in length
	}
	for d := gap; d < (s.end-s.start)/samples*4; {
		d += max(gap, d/2)
		places = append(places, sample{before - min(d, before-s.start), sampleRecords}, sample{after + min(d, s.end-after), sampleRecords})
	}
	return places, nil
}

// checkSamples adds the timestamps at places to o, until they exceed the slack.
func (s *timeSearch) checkSamples(o *orderChecker, places []sample) error {
	slices.SortFunc(places, func(a, b sample) int { return cmp.Compare(a.at, b.at) })
	next := s.start // the key after the last record read
	for _, place := range places {
		from, err := s.align(max(place.at, next), s.end)
		if err != nil {
			return err
		}
		var newer, older stamp // the worst pair so far, if it ends in this sample
		timed := false
		for _, n := range [...]uint64{place.records, probeRecords} {
			err = s.walkReadable(from, s.reach(from, n), func(p probe) bool {
				if next, n = p.To, n-1; !p.timed {
					return n > 0
				}
				st, distance, lag := stamp{p.From, p.time}, o.MostRecords, o.MostTime
				timed = true
				o.take(st)
				if s.SlackTime > 0 && o.MostTime > lag {
					newer, older = o.peaks[len(o.peaks)-1], st
				} else if s.SlackTime <= 0 && o.MostRecords > distance {
					newer, older = o.firstAfter(p.time), st
				}
				return n > 0
			})
			if from = max(from, next); timed || err != nil {
				break
			}
		}
		if _, trimmed := errors.AsType[*segment.RangeError](err); err != nil && !trimmed {
			return err
		}
		if err := s.checkPair(newer, older); err != nil {
			return err
		}
	}
	return nil
}

// checkPair returns an *unorderedError if older follows newer by more than the slack.
func (s *timeSearch) checkPair(newer, older stamp) error {
	if s.SlackTime > 0 {
		if newer.time.Sub(older.time) <= s.SlackTime {
			return nil
		}
	} else if older.offset-newer.offset <= s.Slack {
		return nil
	} else if limit, err := s.back(older.offset, s.Slack); err != nil || newer.offset >= limit {
		return err
	}
	unit := "offset"
	if s.file != nil {
		unit = "position"
	}
	return &unorderedError{s.name(), unit, newer, older}
}
