package jq

import (
	"context"
	"errors"
	"math"
	"math/big"
	"strings"

	"github.com/itchyny/gojq"
)

// UnknownOffset marks a record whose offset is not known.
const UnknownOffset = math.MaxUint64

// Record holds the input of a program and the values of its variables.
type Record struct {
	Data      []byte // the line without its newline
	Offset    uint64 // $offset; UnknownOffset means null
	Partition int    // $partition; a negative value means null
	ID        string // $id; "" means null
}

// Runner runs a program on successive records. It is not safe for concurrent use.
type Runner struct {
	// Note receives the output of debug and stderr, as JSON.
	Note func(kind, text string)
	// Raw returns string results without quotes and escapes, like jq --raw-output.
	Raw bool
	// Abort is called on another goroutine if the program exceeds a limit inside
	// a built-in function, which cannot be interrupted. It should exit the
	// process. It may be nil, and must not change after the first Start.
	Abort func(*LimitError)

	program *Program
	ctx     context.Context
	record  Record

	evaluator evaluator
	direct    [][]byte // the evaluator's results that Next has not returned yet

	machines []machine // one gojq machine for each part of the program
	running  *machine  // the machine that is running the whole program on this record, or nil
	meter    meter
	doc      document
	order    order
	encoder  encoder
	result   []byte
}

// Runner returns a new Runner for p.
func (p *Program) Runner() *Runner {
	r := &Runner{program: p, machines: make([]machine, len(p.parts))}
	r.evaluator.runner = r
	r.doc = document{evaluator: &r.evaluator, copies: p.uses.patterns, projected: map[string]any{}}
	r.order = order{program: p, scanned: &r.evaluator.scanned}
	r.encoder = encoder{doc: &r.doc, order: &r.order, evaluator: &r.evaluator, meter: &r.meter}
	r.meter.budget, r.meter.abort = p.budget, &r.Abort
	return r
}

// Run runs the program on a record and yields each result, as Start and Next
// do. It ends when yield returns false.
func (r *Runner) Run(ctx context.Context, rec Record, yield func(result []byte) bool) error {
	if err := r.Start(ctx, rec); err != nil {
		return err
	}
	for {
		result, err := r.Next()
		if err != nil || result == nil || !yield(result) {
			return err
		}
	}
}

// Start starts the program on rec, whose Data must not change until the last call to
// Next. If rec is not valid JSON, it returns the error of [jsonl.CheckStrict].
// Any other error is a [*LimitError] or the context's cause.
func (r *Runner) Start(ctx context.Context, rec Record) (err error) {
	e := &r.evaluator
	r.ctx, r.record, r.direct, r.running = ctx, rec, nil, nil
	r.doc.data = nil // this record may reuse the buffer of the previous one, so forget what was decoded
	r.order.reset()
	r.program.budget.allow(len(rec.Data))
	if err := e.scan(rec.Data); err != nil {
		return err
	}
	sure := e.evaluate(r.program.subset, r.Raw)
	if e.metered {
		r.pause()
		if r.meter.err != nil {
			return r.meter.err
		}
	}
	if sure {
		r.direct = e.stack
		return nil
	}
	r.meter.start(ctx, rec)
	r.running, err = r.startPart(wholeProgram, e.record)
	return err
}

// Next returns the next result, compact and without a newline, or nil after the last.
// The result is valid until the next call to Next or Start. An error ends the record's
// results. It is a [*Failure], a [*Halt], a [*LimitError], or the context's cause.
func (r *Runner) Next() (result []byte, err error) {
	if r.running == nil {
		if len(r.direct) > 0 {
			result, r.direct = r.direct[0], r.direct[1:]
		}
		return result, nil
	}
	r.meter.resume()
	defer func() {
		if result != nil {
			r.meter.pause()
			return
		}
		r.running = nil
		r.pause()
	}()
	v, ok := r.running.result()
	if !ok {
		return nil, nil
	}
	if err, ok := v.(error); ok {
		return nil, r.failure(err)
	}
	if s, ok := v.(string); ok && r.Raw {
		r.result = append(r.result[:0], s...)
	} else {
		r.result, err = r.encoder.append(r.result[:0], v, 0)
	}
	if err != nil {
		return nil, err
	}
	if r.result == nil { // an empty raw string is still a result
		r.result = []byte{}
	}
	return r.result, nil
}

func (r *Runner) note(kind string, v any) {
	if r.Note == nil {
		return
	}
	text, err := r.encoder.append(nil, v, 0)
	if err != nil {
		text = []byte(err.Error())
	}
	r.Note(kind, string(text))
}

// variable returns the value of a predefined variable.
func (rec *Record) variable(name string) any {
	switch {
	case name == "$offset" && rec.Offset <= math.MaxInt:
		return int(rec.Offset)
	case name == "$offset" && rec.Offset != UnknownOffset:
		return new(big.Int).SetUint64(rec.Offset)
	case name == "$partition" && rec.Partition >= 0:
		return rec.Partition
	case name == "$id" && rec.ID != "":
		return rec.ID
	}
	return nil
}

// failure converts a gojq error to one of the errors that Next documents.
func (r *Runner) failure(err error) error {
	if r.meter.err != nil {
		return r.meter.err
	}
	halt, ok := errors.AsType[*gojq.HaltError](err)
	if !ok {
		const maxReason = 1 << 10 // bytes; the message could otherwise contain a whole record
		reason := err.Error()
		if len(reason) > maxReason {
			reason = strings.ToValidUTF8(reason[:maxReason], "") + "…"
		}
		return &Failure{reason}
	}
	h := &Halt{Code: halt.ExitCode(), HasValue: halt.Value() != nil}
	switch v := halt.Value().(type) {
	case nil:
	case string:
		h.Text = strings.Clone(v) // v may be part of the record
	default:
		text, err := r.encoder.append(nil, v, 0)
		if err != nil {
			return err
		}
		h.Text = string(text)
	}
	return h
}
