package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// JQ is a compiled jq program. It is safe for concurrent use.
type JQ struct {
	program *jq.Program
	opts    JQOptions
}

// JQOptions configures [CompileJQ]. Nil is the same as the zero value.
type JQOptions struct {
	// Raw returns a string result without quotes and escapes, like jq --raw-output.
	Raw bool

	// MaxMemory is the approximate growth of the process's heap, in bytes, that is
	// allowed while the program runs on one record. 0 means 256 MiB. The buffers
	// of the workers count too, so a scan uses at most one worker for each 12 MiB.
	MaxMemory int64

	// Abort, if not nil, is called on another goroutine when the program exceeds
	// MaxMemory inside a built-in function. Such a function cannot be interrupted, so
	// Abort should exit the process. Do not run untrusted programs in a server.
	Abort func(*RecordError)
}

// CompileJQ compiles a jq program. It runs once per record, with the variables
// $offset, $partition and $id, and has no access to files or the environment. Values
// that it does not change keep their stored bytes. halt and halt_error stop the query
// with a [*RecordError].
func CompileJQ(text string, opts *JQOptions) (*JQ, error) {
	opts = cmp.Or(opts, &JQOptions{})
	p, err := jq.Compile(text, cmp.Or(opts.MaxMemory, jq.DefaultMemory))
	if err != nil {
		return nil, err
	}
	return &JQ{p, *opts}, nil
}

// jqStage runs the program of Query.JQ for one run, and handles the program's errors.
type jqStage struct {
	*JQ
	ctx     context.Context
	cancel  context.CancelCauseFunc // ends ctx, and with it the scan that supplies the records
	source  *Source
	topic   string // the topic in the IDs of all records; empty for a union
	workers int

	unbatched     bool // no record may wait for a batch to fill, as in a query that follows, reads a pipe or has a cursor
	countsResults bool // First and Last ignore the records for which the program has no result

	notices *notifier
	bad     *badRecords
	results *results
}

// newJQStage returns the stage for a run, or nil if the run has no program. It copies parts of the query, so it
// must be called after the passes for Latest and Related, which change the query.
func newJQStage(r *run) *jqStage {
	if r.JQ == nil {
		return nil
	}
	j := &jqStage{
		JQ: r.JQ, ctx: r.ctx, cancel: r.cancel, source: r.source, workers: r.Workers,
		unbatched:     r.Follow || r.Cursor != nil || r.frontEnd.logEnded != nil || slices.ContainsFunc(r.inputs, (*input).pipe),
		countsResults: r.countsResults(),
		notices:       r.notices, bad: &r.bad, results: &r.results,
	}
	if len(r.inputs) > 0 && r.source.members == nil {
		j.topic = r.inputs[0].id.Topic
	}
	return j
}

// newRunner returns a runner of the program for one goroutine.
func (j *jqStage) newRunner() *jq.Runner {
	runner := j.program.Runner()
	runner.Raw = j.opts.Raw
	if abort := j.opts.Abort; abort != nil {
		runner.Abort = func(e *jq.LimitError) { abort(j.limitError(e)) }
	}
	return runner
}

// limitError returns the error for a program that exceeded its memory limit. It takes the record's ID from e,
// because the record that used the memory may be that of another worker.
func (j *jqStage) limitError(e *jq.LimitError) *RecordError {
	id := topic.ID{Topic: j.topic, Partition: e.Record.Partition, Offset: e.Record.Offset}
	return &RecordError{Path: j.source.pathOf(id), ID: id, Err: fmt.Errorf("jq: %w", e)}
}

// input returns rec in the form that the jq program takes. It formats the ID only if the program may use
// it.
func (j *jqStage) input(rec *Record) jq.Record {
	in := jq.Record{Data: rec.Data, Offset: rec.ID.Offset, Partition: rec.ID.Partition}
	if j.program.Numbered() && in.Offset != reader.UnknownOffset {
		in.ID = rec.ID.String()
	}
	return in
}

// handleError applies Query.OnBad to an error of the program on rec. It returns nil if the query
// continues.
func (j *jqStage) handleError(rec *Record, err error) error {
	switch e := err.(type) {
	case *jq.LimitError:
		return j.limitError(e)
	case *jq.Halt:
	case *jq.Failure:
		if j.bad.policy != Fail {
			j.notices.notify(Event{Kind: JQFailed, Path: j.source.pathOfRecord(rec), ID: rec.ID, Records: 1, Err: err})
			return nil
		}
	default:
		if j.ctx.Err() != nil {
			return context.Cause(j.ctx)
		}
		return j.bad.skipInvalid(rec, err)
	}
	return j.source.recordError(rec, fmt.Errorf("jq: %w", err))
}

