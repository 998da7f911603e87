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
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// input is one log of a running query and the part of it to read.
type input struct {
	resolver
	run     *run
	source  *Source
	member  int // the index of source in a union
	path    string
	id      topic.ID
	name    string      // see Origin.Name
	origins lineOrigins // of the records that sequentialRecords is yielding
	begins  time.Time   // of the first record of source; zero if that is unknown

	// The part to read is ascending spans of offsets or, in a large unindexed file,
	// ascending ranges of bytes. At most one of the two is set.
	spans      []reader.Span
	byteRanges []reader.Stretch

	index        *skipindex.Index // the search index, if the query uses one
	noIndex      string           // the reason why index is nil, for Query.Explain
	skipped      []reader.Span    // ascending; the search index proves that these need not be read
	timedByIndex bool             // the search index has applied Query.Times

	live       records  // the new records of a single log that is followed
	window     *window  // set if the input is sequential
	decoder    *decoder // set once a stream is being read
	readBytes  int      // the size of the decoder's reads in a wide merge, or else 0
	disordered bool     // the log was found not to be in time order
	noTime     error    // the query selects by time, but no record has a timestamp

	fileStart *rotation.Position // the start of a file that a feed continues

	lost     atomic.Pointer[reader.Damage] // records of the range that are lost at the end of the log
	endCheck string                        // see confirmEnds
	stopped  bool                          // a forward read has not reached the end of the range
}

// logKey identifies one log of a source.
type logKey struct{ member, partition int }

// openInputs gives the query its own view of each log.
func (r *run) openInputs() error {
	// A spooled stream has its origins by position.
	r.Positions = r.Positions || slices.ContainsFunc(r.source.sources(), func(s *Source) bool { return !s.origins.empty() })
	r.names = r.source.names()
	logs, err := r.source.Inputs()
	for _, l := range logs {
		in := &input{run: r, source: r.source.sources()[l.Source], member: l.Source, path: l.Path, id: l.ID, name: r.names[l.Source]}
		r.inputs = append(r.inputs, in)
		if in.source.streamed {
			in.ctx = r.ctx
			in.window = newWindow(in)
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
	if err == nil && r.frontEnd.feed != nil {
		return identifyFiles(r.inputs)
	}
	return err
}

// openViews applies the context and policy of the query to a log.
func (in *input) openViews(log *reader.Log) {
	r := in.run
	opts := reader.ViewOptions{RejectNUL: true, OnMismatch: r.mismatchPolicy(), Notify: r.notices.forReader(in.path, in.id)}
	if r.OnBad == Skip {
		opts.Skip = in.skipDamage
	} else if r.bad.skipsLarge {
		opts.SkipLarge = in.skipDamage
	}
	opts.Unordered = func(reason error) error { // before a search by time falls back to a scan
		in.warn(notice.TimeScanned, reason)
		in.disordered = true
		if in.run.canTestEachRecord() {
			return errSequential
		}
		return nil
	}
	opts.LostEnd = func(d reader.Damage) error { in.lost.Store(&d); return nil }
	view := log.View(r.ctx, opts)
	if r.rereads() || r.ends != nil || r.paging.interactive { // each reads the log more than once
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

// setLog makes log the one in which the bounds of the query are resolved.
func (in *input) setLog(log *reader.Log) {
	r := in.run
	in.resolver = resolver{ctx: r.ctx, times: r.Times, noSearchIndex: r.NoSearchIndex}
	in.log = private.Of(log).WithTimeNotes(&in.notes)
	in.notes.Workers = r.Workers
}

func (in *input) pipe() bool       { return in.source.pipe() }
func (in *input) sequential() bool { return in.window != nil }

// errSequential ends a search by time, so that the query tests each record instead.
var errSequential = errors.New("the log is not in time order")

// canTestEachRecord reports whether Times can be applied while a log is read. That
// saves a second pass, and the memory for the spans.
func (r *run) canTestEachRecord() bool {
	return r.timed() && r.wholeRange() && !r.merged && !r.Reverse && !r.Follow && !r.Positions && !r.samples()
}

// skipDamage reports the part of a damaged run that is not before the range.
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

// reportLost applies the policy to the records that are lost at the end of each log, unless
// the query stopped before them. It runs last, so that all readable results are delivered.
func reportLost(inputs []*input) error {
	for _, in := range inputs {
		d := in.lost.Load()
		if from, to := in.bounds(); d == nil || in.stopped && from.Kind != BeforeEnd && to.Kind != BeforeEnd {
			continue
		}
		if d.Records == 0 && !in.run.paging.interactive {
			return d.Err // their number is unknown
		}
		if err := in.run.bad.skipDamage(in.path, in.id, *d); err != nil {
			return err
		}
	}
	return nil
}

func (in *input) indexed() bool { return !in.source.plain || in.log.Info().HasIndex }

// checkRetained fails if a trim has removed the start of s, which is readSpans()[i]. The reader would
// clamp the span and leave a hole in the results. Before the first span, only a cursor makes that a hole.
func (in *input) checkRetained(i int, s reader.Span) error {
	if in.source.plain || i == 0 && in.run.Cursor == nil {
		return nil
	}
	start, next, err := in.log.Bounds(in.ctx)
	if err == nil && start > s.From {
		return &partition.RangeError{Offset: s.From, Start: start, Next: next}
	}
	return err
}

// maxSeeks is the most parts of one log that are read separately.
var maxSeeks = 500

// scattered reports whether it costs less to read the records between the spans than
// to seek to each span.
func (in *input) scattered() bool { return len(in.spans) > maxSeeks }

// readSpans returns the spans to read. A merge also reads the records between the
// spans, so that a time range keeps the order that its records have in the whole topic.
func (in *input) readSpans() []reader.Span {
	spans := in.spans
	if n := len(spans); n > 1 && in.run.merged || in.scattered() {
		spans = []reader.Span{{From: spans[0].From, To: spans[n-1].To}}
	}
	return without(spans, in.skipped)
}

// betweenSpans reports whether readSpans added an offset.
func (in *input) betweenSpans(offset uint64) bool {
	i := sort.Search(len(in.spans)-1, func(i int) bool { return in.spans[i].To > offset })
	return i > 0 && offset < in.spans[i].From
}

// clip removes everything outside a span from in.spans.
func (in *input) clip(to reader.Span) {
	for i, s := range in.spans {
		in.spans[i] = reader.Span{From: max(s.From, to.From), To: min(s.To, to.To)}
	}
	in.spans = slices.DeleteFunc(in.spans, func(s reader.Span) bool { return s.From >= s.To })
}

// clipBytes removes everything outside a range from in.byteRanges.
func (in *input) clipBytes(to reader.Stretch) {
	for i, s := range in.byteRanges {
		in.byteRanges[i] = reader.Stretch{From: max(s.From, to.From), To: min(s.To, to.To)}
	}
	in.byteRanges = slices.DeleteFunc(in.byteRanges, func(s reader.Stretch) bool { return s.From >= s.To })
}

// keepLast reduces the part to read to its last n records.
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
