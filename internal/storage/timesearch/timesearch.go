// Package timesearch finds the records of a log that lie in a range of time.
//
// A [Search] surveys the log: it tests every record in parallel, except where a summary of their times settles the
// answer. That is exact in any order. If the caller states how far records may be out of order, which is the slack, it
// instead finds each end of the range by binary search, and tests the records within the slack around it.
//
// A line without a time goes with the record before it. The search works on keys, which are offsets, or byte positions
// in a plain file whose lines are too many to count.
package timesearch

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
)

// ErrNoTime reports that no record has a timestamp.
var ErrNoTime = errors.New("no record has a timestamp")

// Never is later than the time of any record.
var Never = time.Unix(1<<60, 0)

// Notes is what a caller tells its searches of one log, and what it learns from them.
type Notes struct {
	Zones     []Zone // the time bounds of blocks of records, from a search index, in offset order; nil without one
	Workers   int    // the most goroutines that read the log at once; 0 means GOMAXPROCS
	Scattered error  // if not nil, a search may stop with this error when the matches form very many separate spans
	// Harmless excuses lines whose time is in doubt, and so does an offset outside Wanted, unless that is zero.
	Harmless Harmless
	Wanted   Span
	// Last, if nonzero, says that only the last so many records of the range are needed. [Search.Spans] may omit others.
	Last uint64
	// Progress, if not nil, is told now and then how many more bytes a long survey has read.
	Progress func(bytes int64)

	Zoned bool // a search has used Zones
	Doubt Doubt
}

// Range selects the records with times in [Since, Until). A zero time leaves that end open. Field and Format
// are the parts of a [jsonl.TimeField]. Slack and SlackTime say how far records may be out of order, in
// records and in time, and select binary search. Scan overrides them, and ignores all summaries of times. The
// fields must match those of reader.TimeRange.
type Range struct {
	Since, Until time.Time
	Field        string
	Format       jsonl.TimeFormat
	Slack        uint64
	SlackTime    time.Duration
	Scan         bool
}

// TimeField returns the field from which r takes the time of a record.
func (r Range) TimeField() jsonl.TimeField { return jsonl.TimeField{Name: r.Field, Format: r.Format} }

// Holds reports whether t is in the range.
func (r *Range) Holds(t time.Time) bool {
	return (r.Since.IsZero() || !t.Before(r.Since)) && (r.Until.IsZero() || t.Before(r.Until))
}

// Span is the half-open range [From, To) of keys, which are offsets or byte positions.
type Span struct{ From, To uint64 }

// Log is the log that a [Search] reads.
type Log interface {
	// Open returns a cursor over the non-empty range [from, to) of offsets or byte positions. The caller
	// closes it. short means that few records will be read.
	Open(from, to uint64, short bool) (Cursor, error)
	// Tolerates reports whether the caller's damage policy skips the records that caused err.
	Tolerates(err error) bool
	// Gap returns the range of damaged or missing records that err reports. It returns false for any other
	// error.
	Gap(err error) (Span, bool)
	// SkippedBefore returns the start of the damaged records that end just before key, if the caller's damage policy
	// skips them. Otherwise it returns key.
	SkippedBefore(key uint64) (uint64, error)
	// Size returns about how many bytes the records have, uncompressed. It is 0 if that is unknown.
	Size() int64
	// Files returns a stamp of each records file, in order. Later reads use those files or newer ones.
	Files() ([]Stamped, error)
	// Changed reports whether the search may have read records that fail their checksum.
	Changed() bool
}

// File finds lines for a search by byte position.
type File interface {
	// LineEnd returns the position after the first newline in [from, to), or io.EOF.
	LineEnd(from, to uint64) (uint64, error)
	// Back returns the position after the n-th newline before position, or 0.
	Back(position, n uint64) (uint64, error)
	Close()
}

// Cursor reads a range of a [Log].
type Cursor interface {
	// Next returns the next lines, or io.EOF. Line i is data[positions[i]-positions[0]:] up to
	// the newline before positions[i+1]. Both slices are valid until the next call.
	Next() (offset uint64, positions []int64, data []byte, err error)
	// Damaged reports whether Skip can move past the last error, and how many records it omits.
	Damaged() (records uint64, ok bool)
	Skip() error
	Close()
}

// Config describes what a [Search] reads and where it reports.
type Config struct {
	Log        Log
	File       File   // if set, keys are byte positions; otherwise they are offsets
	Start, End uint64 // the log spans the keys [Start, End)
	Name       string // the name of the log, for messages
	Notify     func(*notice.Notice)
	Origins    jsonl.Origins             // supplies the times from line prefixes or wrappers such as Docker's; may be nil
	Surveyed   *atomic.Pointer[Surveyed] // the saved summaries of the records' times, shared by the searches of one log
	Notes      *Notes                    // must not be nil
	Damaged    bool                      // the log is known to be damaged, so no summaries of times are used or saved
}

