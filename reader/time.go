package reader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
)

// TimeRange selects the records with Since ≤ timestamp < Until. A zero time leaves
// that end of the range open.
//
// A search is exact in any order of the records, because it tests them all, in parallel. An open
// Log keeps a summary of at most 0.1% of their size, so later searches read only the new records
// and those around their bounds. A query, a consumer group and the Log of a Partition also skip
// blocks by the times that are stored in the log's search index, so prefer partition.OpenReader
// to [Open] for a large log.
//
// If Slack or SlackTime states the order, the search is a binary search instead. It does not
// check that statement, and may misplace records that are further out of order.
type TimeRange struct {
	Since, Until time.Time

	// Field names the timestamp field. If it is empty, the field is detected in each record.
	// A timestamp without a zone is in [time.Local], unless Field is FIELD@ZONE, such as ts@UTC.
	Field string

	// Format gives the layout of the timestamps. The zero value detects it.
	Format TimeFormat

	// Slack, if nonzero, is the greatest distance, in records, between a record and the
	// first earlier record with a later timestamp. [Log.CheckOrder] measures it.
	Slack uint64

	// SlackTime, if nonzero, replaces Slack. It is the most by which a record may
	// be older than any record before it.
	SlackTime time.Duration

	// Scan ignores Slack, SlackTime and all stored times, and reads every record.
	Scan bool
}

// Holds reports whether t is in the range.
func (r *TimeRange) Holds(t time.Time) bool { return (*timesearch.Range)(r).Holds(t) }

// TimeFormat says how the timestamps of a [TimeRange] are read. It is a result of [TimeLayout], or zero. It is immutable.
type TimeFormat = jsonl.TimeFormat

// TimeLayout returns the format of timestamps that have a layout.
//
// layout is a format of strftime, such as "%d/%m/%Y %H:%M:%S", or else of [time.Parse]. A value
// that does not fit it is read as if there were no layout. Without a year, a date is the latest
// one that is at most two days ahead. The error describes an invalid layout.
func TimeLayout(layout string) (TimeFormat, error) {
	field, err := jsonl.WithLayout(jsonl.TimeField{}, layout)
	return field.Format, err
}

// ErrNoTime is returned by searches by time when no record has a timestamp.
var ErrNoTime = timesearch.ErrNoTime

// Span is a half-open range of offsets.
type Span struct{ From, To uint64 }

// OffsetAt returns the offset of the first record whose timestamp is t or later, or the end of the log if there is
// none. field is interpreted as in [TimeRange].
//
// The search is exact in any order. If older records follow the result, OffsetAt raises a [Notice];
// [Log.Between] excludes such records. It also raises one if a time is unreadable or doubtful.
//
// OffsetAt ignores records without a timestamp and, if Options.Skip is set, unreadable records. It returns [ErrNoTime]
// if no record has a timestamp. A missing segment or a damaged record is an error if it lies just before the result,
// and raises a Notice if it lies further back. If every record is older than t, OffsetAt calls
// [Log.CheckEnd] to check for records lost from the end of the log.
func (l *Log) OffsetAt(ctx context.Context, t time.Time, field string) (uint64, error) {
	return l.OffsetSince(ctx, TimeRange{Since: t, Field: field})
}

// OffsetSince is like [Log.OffsetAt] for r.Since, with the field, format, slack and Scan setting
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
	s, err := l.searchZones(ctx, &r, start, next)
	if err != nil {
		return 0, err
	}
	offset, err := s.Offset()
	if err == nil && offset == next {
		err = l.skipEnd(l.opts.quietSkip())
	}
	if err != nil {
		return 0, err
	}
	l.reportDoubt(s)
	if l.opts.Notify == nil && !l.logger.Enabled(ctx, slog.LevelWarn) {
		return offset, nil // The search for older records is skipped, because nobody would receive its notice.
	}
	return offset, s.WarnOfOlder(offset)
}

// reportDoubt raises a notice of the doubtful times that a search has met, unless the caller collects them.
func (l *Log) reportDoubt(s *timesearch.Search) {
	if d := s.Notes.Doubt; d.Matters && l.timeNotes == nil {
		s.Notify(notice.Newf(d.Code(), s.Name, "%w", d.Describe(s.TimeField())))
	}
}

