package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/reader"
)

// A stream is a sequence of rows, unrelated to the kind of log with the same name. It calls emit for each row, in
// order, and returns the first error. A row is valid only during that call of emit.
type stream func(emit func(*row) error) error

// row is the unit that flows through a query. It is either one record or a bulk row, which stands for
// many matches at once.
type row struct {
	Record
	kind rowKind
	err  error     // why the record is invalid or oversized, or nil
	key  time.Time // the time by which a merge orders the row; zero unless a block scan computed it

	valid bool // a block scan found that Data is valid JSON

	sortKey []byte // the key for Query.Sort, if a block scan computed it

	// count is the number of matches in a bulk row, or 0 for a single record. A bulk row has their
	// final text in Data, or their aggregate, such as counts by group, in the field partial.
	count   uint64
	partial partial

	jq jqOutcome // what the jq program produced, if a block scan has already run it

	task *task // if not nil, the row stands for all entries of this task; only a merge receives such a row
}

// rowKind says whether a row is a result, or why it is passed on although it is not.
type rowKind uint8

const (
	match     rowKind = iota // the record matches the query
	candidate                // the record does not match, but may be context for one that does
	excluded                 // the row is not a result; it carries an error, or tells a merge what time its input has reached
	omitted                  // the row stands for records that are too far from any match to be context
)

// errDone is returned by a stage that has enough rows, to stop the stages before it.
var errDone = errors.New("query is done")

// unlimited is the limit of a query without First, and the end of an open range.
const unlimited = math.MaxUint64

// run is one execution of a query. It has its own copy of the Query, which it may change until the plan is made. For
// example, the first pass of Query.Related applies Filter and Grep, and then removes them from the copy.
type run struct {
	Query
	plan
	ctx     context.Context
	cancel  context.CancelCauseFunc // ends ctx; nil until the source is ready
	source  *Source                 // the caller's source, or the partition or temporary copy that is read in its place
	inputs  []*input                // one for each log of source
	form    resultForm
	blank   blankRule
	bad     badRecords
	notices *notifier

	jq       *jqStage  // nil without Query.JQ
	sorter   *sorter   // nil without Query.Sort
	tracker  *tracker  // nil without Query.Cursor
	relation *relation // nil without Query.Related
	latest   *latest   // nil without Query.Latest

	names []string // the default Origin.Name of each source in a union, or of the only source
	// envelopes has an element for each of names, which may be nil. It warns if the records of that source are wrapped
	// in another format, such as Docker's.
	envelopes []*envelopeWatch
	concerns  *envelopeConcerns // what the elements of envelopes look for; nil if they are all nil
	// ends is set if the query reads its logs more than once. It holds the range of offsets that each log had when the
	// first pass began.
	ends  map[logKey]reader.Span
	words func() *words.Need // returns the words that every match contains, and computes them only once

	awaited reader.Span // the offsets that a follower has yet to pass before the record of [privateQuery.StartAtNth]

	erasures     *bool // the result of hasErasures; nil until it is needed
	lastInRange  bool  // the query starts a cursor at its last results, so its first record is within Query.Times
	timesPending bool  // only the read shows the problems with timestamps, as in a sequential input or a small file
	following    bool  // the Following event was sent
	ownsPatterns bool  // the run has made frontEnd.patterns, so the search ends with it
	sequential   bool  // at least one input cannot be searched, so each of its records is tested against the range

	// busy counts the readers whose current wait does not count toward Query.IdleTimeout, such as a wait for a remote
	// log to answer.
	busy       atomic.Int32
	background sync.WaitGroup // the goroutines that exit when ctx ends
	cleanup    closers        // releases the plain files that the run holds open, and its temporary copies

	// results is written for every result. It is last so that it shares no cache line with the fields that workers read.
	results results
}

// newRun returns a run of q, which may be nil.
func newRun(q *Query) *run {
	r := &run{Query: *cmp.Or(q, &Query{})}
	r.latest = newLatest(&r.Query)
	r.words = sync.OnceValue(r.neededWords)
	if r.Workers <= 0 {
		r.Workers = runtime.GOMAXPROCS(0)
	}
	return r
}

