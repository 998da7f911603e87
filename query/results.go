package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// resultForm says in which form the caller takes the results of a run. A caller that accepts bulk
// rows, each of which stands for many matches, lets the workers of a scan do most of its work.
// By default, a bulk row holds the matching lines.
type resultForm struct {
	acceptsBulk bool
	countOnly   bool // a bulk row holds only the number of its matches
	keepsLines  bool // despite countOnly, a bulk row holds the matching lines too
	// If format is set, each bulk row holds formatted text. format returns the Formatter that makes the text.
	format     func() Formatter
	newPartial func() partial // if set, a bulk row holds a summary that this function created
	// If keyReader is set, a bulk row holds one keyEntry for each match, with the value of the field that keyReader
	// extracts.
	keyReader *valueReader
	prints    bool // the caller is Source.Print, whose text can be much longer than the records
}

// dropsLines reports whether a bulk row needs no text.
func (f *resultForm) dropsLines() bool { return f.countOnly && !f.keepsLines }

// summarizes reports whether the caller takes only a count or an aggregate.
func (f *resultForm) summarizes() bool { return f.countOnly || f.newPartial != nil }

// results delivers the rows of a run to the caller, and counts them. Only the caller's goroutine uses it.
type results struct {
	each func(*row) error // the caller's function

	// countedByJQ is set if the stage that runs Query.JQ updates the counts below. Only that stage sees the matching
	// records for which the jq program outputs nothing.
	countedByJQ bool

	matched   uint64 // becomes Stats.Matched
	delivered uint64 // becomes Stats.Results
}

// deliver passes rows to the caller. It calls begin once: before the first row or, if there is
// none, after rows has ended without an error.
func (res *results) deliver(rows stream, begin func()) error {
	begun := false
	err := rows(func(row *row) error {
		if !begun {
			begun = true
			begin()
		}
		if !res.countedByJQ {
			n := max(row.count, 1)
			res.delivered += n
			if !row.Context {
				res.matched += n
			}
		}
		return res.each(row)
	})
	if err == nil && !begun {
		begin()
	}
	return err
}

// Run calls the function each for every result of q, in order, on the calling goroutine. The record is valid only
// during the call. An error from that function stops the query and is returned.
func (s *Source) Run(ctx context.Context, q *Query, each func(*Record) error) (Stats, error) {
	return newRun(q).execute(ctx, s, func(row *row) error { return each(&row.Record) })
}

// Records returns an iterator over the results of q. Each range over it runs the
// query again. Iteration ends after an error.
func (s *Source) Records(ctx context.Context, q *Query) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		errBreak := errors.New("loop ended")
		_, err := s.Run(ctx, q, func(rec *Record) error {
			if !yield(*rec, nil) {
				return errBreak
			}
			return nil
		})
		if err != nil && err != errBreak {
			yield(Record{}, err)
		}
	}
}

// Copy writes each result of q to w, followed by a newline or as q.Format formats
// it. Each write holds one or more whole results, so w should be buffered.
func (s *Source) Copy(ctx context.Context, q *Query, w io.Writer) (Stats, error) {
	r := newRun(q)
	r.form.acceptsBulk = true
	r.OptionalOffsets = r.OptionalOffsets || r.Format == nil
	format := appendLine
	if r.Format != nil {
		format = r.Format
	}
	if r.Format != nil || r.JQ != nil {
		r.form.format = func() Formatter {
			return func(dst []byte, rec *Record, _ bool) ([]byte, bool) { return format(dst, rec), true }
		}
	}
	var buf []byte
	return r.execute(ctx, s, func(row *row) error {
		text := row.Data
		if row.count == 0 {
			buf = format(buf[:0], &row.Record)
			text = buf
		}
		_, err := w.Write(text)
		return err
	})
}

func appendLine(dst []byte, rec *Record) []byte { return append(append(dst, rec.Data...), '\n') }

// A Formatter appends the text of a result to dst for [Source.Print]. It declines the
// result by returning false. valid reports that rec.Data is known to be valid JSON. A
// Formatter is used by one goroutine at a time, and must not keep rec.
type Formatter func(dst []byte, rec *Record, valid bool) (text []byte, ok bool)

// maxFormatters limits the workers of a Print that selects every record. Each worker keeps a few MiB of text waiting,
// and the one goroutine that writes the text cannot keep up with more workers.
const maxFormatters = 8

// Print is like [Source.Copy] for a format that has state or can fail. It ignores q.Format.
//
// Workers format results in parallel where the query allows it. They get their formatters from fork, which must be safe
// to call concurrently. If fork returns nil, the worker asks again later. The function each receives every result that
// no worker formatted, as in [Source.Run], so it must handle any result. Its calls and the writes to w happen in the
// order of the results, on the calling goroutine.
//
// After an error, formatters may have seen results that were not written.
func (s *Source) Print(ctx context.Context, q *Query, w io.Writer, fork func() Formatter, each func(rec *Record, valid bool) error) (Stats, error) {
	r := newRun(q)
	r.form = resultForm{acceptsBulk: r.Take.kind == takeAll, format: fork, prints: true}
	if r.frontEnd.logEnded != nil {
		r.form.acceptsBulk = false // The format's state begins anew with each log, and the workers run ahead of that.
	}
	if r.JQ == nil && !r.matches() {
		r.Workers = min(r.Workers, maxFormatters)
	}
	return r.execute(ctx, s, func(row *row) error {
		if row.count == 0 {
			return each(&row.Record, row.valid)
		}
		_, err := w.Write(row.Data)
		return err
	})
}

