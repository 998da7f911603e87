package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

func (r *run) newRunner() *jq.Runner {
	runner := r.JQ.program.Runner()
	runner.Raw = r.JQ.opts.Raw
	if abort := r.JQ.opts.Abort; abort != nil {
		runner.Abort = func(e *jq.LimitError) { abort(r.limitError(e)) }
	}
	return runner
}

// limitError names the record that used the memory, which may be another worker's.
func (r *run) limitError(e *jq.LimitError) *RecordError {
	id := topic.ID{Partition: e.Record.Partition, Offset: e.Record.Offset}
	if len(r.inputs) > 0 && r.source.members == nil {
		id.Topic = r.inputs[0].id.Topic
	}
	return &RecordError{Path: r.source.pathOf(id), ID: id, Err: fmt.Errorf("jq: %w", e)}
}

func (r *run) jqInput(rec *Record) jq.Record {
	in := jq.Record{Data: rec.Data, Offset: rec.ID.Offset, Partition: rec.ID.Partition}
	if r.JQ.program.Numbered() && in.Offset != reader.UnknownOffset {
		in.ID = rec.ID.String()
	}
	return in
}

// jqError applies the policy to an error of the program. It returns nil if the query
// continues.
func (r *run) jqError(rec *Record, err error) error {
	switch e := err.(type) {
	case *jq.LimitError:
		return r.limitError(e)
	case *jq.Halt:
	case *jq.Failure:
		if r.OnBad != Fail {
			r.notify(Event{Kind: JQFailed, Path: r.pathOf(rec), ID: rec.ID, Records: 1, Err: err})
			return nil
		}
	default:
		if r.ctx.Err() != nil {
			return context.Cause(r.ctx)
		}
		return r.skipInvalid(rec, err)
	}
	return r.recordError(rec, fmt.Errorf("jq: %w", err))
}

// project replaces rows by the results of the program, and applies First if that counts results.
func (r *run) project(rows stream) stream {
	return func(deliver func(*row) error) error {
		// Batching would delay live records, run past a limit or a cursor, and reorder messages.
		if !r.Follow && r.Cursor == nil && !slices.ContainsFunc(r.inputs, (*input).pipe) && r.first == unlimited && !r.JQ.program.Speaks() {
			return r.projectBatches(rows, deliver)
		}
		var b jqBatch
		left := r.first
		return ignoreDone(rows(func(row *row) error {
			before := r.stats.Results + r.stats.Failed
			b.start(r.ctx, r, append(b.records[:0], jqRecord{row.Record, row.count, row.jq}))
			err := b.drain(r, deliver)
			if err == nil && r.countsResults() && r.stats.Results+r.stats.Failed > before {
				left--
				if left == 0 {
					return errDone
				}
			}
			return err
		}))
	}
}

// projectBatches runs the program on all workers.
func (r *run) projectBatches(rows stream, deliver func(*row) error) error {
	type copies struct {
		records []jqRecord
		data    []byte
	}
	pool := sync.Pool{New: func() any { return new(copies) }}
	var readErr error
	batches := func(yield func(*copies) bool) {
		c := new(copies)
		size := 4 << 10 // bytes; small at first, so that the first results come soon
		var bulk uint64 // the records in bulk rows
		for row := range rows.all(&readErr) {
			rec, start := row.Record, len(c.data)
			c.data = append(append(c.data, rec.Data...), '\n')
			rec.Data = c.data[start : len(c.data)-1]
			c.records = append(c.records, jqRecord{rec, row.count, row.jq})
			// Records without results also fill a batch, so that a rare result does not wait.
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
	for w := range inorder.EachN(r.ctx, r.Workers, batches, func(ctx context.Context, c *copies, w *work) {
		w.input = c
		w.start(ctx, r, c.records)
	}) {
		if err := w.drain(r, deliver); err != nil {
			r.cancel(err) // the scan may be far from its next match
			return err
		}
		pool.Put(w.input)
	}
	return cmp.Or(context.Cause(r.ctx), readErr)
}

// jqBatch runs the program on some records. One record can have any number of
// results, so the batch pauses when its buffer is full, and drain resumes it.
type jqBatch struct {
	runner  *jq.Runner
	records []jqRecord
	current int  // the first record that is not finished
	running bool // the runner has started on it
	results []jqResult
	text    []byte
	out     row
}

// jqRecord is a record, or a bulk row of task.addResults that only has to keep its place.
type jqRecord struct {
	Record
	count uint64 // as in row
	jqOutcome
}

// jqResult is one result or error of the program.
type jqResult struct {
	record int
	end    int // in text
	err    error
}

func (b *jqBatch) start(ctx context.Context, r *run, records []jqRecord) {
	if b.runner == nil {
		b.runner = r.newRunner()
		b.runner.Note = func(kind, text string) {
			rec := &b.records[b.current].Record
			r.notify(Event{Kind: JQMessage, Path: r.pathOf(rec), ID: rec.ID, Err: errors.New(kind + ": " + text)})
		}
	}
	b.records, b.current, b.running = records, 0, false
	b.fill(ctx, r)
}

// fill replaces the buffered results by the next ones.
func (b *jqBatch) fill(ctx context.Context, r *run) {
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
			err = b.runner.Start(ctx, r.jqInput(&rec.Record))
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
func (b *jqBatch) drain(r *run, deliver func(*row) error) (err error) {
	for i := range b.records {
		if !b.records[i].Context {
			r.stats.Matched += max(b.records[i].count, 1)
		}
	}
	for ; len(b.results) > 0; b.fill(r.ctx, r) {
		start := 0
		for _, result := range b.results {
			rec := &b.records[result.record]
			if r.ctx.Err() != nil {
				err = context.Cause(r.ctx)
			} else if result.err != nil {
				err = r.jqError(&rec.Record, result.err)
			} else {
				b.out.Record, b.out.count, rec.Gap = rec.Record, rec.count, false
				if rec.count == 0 {
					b.out.Data = b.text[start:result.end:result.end]
				}
				r.stats.Results += max(rec.results, 1)
				err = deliver(&b.out)
			}
			if start = result.end; err != nil {
				return err
			}
		}
	}
	return nil
}
