package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// A stream calls emit for each of its rows, in order, and returns the first error.
// A row is valid only during the call.
type stream func(emit func(*row) error) error

// row is the unit that flows through a query: one record, or a bulk row.
type row struct {
	Record
	kind rowKind
	err  error     // the reason to pass the record to skipInvalid
	key  time.Time // the merge key, if a block scan computed it

	valid bool // a block scan found that Data is valid JSON

	sortKey []byte // the key for Query.Sort, if a block scan computed it

	// A bulk row stands for count matches. Data holds their final text, or partial
	// holds their summary. count is 0 for a single record.
	count   uint64
	partial partial

	jq jqOutcome
}

type rowKind uint8

const (
	match     rowKind = iota
	candidate         // does not match, but may be context
	excluded          // is no result; carries an error or advances a merge
	omitted           // stands for candidates too far from any match to be context
)

// errDone stops the upstream part of a query that has enough rows.
var errDone = errors.New("query is done")

// unlimited is the limit of a query without First, and the end of an open range.
const unlimited = math.MaxUint64

// run is one execution of a query.
type run struct {
	Query
	plan
	ctx    context.Context
	cancel context.CancelCauseFunc
	source *Source
	inputs []*input
	names  []string           // of the members of source; see Origin.Name
	words  func() *words.Need // neededWords, computed once

	mergeDoubts []timesearch.Doubt     // of the first records of each member, if they are merged by time
	sorter      *sorter                // nil without Sort
	tracker     *tracker               // nil without Cursor
	relation    *relation              // nil without Related
	latest      *latest                // nil without Latest
	passed      bool                   // an earlier pass has ended
	ends        map[logKey]reader.Span // the bounds of each log, if several passes must agree on them
	envelopes   []*envelopeWatch       // for each member of the source; nil where none is needed

	sequential bool           // some input is sequential; set by resolve
	background sync.WaitGroup // goroutines that exit when ctx ends

	// If the consumer accepts bulk rows, the next four fields determine their content.
	acceptsBulk bool
	countOnly   bool
	format      func() Formatter
	newPartial  func() partial
	keyReader   *valueReader // the rows hold a keyEntry of this field for each record

	blank  blankRule
	prints bool // the run serves Source.Print

	unheard        bool // the caller has no Query.Notify
	notices        notice.Collector
	hiddenReported atomic.Bool // see reportHiddenMatch

	quiet   atomic.Bool  // skipped records are reported by another pass over them
	busy    atomic.Int32 // readers that are waiting for a backend, or to move to the next file; see [idle.Busy]
	doubted sync.Map     // the members whose records without a time were reported
	mu      sync.Mutex   // serializes Notify; guards stats.Skipped and stats.Failed
	stats   Stats
}

func newRun(q *Query) *run {
	r := &run{Query: *cmp.Or(q, &Query{})}
	r.unheard = r.Notify == nil
	r.latest = newLatest(&r.Query)
	r.words = sync.OnceValue(r.neededWords)
	if r.Workers <= 0 {
		r.Workers = runtime.GOMAXPROCS(0)
	}
	return r
}