// Between returns the offsets of the records in r, in ascending order. A nil r is the
// zero TimeRange. The result is a single span if timestamps ascend.
//
// A record without a timestamp, or one that Options.Skip would skip, takes the timestamp
// of its predecessor, but damaged records just before the range are included. Records
// before the first timestamp count as older than any time.
//
// The errors are those of [Log.OffsetAt]. Between also fails if the result would have more than 4,194,304 spans. It
// raises a [Notice] of unreadable records that it omits, and of times that are unreadable or doubtful. It checks for
// records lost from the end of the log, as [Log.CheckEnd] does, unless r has a slack and a later record ends the only span.
func (l *Log) Between(ctx context.Context, r *TimeRange) ([]Span, error) {
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	s, err := l.searchZones(ctx, r, start, next)
	if err != nil {
		return nil, err
	}
	lost := l.checkEnd() != nil
	s.Damaged = lost
	found, err := s.Spans()
	if err == nil && lost && !s.EndsBeforeLog() {
		err = l.skipEnd(l.opts.quietSkip())
	}
	if err != nil {
		return nil, err
	}
	l.reportDoubt(s)
	spans := slices.Grow([]Span(nil), len(found))
	for _, span := range found {
		spans = append(spans, Span(span))
	}
	return spans, nil
}

// BetweenPositions is like [Log.Between] but returns byte ranges of a plain file. It
// needs no offsets, so it does not count the lines of a file without an index.
func (l *Log) BetweenPositions(ctx context.Context, r *TimeRange) (parts []Stretch, err error) {
	s, err := l.searchPositions(ctx, r)
	if err != nil {
		return nil, err
	}
	defer s.File.Close()
	spans, err := s.Spans()
	if err == nil {
		l.reportDoubt(s)
	}
	for _, span := range spans {
		parts = append(parts, Stretch{int64(span.From), int64(span.To)})
	}
	return parts, err
}

// TrimOffset returns the offset below which every record is certainly older than r.Since. Use it to delete by time.
// It tests every readable record before the result, even if r states a slack, so the log may be in any order.
//
// A record whose time is missing or doubtful counts as older if the last append to its segment was before r.Since. On a
// cluster, the time at which the record was stored counts instead, and in a bucket that of the upload. It also counts as
// older if a later record is older, unless one of its own fields has a time between r.Since and now. TrimOffset stops at
// any other such record, and raises a [Notice].
//
// The errors are those of [Log.OffsetAt]. Records that do not match their checksum count as damaged, unless OnMismatch
// is set.
//
// If [time.Local] is not UTC, TrimOffset fails at a timestamp without a zone, unless r.Field is FIELD@ZONE.
func (l *Log) TrimOffset(ctx context.Context, r TimeRange) (uint64, error) {
	l = (*privateLog)(l).WithNotices(cmp.Or(l.opts.OnMismatch, MismatchFail), nil)
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return 0, err
	}
	r.Until = time.Time{}
	offset, err := l.searchOffsets(ctx, &r, start, next).Expired(func(from uint64) (uint64, error) {
		return l.storedBefore(ctx, from, r.Since)
	})
	if err == nil && offset == next {
		err = l.skipEnd(l.opts.quietSkip())
	}
	if err != nil {
		return 0, err
	}
	return offset, nil
}

// storedBefore returns the offset up to which the records from the offset from on were certainly stored before t. The
// result may lie below from, or beyond the end of the log.
func (l *Log) storedBefore(ctx context.Context, from uint64, t time.Time) (uint64, error) {
	switch remote := (*privateLog)(l).Remote().(type) {
	case store.Archive:
		extents, err := remote.Extents(ctx)
		for _, e := range extents {
			if e.To > from && (e.Time.IsZero() || !e.Time.Before(t)) {
				return e.From, err
			}
		}
		return math.MaxUint64, err
	case store.Log:
		return remote.Since(ctx, t)
	}
	info := l.Info()
	for i, s := range info.Segments {
		passed := i+1 < len(info.Segments) && info.Segments[i+1].Base <= from
		if !passed && (s.LastAppend.IsZero() || !s.LastAppend.Before(t)) {
			return s.Base, info.Err
		}
	}
	return math.MaxUint64, info.Err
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
// order. Use it to choose the Slack or SlackTime of a [TimeRange]. It uses only the Field
// and Format of r. progress, if not nil, is called periodically with record counts.
func (l *Log) CheckOrder(ctx context.Context, r TimeRange, progress func(done, total uint64)) (Order, error) {
	var o Order
	var order timesearch.Order
	field := timesearch.Range(r).TimeField()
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
		return o, l.searchOffsets(ctx, &TimeRange{Field: r.Field, Format: r.Format}, start, next).NoTime()
	}
	return o, nil
}