// Count returns the number of records that q selects. It ignores JQ and Context, and uses Order only for Latest. Unless
// q.OnBad is [Skip], counting a range of an indexed log reads no records, so the only damage that it finds is a segment
// that is missing or cut short. With [ErrSkipped], the count covers all other records. Blank lines and erased records
// do not count, so use [reader.Log.Bounds] for the next offset.
func (s *Source) Count(ctx context.Context, q *Query) (uint64, error) {
	r := newRun(q)
	r.JQ, r.Context = nil, nil
	r.Order = ByPartition
	r.OptionalOffsets = true
	r.form = resultForm{acceptsBulk: true, countOnly: true}
	stats, err := r.execute(ctx, s, func(*row) error { return nil })
	return stats.Matched, err
}

// Aggregator accumulates a summary of records for [Aggregate]. Each value is used
// by one goroutine at a time.
type Aggregator[A any] interface {
	// Add adds one result. It must not keep or modify record.
	Add(record []byte)
	// Merge adds the summary of later records. It must not keep other.
	Merge(other A)
	// Reset empties the summary for reuse.
	Reset()
}

// Aggregate summarizes the results of q. It fills several aggregators in parallel and merges them. The function empty
// creates them, and must be safe to call concurrently. Partitions are read one after another unless the order affects
// which records are selected. Records are validated only if q has Filter or JQ. After an error, the summary covers the
// results before the error.
func Aggregate[A Aggregator[A]](ctx context.Context, s *Source, q *Query, empty func() A) (A, Stats, error) {
	r := newRun(q)
	if r.Take.kind == takeAll && r.Step <= 1 && r.Context == nil {
		r.Order = ByPartition
	}
	r.OptionalOffsets = true
	r.form = resultForm{acceptsBulk: true, newPartial: func() partial { return empty() }}
	total := empty()
	stats, err := r.execute(ctx, s, func(row *row) error {
		if row.count == 0 {
			setOrigin(total, &row.Record)
			total.Add(row.Data)
		} else if row.partial != nil {
			total.Merge(row.partial.(A))
		}
		return nil
	})
	return total, stats, err
}

// partial holds the methods of an [Aggregator] that a worker needs to summarize its share of the
// records.
type partial interface {
	Add(record []byte)
	Reset()
}

// Get returns the one record at q.Range.From, with its data appended to dst. Unlike in a range, that bound is not
// clamped: a record that does not exist is a *partition.RangeError or [ErrTooFew]. For a topic, the range must name a
// partition. Of the other fields of q, Get uses only OptionalOffsets, Positions, the search settings of Times,
// NoSearchIndex, Explain, Notify and OnBad. It skips nothing: whether q.OnBad is [Skip] or [Fail], a checksum mismatch
// is an error. The error for an erased record matches [reader.ErrErased]. If the record is erased, damaged or too large,
// the result still has its ID.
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
		r := newRun(&Query{
			Range: Range{From: position.From}, Times: reader.TimeRange{Field: q.Times.Field, Format: q.Times.Format}, Take: First(1),
			Positions: true, Explain: q.Explain, Notify: q.Notify,
		})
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
		if s, err = s.Spool(ctx, q.Notify); err != nil {
			return rec, err
		}
		defer func() { err = cmp.Or(err, s.Close()) }()
	}
	rec = Record{ID: s.log.ID, Position: -1, Origin: Origin{Name: s.names()[0]}}
	rec.ID.Offset = reader.UnknownOffset
	var notify func(*reader.Notice)
	if q.Notify != nil {
		notify = s.pointNotices(q.Notify)
	}
	log, err := s.logOf()
	if err != nil {
		return rec, err
	}
	log = private.Of(log).WithNotices(q.mismatchPolicy(), notify)
	if err := private.Of(log).RecheckMeta(); err != nil {
		return rec, err
	}
	at := position.From
	if s.plain {
		log = log.View(ctx, reader.ViewOptions{}) // Counting lines can take long, so ctx must be able to stop it.
	}
	r := resolver{ctx: ctx, log: log, times: q.Times, noSearchIndex: q.NoSearchIndex}
	var available uint64
	if at.Kind == BeforeEnd && at.N > 0 && q.OptionalOffsets && s.plain && s.origins.empty() && !log.Info().HasIndex {
		for stored, err := range log.Tail(at.N).Records() {
			if err != nil {
				return rec, err
			}
			available++
			if available == 1 {
				rec.Data, rec.ID.Offset, rec.Position = append(dst, stored.Data...), stored.Offset, stored.Position
			}
		}
		if available >= at.N {
			return rec, nil
		}
	} else {
		offset, err := r.offset(at)
		if err != nil {
			return rec, err
		}
		rec.ID.Offset, available = offset, r.next-r.start
	}
	if at.Kind == BeforeEnd && at.N > available {
		return Record{}, fmt.Errorf("%s: offset -%d does not exist: %w (%d)", s.path, at.N, ErrTooFew, available)
	}
	rec.Data, err = log.GetInto(dst, rec.ID.Offset)
	if err == nil && (q.Positions || !s.origins.empty()) {
		_, rec.Position, _, err = log.Locate(rec.ID.Offset)
	}
	if err == nil {
		rec.Origin, err = (&input{source: s, name: rec.Origin.Name}).originAt(rec.Position)
	}
	return rec, err
}

// ErrTooFew is returned by [Source.Get] for a [BeforeEnd] bound that precedes the first retained
// record.
var ErrTooFew = errors.New("the log has too few records")
