package timesearch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/segment"
)

// This file decides whether a binary search by time can be trusted. The slack is how far records may be out of order.
// Only two records that exceed it count as disorder, so small variations never cause a scan.

const (
	samples       = 64   // the number of evenly spaced samples that are read from a large log
	sampleRecords = 8    // the number of consecutive records in a sample
	endRecords    = 1024 // the number of records that are read at each end of the log
)

// unorderedError names two records that are further out of order than Range.Slack or Range.SlackTime allows.
type unorderedError struct {
	path, unit   string
	newer, older stamp
}

func (e *unorderedError) Error() string {
	return fmt.Sprintf("%s: the log is not in time order (%s %d has %s, but %[2]s %[5]d has %s); scanning it instead of using binary search",
		e.path, e.unit, e.newer.offset, formatTime(e.newer.time), e.older.offset, formatTime(e.older.time))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Checked records that a log was found to be in time order, so that later searches check only the new records.
type Checked struct {
	orderKey
	basis
	latest  time.Time // the latest timestamp that the check read
	untimed bool      // a record that was read may have no usable time
}

// orderKey holds the parameters of a check of time order. A saved check applies only to a search with the same
// ones.
type orderKey struct {
	times Range // the time field and the tolerance for disorder; Since and Until are zero
	// byBytes is set if the search uses byte positions instead of offsets.
	byBytes bool
	small   bool   // the log is small enough to check every record
	start   uint64 // the offset or byte position at which the search starts
}

// checkLog checks that the log is ordered well enough for a binary search. It returns an *unorderedError if it
// is not, and ErrNoTime if it finds no timestamp. It does not reread what the previous search checked.
func (s *Search) checkLog() error {
	files, err := s.Log.Files()
	if err != nil {
		return err
	}
	key := orderKey{Range{Field: s.Field, Slack: s.Slack, SlackTime: s.SlackTime}, s.File != nil, s.small, s.Start}
	known := s.Checked.Load()
	// A plain file is sampled by byte position, so its saved check cannot be extended to new records.
	reuse := known != nil && known.orderKey == key && (!s.Plain || known.end == s.End) && s.extends(&known.basis, files)
	s.untimed = s.untimed || reuse && known.untimed
	if reuse && known.end == s.End {
		return nil
	}
	var o Order
	if reuse {
		// Check only the new records. All earlier ones are represented by a single record at the log's start that has
		// their latest time. That exaggerates how far a new record is out of order, so a failure is followed by the full
		// check below.
		o.Add(s.Start, known.latest)
		err = s.checkFrom(&o, known.end)
	}
	if _, unordered := errors.AsType[*unorderedError](err); unordered || !reuse {
		o = Order{}
		err = s.checkFrom(&o, s.Start)
	}
	switch {
	case err != nil:
		return err
	case len(o.peaks) == 0 && s.unreadable.fatal != nil:
		return s.unreadable.fatal
	case len(o.peaks) == 0 && !s.small:
		return notice.Errorf("%w (only a sample was checked; --scan checks every record)", s.NoTime())
	case len(o.peaks) == 0:
		return s.NoTime()
	// Save the check only if it skipped no records. A missing segment may be restored later, with unchecked records.
	case s.unreadable.records == 0:
		if b, err := s.newBasis(files); err == nil { // On an error nothing is saved, and the next search checks again.
			s.Checked.Store(&Checked{key, b, o.Last, s.untimed})
		}
	}
	return nil
}

// sample is a run of consecutive records to check. at is an offset, or a byte position that may be inside a
// line.
type sample struct{ at, records uint64 }

func sortSamples(chosen []sample) {
	slices.SortFunc(chosen, func(a, b sample) int { return cmp.Compare(a.at, b.at) })
}

func isTrimmed(err error) bool {
	_, trimmed := errors.AsType[*segment.RangeError](err)
	return trimmed
}

// checkFrom checks the time order of the records that start at from, an offset or byte position. It reads all of them in
// a small log, and otherwise both ends and evenly spaced samples.
func (s *Search) checkFrom(o *Order, from uint64) error {
	if s.small {
		o.peaks = slices.Grow(o.peaks, int(min(s.End-from, maxPeaks+1)))
		return s.checkSamples(o, []sample{{from, s.End - from}})
	}
	byBytes, err := s.Log.ByPosition(s.Range)
	if err != nil {
		return err
	}
	if byBytes != nil {
		defer byBytes.File.Close()
		err = byBytes.checkFrom(o, 0)
		s.unreadable, s.untimed = byBytes.unreadable, s.untimed || byBytes.untimed
		return err
	}
	tail, err := s.back(s.End, endRecords)
	if err != nil {
		return err
	}
	last, err := s.back(s.End, 1)
	if err != nil {
		return err
	}
	chosen, err := s.samplesAround(last, from)
	if err != nil {
		return err
	}
	chosen = append(chosen, sample{from, endRecords}, sample{tail, endRecords + 1})
	for at := from; at < s.End; at += (s.End-from)/samples + 1 {
		chosen = append(chosen, sample{at, sampleRecords})
	}
	return s.checkSamples(o, slices.DeleteFunc(chosen, func(p sample) bool { return p.at < from }))
}

// checkBoundary checks the time order around the result of a binary search. low is where the bisection ended,
// and boundary is the first record at or after the wanted time.
func (s *Search) checkBoundary(low, boundary uint64) error {
	if s.small {
		return nil
	}
	older, err := s.back(low, 1)
	if err != nil {
		return err
	}
	chosen, err := s.samplesAround(older, boundary)
	if err != nil {
		return err
	}
	return s.checkSamples(&Order{peaks: make([]stamp, 0, len(chosen)*sampleRecords)}, chosen)
}

// samplesAround chooses short runs of records to check, at growing distances backward from its first argument and
// forward from its second. Both are offsets or byte positions. The samples start just beyond the disorder that s.Slack
// tolerates, and end where evenly spaced samples of the log suffice.
//
// The samples detect a clock that was set back. A step back by n records' worth of time misleads a search only within n
// records of that step. No gap between samples exceeds their distance from the starting point, so at a steady rate of
// records the two samples around such a step are out of order.
func (s *Search) samplesAround(before, after uint64) ([]sample, error) {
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
	chosen := []sample{{low, sampleRecords}, {before, sampleRecords}, {after, sampleRecords}, {high, sampleRecords}}
	gap := max(before-low, high-after, 1)
	if s.File != nil {
		gap += gap / 16 // The gap is in bytes here, so add a margin for lines of varying length.
	}
	for d := gap; d < (s.End-s.Start)/samples*4; {
		d += max(gap, d/2)
		chosen = append(chosen, sample{before - min(d, before-s.Start), sampleRecords}, sample{after + min(d, s.End-after), sampleRecords})
	}
	return chosen, nil
}

// checkSamples adds the timestamps of the chosen samples to o. It returns an *unorderedError once two of them are
// further out of order than s.Slack or s.SlackTime allows.
func (s *Search) checkSamples(o *Order, chosen []sample) error {
	sortSamples(chosen)
	next := s.Start // the offset or byte position after the last record read
	for _, c := range chosen {
		from, err := s.align(max(c.at, next), s.End)
		if err != nil {
			return err
		}
		var newer, older stamp // the pair furthest out of order so far; zero unless this sample sets a new maximum
		timed := false
		for _, n := range [...]uint64{c.records, probeRecords} {
			err = s.walk(from, s.reach(from, n), true, func(p probe) bool {
				next = p.To
				n--
				if !p.timed {
					return n > 0
				}
				st, distance, lag := stamp{p.From, p.time}, o.MostRecords, o.MostTime
				timed = true
				o.Add(p.From, p.time)
				if s.SlackTime > 0 && o.MostTime > lag {
					newer, older = o.peaks[len(o.peaks)-1], st
				} else if s.SlackTime <= 0 && o.MostRecords > distance {
					newer, older = o.firstAfter(p.time), st
				}
				return n > 0
			})
			from = max(from, next)
			if timed || err != nil {
				break
			}
		}
		if err != nil && !isTrimmed(err) {
			return err
		}
		if err := s.checkPair(newer, older); err != nil {
			return err
		}
	}
	return nil
}

// checkPair takes two records that are out of order: older has the earlier time, but comes later in the log. It returns
// an *unorderedError if they are further apart than s.SlackTime or, if that is not set, than s.Slack records.
func (s *Search) checkPair(newer, older stamp) error {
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
	if s.File != nil {
		unit = "position"
	}
	return &unorderedError{s.Name, unit, newer, older}
}
