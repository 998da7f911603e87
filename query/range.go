package query

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// ErrNoPartition is returned for a query on a topic whose range has an offset but
// names no partition.
var ErrNoPartition = errors.New("an offset in a topic requires a partition")

// Range is the half-open interval [From, To) of a log. A query clamps it to the
// retained records. The zero value is the whole log.
//
// In a query, an [AtTime] bound selects each record by its own time, as Query.Times does. For
// [Range.Resolve], [Source.Spans] and [Source.Get], it is a position.
type Range struct {
	From, To Bound

	// Partition, if not nil, restricts the range to one partition of a topic, even one that [topic.Hide] has hidden
	// from consumers, which a query otherwise leaves out. The Offset of the ID is ignored.
	Partition *topic.ID

	// Single reports that the text given to ParseRange was one bound, without a colon. Queries ignore
	// it and read from that bound to the end.
	Single bool
}

// Bound is one end of a [Range]. The zero value leaves that end open.
type Bound struct {
	Kind BoundKind
	N    uint64    // for AtOffset and BeforeEnd
	Time time.Time // for AtTime
}

// BoundKind is the way a [Bound] identifies an offset.
type BoundKind uint8

// The kinds of bound.
const (
	AtStart   BoundKind = iota + 1 // the first retained record
	AtEnd                          // the offset after the last record
	AtOffset                       // offset N
	BeforeEnd                      // N records before the end, but not before the start
	AtTime                         // Time, or as a position, the first record at or after it
)

// normalize gives both bounds an explicit kind.
func (r *Range) normalize() error {
	for i, b := range [...]*Bound{&r.From, &r.To} {
		switch {
		case *b == Bound{}:
			b.Kind = [...]BoundKind{AtStart, AtEnd}[i]
		case b.Kind < AtStart || b.Kind > AtTime:
			return errors.New("query: a Bound with N or Time requires a Kind, such as AtOffset")
		case b.Kind == AtOffset && b.N == reader.Earliest:
			*b = Bound{Kind: AtStart}
		}
	}
	return nil
}

// selectByTime moves the times of q.Range to q.Times. A position cannot stand for a time, because records may be out of
// order.
func (q *Query) selectByTime() {
	if from := q.Range.From; from.Kind == AtTime {
		q.Range.From = Bound{Kind: AtStart}
		if q.Times.Since.IsZero() || from.Time.After(q.Times.Since) {
			q.Times.Since = from.Time
		}
	}
	if to := q.Range.To; to.Kind == AtTime {
		q.Range.To = Bound{Kind: AtEnd}
		if q.Times.Until.IsZero() || to.Time.Before(q.Times.Until) {
			q.Times.Until = to.Time
		}
	}
}

// HasOffset reports whether a bound is AtOffset or BeforeEnd. In a topic, such a range
// requires a partition.
func (r Range) HasOffset() bool {
	return r.From.Kind == AtOffset || r.From.Kind == BeforeEnd || r.To.Kind == AtOffset || r.To.Kind == BeforeEnd
}

// Resolve returns the offsets that r covers in log, clamped to the retained records. It ignores r.Partition. For an
// [AtTime] bound, times supplies the settings of the search, such as Field, Slack and Scan. Unlike [Source.Spans],
// Resolve uses no search index, and sends its warnings to the log's own logger.
func (r Range) Resolve(ctx context.Context, log *reader.Log, times reader.TimeRange) (reader.Span, error) {
	if err := r.normalize(); err != nil {
		return reader.Span{}, err
	}
	return (&resolver{ctx: ctx, log: log, times: times, noSearchIndex: true}).span(r)
}

// span returns the offsets that a normalized range covers, clamped to the retained records.
func (r *resolver) span(of Range) (reader.Span, error) {
	from, err := r.offset(of.From)
	if err != nil {
		return reader.Span{}, err
	}
	to, err := r.offset(of.To)
	if err != nil {
		return reader.Span{}, err
	}
	if err := r.loadBounds(); err != nil {
		return reader.Span{}, err
	}
	from = min(max(from, r.start), r.next)
	return reader.Span{From: from, To: max(from, min(to, r.next))}, nil
}