// Search is one search by time. It is not safe for concurrent use.
type Search struct {
	Range
	Config
	ctx        context.Context
	unreadable unreadable
	found      []Span
	// takeBlock, if not nil, is offered each block of n lines that walk reads. walk visits them only if it returns false.
	takeBlock func(keys Span, n int, lines []byte) bool

	// Only a binary search uses these fields.
	grain   uint64    // it stops halving at a range of this many offsets or bytes
	seen    *Tally    // the lines that it has read, some of them more than once
	inRange bool      // last is in the time range
	last    time.Time // the latest timestamp that it read while testing the records near one end of the time range
}

// New prepares a search for r, which ctx cancels. It does no I/O.
func New(ctx context.Context, r Range, c Config) *Search {
	s := &Search{Range: r, Config: c, ctx: ctx}
	if c.File != nil {
		s.grain = bisectBytes
	}
	s.Slack = min(s.Slack, math.MaxInt64) // The limit keeps sums from overflowing.
	return s
}

// bisects reports whether the caller has stated the order of the log, which allows a binary search.
func (s *Search) bisects() bool { return !s.Scan && (s.Slack > 0 || s.SlackTime > 0) }

// Spans returns the records in the time range, as spans of offsets or byte positions.
func (s *Search) Spans() (_ []Span, err error) {
	switch {
	case s.Start == s.End:
	case s.bisects():
		err = s.binary(s.search)
	case s.foundNearEnd():
	default:
		err = s.survey(false)
	}
	if err != nil {
		return nil, err
	}
	return s.found, nil
}

// Offset returns the offset or byte position of the first record at or after s.Since, or s.End. s.Until must be zero.
func (s *Search) Offset() (key uint64, err error) {
	if s.bisects() {
		err = s.binary(func() (err error) {
			key, err = s.boundary(s.Since)
			return err
		})
		return key, err
	}
	if err := s.survey(true); err != nil || len(s.found) == 0 {
		return s.End, err
	}
	return s.found[0].From, nil
}

// walk calls visit for the records of [from, to) until it returns false. It skips the damage that the caller's damage
// policy allows. If lenient is set, it skips all damage and adds it to s.unreadable. That suits reads far from the
// requested time range, where damage need not fail the search.
func (s *Search) walk(from, to uint64, lenient bool, visit func(probe) bool) error {
	if from >= to {
		return nil
	}
	c, err := s.Log.Open(from, to, !s.Scan)
	if err != nil {
		return err
	}
	defer c.Close()
	for err == nil {
		offset, positions, data, failed := c.Next()
		if failed != nil {
			err = s.skip(c, failed, lenient)
			continue
		}
		if s.ctx.Err() != nil {
			return context.Cause(s.ctx)
		}
		n := len(positions) - 1
		keys := Span{offset, offset + uint64(n)}
		if s.File != nil {
			keys = Span{uint64(positions[0]), min(uint64(positions[n]), s.End)}
		}
		if s.takeBlock != nil && s.takeBlock(keys, n, data) {
			continue
		}
		for i, end := range positions[1:] {
			key := offset + uint64(i)
			p := probe{Span: Span{key, key + 1}, data: data[positions[i]-positions[0] : end-1-positions[0]]}
			if s.File != nil {
				p.Span = Span{uint64(positions[i]), min(uint64(end), s.End)}
			}
			p.time, p.timed, p.rivaled, err = s.Origins.ReadTime(p.data, s.TimeField(), positions[i])
			if err != nil {
				return err
			}
			if s.seen != nil {
				s.seen.add(s.judge(p))
			}
			if !visit(p) {
				return nil
			}
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// skip moves c past the damaged records that caused err, if the caller's damage policy allows that or lenient is set.
// Otherwise it returns err. If lenient is set, it adds the records to s.unreadable.
func (s *Search) skip(c Cursor, err error, lenient bool) error {
	records, ok := c.Damaged()
	tolerated := ok && s.Log.Tolerates(err)
	if !ok || !tolerated && !lenient {
		return err
	}
	if u := &s.unreadable; lenient && records > 0 {
		u.records, u.cause = u.records+records, cmp.Or(u.cause, err)
		if !tolerated {
			u.fatal = cmp.Or(u.fatal, err)
		}
	}
	return c.Skip()
}
