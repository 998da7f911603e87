// Package paging reads the results of a query in pages, forward and backward. The server and
// the viewer share it.
//
// A [Place] has a point in each log. Two reads from one place, in opposite directions, therefore
// return each record exactly once, even if the timestamps of merged logs are out of order.
package paging

import (
	"cmp"
	"context"
	"errors"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Log identifies one file or partition of a source.
type Log struct{ Source, Partition int }

// LogOf returns the log that holds rec.
func LogOf(rec *query.Record) Log { return Log{rec.Source, rec.ID.Partition} }

func (l Log) compare(other Log) int {
	return cmp.Or(l.Source-other.Source, l.Partition-other.Partition)
}

// Point lies before a record of one log, or at its end.
type Point struct {
	Offset   uint64 // reader.UnknownOffset in a large file whose lines are not counted yet
	Position int64  // the byte position if Offset is unknown; otherwise 0
}

// Counted reports whether p has an offset.
func (p Point) Counted() bool { return p.Offset != reader.UnknownOffset }

// compare orders two points that are both counted, or both not.
func (p Point) compare(other Point) int {
	return cmp.Or(cmp.Compare(p.Offset, other.Offset), cmp.Compare(p.Position, other.Position))
}

// after returns the point that lies some records of a total size after p.
func (p Point) after(records, bytes int64) Point {
	if p.Counted() {
		return Point{Offset: p.Offset + uint64(records)}
	}
	return atByte(p.Position + bytes)
}

func atByte(position int64) Point { return Point{reader.UnknownOffset, position} }

// Place lies between two records of a source. A log that it lacks was added later, so it counts as offset 0.
type Place map[Log]Point

// Counted reports whether all points have offsets.
func (p Place) Counted() bool {
	for _, point := range p {
		if !point.Counted() {
			return false
		}
	}
	return true
}

// Snapshot is where the range of a query started and ended in each of its logs at one time. It does not
// change, and is safe for concurrent use.
type Snapshot struct {
	Source     *query.Source // reads all the logs and topics as one
	Start, End Place

	members []*query.Source     // the logs and topics that the query reads
	single  map[Log]query.Input // the input of each member that is not a topic
}

// Take resolves q.Range in each member, which is a log or a topic. With q.OptionalOffsets, it
// does not count the lines of a large file, unless Range, Latest or Related needs offsets.
func Take(ctx context.Context, q *query.Query, members ...*query.Source) (*Snapshot, error) {
	s := &Snapshot{Source: query.Union(members...), Start: Place{}, End: Place{}, members: members, single: map[Log]query.Input{}}
	byBytes := q.OptionalOffsets && q.Range == (query.Range{}) && q.Latest == "" && q.Related == ""
	var noTime error
	timed := false
	for n, member := range members {
		if member.Topic() == nil && !member.Streamed() {
			inputs, err := member.Inputs()
			if err != nil {
				return nil, err
			}
			log := Log{n, inputs[0].ID.Partition}
			s.single[log] = inputs[0]
			if byBytes && s.takeBytes(ctx, log) {
				continue
			}
		}
		spans, err := member.Spans(ctx, q)
		if errors.Is(err, reader.ErrNoTime) { // a warning names that log
			noTime = err
		} else if err != nil {
			return nil, err
		}
		for partition, span := range spans {
			s.Start[Log{n, partition}], s.End[Log{n, partition}] = Point{Offset: span.From}, Point{Offset: span.To}
			timed = timed || err == nil && span.To > 0
		}
	}
	if noTime != nil && !timed {
		return nil, noTime
	}
	return s, nil
}

// takeBytes sets the extent of a file that is slow to count, and reports whether it did so.
// After an error, the count either succeeds or reports the cause.
func (s *Snapshot) takeBytes(ctx context.Context, log Log) bool {
	file := s.single[log].Log
	if uncounted, err := file.Uncounted(); !uncounted || err != nil {
		return false
	}
	var end int64
	oversized := func(d reader.Damage) error {
		end = d.End
		return d.Err
	}
	for last, err := range file.View(ctx, reader.ViewOptions{SkipLarge: oversized}).Backward(reader.UnknownOffset) {
		if err == nil {
			end = last.Position + int64(len(last.Data)) + 1
		}
		break
	}
	if end > 0 {
		s.Start[log], s.End[log] = Point{}, atByte(end)
	}
	return end > 0
}

// Number gives p its offset if the lines of its log are counted.
func (s *Snapshot) Number(ctx context.Context, log Log, p Point) (Point, error) {
	if p.Counted() || !s.End[log].Counted() {
		return p, nil
	}
	offset, err := private.Of(s.single[log].Log).OffsetOf(ctx, p.Position)
	return Point{Offset: offset}, err
}

// Clamp returns the place of s that is nearest to at.
func (s *Snapshot) Clamp(ctx context.Context, at Place) (Place, error) {
	within := make(Place, len(s.End))
	for log, end := range s.End {
		p, err := s.Number(ctx, log, at[log])
		if err != nil {
			return nil, err
		}
		p.Offset = min(max(p.Offset, s.Start[log].Offset), end.Offset)
		p.Position = min(p.Position, end.Position)
		within[log] = p
	}
	return within, nil
}

// Restrict limits q to the records after a place or, with q.Reverse, before it. It returns
// that place, clamped to s.
func (s *Snapshot) Restrict(ctx context.Context, q *query.Query, at Place) (Place, error) {
	at, err := s.Clamp(ctx, at)
	for log, p := range at {
		// A search for the offset of a time would count the lines.
		if p.Offset == 0 && !s.End[log].Counted() && !(q.Times.Since.IsZero() && q.Times.Until.IsZero()) {
			at[log] = atByte(0)
		}
	}
	from, to := at, s.End
	if q.Reverse {
		from, to = s.Start, at
	}
	private.Of(q).SetPage(func(member, partition int) (reader.Span, *reader.Stretch) {
		log := Log{member, partition}
		if at[log].Counted() {
			return reader.Span{From: from[log].Offset, To: to[log].Offset}, nil
		}
		return reader.Span{}, &reader.Stretch{From: from[log].Position, To: to[log].Position}
	})
	return at, err
}

// Fraction returns how far at lies between the start and the end, from 0 to 1. It is false
// if that depends on lines that are not counted.
func (s *Snapshot) Fraction(at Place) (float64, bool) {
	var before, total float64
	for log, end := range s.End {
		p, start := at[log], s.Start[log].Offset
		switch {
		case p.Counted() && end.Counted():
			before += float64(min(max(p.Offset, start), end.Offset) - start)
			total += float64(end.Offset - start)
		case len(s.End) == 1 && !p.Counted() && !end.Counted():
			before, total = float64(p.Position), float64(end.Position)
		default:
			return 0, false
		}
	}
	return min(1, before/cmp.Or(total, 1)), true
}

// Records returns the number of records in s. End must be counted.
func (s *Snapshot) Records() (n uint64) {
	for log, end := range s.End {
		n += end.Offset - s.Start[log].Offset
	}
	return n
}

// Input returns the reader and the names of a log, even of a hidden partition.
func (s *Snapshot) Input(log Log) (query.Input, error) {
	t := s.members[log.Source].Topic()
	if t == nil {
		return s.single[log], nil
	}
	p, err := t.Partition(log.Partition)
	if err != nil {
		return query.Input{}, err
	}
	id := topic.ID{Topic: t.Meta().Name, Partition: log.Partition}
	return query.Input{Log: p.Log(), ID: id, Path: topic.PartitionPath(t.Path(), log.Partition)}, nil
}

// Only returns the part of s that is in one log.
func (s *Snapshot) Only(log Log) *Snapshot {
	only := *s
	only.Start, only.End = Place{log: s.Start[log]}, Place{log: s.End[log]}
	return &only
}
