package reader

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
)

// ErrNoTime is returned by searches by time when no record has a timestamp.
var ErrNoTime = timesearch.ErrNoTime

// TimeRange selects the records with Since ≤ timestamp < Until. A zero time leaves
// that end of the range open.
//
// In a log of up to 256 MiB (uncompressed; 8 MiB on a cluster), a search tests every record in
// parallel, so the result is exact in any order. An open Log keeps a summary of about 0.2% of
// that size, and later searches read only the new records and those around their bounds.
//
// In a larger log, a search checks that no record is further out of order than Slack or SlackTime allows.
// It reads 1,024 records at each end, 64 evenly spaced samples, and more samples around each
// boundary. It then uses binary search, or scans the log if the check fails, which is reported
// as [ViewOptions].Unordered describes. Misplaced records that lie between the samples go
// unnoticed unless Scan is set. An open Log remembers its last successful check.
type TimeRange struct {
	Since, Until time.Time

	// Field names the timestamp field. If it is empty, the field is detected in each record.
	// [TimeField] adds a layout to it.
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

// TimeField combines a field with the layout of its timestamps. The result is valid wherever
// a time field is named, as in [TimeRange]. field may be FIELD@ZONE, or empty to detect the field.
//
// layout is a format of strftime, such as "%d/%m/%Y %H:%M:%S", or else of [time.Parse]. A value
// that does not fit it is read as if there were no layout. Without a year, a date is the latest
// one that is at most two days ahead. The error describes an invalid layout.
func TimeField(field, layout string) (string, error) { return jsonl.WithLayout(field, layout) }

// Holds reports whether t is in the range.
func (r *TimeRange) Holds(t time.Time) bool { return (*timesearch.Range)(r).Holds(t) }

// Span is a half-open range of offsets.
type Span struct{ From, To uint64 }

// OffsetAt returns the offset of the first record whose timestamp is t or later, or the end of the log if there is
// none. field is interpreted as in [TimeRange].
//
// The search is that of a TimeRange with the default Slack. If older records follow the
// result, OffsetAt raises a [Notice]; [Log.Between] excludes such records. It also raises
// one if the order was only sampled, or if records without a usable time could change the result.
//
// OffsetAt ignores records without a timestamp and, if Options.Skip is set, unreadable records. It returns [ErrNoTime]
// if the check for order finds no timestamp. A missing segment is an error only if the result could be in it or within
// Slack records after it. The same holds for damaged records. If every record is older than t, OffsetAt calls
// [Log.CheckEnd] to check for records lost from the end of the log.
func (l *Log) OffsetAt(ctx context.Context, t time.Time, field string) (uint64, error) {
	return l.OffsetSince(ctx, TimeRange{Since: t, Field: field})
}

// OffsetSince is like [Log.OffsetAt] for r.Since, with the field, slack and Scan setting
// of r. It ignores r.Until.
func (l *Log) OffsetSince(ctx context.Context, r TimeRange) (uint64, error) {
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return next, err
	}
	if start == next {
		return next, l.skipEnd(l.opts.quietSkip())
	}
	r.Until = time.Time{}
	s := l.searchOffsets(ctx, &r, start, next)
	offset, err := s.Offset()
	if err == nil && offset == next {
		err = l.skipEnd(l.opts.quietSkip())
	}
	if err != nil {
		return 0, err
	}
	if l.timeNotes == nil && s.Notes.Assumed {
		s.Notify(notice.Newf(notice.TimeOrderAssumed, s.Name, "time order was assumed, because the log is too large to check"))
	}
	if l.timeNotes == nil && s.Notes.Doubt.Matters {
		s.Notify(notice.Newf(notice.TimeUncertain, s.Name, "%s", s.Notes.Doubt.Describe(r.Field)))
	}
	if l.opts.Notify == nil && !l.logger.Enabled(ctx, slog.LevelWarn) {
		return offset, nil // The search for older records is skipped, because nobody would receive its notice.
	}
	return offset, s.WarnOfOlder(offset)
}

