package reader

import (
	"context"
	"errors"
	"time"
)

// ErrNoTime is returned by searches by time when no record has a timestamp.
var ErrNoTime = errors.New("no record has a timestamp")

// TimeRange selects the records with Since ≤ timestamp < Until. A zero time leaves
// that end of the range open.
type TimeRange struct {
	Since, Until time.Time

	// Field names the timestamp field. The default is the first of ts, time,
	// timestamp and @timestamp that holds a time.
	Field string

	// Slack is the tolerance for out-of-order records: the greatest distance, in
	// records, between a record and the first earlier record with a later timestamp.
	// The default is 2,048, which is enough if every record is within 1,024 records
	// of its sorted position.
	Slack uint64

	// SlackTime, if nonzero, replaces Slack. It is the most by which a record may
	// be older than any record before it.
	SlackTime time.Duration

	// Scan tests every record instead of searching. The result is exact in any order.
	Scan bool
}

// Holds reports whether t is in the range.
func (r *TimeRange) Holds(t time.Time) bool {
	return (r.Since.IsZero() || !t.Before(r.Since)) && (r.Until.IsZero() || t.Before(r.Until))
}

// Span is a half-open range of offsets.
type Span struct{ From, To uint64 }

// OffsetAt returns the offset of the first record whose timestamp is t or later, or
// the high watermark if there is none. field is interpreted as in [TimeRange].
//
// It runs a binary search and then checks the preceding 2,048 records, so the result
// is exact if every record is within 1,024 records of its sorted position. It ignores
// records without a timestamp and, if Options.Skip is set, unreadable records. It
// returns [ErrNoTime] if a sample of the log has no timestamps. A missing segment is
// an error only if the result could be in it or in the 2,048 records after it.
func (l *Log) OffsetAt(ctx context.Context, t time.Time, field string) (uint64, error) {
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return 0, err
	}
	s, err := l.newTimeSearch(ctx, &TimeRange{Field: field}, nil, start, next)
	if err != nil {
		return 0, err
	}
	return s.boundary(t)
}

// Between returns the offsets of the records in r, in ascending order. A nil r is the
// zero TimeRange. The result is a single span if timestamps ascend, and it is exact
// if no record is further out of order than r allows.
//
// A record without a timestamp, or one that Options.Skip would skip, takes the timestamp
// of its predecessor. Records before the first timestamp count as older than any time.
// The search and its errors are those of [Log.OffsetAt].
func (l *Log) Between(ctx context.Context, r *TimeRange) ([]Span, error) {
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	s, err := l.newTimeSearch(ctx, r, nil, start, next)
	if err != nil {
		return nil, err
	}
	return s.spans()
}

// BetweenPositions is like [Log.Between] but returns byte ranges of a plain file. It
// counts no lines, so it is fast even on a very large file without an index.
func (l *Log) BetweenPositions(ctx context.Context, r *TimeRange) (parts []Stretch, err error) {
	src, size, err := l.bareEnd()
	if err != nil {
		return nil, err
	}
	defer src.release()
	s, err := l.newTimeSearch(ctx, r, src, 0, uint64(size))
	if err != nil {
		return nil, err
	}
	spans, err := s.spans()
	for _, span := range spans {
		parts = append(parts, Stretch{int64(span.From), int64(span.To)})
	}
	return parts, err
}
