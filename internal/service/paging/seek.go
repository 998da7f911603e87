package paging

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Since returns the place before the first records at or after t. A log without timestamps is at
// its end. If no log has any, the error matches [reader.ErrNoTime].
func (s *Snapshot) Since(ctx context.Context, q *query.Query, t time.Time) (Place, error) {
	search := new(*q)
	search.Range = query.Range{From: query.Bound{Kind: query.AtTime, Time: t}, Partition: q.Range.Partition}
	found, err := Take(ctx, search, s.members...)
	if err != nil {
		return nil, err
	}
	return s.Clamp(ctx, found.Start)
}

// quiet returns q for the search of a time that the user has not asked for. Its warnings would
// say that records are skipped.
func quiet(q *query.Query) *query.Query {
	q = new(*q)
	q.Notify = func(query.Event) {}
	return q
}

// Before returns the place before an item, among the records that q merges. It needs the item's
// Data only if that has no offset. q.Order must be ByTime or ByPartition.
func (s *Snapshot) Before(ctx context.Context, q *query.Query, item *Item) (Place, error) {
	own := LogOf(&item.Record)
	at := Place{own: item.From}
	if len(s.End) == 1 {
		return s.Clamp(ctx, at)
	}
	t, order, err := private.Of(q).MergeKey(ctx, s.Source, &item.Record)
	if err != nil {
		return nil, err
	}
	// Records with the same time precede the item if their log does.
	earlier, later := s.End, s.Start
	if q.Order == query.ByTime {
		if earlier, err = s.Since(ctx, quiet(q), t.Add(1)); errors.Is(err, reader.ErrNoTime) {
			earlier = s.End
		} else if err != nil {
			return nil, err
		}
	}
	if !t.IsZero() { // a record without a time precedes all that have one
		if later, err = s.Since(ctx, quiet(q), t); err != nil {
			return nil, err
		}
	}
	side := earlier
	for _, in := range order {
		if log := (Log{in.Source, in.ID.Partition}); log == own {
			side = later
		} else {
			at[log] = side[log]
		}
	}
	return s.Clamp(ctx, at)
}

// AtFraction returns the place that has about the given part of all records before it.
// End must be counted, and q.Order is as for Before.
func (s *Snapshot) AtFraction(ctx context.Context, q *query.Query, fraction float64) (Place, error) {
	if len(s.End) > 1 && q.Order == query.ByTime && fraction > 0 && fraction < 1 {
		if at, err := s.bisectTime(ctx, q, fraction); !errors.Is(err, reader.ErrNoTime) {
			return at, err
		}
	}
	at, left := Place{}, uint64(fraction*float64(s.Records()))
	for _, log := range slices.SortedFunc(maps.Keys(s.End), Log.compare) {
		n := min(left, s.End[log].Offset-s.Start[log].Offset)
		at[log], left = Point{Offset: s.Start[log].Offset + n}, left-n
	}
	return at, nil
}

// bisectTime is AtFraction for logs that are merged by time.
func (s *Snapshot) bisectTime(ctx context.Context, q *query.Query, fraction float64) (at Place, err error) {
	// The wanted time lies between those that the single logs have at that fraction.
	var times []time.Time
	for log, end := range s.End {
		if n := end.Offset - s.Start[log].Offset; n > 0 {
			in, err := s.Input(log)
			if err != nil {
				return nil, err
			}
			in.ID.Offset = s.Start[log].Offset + min(n-1, uint64(fraction*float64(n)))
			rec := &query.Record{ID: in.ID}
			t, _, err := private.Of(q).MergeKey(ctx, s.members[log.Source], rec)
			if err != nil {
				return nil, err
			}
			times = append(times, cmp.Or(t, time.Unix(0, 0))) // records without a time come first
		}
	}
	if times == nil {
		return nil, reader.ErrNoTime
	}
	const tolerance = 0.002
	low, high := slices.MinFunc(times, time.Time.Compare), slices.MaxFunc(times, time.Time.Compare)
	for {
		middle := low.Add(high.Sub(low) / 2)
		at, err = s.Since(ctx, quiet(q), middle)
		switch reached, _ := s.Fraction(at); {
		case err != nil, math.Abs(reached-fraction) < tolerance, high.Sub(low) < time.Millisecond:
			return at, err
		case reached < fraction:
			low = middle
		default:
			high = middle
		}
	}
}