// project replaces rows by the results of the jq program. first is the limit of a query with [First]. project applies
// it if only the records with a result count toward it (j.countsResults).
func (j *jqStage) project(rows stream, first uint64) stream {
	return func(deliver func(*row) error) error {
		// Use batches only without a limit, which a batch would overrun, and if the program calls neither debug nor
		// stderr, whose messages parallel workers would reorder.
		if !j.unbatched && first == unlimited && !j.program.Speaks() {
			return j.projectBatches(rows, deliver)
		}
		var b jqBatch
		left := first
		return ignoreDone(rows(func(row *row) error {
			before := j.results.delivered + j.notices.failed
			b.start(j.ctx, j, append(b.records[:0], jqRecord{row.Record, row.count, row.jq}))
			err := b.drain(j, deliver)
			if err == nil && j.countsResults && j.results.delivered+j.notices.failed > before {
				left--
				if left == 0 {
					return errDone
				}
			}
			return err
		}))
	}
}

// counted drops the rows that do not count toward the limit of [First] or [Last]: those that are not matches and, if
// j.countsResults is set, those for which the jq program has no result. j is nil if the query has no jq program.
func (j *jqStage) counted(rows stream) stream {
	var runner *jq.Runner
	if j != nil && j.countsResults {
		runner = j.newRunner()
	}
	return func(emit func(*row) error) error {
		return rows(func(row *row) (err error) {
			counts := row.kind == match
			if counts && runner != nil {
				counts = false
				err = runner.Run(j.ctx, j.input(&row.Record), func([]byte) bool {
					counts = true
					return false
				})
				switch err.(type) {
				case nil:
				case *jq.Failure, *jq.Halt: // The error is reported later, when the program runs for the record's results.
					counts = true
				default:
					return j.handleError(&row.Record, err)
				}
			}
			if !counts {
				return nil
			}
			return emit(row)
		})
	}
}

// projectBatches copies rows into batches, runs the program on them on all workers, and delivers the
// results in order.
func (j *jqStage) projectBatches(rows stream, deliver func(*row) error) error {
	type copies struct {
		records []jqRecord
		data    []byte
	}
	pool := sync.Pool{New: func() any { return new(copies) }}
	var readErr error
	batches := func(yield func(*copies) bool) {
		c := new(copies)
		size := 4 << 10 // This limit in bytes starts small, so that the first results come soon.
		var bulk uint64 // the number of records that the batch's bulk rows (rows for many matches at once) stand for
		for row := range rows.all(&readErr) {
			rec, start := row.Record, len(c.data)
			c.data = append(append(c.data, rec.Data...), '\n')
			rec.Data = c.data[start : len(c.data)-1]
			c.records = append(c.records, jqRecord{rec, row.count, row.jq})
			// A bulk row without results adds almost no bytes. Limit the number of records too, or a rare result would wait
			// long for its batch to fill.
			const maxBulk = 1000
			bulk += row.count
			if len(c.data) < size && bulk < maxBulk {
				continue
			}
			if !yield(c) {
				return
			}
			size, bulk, c = min(2*size, 128<<10), 0, pool.Get().(*copies)
			c.records, c.data = c.records[:0], slices.Grow(c.data[:0], size+size/8)
		}
		yield(c)
	}
	type work struct {
		jqBatch
		input *copies
	}
	for w := range inorder.EachN(j.ctx, j.workers, batches, func(ctx context.Context, c *copies, w *work) {
		w.input = c
		w.start(ctx, j, c.records)
	}) {
		if err := w.drain(j, deliver); err != nil {
			j.cancel(err) // Stop the scan now, because its next match may be far away.
			return err
		}
		pool.Put(w.input)
	}
	return cmp.Or(context.Cause(j.ctx), readErr)
}

// jqBatch runs the program on some records. One record can have any number of
// results, so the batch pauses when its buffer is full, and drain resumes it.
type jqBatch struct {
	runner  *jq.Runner
	records []jqRecord
	current int  // the index of the first record that is not finished
	running bool // the runner has started on records[current]
	results []jqResult
	text    []byte // the concatenated text of results
	out     row
}

// jqRecord is a record on which to run the program, or a bulk row, which stands for many matches whose results a
// scan has already formatted. A bulk row passes through a batch only to stay in order.
type jqRecord struct {
	Record
	count uint64 // the number of matches in a bulk row, or 0 for a single record
	jqOutcome
}

// jqResult is one result or error of the program.
type jqResult struct {
	record int // the index of the record in its batch
	end    int // where the result ends in the text of the batch
	err    error
}

// start begins a new batch of records, and buffers its first results.
func (b *jqBatch) start(ctx context.Context, j *jqStage, records []jqRecord) {
	if b.runner == nil {
		b.runner = j.newRunner()
		b.runner.Note = func(kind, text string) {
			rec := &b.records[b.current].Record
			j.notices.notify(Event{Kind: JQMessage, Path: j.source.pathOfRecord(rec), ID: rec.ID, Err: errors.New(kind + ": " + text)})
		}
	}
	b.records, b.current, b.running = records, 0, false
	b.fill(ctx, j)
}

