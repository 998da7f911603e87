package query

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// input is one log of a running query, with the part of it to read.
type input struct {
	*resolver // The inputs that have no log yet share one, and never change it.

	run    *run
	source *Source // the log, topic or stream that this input belongs to; never a union
	member int     // the index of source in a union
	path   string
	id     topic.ID
	// name is the default Origin.Name of the records. A name that a tool such as Docker added to a record's line replaces
	// it.
	name    string
	origins lineOrigins // the origins of the remaining lines, while a stream is read record by record
	begins  time.Time   // the timestamp of the first record of source; zero if it is unknown

	// The part to read is ascending spans of offsets or, in a large unindexed file,
	// ascending ranges of bytes. At most one of the two is set.
	spans      []reader.Span
	byteRanges []reader.Stretch
	postponed  bool // neither is set yet, because the query may not need this input; see [input.resolvePostponed]

	timeSpans []reader.Span // the stored records that Query.Times selects; set only if the query follows the log

	unpin    func() // releases the log of a small file; nil unless the input has opened one
	examined bool   // the records of a small file have been examined for envelopes

	index        *skipindex.Index // the search index, if the query uses one
	noIndex      string           // the reason why index is nil, for Query.Explain
	skipped      []reader.Span    // ascending spans that the search index proves need not be read
	timedByIndex bool             // the search index has applied Query.Times

	live records // the new records of a single log that is followed
	// If block is not nil, live yields only the first record of each block, and sets *block to all its lines.
	block *reader.Lines
	found []reader.Record // the last matches before the start of live, which the follower has yet to deliver
	// window tests whether each record is in the query's range of offsets and times. It is nil if a search finds that
	// range before the read.
	window    *window
	decoder   *decoder // set once a stream is being read
	readBytes int      // the size of the decoder's reads in a merge of many inputs; 0 means the default
	hidMatch  bool     // a warning has said that the conversion of a line hid a match of Query.Grep
	noTime    error    // set if the query selects by time, but no record has a timestamp

	// fileStart identifies a followed plain file, even after another program renames it. It is nil unless
	// run.frontEnd.feed is set.
	fileStart *rotation.Position
	// archiveBytes is the size of a followed compressed file when the query began. It is 0 unless run.frontEnd.feed is set.
	archiveBytes int64

	lost atomic.Pointer[reader.Damage] // records of the range that are lost at the end of the log
	// endCheck is a hash of the last record of a plain file, or empty. A query that reads the file twice uses it to detect
	// a change in between.
	endCheck string
	// stopped means that a forward read has begun, but has not reached the end of the range.
	stopped bool
}

// logKey identifies one log of a query. member is the index of its Source among those that the query combines in a union,
// and partition is its partition number.
type logKey struct{ member, partition int }

// openInputs gives the query its own view of each log.
func (r *run) openInputs() error {
	// If a source is a temporary copy of a stream, each record's Origin is looked up by its byte position, so the query
	// needs Query.Positions.
	r.Positions = r.Positions || slices.ContainsFunc(r.source.sources(), func(s *Source) bool { return !s.origins.empty() })
	r.names = r.source.names()
	logs, err := r.source.inputs()
	r.inputs = slices.Grow(r.inputs, len(logs))
	var unopened *resolver
	for _, l := range logs {
		in := &input{run: r, source: r.source.sources()[l.Source], member: l.Source, path: l.Path, id: l.ID, name: r.names[l.Source]}
		r.inputs = append(r.inputs, in)
		if in.source.streamed {
			in.resolver = &resolver{ctx: r.ctx}
			in.window = newWindow(in)
			continue
		}
		if in.source.small != nil {
			if unopened == nil {
				unopened = &resolver{ctx: r.ctx}
			}
			in.resolver, in.spans = unopened, []reader.Span{{To: unlimited}}
			continue
		}
		if loc := private.Of(l.Log).Location(); r.Positions && !loc.Can(store.Positions) {
			return fmt.Errorf("%s: %w", loc, store.ErrNoPositions)
		}
		in.reportFraming(in.source.format)
		in.openViews(l.Log)
		if err := private.Of(in.log).RecheckMeta(); err != nil {
			return err
		}
	}
	if err == nil {
		err = r.openSmallFiles()
	}
	if err == nil && r.frontEnd.feed != nil {
		return identifyFiles(r.inputs)
	}
	return err
}