// Between returns the offsets of the records in r, in ascending order. A nil r is the
// zero TimeRange. The result is a single span if timestamps ascend.
//
// A record without a timestamp, or one that Options.Skip would skip, takes the timestamp
// of its predecessor, but damaged records just before the range are included. Records
// before the first timestamp count as older than any time.
//
// The errors are those of [Log.OffsetAt]. A scan also fails if the result would have more than 4,194,304 spans, and
// raises a [Notice] of unreadable records that it omits. Between checks for records lost from the end of the log, as
// [Log.CheckEnd] does, unless the log is sorted and its last record is later than r.
func (l *Log) Between(ctx context.Context, r *TimeRange) ([]Span, error) {
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	s := l.searchOffsets(ctx, r, start, next)
	lost := l.checkEnd() != nil
	s.Damaged = lost
	found, err := s.Spans()
	if err == nil && lost && !s.EndsBeforeLog() {
		err = l.skipEnd(l.opts.quietSkip())
	}
	if err != nil {
		return nil, err
	}
	spans := slices.Grow([]Span(nil), len(found))
	for _, span := range found {
		spans = append(spans, Span(span))
	}
	return spans, nil
}

// BetweenPositions is like [Log.Between] but returns byte ranges of a plain file. It
// needs no offsets, so it is fast even on a very large file without an index.
func (l *Log) BetweenPositions(ctx context.Context, r *TimeRange) (parts []Stretch, err error) {
	s, err := l.searchPositions(ctx, r)
	if err != nil {
		return nil, err
	}
	defer s.File.Close()
	spans, err := s.Spans()
	for _, span := range spans {
		parts = append(parts, Stretch{int64(span.From), int64(span.To)})
	}
	return parts, err
}

// Order describes how well the records of a log are sorted by time. A record is out
// of order if an earlier record has a later timestamp.
type Order struct {
	Records     uint64        // records read
	Timeless    uint64        // records without a timestamp
	First, Last time.Time     // earliest and latest timestamps
	Late        uint64        // out-of-order records
	MostRecords uint64        // greatest LateRecord.Behind; compare with TimeRange.Slack
	MostTime    time.Duration // greatest lag behind an earlier record; compare with TimeRange.SlackTime
	Places      []LateRecord  // the first 10 out-of-order records
}

// LateRecord describes an out-of-order record.
type LateRecord struct {
	Offset uint64
	Time   time.Time
	Latest time.Time // latest timestamp before this record
	Behind uint64    // distance in records from the first record with a later timestamp
}

// lateShown is the maximum number of out-of-order records that are listed.
const lateShown = 10

// CheckOrder reads the whole log and measures how far its timestamps are out of
// order. Use it to choose the Slack or SlackTime of a [TimeRange]. field names the timestamp
// field, as in TimeRange. progress, if not nil, is called periodically with record
// counts.
func (l *Log) CheckOrder(ctx context.Context, field string, progress func(done, total uint64)) (Order, error) {
	var o Order
	var order timesearch.Order
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return o, err
	}
	for rec, err := range l.Range(start, next) {
		if err == nil && rec.Offset%blockEntries == 0 {
			if err = context.Cause(ctx); progress != nil {
				progress(rec.Offset-start, next-start)
			}
		}
		if err != nil {
			return o, err
		}
		o.Records++
		t, ok, _, err := l.opts.origins.ReadTime(rec.Data, field, rec.Position)
		if err != nil {
			return o, err
		}
		if !ok {
			o.Timeless++
			continue
		}
		if o.First.IsZero() || t.Before(o.First) {
			o.First = t
		}
		if behind, late := order.Add(rec.Offset, t); late {
			o.Late++
			if len(o.Places) < lateShown {
				o.Places = append(o.Places, LateRecord{Offset: rec.Offset, Time: t, Latest: order.Last, Behind: behind})
			}
		}
		o.Last, o.MostRecords, o.MostTime = order.Last, order.MostRecords, order.MostTime
	}
	if err := l.skipEnd(l.opts.skip()); err != nil {
		return o, err
	}
	if o.Records > 0 && o.Timeless == o.Records {
		return o, l.searchOffsets(ctx, &TimeRange{Field: field}, start, next).NoTime()
	}
	return o, nil
}