// WithTimeNotes returns a view of l for searches by time. If the result of such a search may be inexact, it stores the
// reason in *notes and raises no notice, so the caller must report it. The searches must not run concurrently.
func (l *privateLog) WithTimeNotes(notes *timesearch.Notes) *Log {
	v := *(*Log)(l)
	v.isView, v.timeNotes = true, notes
	return l.source.view(v)
}

// zoneLoader returns the known time ranges of parts of the offsets retained, for a search of times. It comes from a
// higher package, because the search index is built on this one.
type zoneLoader = func(ctx context.Context, log *Log, times TimeRange, retained Span) ([]timesearch.Zone, error)

// UseZones makes the searches by time of the logs that are opened with o rely on the zones that load returns.
func (o *privateOptions) UseZones(load zoneLoader) { o.loadZones = load }

// WithZones returns a view of l whose searches by time rely on the zones that load returns. A view made by WithTimeNotes
// ignores them, and uses Notes.Zones instead.
func (l *privateLog) WithZones(load zoneLoader) *Log {
	v := *(*Log)(l)
	v.isView, v.opts.loadZones = true, load
	return l.source.view(v)
}

// searchZones is like searchOffsets, but the search skips records by their stored times, if l has any.
func (l *Log) searchZones(ctx context.Context, r *TimeRange, start, next uint64) (s *timesearch.Search, err error) {
	s = l.searchOffsets(ctx, r, start, next)
	if l.timeNotes == nil && l.opts.loadZones != nil {
		s.Notes.Zones, err = l.opts.loadZones(ctx, l, TimeRange(s.Range), Span{From: start, To: next})
	}
	return s, err
}

// searchOffsets prepares a search of the offsets [start, next). r may be nil.
func (l *Log) searchOffsets(ctx context.Context, r *TimeRange, start, next uint64) *timesearch.Search {
	return (&timeLog{log: l, ctx: ctx, files: l.source.files()}).search(r, timesearch.Config{Start: start, End: next})
}

// searchPositions prepares a search of a plain file by position. The caller must close the File of the result.
func (l *Log) searchPositions(ctx context.Context, r *TimeRange) (*timesearch.Search, error) {
	files, seg, size, err := l.openPlain()
	if err != nil {
		return nil, err
	}
	t := &timeLog{log: l, ctx: ctx, files: files, file: seg}
	return t.search(r, timesearch.Config{File: t, End: uint64(size)}), nil
}

// timeLog adapts a Log to [timesearch.Log] and, if file is set, to [timesearch.File].
type timeLog struct {
	log   *Log
	ctx   context.Context
	files *fileSource  // nil if the log has no local files
	file  *openSegment // the plain file of a search by position; nil in a search by offset

	mismatches uint64 // the log's count of checksum mismatches when the search began
}

// search completes c with the settings of the log, and prepares a search for r, which may be nil.
func (t *timeLog) search(r *TimeRange, c timesearch.Config) *timesearch.Search {
	l := t.log
	t.mismatches = l.mismatches.Load()
	c.Log, c.Name = t, l.displayName()
	c.Notify, c.Surveyed = private.Of(l).Notify, &l.surveyed
	c.Origins = l.opts.origins
	c.Notes = cmp.Or(l.timeNotes, &timesearch.Notes{})
	if c.File != nil {
		c.Notes.Zones = nil // Zones are ranges of offsets, which a search by position cannot use.
	}
	return timesearch.New(t.ctx, timesearch.Range(*cmp.Or(r, &TimeRange{})), c)
}

func (t *timeLog) Open(from, to uint64, short bool) (_ timesearch.Cursor, err error) {
	var r *Reader
	if t.file != nil {
		c := t.files.newPlainCursor(forScan)
		c.short = short
		r = &c.Reader
		err = c.boundAt(Stretch{int64(from), int64(to)}, false)
	} else if _, plain := t.log.source.(*plainSource); plain {
		r = t.log.borrowRange(from, true)
		err = r.bound(to)
	} else {
		// Set the limit directly. The search stays within the log, and looking up its end again would cost more than
		// this short read.
		r = t.log.borrowRange(from, true)
		r.to, r.limit, r.bounded = to, to, true
	}
	if err != nil {
		r.recycle()
		return nil, err
	}
	return (*timeCursor)(r), nil
}

func (t *timeLog) Tolerates(err error) bool {
	skip := t.log.opts.quietSkip()
	return skip != nil && skip(Damage{Err: err}) == nil
}