// execute runs the query on s, and calls the function each with every result. A run can be executed only once.
func (r *run) execute(ctx context.Context, s *Source, each func(*row) error) (stats Stats, err error) {
	defer func() { stats.Cursor, err = r.close(err) }()

	// Step 1: open the inputs. If Query.Latest or Query.Related is set, read them once in advance.
	if err := r.open(ctx, s); err != nil {
		return Stats{}, err
	}
	r.watchPatterns()
	if err := r.runEarlierPasses(); err != nil {
		return r.stats(), err
	}
	r.watchEnvelopes()
	r.watchFilter(ctx)
	each = r.watchKeptLines(each)

	// Step 2: plan the order of the inputs, the access path and the stages.
	r.jq = newJQStage(r)
	r.sortOldestFirst()
	r.plan = r.newPlan()

	// Step 3: resolve the range to the offsets or bytes to read in each input.
	if err := r.resolveToEnds(r.access.needs); err != nil {
		return r.stats(), err
	}
	if r.Explain {
		r.explainPlan()
	}

	// Step 4: run the plan, unless the query is First(0).
	r.results.each = each
	r.results.countedByJQ = r.JQ != nil
	if r.frontEnd.logEnded != nil {
		err = r.concludeEachLog(r.deliverEachLog())
	} else if r.first > 0 {
		err = r.results.deliver(r.plan.rows(), func() { reportTrimmed(r.inputs) })
		err = r.conclude(err)
	}
	return r.stats(), err
}

// open checks the query, adapts it to s, and opens an input for each log. The caller must call
// close, even if open fails.
func (r *run) open(ctx context.Context, s *Source) error {
	if err := r.Range.normalize(); err != nil {
		return err
	}
	r.selectByTime()
	if err := r.validate(); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if r.Spans != nil && (s.streamed || s.members != nil) {
		return errNoSpans
	}

	if r.frontEnd.feed != nil {
		s = s.extensible()
	}
	if err := r.startAfterSkipped(ctx, s); err != nil {
		return err
	}
	callerResumes := r.Cursor != nil
	if s.set != nil {
		r.Cursor = cmp.Or(r.Cursor, &Cursor{})
	}
	path := s.path
	if n := r.frontEnd.nth; n > 0 && s.single() || n > 1 && s.set != nil {
		r.Range.From = Bound{Kind: AtOffset, N: n - 1}
	} else if n > 1 && !r.resumes() { // A saved cursor replaces the start anyway.
		return ambiguousNth(path, n)
	}
	var err error
	if r.frontEnd.logEnded == nil || r.Range.Partition != nil { // Otherwise an offset applies to each log.
		s, err = s.narrow(r.Range)
	}
	if err != nil {
		return err
	}
	if from := &r.Range.From; r.Follow && from.Kind == AtOffset && from.N == 0 {
		from.Kind = AtStart // A read from the start loses nothing to an earlier trim.
	}
	if s.plain && !r.Follow && r.Cursor == nil {
		pinned, release, err := s.pin(r.Workers)
		if err != nil {
			return err
		}
		s = pinned
		r.cleanup = append(r.cleanup, func() error { release(); return nil })
	}
	if from := r.Range.From; s.streamed && r.Follow && from.Kind == BeforeEnd && r.Cursor == nil {
		// A stream's end is not known in advance, so turn "N records before the end" into Last(N), which keeps the newest
		// records while it reads.
		if r.searchesLast() || r.timed() || r.Take.kind != takeAll {
			return fmt.Errorf("%s: a filtered stream cannot be followed from a negative offset; ask for a number of matches instead", path)
		}
		r.Range.From = Bound{Kind: AtStart}
		r.Take = Last(from.N)
	}
	r.prepareKeys()
	r.blank = chooseBlankRule(&r.Query, s)
	if r.countsRecords() {
		r.blank = omitEveryBlank
	}

	// A stream can only be read forward, once. A query that needs random access or several passes reads a temporary copy.
	randomAccess := r.Reverse || r.Range.From.Kind == BeforeEnd || r.Range.To.Kind == BeforeEnd || r.Shuffle && r.Take.kind == takeFraction
	if s.streamed && (randomAccess || r.rereads()) && r.Cursor == nil {
		s, err = s.spool(ctx, &r.Query)
		if err != nil {
			return err
		}
		r.cleanup = append(r.cleanup, s.Close)
	}

	if r.IdleTimeout > 0 && !r.parent.forFeed {
		ctx = idle.WithBusy(ctx, &r.busy)
	}
	ctx, r.cancel = context.WithCancelCause(ctx)
	r.bind(ctx, s)
	if r.Cursor != nil {
		if err := r.resumeCursor(callerResumes); err != nil {
			return err
		}
	}
	if err := r.openInputs(); err != nil {
		return err
	}
	r.Take.each = r.Take.each && s.members != nil
	r.OptionalOffsets = r.OptionalOffsets && (r.JQ == nil || !r.JQ.program.Numbered())
	return nil
}