// openViews sets in.log to a view of log that has the query's context, and its policy for damage.
func (in *input) openViews(log *reader.Log) {
	r := in.run
	opts := reader.ViewOptions{RejectNUL: true, OnMismatch: r.mismatchPolicy(), Notify: r.notices.forReader(log, in.path, in.id)}
	if r.OnBad == Skip {
		opts.Skip = in.skipDamage
	} else if r.bad.skipsLarge {
		opts.SkipLarge = in.skipDamage
	}
	opts.LostEnd = func(d reader.Damage) error { in.lost.Store(&d); return nil }
	view := log.View(r.ctx, opts)
	private.Of(view).OmitFiles(r.frontEnd.omitFile)
	if r.rereads() || r.ends != nil || r.paging.interactive { // These queries read the log more than once.
		private.Of(view).KeepScansUnmapped()
	}
	if r.paging.interactive {
		view = private.Of(view).WithMissingEnd(func(err error) { in.warn(notice.SegmentMissing, err) })
	}
	in.setLog(view)
	if r.canTestEachRecord() && r.Take.kind != takeLast {
		in.notes.Scattered = errSequential
	}
}

// setLog makes the input read log, and discards any bounds that were found before.
func (in *input) setLog(log *reader.Log) {
	r := in.run
	in.resolver = &resolver{ctx: r.ctx, times: r.Times, noSearchIndex: r.NoSearchIndex}
	in.log = private.Of(log).WithTimeNotes(&in.notes)
	in.notes.Workers = r.Workers
	in.notes.Harmless = func(kind timesearch.Kind, line []byte) bool { return r.harmlessTime(kind, line, nil) }
	in.notes.Progress = in.searchProgress()
}

func (in *input) pipe() bool       { return in.source.pipe() }
func (in *input) sequential() bool { return in.window != nil }

// errSequential ends a search by time, so that the query tests each record instead.
var errSequential = errors.New("the log is not in time order")

// canTestEachRecord reports whether the query can apply Query.Times to each record as it reads, instead of first
// searching for the spans of offsets in that time range. In a log that is not in time order, that saves a pass and the
// memory for the spans.
func (r *run) canTestEachRecord() bool {
	return r.timed() && r.wholeRange() && !r.merged && !r.Reverse && !r.Follow && !r.Positions && !r.samples()
}

// skipDamage applies Query.OnBad to consecutive damaged records, except those before the range. It
// returns nil if reading continues after them.
func (in *input) skipDamage(d reader.Damage) error {
	if len(in.spans) > 0 && d.Records > 0 && d.Offset < in.spans[0].From {
		before := in.spans[0].From - d.Offset
		if before >= d.Records {
			return nil
		}
		d.Offset, d.Records, d.End = d.Offset+before, d.Records-before, 0
	}
	if err := in.run.bad.skipDamage(in.path, in.id, d); err != nil {
		return err
	}
	return in.reportGap(d)
}

// reportLost applies Query.OnBad to the records that are lost at the end of each log, unless the query
// stopped before them. It runs last, so that all readable results are delivered.
func reportLost(inputs []*input) error {
	for _, in := range inputs {
		d := in.lost.Load()
		if from, to := in.bounds(); d == nil || in.stopped && from.Kind != BeforeEnd && to.Kind != BeforeEnd {
			continue
		}
		if d.Records == 0 && !in.run.paging.interactive {
			return d.Err // The number of lost records is unknown, so they cannot be reported as skipped.
		}
		if err := in.run.bad.skipDamage(in.path, in.id, *d); err != nil {
			return err
		}
	}
	return nil
}

// indexed reports whether the log has an index, so that reading by offset is cheap.
func (in *input) indexed() bool { return !in.source.plain || !in.unopened() && in.log.Info().HasIndex }

// checkRetained fails if a trim has removed the start of s, the i-th span that the query reads. The reader would
// otherwise skip to the first retained record and leave a hole in the results. The first span is exempt, because a
// query may start at the first retained record, unless it continues from a cursor or follows the log.
func (in *input) checkRetained(i int, s reader.Span) error {
	if in.source.plain || i == 0 && in.run.Cursor == nil && !in.run.following {
		return nil
	}
	start, next, err := in.log.Bounds(in.ctx)
	if err == nil && start > s.From {
		return &partition.RangeError{Offset: s.From, Start: start, Next: next}
	}
	return err
}