// execute plans the query, runs the plan and passes the results to deliver.
func (r *run) execute(ctx context.Context, s *Source, deliver func(*row) error) (stats Stats, err error) {
	defer func() {
		if r.Cursor != nil { // a query that fails early must not make the next one start again
			stats.Cursor = cmp.Or(stats.Cursor, *r.Cursor)
		}
		if vfs.Exhausted(err) {
			err = fmt.Errorf("%w; name fewer logs, or %s", err, vfs.RaiseLimit())
		}
	}()
	if err := cmp.Or(r.Range.normalize(), r.validate(), context.Cause(ctx)); err != nil {
		return Stats{}, err
	}
	if r.Spans != nil && (s.streamed || s.members != nil) {
		return Stats{}, errNoSpans
	}
	if r.feed != nil {
		s = s.extensible()
	}
	r.source, err = s.narrow(r.Range)
	if err != nil {
		return Stats{}, err
	}
	if r.source.plain && !r.Follow && r.Cursor == nil {
		var release func()
		r.source, release, err = r.source.pin()
		if err != nil {
			return Stats{}, err
		}
		defer release()
	}
	if from := r.Range.From; r.source.streamed && r.Follow && from.Kind == BeforeEnd && r.Cursor == nil {
		if r.searchesLast() || r.timed() || r.Take.kind != takeAll {
			return Stats{}, fmt.Errorf("%s: a filtered stream cannot be followed from a negative offset; ask for a number of matches instead", s.path)
		}
		r.Range.From, r.Take = Bound{Kind: AtStart}, Last(from.N)
	}
	r.prepareKeys()
	r.blank = r.chooseBlankRule()
	// One forward pass in bounded memory cannot answer these queries.
	randomAccess := r.Reverse || r.Range.From.Kind == BeforeEnd || r.Range.To.Kind == BeforeEnd || r.Shuffle && r.Take.kind == takeFraction
	if r.source.streamed && (randomAccess || r.rereads()) && r.Cursor == nil {
		r.source, err = r.source.spool(ctx, r.Notify, r.OnBad)
		if err != nil {
			return Stats{}, err
		}
		defer func() { err = cmp.Or(err, r.source.Close()) }()
	}
	if r.IdleTimeout > 0 && !r.forFeed {
		ctx = idle.WithBusy(ctx, &r.busy)
	}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	defer r.cancel(nil)
	if r.Cursor != nil {
		if err := r.resumeCursor(); err != nil {
			return Stats{}, err
		}
		defer func() {
			at, failed := r.finishCursor()
			stats.Cursor, err = at, cmp.Or(err, failed)
		}()
	}
	if err := r.openInputs(); err != nil {
		return Stats{}, err
	}
	if err := r.runEarlierPasses(); err != nil {
		return r.stats, err
	}
	r.watchEnvelopes()
	finishWatch := r.watchFilter(slices.ContainsFunc(r.inputs, (*input).pipe))
	if r.Order == ByTime && r.source.members != nil {
		r.sortOldestFirst()
	}
	r.Take.each = r.Take.each && r.source.members != nil
	r.OptionalOffsets = r.OptionalOffsets && (r.JQ == nil || !r.JQ.program.Numbered())
	r.plan = r.newPlan()
	if err = r.resolveToEnds(r.access.needs); err == nil && r.Explain {
		r.explainPlan()
	}
	if err != nil || r.first == 0 {
		return r.stats, err
	}

	rows := r.access.rows
	for _, s := range r.stages {
		if s.apply != nil {
			rows = s.apply(rows)
		}
	}
	started := false
	err = rows(func(row *row) error {
		if !started {
			started = true
			r.reportTrimmed()
		}
		if n := max(row.count, 1); r.JQ == nil { // jq also counts the matches that have no result
			r.stats.Results += n
			if !row.Context {
				r.stats.Matched += n
			}
		}
		return deliver(row)
	})
	if err == nil && !started {
		r.reportTrimmed()
	}
	if err == nil && !r.Follow {
		r.reportBeyondEnd()
		err = cmp.Or(r.confirmEnds(), r.reportUnread())
	}
	r.cancel(nil)
	r.background.Wait()
	if errors.Is(err, idle.ErrTimeout) {
		err = nil
	}
	if err == nil && !r.Follow { // a follower reads on into the loss
		err = r.reportLost()
	}
	if err == nil && r.sequential {
		if err = r.reportUntimed(); !r.Follow {
			r.reportTimes()
		}
	}
	finishWatch(err)
	if err == nil && (r.stats.Failed > 0 || r.stats.Skipped > 0 && r.OnBad == Report) {
		err = ErrSkipped
	}
	return r.stats, err
}

// forward reads the resolved range of every input.
func (r *run) forward(emit func(*row) error) error {
	slots := make(chan struct{}, r.Workers)
	for _, in := range r.inputs {
		in.stopped = true
	}
	return r.combine(func(in *input) stream {
		return func(emit func(*row) error) error {
			_, rows := in.scanMethod(slots)
			err := rows(emit)
			in.stopped = err != nil
			return err
		}
	}, false, emit)
}

// backward reads the resolved range of every input, last record first.
func (r *run) backward(emit func(*row) error) error {
	return r.combine(func(in *input) stream { return in.rows(in.backward) }, true, emit)
}

// countAll counts by index arithmetic where offsets are known.
func (r *run) countAll(emit func(*row) error) error {
	var n uint64
	for _, in := range r.inputs {
		switch {
		case in.sequential():
			var blank uint64
			for parts, err := range in.selectedParts {
				if err != nil {
					return err
				}
				for _, part := range parts {
					n += uint64(max(part.Count, 1))
					blank += uint64(jsonl.CountBlank(part.Data))
				}
			}
			in.reportBlankLines(blank)
		case in.byteRanges != nil || !in.complete(): // the read reports what is missing
			if err := in.copyBlocks(emit); err != nil {
				return err
			}
		default:
			n += in.size()
		}
	}
	if n > 0 {
		return emit(&row{count: n})
	}
	return nil
}

// complete reports whether the spans have all their records, as far as the sizes of the files show.
func (in *input) complete() bool {
	n := len(in.spans)
	return n == 0 || private.Of(in.log).Complete(in.ctx, in.spans[0].From, in.spans[n-1].To)
}

// all adapts s to an iterator, which stores the error of s in *err.
func (s stream) all(err *error) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		*err = s(func(row *row) error {
			if !yield(row) {
				return errDone
			}
			return nil
		})
	}
}
