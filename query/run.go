package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/merge"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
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

	// A bulk row stands for count matches. Data holds their final text, or partial
	// holds their summary. count is 0 for a single record.
	count   uint64
	partial partial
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
	words  func() *words.Need // neededWords, computed once

	sequential bool           // some input is sequential; set by resolve
	background sync.WaitGroup // goroutines that exit when ctx ends

	// If the consumer accepts bulk rows, the next three fields determine their content.
	acceptsBulk bool
	countOnly   bool
	format      func() Formatter
	newPartial  func() partial

	prints bool // the run serves Source.Print

	quiet    atomic.Bool  // skipped records are reported by another pass over them
	rotating atomic.Int32 // decoders that are waiting to move to the next file
	mu       sync.Mutex   // serializes Notify; guards stats.Skipped and stats.Failed
	stats    Stats
}

func newRun(q *Query) *run {
	r := &run{Query: *cmp.Or(q, &Query{})}
	r.words = sync.OnceValue(r.neededWords)
	if r.Workers <= 0 {
		r.Workers = runtime.GOMAXPROCS(0)
	}
	return r
}

// execute plans the query, runs the plan and passes the results to deliver.
func (r *run) execute(ctx context.Context, s *Source, deliver func(*row) error) (_ Stats, err error) {
	defer func() {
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
	if r.source, err = s.narrow(r.Range); err != nil {
		return Stats{}, err
	}
	if r.source.plain && !r.Follow {
		var release func()
		if r.source, release, err = r.source.pin(); err != nil {
			return Stats{}, err
		}
		defer release()
	}
	if from := r.Range.From; r.source.streamed && r.Follow && from.Kind == BeforeEnd {
		if r.searchesLast() || r.timed() || r.Take.kind != takeAll {
			return Stats{}, fmt.Errorf("%s: a filtered stream cannot be followed from a negative offset; ask for a number of matches instead", s.path)
		}
		r.Range.From, r.Take = Bound{Kind: AtStart}, Last(from.N)
	}
	// One forward pass in bounded memory cannot answer these queries.
	randomAccess := r.Reverse || r.Range.From.Kind == BeforeEnd || r.Range.To.Kind == BeforeEnd || r.Shuffle && r.Take.kind == takeFraction
	if r.source.streamed && randomAccess {
		if r.source, err = r.source.spool(ctx, r.Notify, r.OnBad); err != nil {
			return Stats{}, err
		}
		defer func() { err = cmp.Or(err, r.source.Close()) }()
	}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	defer r.cancel(nil)
	if err := r.openInputs(); err != nil {
		return Stats{}, err
	}
	finishWatch := r.watchFilter(slices.ContainsFunc(r.inputs, (*input).pipe))
	if r.Order == ByTime && r.source.members != nil {
		r.sortOldestFirst()
	}
	r.Take.each = r.Take.each && r.source.members != nil
	r.OptionalOffsets = r.OptionalOffsets && (r.JQ == nil || !r.JQ.program.Numbered())
	r.plan = r.newPlan()
	if err = r.resolve(r.access.needs); err == nil && r.Explain {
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
	err = rows(func(row *row) error {
		if n := max(row.count, 1); r.JQ == nil { // jq also counts the matches that have no result
			if r.stats.Results += n; !row.Context {
				r.stats.Matched += n
			}
		}
		return deliver(row)
	})
	if err == nil && !r.Follow {
		err = r.reportUnread()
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
		err = r.reportUntimed()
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
			for parts, err := range in.selectedParts {
				if err != nil {
					return err
				}
				for _, part := range parts {
					n += uint64(max(part.Count, 1))
				}
			}
		case in.byteRanges != nil:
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

// groups divides the inputs into the sets that are merged by time.
func (r *run) groups() (groups [][]*input) {
	for i, in := range r.inputs {
		if i == 0 || r.Order == ByPartition || r.Order == BySource && in.member != r.inputs[i-1].member {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], in)
	}
	return groups
}

// combine concatenates or merges one stream per input.
func (r *run) combine(open func(*input) stream, reverse bool, emit func(*row) error) (err error) {
	groups := r.groups()
	if reverse {
		slices.Reverse(groups)
	}
	for i := 0; i < len(groups) && err == nil; i++ {
		if r.merged {
			err = r.merge(groups[i], open, reverse, emit)
		} else {
			err = open(groups[i][0])(emit)
		}
	}
	return err
}

func (r *run) merge(inputs []*input, open func(*input) stream, reverse bool, emit func(*row) error) error {
	cursors := make([]struct {
		next func() (*row, bool)
		stop func()
		row  *row // nil while the input waits for its first time
		err  error
		wait time.Time
	}, len(inputs))
	defer func() {
		for _, c := range cursors {
			if c.stop != nil {
				c.stop()
			}
		}
	}()
	// A wide merge starts each input when it reaches its time, so that logs that do not
	// overlap need no memory together.
	wide, active := len(inputs) > maxReadAhead, 0
	if wide {
		for i, in := range inputs {
			cursors[i].wait = in.firstTime(reverse)
		}
	}
	var quotas []quota // of each member; nil without FirstOfEach
	if r.Take.each {
		each := quota{matches: r.Take.n, after: cmp.Or(r.Context, &Context{}).After}
		quotas = slices.Repeat([]quota{each}, len(r.source.sources()))
	}
	advance := func(i int, at *time.Time) error {
		c := &cursors[i]
		if quotas != nil && quotas[inputs[i].member].spent() {
			if c.stop != nil {
				c.stop()
			}
			return io.EOF
		}
		if !c.wait.IsZero() {
			*at, c.wait = c.wait, time.Time{}
			return nil
		}
		if c.next == nil {
			if active++; wide {
				inputs[i].shrinkBuffers(active)
			}
			c.next, c.stop = iter.Pull(open(inputs[i]).all(&c.err))
		}
		var ok bool
		switch c.row, ok = c.next(); {
		case !ok:
			active--
			return cmp.Or(c.err, io.EOF)
		case at == nil:
		case !c.row.key.IsZero():
			*at = c.row.key
		default:
			if t, ok := jsonl.Time(c.row.Data, r.Times.Field); ok {
				*at = t
			}
		}
		return nil
	}
	return merge.ByTime(len(cursors), reverse, advance, func(i int) error {
		if cursors[i].row == nil || inputs[i].betweenSpans(cursors[i].row.ID.Offset) {
			return nil
		}
		if quotas != nil {
			return quotas[inputs[i].member].pass(cursors[i].row, emit)
		}
		return emit(cursors[i].row)
	})
}

// firstTime returns the timestamp of the record that a merge of the whole log would read first,
// or zero if it is unknown.
func (in *input) firstTime(reverse bool) (t time.Time) {
	if !reverse {
		return in.begins
	}
	if last, ok := in.lastLine(); ok {
		t, _ = jsonl.Time(last.Data, in.run.Times.Field)
	}
	return t
}

// shrinkBuffers prepares to read an input while the given number of inputs hold their buffers.
func (in *input) shrinkBuffers(active int) {
	if in.source.streamed {
		in.readBytes = min(max(4*chunkBytes/active, 2<<10), chunkBytes)
	} else if active > maxReadAhead {
		private.Of(in.log).UseSmallBlocks()
	}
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
