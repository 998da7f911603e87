package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Get returns the one record at q.Range.From, with its data appended to dst. Unlike a
// range, the position is not clamped: a record that does not exist is a
// *partition.RangeError or [ErrTooFew]. For a topic, the range must name a partition.
// Of the other fields of q, Get uses only OptionalOffsets, Positions, the search settings
// of Times, and Explain with Notify. If the record is damaged or too large, the result
// still has its ID.
func (s *Source) Get(ctx context.Context, q *Query, dst []byte) (rec Record, err error) {
	q = cmp.Or(q, &Query{})
	position := q.Range
	if err := position.normalize(); err != nil {
		return rec, err
	}
	if s, err = s.narrow(position); err != nil {
		return rec, err
	}
	if s.topic != nil {
		return rec, fmt.Errorf("%s: %w", s.topic.Path(), ErrNoPartition)
	}
	if s.members != nil {
		return rec, errSeveralLogs
	}
	if s.streamed && position.From.Kind != BeforeEnd {
		r := newRun(&Query{Range: Range{From: position.From}, Times: reader.TimeRange{Field: q.Times.Field}, Take: First(1), Positions: true})
		if r.Explain = q.Explain; r.Explain {
			r.Notify = q.Notify
		}
		stats, err := r.execute(ctx, s, func(row *row) error {
			rec = row.Record
			rec.Data = append(dst, rec.Data...)
			return nil
		})
		if err == nil && stats.Results == 0 {
			next := r.inputs[0].next
			err = &partition.RangeError{Offset: max(position.From.N, next), Next: next}
		}
		return rec, err
	}
	if q.Explain && q.Notify != nil {
		q.Notify(Event{Kind: Explained, Path: s.path, Err: errors.New("plan: read one record")})
	}
	if s.streamed {
		if s, err = s.Spool(ctx, nil); err != nil {
			return rec, err
		}
		defer func() { err = cmp.Or(err, s.Close()) }()
	}
	rec = Record{ID: s.log.ID, Position: -1}
	rec.ID.Offset = reader.UnknownOffset
	log, at := s.log.Log, position.From
	if s.plain {
		log = log.View(ctx, reader.ViewOptions{}) // counting lines can take long
	}
	r := resolver{ctx: ctx, log: log, times: q.Times}
	var available uint64
	if at.Kind == BeforeEnd && at.N > 0 && q.OptionalOffsets && s.plain && !log.Info().HasIndex {
		for stored, err := range log.Tail(at.N).Records() {
			if err != nil {
				return rec, err
			}
			if available++; available == 1 {
				rec.Data, rec.ID.Offset, rec.Position = append(dst, stored.Data...), stored.Offset, stored.Position
			}
		}
		if available >= at.N {
			return rec, nil
		}
	} else if offset, err := r.offset(at); err != nil {
		return rec, err
	} else {
		rec.ID.Offset, available = offset, r.next-r.start
	}
	if at.Kind == BeforeEnd && at.N > available {
		return Record{}, fmt.Errorf("%s: offset -%d does not exist: %w (%d)", s.path, at.N, ErrTooFew, available)
	}
	if rec.Data, err = log.GetInto(dst, rec.ID.Offset); err == nil && q.Positions {
		_, rec.Position, _, err = log.Locate(rec.ID.Offset)
	}
	return rec, err
}

// ErrTooFew is returned by [Source.Get] for a [BeforeEnd] position that precedes the
// first retained record.
var ErrTooFew = errors.New("the log has too few records")
