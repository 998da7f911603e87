package query

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// This file lets package paging read a log one page at a time, for the viewer and the server.

// pagingOptions holds the settings of a query that is read one page at a time.
type pagingOptions struct {
	page  pageLimits // gives the part of each log to read; if nil, Query.Range or Query.Spans applies
	onGap gapFunc    // receives the records that are skipped as unreadable; may be nil

	// interactive is set if the query serves a viewer, which reads a log many times and shows
	// everything that is readable.
	interactive bool

	// keptPasses lets the copies of an interactive query share the results of the preliminary scans that Query.Latest
	// and Query.Related need. It is nil for other queries.
	keptPasses *atomic.Pointer[passResults]
}

// pageLimits returns the part of one log that a page covers. member is the index of the log's source in a [Union], or
// else 0. If bytes is not nil, it applies in place of offsets.
type pageLimits = func(member, partition int) (offsets reader.Span, bytes *reader.Stretch)

// SetPage limits q to a part of each log. Unlike Query.Spans, it also works for a [Union], and for a
// file whose lines are not counted. The records of a byte range have positions, but no offsets.
func (q *privateQuery) SetPage(limits pageLimits) { q.paging.page = limits }

// gapFunc receives the event for unreadable records. member is the index of their source in a [Union], or else 0. If
// the query reads a byte range, the records start at position and take e.Bytes bytes.
type gapFunc = func(member int, position int64, e Event)

// SetOnGap makes the query report to f the unreadable records that it skips. Unless a log is scanned in parallel, the
// calls and that log's results arrive in the order of the log.
func (q *privateQuery) SetOnGap(f gapFunc) { q.paging.onGap = f }

// reportGap passes skipped records to the query's gapFunc, if it has one.
func (in *input) reportGap(d reader.Damage) (err error) {
	if in.run.paging.onGap == nil || d.Records == 0 {
		return nil
	}
	// The reader stopped within an oversized line, so find where that line ends.
	if d.Offset == reader.UnknownOffset && d.End == 0 {
		d.End, err = private.Of(in.log).LineEnd(in.ctx, d.Position)
		if err != nil {
			return err
		}
	}
	in.run.paging.onGap(in.member, d.Position, damageEvent(in.path, in.id, d))
	return nil
}

// SetInteractive prepares q and its copies for a viewer, which reads a log many times and shows all
// that is readable. Such queries return blank lines and records with a wrong checksum, and report
// other damage as events. They also share the results of the preliminary scans for Latest and Related. The copies must
// therefore not change the range or, with Related, the filter.
func (q *privateQuery) SetInteractive() {
	q.paging.interactive = true
	q.paging.keptPasses = new(atomic.Pointer[passResults])
	q.OnBad = Skip
	q.frontEnd.onMismatch = reader.MismatchWarn
}

// AddGrep restricts q to the records that also match g.
func (q *privateQuery) AddGrep(g *Grep) {
	q.Grep = &Grep{matcher: g.matcher, source: g.source, and: q.Grep, added: true}
}

// Pin returns a source that reads the plain files that s names now, even after log rotation renames them. The
// caller must close it.
func (s *privateSource) Pin() (*Source, error) {
	pinned, release, err := (*Source)(s).pin(1)
	if err == nil {
		pinned.owned = &closers{func() error { release(); return nil }}
	}
	return pinned, err
}

// MergeKey returns the time by which q merges a record of s, or zero if it has none. order lists the
// logs of s in the order that decides ties. Their Log fields are nil.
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

// inheritedTime returns the timestamp of rec. If rec has none, like a line of a stack trace, it
// returns that of the nearest earlier record with one, or zero. known is false if the search failed or
// gave up.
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
		if cmp.Or(err, originErr) != nil || distance > maxDistance { // The query's own read reports any error.
			return time.Time{}, false
		}
		if t, ok := in.run.timeOf(&Record{Data: stored.Data, Origin: origin}); ok {
			return t, true
		}
	}
	return time.Time{}, true
}

// paged reports whether the caller has specified, for each log separately, which part of it to read.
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

// pageBytes returns the byte range of this input that the current page covers, which replaces Query.Range. It returns
// nil if the query is not paged by bytes.
func (in *input) pageBytes() (bytes *reader.Stretch) {
	if limits := in.run.paging.page; limits != nil {
		_, bytes = limits(in.member, in.id.Partition)
	}
	return bytes
}
