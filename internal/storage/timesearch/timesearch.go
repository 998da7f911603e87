// Package timesearch finds the records of a log that lie in a range of time.
//
// A [Search] surveys a log that is small, has few records or has a search index: it tests every record, except where a
// saved summary of their times settles the answer. That is exact in any order. In any other log, and in a damaged one, it
// first checks that no record is further out of order than a limit, the slack, allows. If the log is large, it checks only
// samples. It then finds each end of the range by binary search, and tests the records within the slack around it. If the
// check fails, it tests every record. The search works on keys, which are offsets, or byte positions in a plain file whose
// lines are too many to count.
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

// SmallBytes is the size of a local log up to which a search by time tests every record. A change affects only the logs
// that are opened afterwards. Tests lower it.
var SmallBytes int64 = 256 << 20

// Never is later than the time of any record.
var Never = time.Unix(1<<60, 0)

// Notes is what a caller tells its searches of one log, and what it learns from them.
type Notes struct {
	Zones     []Zone // the time bounds of blocks of records, from a search index, in offset order; nil without one
	Workers   int    // the most goroutines that read the log at once; 0 means GOMAXPROCS
	Scattered error  // if not nil, a search may stop with this error when the matches form very many separate spans
	// Harmless excuses lines without a usable time. Only a search that reads every record uses it, because a sample of
	// harmless lines says nothing about the others.
	Harmless Harmless

	Zoned bool // a search has used Zones
	// Assumed reports that a search took the log to be in time order after checking only a sample, and that the caller
	// had not said how far records may be out of order (Range.Slack or Range.SlackTime).
	Assumed bool
	Doubt   Doubt
}

// Range selects the records with times in [Since, Until). A zero time leaves that end open. Field names the
// timestamp field, or is "" to detect it. Slack and SlackTime say how far records may be out of order, in
// records and in time. Scan makes the search test every record. The fields must match those of reader.Range.
type Range struct {
	Since, Until time.Time
	Field        string
	Slack        uint64
	SlackTime    time.Duration
	Scan         bool
}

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
	// Small reports whether the log is small enough to check every record.
	Small() (bool, error)
	// Size returns about how many bytes the records have, uncompressed. It is 0 if that is unknown.
	Size() int64
	// Files returns a stamp of each records file, in order. Later reads use those files or newer ones.
	Files() ([]Stamped, error)
	// Changed reports whether the search may have read records that fail their checksum.
	Changed() bool
	// WithNotify returns the same log, except that its reads pass their notices to notify.
	WithNotify(notify func(*notice.Notice)) Log
	// ByPosition returns a search of the same log by byte position, if that is the faster way to
	// sample it, and otherwise nil. The caller closes its File.
	ByPosition(r Range) (*Search, error)
}

// File finds lines for a search by byte position.
type File interface {
	// LineEnd returns the position after the first newline in [from, to), or io.EOF.
	LineEnd(from, to uint64) (uint64, error)
	// Back returns the position after the n-th newline before position, or 0.
	Back(position, n uint64) (uint64, error)
	// Forward returns the position after the n-th newline in [from, to), or to. n is at least 1.
	Forward(from, to, n uint64) (uint64, error)
	// Count returns the number of newlines in [from, to), or most if that is less.
	Count(from, to, most uint64) (uint64, error)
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
	Checked    *atomic.Pointer[Checked]  // the last check of time order, shared by the searches of one log
	Surveyed   *atomic.Pointer[Surveyed] // the saved summaries of the records' times, shared in the same way
	Notes      *Notes                    // must not be nil
	Plain      bool                      // the log is one file, which another program may rewrite
	Damaged    bool                      // the log is known to be damaged, so no summaries of times are used or made

	// Unordered is called before a large log is scanned because it is out of order. Its error
	// ends the search. If it is nil, the reason goes to Notify.
	Unordered func(reason error) error
}

// Search is one search by time. It is not safe for concurrent use.
type Search struct {
	Range
	Config
	ctx     context.Context
	grain   uint64 // the binary search stops at a range of this many offsets or bytes
	small   bool   // the log is small enough to check every record
	long    bool   // the log is large, but its records are so long that a binary search would read much of it
	stated  bool   // the caller said how far records may be out of order, in Slack or SlackTime
	untimed bool   // a record that was read may have no usable time
	// surveyed means that found is exact, because it came from a pass over all records or over summaries of their
	// times.
	surveyed bool

	unreadable unreadable
	inRange    bool // s.last is in the time range
	// last is the timestamp that was read most recently while testing the records near one end of the time range.
	last  time.Time
	found []Span
}

// New prepares a search for r, which ctx cancels. It does no I/O.
func New(ctx context.Context, r Range, c Config) *Search {
	s := &Search{Range: r, Config: c, ctx: ctx, stated: r.Slack > 0 || r.SlackTime > 0}
	if c.File != nil {
		s.grain = bisectBytes
	}
	s.Slack = min(cmp.Or(s.Slack, defaultSlack), math.MaxInt64) // The limit keeps sums from overflowing.
	return s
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
		for i, end := range positions[1:] {
			if s.ctx.Err() != nil {
				return context.Cause(s.ctx)
			}
			key := offset + uint64(i)
			p := probe{Span: Span{key, key + 1}, data: data[positions[i]-positions[0] : end-1-positions[0]]}
			if s.File != nil {
				p.Span = Span{uint64(positions[i]), min(uint64(end), s.End)}
			}
			p.time, p.timed, p.rivaled, err = s.Origins.ReadTime(p.data, s.Field, positions[i])
			if err != nil {
				return err
			}
			s.untimed = s.untimed || p.rivaled || !jsonl.Plausible(p.time) || Dated.Within(p.data, s.Field, p.time, s.Since, s.Until) == Day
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