// fill replaces the buffered results by the next ones.
func (b *jqBatch) fill(ctx context.Context, j *jqStage) {
	const maxText, maxResults = 1 << 20, 16 << 10
	b.results, b.text = b.results[:0], b.text[:0]
	for b.current < len(b.records) && len(b.text) < maxText && len(b.results) < maxResults {
		rec := &b.records[b.current]
		if rec.count > 0 {
			if rec.results > 0 {
				b.results = append(b.results, jqResult{b.current, len(b.text), nil})
			}
			b.current++
			continue
		}
		var result []byte
		err := rec.err
		if err == nil && !b.running {
			err = b.runner.Start(ctx, j.input(&rec.Record))
		}
		if err == nil {
			result, err = b.runner.Next()
		}
		if result != nil || err != nil {
			b.text = append(b.text, result...)
			b.results = append(b.results, jqResult{b.current, len(b.text), err})
		}
		b.running = result != nil && err == nil
		if !b.running {
			b.current++
		}
		if _, fatal := err.(*jq.LimitError); fatal {
			return
		}
	}
}

// drain delivers all results of the batch.
func (b *jqBatch) drain(j *jqStage, deliver func(*row) error) (err error) {
	for i := range b.records {
		if !b.records[i].Context {
			j.results.matched += max(b.records[i].count, 1)
		}
	}
	for ; len(b.results) > 0; b.fill(j.ctx, j) {
		start := 0
		for _, result := range b.results {
			rec := &b.records[result.record]
			if j.ctx.Err() != nil {
				err = context.Cause(j.ctx)
			} else if result.err != nil {
				err = j.handleError(&rec.Record, result.err)
			} else {
				b.out.Record, b.out.count, rec.Gap = rec.Record, rec.count, false
				if rec.count == 0 {
					b.out.Data = b.text[start:result.end:result.end]
				}
				j.results.delivered += max(rec.results, 1)
				err = deliver(&b.out)
			}
			start = result.end
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// projectsInScan reports whether the workers of a scan can run the jq program and format its results.
func (r *run) projectsInScan() bool {
	return r.form.format != nil && r.Take.kind == takeAll && !r.JQ.program.Speaks() && r.JQ.maxScanWorkers() >= 2
}

// maxScanWorkers returns the most workers for a scan that runs the jq program. Their buffered output counts against
// JQOptions.MaxMemory, which measures the whole heap. A scan holds the output of two tasks (batches of records) for
// each worker, and of two more.
func (j *JQ) maxScanWorkers() int {
	const taskMemory = maxTaskText * 3 / 2 // A task holds its text, spare capacity and entries.
	tasks := cmp.Or(j.opts.MaxMemory, jq.DefaultMemory) / taskMemory
	return int(min(tasks/2-1, math.MaxInt))
}

// jqOutcome is what the jq program produced for a row when a scan's worker ran it.
type jqOutcome struct {
	results uint64 // the number of results, if the row stands for many matches
	err     error  // the program's error on a single record; if set, the program need not run on it again
}

// maxScanResults is the most jq results that a scan's worker formats for one record.
const maxScanResults = 16 << 10

// addResults runs the jq program on t.rec, and adds the formatted results to a bulk row, which holds the output of many
// matches. It returns false if the record must instead become a row of its own, on which a later stage of the query
// runs the program. If it also returns an error, the program failed before any result, and that stage only has to
// report the error.
func (t *task) addResults() (added bool, err error) {
	r := t.run
	// A program that is not Direct is interpreted by gojq, which is slow. Leave it to the parallel jq stage if this
	// task cannot format the results, since the program would then run twice, or if only one goroutine scans this
	// input.
	cannotPrint := t.format == nil || len(t.data) > maxTaskText
	if t.jqEnded || !r.JQ.program.Direct() && (cannotPrint || t.in.sequential()) {
		return false, nil
	}
	if t.runner == nil {
		t.runner = r.jq.newRunner()
	}
	line, text, results := t.rec.Data, t.data, uint64(0)
	added = true
	err = t.runner.Run(t.in.ctx, r.jq.input(&t.rec), func(result []byte) bool {
		added = t.format != nil && len(text) <= maxTaskText && results < maxScanResults
		if added {
			t.rec.Data = result
			text, added = t.format(text, &t.rec, false)
			results++
		}
		return added
	})
	t.rec.Data = line
	switch err.(type) {
	case *jq.LimitError, *jq.Halt:
		t.jqEnded = true
	}
	if len(text) > maxTaskText || results == maxScanResults {
		// The program may produce results forever. Running it on later records here would only delay the output of this one.
		t.jqEnded = true
	}
	switch {
	case err != nil && results == 0:
		return false, err
	case err != nil || !added:
		return false, nil // The jq stage runs the program again, to keep results and messages in order.
	}
	t.data = text
	t.addBulk(1)
	t.entries[len(t.entries)-1].jq.results += results
	return true, nil
}