// ParseRange parses the range syntax of the command line:
//
//	start, end       the first retained record; the end of the log
//	N                from offset N
//	-N               the last N records
//	A:B  A:  :B      from A up to, but excluding, B; each is one of the above
//	@TIME            from TIME on
//	@T1:T2           from T1 up to, but excluding, T2; also @T1:@T2 and @T1:end
//	orders-0@RANGE   any of the above in partition 0 of the topic orders
//
// TIME is a timestamp, a date, or a relative time such as -3h or yesterday. Relative
// times count from now. A time without a zone is in now's location.
// A range that ends before it starts, such as 6:3, is an error. So are the same date at both
// ends, and an end without a date after a start on another date than today.
// text can have at most 1,024 bytes.
func ParseRange(text string, now time.Time) (Range, error) {
	const maxBytes = 1024 // Each colon is tried as the separator of two times.
	if len(text) > maxBytes {
		return Range{}, fmt.Errorf("the range is longer than %d bytes; use a form such as 10:20 or @T1:T2", maxBytes)
	}
	r := Range{From: Bound{Kind: AtStart}, To: Bound{Kind: AtEnd}}
	rest := text
	if key, after, _ := strings.Cut(text, "@"); key != "" && after != "" {
		if id, err := topic.ParseKey(key); err == nil {
			// Both ends of a range may be record IDs.
			r.Partition, rest = &id, strings.Replace(after, ":"+key+"@", ":", 1)
		}
	}
	var err error
	if times, ok := strings.CutPrefix(rest, "@"); ok {
		err = r.parseTimes(times, now)
	} else {
		left, right, colon := strings.Cut(rest, ":")
		r.Single = !colon
		if left != "" || r.Single {
			r.From, err = parseBound(left)
		}
		if err == nil && right != "" {
			r.To, err = parseBound(right)
		}
		if err == nil && r.reversed() {
			err = fmt.Errorf("the end (%s) is before the start (%s); B in A:B is an offset, not a count", right, left)
		}
	}
	if err != nil {
		return Range{}, fmt.Errorf("offset %q: %w", text, err)
	}
	return r, nil
}

// reversed reports whether the offsets of r end before they start, whatever the log is.
func (r *Range) reversed() bool {
	if r.From.Kind != r.To.Kind {
		return false
	}
	return r.From.Kind == AtOffset && r.To.N < r.From.N || r.From.Kind == BeforeEnd && r.To.N > r.From.N
}

// boundSynonyms are the words of other tools for the ends of a log.
var boundSynonyms = map[string]string{
	"beginning": "start", "earliest": "start", "oldest": "start", "first": "start",
	"latest": "end", "newest": "end", "last": "end",
}

func parseBound(text string) (Bound, error) {
	const expected = "expected one of start end N -N A:B A: :B @TIME @T1:T2"
	switch text {
	case "start":
		return Bound{Kind: AtStart}, nil
	case "end":
		return Bound{Kind: AtEnd}, nil
	}
	if word := boundSynonyms[text]; word != "" {
		return Bound{}, fmt.Errorf("%s; did you mean %s?", expected, word)
	}
	digits, negative := strings.CutPrefix(text, "-")
	n, err := strconv.ParseUint(digits, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return Bound{}, fmt.Errorf("%s does not fit in 64 bits", digits)
	case err != nil:
		return Bound{}, errors.New(expected)
	case negative:
		return Bound{Kind: BeforeEnd, N: n}, nil
	case n == reader.Earliest:
		// reader.Earliest is a huge number that stands for the start. The next number is just an offset beyond any log, as
		// the user meant.
		n++
	}
	return Bound{Kind: AtOffset, N: n}, nil
}

// parseTimes parses the text after an @.
func (r *Range) parseTimes(text string, now time.Time) error {
	t, err := jsonl.ParseMoment(text, now)
	if err == nil {
		r.From, r.Single = Bound{Kind: AtTime, Time: t}, true
		return nil
	}
	from, to, splitErr := jsonl.SplitMoments(text, now)
	if errors.Is(splitErr, jsonl.ErrNoRange) {
		return err
	} else if splitErr != nil {
		return splitErr
	}
	if t, err := jsonl.ParseMoment(from, now); err == nil { // Otherwise that end is open.
		r.From = Bound{Kind: AtTime, Time: t}
	}
	if t, err := jsonl.ParseMoment(to, now); err == nil {
		r.To = Bound{Kind: AtTime, Time: t}
	}
	if err := jsonl.CheckEnds(from, to, now); err != nil {
		return err
	}
	if r.From.Kind == AtTime && r.To.Kind == AtTime && r.To.Time.Before(r.From.Time) {
		start, end := r.From.Time.In(now.Location()), r.To.Time.In(now.Location())
		return &jsonl.EndsError{Reason: fmt.Sprintf("the end (%s) is before the start (%s)", end.Format(time.RFC3339), start.Format(time.RFC3339))}
	}
	return nil
}

// resolver converts bounds to offsets in one log. It looks up the end of the log
// only on demand, because that means counting the lines of an unindexed file, and
// only once, so that all bounds refer to the same end.
type resolver struct {
	ctx         context.Context
	log         *reader.Log
	times       reader.TimeRange
	known       bool   // start and next have been loaded
	start, next uint64 // the first retained offset, and the offset after the last record

	noSearchIndex bool
	// zonesVary means that notes.Zones, the earliest and latest time of each block of the search index, may have been
	// merged to suit one time range. Each search by time must then load them again.
	zonesVary bool
	notes     timesearch.Notes // the settings for searches by time in log, and the doubtful times that they met
}

