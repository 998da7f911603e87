package query

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// This file has what internal/service/paging needs from the engine.

// pagingOptions holds the settings of a query that is read one page at a time.
type pagingOptions struct {
	page  pageLimits // gives the part of each log to read; nil if Query.Range or Query.Spans does
	onGap gapFunc    // receives the records that are skipped as unreadable; may be nil

	// interactive is set if the query serves a viewer, which reads a log many times and shows
	// everything that is readable.
	interactive bool

	// keptPasses lets the copies of an interactive query share the results of the earlier passes
	// that Query.Latest and Query.Related need. It is nil for other queries.
	keptPasses *atomic.Pointer[passResults]
}

// pageLimits returns the part of one log to read. If bytes is not nil, it replaces offsets.
type pageLimits = func(member, partition int) (offsets reader.Span, bytes *reader.Stretch)

// SetPage is like Query.Spans, but also applies to a [Union] and to a file whose lines are not counted.
// The records of a byte range have positions, and no offsets.
func (q *privateQuery) SetPage(limits pageLimits) { q.paging.page = limits }

// gapFunc receives unreadable records of a member. In a byte range, they take e.Bytes from position on.
type gapFunc = func(member int, position int64, e Event)

// SetOnGap passes the records that the reader skips to f. In a serial read, the calls are in order
// with the results of each log.
func (q *privateQuery) SetOnGap(f gapFunc) { q.paging.onGap = f }

// reportGap passes skipped records to Query.onGap.
func (in *input) reportGap(d reader.Damage) (err error) {
	if in.run.paging.onGap == nil || d.Records == 0 {
		return nil
	}
	if d.Offset == reader.UnknownOffset && d.End == 0 { // the reader has seen only the start of a long line
		d.End, err = private.Of(in.log).LineEnd(in.ctx, d.Position)
		if err != nil {
			return err
		}
	}
	in.run.paging.onGap(in.member, d.Position, damageEvent(in.path, in.id, d))
	return nil
}

// SetInteractive prepares q and its copies for a viewer, which reads a log many times and shows all
// that is readable. They keep blank lines and checksum mismatches, and report other damage as events.
// They also share the passes of Latest and Related, so the copies must keep the range and, with
// Related, the filter.
func (q *privateQuery) SetInteractive() {
	q.paging.interactive = true
	q.paging.keptPasses = new(atomic.Pointer[passResults])
	q.OnBad = Skip
	q.frontEnd.onMismatch = reader.MismatchWarn
}

// AddGrep restricts q to the records that also match g.
func (q *privateQuery) AddGrep(g *Grep) { q.Grep = &Grep{g.matcher, g.source, q.Grep} }

// Pin returns a source that keeps reading the present files of s after a rotation, until it is closed.
func (s *privateSource) Pin() (*Source, error) {
	pinned, release, err := (*Source)(s).pin()
	if err == nil {
		pinned.owned = &closers{func() error { release(); return nil }}
	}
	return pinned, err
}

// MergeKey returns the time by which q merges a record of s, or zero if it has none. order lists
// the logs, without their readers, in the order that decides ties.
func (q *privateQuery) MergeKey(ctx context.Context, s *Source, rec *Record) (at time.Time, order []Input, err error) {
	r := newRun((*Query)(q))
	r.bind(ctx, s)
	if err := r.openInputs(); err != nil {
		return at, nil, err
	}
	r.sortOldestFirst()
	for _, in := range r.inputs {
		order = append(order, Input{ID: in.id, Path: in.path, Source: in.member})
		if r.Order == ByTime && in.member == rec.Source && in.id.Partition == rec.ID.Partition {
			at, _ = in.inheritedTime(rec)
		}
	}
	return at, order, context.Cause(ctx)
}

// inheritedTime returns the time of rec or, as for a line of a stack trace, that of the nearest
// record before it. It is zero if there is none. known is false if the search gave up.
func (in *input) inheritedTime(rec *Record) (at time.Time, known bool) {
	const maxDistance = 1000 // records
	opts := peekOptions()
	opts.RejectNUL, opts.Skip = true, func(reader.Damage) error { return nil }
	log := in.log.View(in.ctx, opts)
	earlier := log.Backward(rec.ID.Offset + 1)
	if rec.ID.Offset == reader.UnknownOffset {
		if t, ok := in.run.timeOf(rec); ok {
			return t, true
		}
		earlier = log.BackwardAt(reader.Stretch{To: rec.Position})
	}
	distance := 0
	for stored, err := range earlier {
		origin, originErr := in.originAt(stored.Position)
		distance++
		if cmp.Or(err, originErr) != nil || distance > maxDistance { // the read reports the error
			return time.Time{}, false
		}
		if t, ok := in.run.timeOf(&Record{Data: stored.Data, Origin: origin}); ok {
			return t, true
		}
	}
	return time.Time{}, true
}

func (q *Query) paged() bool { return q.Spans != nil || q.paging.page != nil }

// pageSpan returns the offsets that replace Query.Range in this input, if any.
func (in *input) pageSpan() (span reader.Span, ok bool) {
	if limits := in.run.paging.page; limits != nil {
		span, _ = limits(in.member, in.id.Partition)
		return span, true
	}
	span, ok = in.run.Spans[in.id.Partition]
	return span, ok
}

// pageBytes returns the byte range that replaces Query.Range in this input, or nil.
func (in *input) pageBytes() (bytes *reader.Stretch) {
	if limits := in.run.paging.page; limits != nil {
		_, bytes = limits(in.member, in.id.Partition)
	}
	return bytes
}