// overtaken returns a notice if a trim has removed records in the span unread since the query found the bounds of the log.
func (in *input) overtaken(unread reader.Span) (*reader.Notice, error) {
	unread.From = max(unread.From, in.start)
	if in.source.plain || !in.known || unread.From >= unread.To {
		return nil, nil
	}
	start, next, err := in.log.Bounds(in.ctx)
	if err != nil || start <= unread.From {
		return nil, err
	}
	return in.trimmedNotice(&partition.RangeError{Offset: unread.From, Start: start, Next: next}, unread.To), nil
}

// warnIfOvertaken warns if a trim has removed records of the range while the query was reading other logs, or was in an
// earlier pass. A forward read would start after those records without an error, unless it continues from a cursor
// or follows the log.
func (in *input) warnIfOvertaken() {
	if n := len(in.spans); n > 0 && in.run.Cursor == nil && !in.run.following {
		// If the bounds cannot be loaded, the read reports the cause.
		if lost, _ := in.overtaken(reader.Span{From: in.spans[0].From, To: in.spans[n-1].To}); lost != nil {
			in.notify(lost)
		}
	}
}

// trimmedNotice describes the records that gone reports, as far as they lie before offset end.
func (in *input) trimmedNotice(gone *partition.RangeError, end uint64) *reader.Notice {
	lost := notice.Newf(notice.RecordsTrimmed, in.path, "%w", gone)
	lost.From, lost.To = gone.Offset, min(gone.Start, end)
	return lost
}

// trimmed returns the RangeError in err if it says that the requested records were trimmed, and otherwise nil.
func trimmed(err error) *partition.RangeError {
	if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Gone() > 0 {
		return e
	}
	return nil
}

// maxSeeks is the most separate parts of one log that a query seeks to. With more, it reads through
// the gaps between them.
var maxSeeks = 500

// scattered reports whether in.spans, the ranges of offsets to read, are so many that reading through the gaps between
// them costs less than seeking to each.
func (in *input) scattered() bool { return len(in.spans) > maxSeeks }

// readSpans returns the spans of offsets to read, without those that the search index rules out. It includes the gaps
// between in.spans if there are too many to seek over, or if the query merges this log with others by time. The timestamps
// in the gaps affect such a merge, whose order must not depend on the query's time range.
func (in *input) readSpans() []reader.Span {
	spans := in.spans
	if n := len(spans); n > 1 && in.run.merged || in.scattered() {
		spans = []reader.Span{{From: spans[0].From, To: spans[n-1].To}}
	}
	return without(spans, in.skipped)
}

// betweenSpans reports whether offset lies in a gap between two of in.spans. Such a record may be
// read, but is not in the range.
func (in *input) betweenSpans(offset uint64) bool {
	i := sort.Search(len(in.spans)-1, func(i int) bool { return in.spans[i].To > offset })
	return i > 0 && offset < in.spans[i].From
}

// clip narrows in.spans to the offsets that lie within the given span.
func (in *input) clip(to reader.Span) {
	for i, s := range in.spans {
		in.spans[i] = reader.Span{From: max(s.From, to.From), To: min(s.To, to.To)}
	}
	in.spans = slices.DeleteFunc(in.spans, func(s reader.Span) bool { return s.From >= s.To })
}

// clipBytes narrows in.byteRanges to the bytes that lie within the given range.
func (in *input) clipBytes(to reader.Stretch) {
	for i, s := range in.byteRanges {
		in.byteRanges[i] = reader.Stretch{From: max(s.From, to.From), To: min(s.To, to.To)}
	}
	in.byteRanges = slices.DeleteFunc(in.byteRanges, func(s reader.Stretch) bool { return s.From >= s.To })
}

// keepLast reduces the part of the log that will be read to its last n records.
func (in *input) keepLast(n uint64) (err error) {
	if in.byteRanges != nil {
		in.byteRanges, err = in.log.LastAt(in.byteRanges, n)
	}
	for _, s := range slices.Backward(in.spans) {
		if s.To-s.From >= n {
			in.clip(reader.Span{From: s.To - n, To: unlimited})
			break
		}
		n -= s.To - s.From
	}
	return err
}

// size returns the number of records in the spans.
func (in *input) size() (n uint64) {
	for _, s := range in.spans {
		n += s.To - s.From
	}
	return n
}

// totalSize returns the number of records in the spans of all inputs.
func totalSize(inputs []*input) (n uint64) {
	for _, in := range inputs {
		n += in.size()
	}
	return n
}