// loadBounds sets r.start and r.next, unless they are already known.
func (r *resolver) loadBounds() (err error) {
	if !r.known {
		r.start, r.next, err = r.log.Bounds(r.ctx)
		r.known = err == nil
	}
	return err
}

// offset returns the offset that b stands for. It does not clamp an AtOffset bound to the log.
func (r *resolver) offset(b Bound) (uint64, error) {
	switch b.Kind {
	case AtOffset:
		return b.N, nil
	case BeforeEnd:
		err := r.loadBounds()
		if err == nil {
			err = r.log.CheckEnd()
		}
		return r.next - min(b.N, r.next-r.start), err
	case AtTime:
		times := r.times
		times.Since, times.Until = b.Time, time.Time{}
		if err := r.loadZones(times); err != nil {
			return 0, err
		}
		loaded := func(context.Context, *reader.Log, reader.TimeRange, reader.Span) ([]timesearch.Zone, error) {
			return r.notes.Zones, nil
		}
		return private.Of(r.log).WithZones(loaded).OffsetSince(r.ctx, times)
	case AtEnd:
		err := r.loadBounds()
		return r.next, err
	}
	if private.Of(r.log).Local().Plain {
		return 0, nil
	}
	err := r.loadBounds()
	if _, missing := errors.AsType[*partition.SegmentAwayError](err); missing {
		return r.log.Info().Start, nil // Start anyway. The read reports the missing segment when it reaches it.
	}
	return r.start, err
}

var errNoSpans = errors.New("query: spans require a log or a topic, not a stream or a union")

// Spans returns the offsets that q.Range now covers in each partition that q would read.
// A log outside a topic is partition 0. Of the other fields of q, it uses only Notify, Workers,
// NoSearchIndex and the search settings of Times. It fails for a stream or a [Union].
//
// If the range has a time, a partition without timestamps gets the empty span at its end,
// with a [Warning] event. If no partition has timestamps, Spans returns these spans and an
// error that matches [reader.ErrNoTime].
//
// Warning events also report doubtful times, as for Query.Times.
//
// To read in pages, pass the result as Query.Spans, and advance it past each result. Give the times of such a query in
// Query.Times, because a time in the range is a position here.
func (s *Source) Spans(ctx context.Context, q *Query) (map[int]reader.Span, error) {
	if s.streamed || s.members != nil {
		return nil, errNoSpans
	}
	r := newRun(q)
	s, err := s.narrow(r.Range)
	if err != nil {
		return nil, err
	}
	if err := r.Range.normalize(); err != nil {
		return nil, err
	}
	inputs, err := s.Inputs()
	if err != nil {
		return nil, err
	}
	spans, timed := make(map[int]reader.Span, len(inputs)), false
	var noTime error
	r.bind(ctx, s)
	for _, in := range inputs {
		bounds := &input{resolver: new(resolver), run: r, source: s, path: in.Path, id: in.ID}
		bounds.ctx = ctx
		if r.paging.interactive { // In a viewer, damage must not stop a search by time.
			bounds.openViews(in.Log)
		} else {
			bounds.setLog(private.Of(in.Log).WithNotices(reader.MismatchDefault, r.notices.forReader(in.Log, in.Path, in.ID)))
		}
		r.inputs = append(r.inputs, bounds)
		span, err := bounds.span(r.Range)
		if errors.Is(err, reader.ErrNoTime) {
			noTime, bounds.noTime = err, err
			bounds.warn(notice.TimeUncertain, fmt.Errorf("%w; skipping its records", err))
			span, err = bounds.span(Range{From: Bound{Kind: AtEnd}, To: Bound{Kind: AtEnd}})
		} else {
			timed = timed || span.To > 0
		}
		// An interactive viewer reads no further than the last readable record, so check here for lost records after it.
		if err == nil && r.paging.interactive {
			err = bounds.log.CheckEnd()
		}
		spans[in.ID.Partition] = span
		if err != nil {
			return nil, err
		}
	}
	if err := reportLost(r.inputs); err != nil {
		return nil, err
	}
	if r.Range.From.Kind == AtTime {
		r.watchEnvelopes()
	}
	r.notices.reportTimes(&r.Query, r.inputs)
	if timed {
		return spans, nil
	}
	return spans, noTime
}

// bounds returns the ends of the range in this input. The limits of the page that is being read, or else Query.Spans,
// override Query.Range.
func (in *input) bounds() (from, to Bound) {
	r := in.run
	span, ok := in.pageSpan()
	switch {
	case !ok:
		return r.Range.From, r.Range.To
	case r.Follow:
		return Bound{Kind: AtOffset, N: span.From}, Bound{Kind: AtEnd}
	}
	return Bound{Kind: AtOffset, N: span.From}, Bound{Kind: AtOffset, N: span.To}
}