func (t *timeLog) Gap(err error) (timesearch.Span, bool) {
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Records > 0 && t.file == nil {
		return timesearch.Span{From: e.Offset, To: e.Offset + e.Records}, true
	}
	e, ok := errors.AsType[*segment.SegmentAwayError](err)
	if !ok {
		return timesearch.Span{}, false
	}
	for _, slot := range t.files.layout.Load().slots {
		if slot.Base > e.Base {
			return timesearch.Span{From: e.Base, To: slot.Base}, true
		}
	}
	return timesearch.Span{From: e.Base, To: math.MaxUint64}, true
}

func (t *timeLog) SkippedBefore(key uint64) (uint64, error) {
	if t.file != nil || t.log.opts.Skip == nil {
		return key, nil
	}
	return t.log.damageBefore(t.ctx, key)
}

// damageBefore returns the start of the run of damaged records that ends at offset, or offset if there is none. A
// search by time skips damaged records, although they may belong to the time range that it looks for. The read that
// follows the search must therefore include and report them.
func (l *Log) damageBefore(ctx context.Context, offset uint64) (uint64, error) {
	skip := func(d Damage) error {
		if errors.Is(d.Err, jsonl.ErrTooLarge) {
			return d.Err
		}
		offset -= min(d.Records, offset)
		return nil
	}
	for _, err := range l.View(ctx, ViewOptions{RejectNUL: l.opts.RejectNUL, Skip: skip}).Backward(offset) {
		if isIOError(err) {
			return 0, err
		}
		break // The run ends at the first record that is readable, too large or trimmed.
	}
	return offset, nil
}

func (t *timeLog) Changed() bool { return t.log.mismatches.Load() != t.mismatches }

func (t *timeLog) Size() (size int64) {
	if backend, ok := t.log.source.(*backendSource); ok {
		return backend.remote.KnownBytes()
	}
	for _, s := range t.log.Info().Segments {
		size += s.Bytes
	}
	return size
}

func (t *timeLog) Files() ([]timesearch.Stamped, error) {
	// A remote log needs no file stamps to reveal changes: its records never change, and its reads fail if it was
	// created again.
	if t.files == nil {
		return nil, nil
	}
	slots := t.files.layout.Load().slots
	files := make([]timesearch.Stamped, len(slots))
	for i, s := range slots {
		info, err := t.files.statForRead(s)
		if ignoreMissing(err) != nil {
			return nil, err
		}
		files[i] = timesearch.Stamped{Base: s.Base, Stamp: info.Stamp()}
	}
	return files, nil
}

// statForRead describes the records file that the next read of s uses. It reopens a segment that was replaced.
func (l *fileSource) statForRead(s *slot) (vfs.Info, error) {
	if l.isPlain { // Reads keep using the open file even if another program has renamed it, so its path may name another.
		seg, err := l.acquire(s)
		if err != nil {
			return vfs.Info{}, err
		}
		defer seg.release()
		return seg.Rec.Stat()
	}
	info, _, err := l.store.StatStored(s.Pair)
	if open := s.seg.Load(); err == nil && open != nil && !open.RecInfo.Same(info) {
		seg, err := l.acquireFresh(s)
		if err != nil {
			return open.RecInfo, nil // The read uses the old file, or reports the error.
		}
		seg.release()
	}
	return info, err
}

func (t *timeLog) LineEnd(from, to uint64) (uint64, error) {
	at, err := t.files.search(t.file).LineEnd(t.ctx, int64(from), int64(to))
	return uint64(at), err
}

func (t *timeLog) Back(position, n uint64) (uint64, error) {
	at, err := t.files.search(t.file).LineStart(int64(position), 0, n)
	return uint64(at), err
}

func (t *timeLog) Close() { t.file.release() }

// timeCursor adapts a pooled Reader to [timesearch.Cursor].
type timeCursor Reader

func (c *timeCursor) Next() (offset uint64, positions []int64, data []byte, err error) {
	r := (*Reader)(c)
	if err := r.fill(); err != nil {
		return 0, nil, nil, err
	}
	lines := r.takeBlock()
	return lines.First, r.block.positions[:r.block.n+1], lines.Data, nil
}

func (c *timeCursor) Damaged() (uint64, bool) { return c.bad.records, c.bad.set }
func (c *timeCursor) Skip() error             { return (*Reader)(c).Skip() }
func (c *timeCursor) Close()                  { (*Reader)(c).recycle() }