func ambiguousNth(path string, n uint64) error {
	return fmt.Errorf("%s: record %d is ambiguous, because each file and each partition counts its own records; name only one of them", path, n)
}

// bind sets the context and the source of the run, and prepares it to report problems.
func (r *run) bind(ctx context.Context, s *Source) {
	r.ctx, r.source = ctx, s
	r.notices = &notifier{
		callback:    r.Notify,
		source:      s,
		timeField:   r.timeField(),
		unheard:     r.Notify == nil || r.parent.unheard,
		rereads:     r.rereads(),
		acceptsLoss: r.frontEnd.acceptsLoss,
	}
	r.bad = badRecords{
		policy:      r.OnBad,
		skipsLarge:  r.OnBad == Report && (r.parses() || r.parent.parsedLater),
		skipsFiller: r.skipsFiller(),
		source:      s,
		notices:     r.notices,
	}
}

// conclude stops the readers after the last result, and reports the problems that are known only once reading has
// ended. err is the error of the read. conclude returns the error of the query.
func (r *run) conclude(err error) error {
	if err == nil && !r.Follow {
		if r.results.matched == 0 {
			reportBeyondEnd(r.inputs, r.Range.From)
		}
		err = cmp.Or(r.examineUnreached(), confirmEnds(r.inputs))
		if err == nil {
			err = reportUnread(r.inputs)
		}
		if err == nil {
			err = r.readToFirstTimes()
		}
	}
	r.cancel(nil)
	r.background.Wait()
	if errors.Is(err, idle.ErrTimeout) {
		err = nil
	}
	if err == nil && !r.Follow { // A following query needs no such report, because it meets lost records as it reads on.
		err = reportLost(r.inputs)
	}
	if err == nil && r.timesPending {
		err = r.reportUntimed(r.inputs)
		if !r.Follow {
			r.notices.reportTimes(&r.Query, r.inputs)
		}
	}
	r.finishFilterWatch(err)
	r.reportPatterns(r.source.path, true)
	if stats := r.stats(); err == nil && (stats.Failed > 0 || stats.Skipped > 0 && r.OnBad == Report) {
		err = ErrSkipped
	}
	return r.failAtGap(&r.notices.gaps, err)
}

// stats returns the counts of a run whose readers have stopped.
func (r *run) stats() Stats {
	return Stats{Matched: r.results.matched, Results: r.results.delivered, Skipped: r.notices.skipped, Failed: r.notices.failed}
}

// close releases what open acquired. err is the outcome of the query so far. close returns the
// cursor at which a later query continues, and the final error.
func (r *run) close(err error) (Cursor, error) {
	if r.cancel != nil {
		r.cancel(nil)
	}
	var next Cursor
	if r.tracker != nil {
		r.background.Wait() // Wait for the goroutine that saves checkpoints, which also uses r.tracker.progress.
		var failed error
		next, failed = r.tracker.progress.cursor(nil)
		err = cmp.Or(err, failed)
		r.tracker.progress.close()
	}
	// If the query failed before it had a cursor, return the caller's, so that the next query does not start over.
	if r.Cursor != nil {
		next = cmp.Or(next, *r.Cursor)
	}
	err = cmp.Or(err, r.cleanup.Close())
	if vfs.Exhausted(err) {
		err = fmt.Errorf("%w; name fewer logs, or %s", err, vfs.RaiseLimit())
	}
	return next, err
}

// forward reads the offsets or bytes that the query selects in every input, first record first.
func (r *run) forward(emit func(*row) error) error { return r.forwardIn(r.inputs)(emit) }

// forwardIn returns the rows of the given inputs, first record first.
func (r *run) forwardIn(inputs []*input) stream {
	return func(emit func(*row) error) error {
		for _, in := range inputs {
			in.stopped = true
		}
		return r.combine(inputs, r.forwardRows(make(chan struct{}, r.Workers)), false, emit)
	}
}

// forwardRows returns a function that gives the rows of an input, first record first. slots is as in [input.scanMethod].
func (r *run) forwardRows(slots chan struct{}) func(*input) stream {
	return func(in *input) stream {
		return func(emit func(*row) error) error {
			_, rows := in.scanMethod(slots)
			err := rows(emit)
			in.stopped = err != nil
			return err
		}
	}
}

// complete reports whether the files of the log are large enough to hold every record in in.spans.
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
