package query

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// place is where a record starts. Either field may be unknown.
type place struct {
	offset   uint64
	position int64
}

// portion is a part of an input to read backward, as ascending spans of offsets or else as ascending ranges of bytes.
type portion struct {
	in    *input
	spans []reader.Span
	bytes []reader.Stretch
}

// whole returns all that the query reads of the input.
func (in *input) whole() portion { return portion{in, in.readSpans(), in.byteRanges} }

// before returns what p has before a record.
func (p portion) before(end place) portion {
	rest := portion{in: p.in}
	for _, s := range p.spans {
		if s.From < end.offset {
			rest.spans = append(rest.spans, reader.Span{From: s.From, To: min(s.To, end.offset)})
		}
	}
	for _, s := range p.bytes {
		if s.From < end.position {
			rest.bytes = append(rest.bytes, reader.Stretch{From: s.From, To: min(s.To, end.position)})
		}
	}
	return rest
}

// backward reads the offsets or bytes that the query selects in every input, last record first.
func (r *run) backward(emit func(*row) error) error {
	return r.combine(r.inputs, r.backwardRows(make(chan struct{}, r.Workers)), true, emit)
}

// backwardRows returns a function that gives the rows of an input, last record first. slots is as in [input.serial].
func (r *run) backwardRows(slots chan struct{}) func(*input) stream {
	return func(in *input) stream {
		if err := in.resolvePostponed(); err != nil {
			return func(func(*row) error) error { return err }
		}
		if !r.searchesBlocks() || r.sorter != nil || in.scattered() {
			return in.rows(in.whole().records)
		}
		return func(emit func(*row) error) error { return in.whole().search(slots, emit) }
	}
}

// serialBytes is how far a backward search goes before it uses all workers, which read about that much ahead.
var serialBytes int64 = 8 << 20

// search emits the rows of p, last record first. Most searches end near the end of the log, so it gathers speed: it tests
// some records one at a time, then scans blocks on one goroutine, and then on all workers. If a scan fails, as at damage
// or a trim, search starts over from there. The read of single records thus reports every such problem.
func (p portion) search(slots chan struct{}, emit func(*row) error) error {
	in, r := p.in, p.in.run
	var reached place
	// scan emits the rows of tasks, and removes them from p. stop is why it has left some, which after limit bytes is
	// errDone. err is the error of emit.
	scan := func(tasks iter.Seq[*task], limit int64) (stop, err error) {
		defer func() { p = p.before(reached) }()
		var out row
		for t := range tasks {
			if t.scanned > 0 {
				reached = t.reached
			}
			if err := t.emit(&out, emit); err != nil || t.err != nil {
				return t.err, err
			}
			limit -= t.scanned
			if limit <= 0 {
				return errDone, nil
			}
		}
		return nil, context.Cause(in.ctx)
	}
	limit := serialBytes
	if r.merged || private.Of(in.log).Remote() != nil {
		limit = math.MaxInt64
	}
	for singles := max(1, trialRecords/uint64(len(r.inputs))); ; {
		var count, size uint64
		err := in.rows(func(yield func(reader.Record, error) bool) {
			p.records(func(rec reader.Record, err error) bool {
				reached = place{rec.Offset, rec.Position}
				count++
				size += uint64(len(rec.Data)) + 1
				return yield(rec, err) && count < singles
			})
		})(emit)
		if err != nil || count < singles {
			return err
		}
		p = p.before(reached)

		stop, err := scan(in.serial(p.blocks, true, slots), limit)
		if stop == errDone && err == nil {
			stop, err = scan(p.parallel(size/count), math.MaxInt64)
		}
		if stop == nil || err != nil {
			return err
		}
		if stop == errCrowded {
			limit = 4 * min(limit, math.MaxInt64/4)
		}
	}
}

// errCrowded stops a parallel scan that has many results. It would hold too many of them, and wait for its consumer anyway.
var errCrowded = errors.New("too many results for a parallel scan")

// parallel scans p on all workers, and yields the results last first. recordBytes is the likely size of a record.
func (p portion) parallel(recordBytes uint64) iter.Seq[*task] {
	const maxWorkers, maxSize = 8, taskBytes / 4 // These bound the memory.
	in := p.in
	records := taskBytes/recordBytes + 1
	pieces := func(yield func(portion) bool) {
		for _, s := range slices.Backward(p.spans) {
			for s.From < s.To {
				from := s.To - min(records, s.To-s.From)
				if !yield(portion{in: in, spans: []reader.Span{{From: from, To: s.To}}}) {
					return
				}
				s.To = from
			}
		}
		for _, s := range slices.Backward(p.bytes) {
			for at := s.To; s.From < s.To; {
				from := s.From
				at -= int64(records * recordBytes)
				if at > from {
					// After an error, one piece takes all the rest, and its read meets the cause.
					if end, err := private.Of(in.log).LineEnd(in.ctx, at); err == nil {
						from = end
					}
				}
				if from < s.To && !yield(portion{in: in, bytes: []reader.Stretch{{From: from, To: s.To}}}) {
					return
				}
				s.To = min(from, s.To)
			}
		}
	}
	return inorder.EachN(in.ctx, min(in.run.Workers, maxWorkers), pieces, func(ctx context.Context, piece portion, t *task) {
		t.backward = true
		t.reset(in)
		for c, err := range in.withWarnings(piece.blocks) {
			t.addWarnings(c.warnings)
			t.err = cmp.Or(err, context.Cause(ctx))
			if t.size() > maxSize {
				t.err = errCrowded
			}
			if t.err != nil {
				return
			}
			t.addChunk(c)
		}
	})
}

// blocks yields the blocks of p, last block first. It fails unless it has read them all. view is one of the input's log.
func (p portion) blocks(view *reader.Log) chunks {
	log := private.Of(view)
	return func(yield func(chunk, error) bool) {
		for _, s := range slices.Backward(p.bytes) {
			for b, err := range log.BlocksBackAt(s) {
				if !yield(chunk{Lines: b.Lines, position: b.Position}, err) {
					return
				}
			}
		}
		for _, s := range slices.Backward(p.spans) {
			for b, err := range log.BlocksBack(s) {
				if !yield(chunk{Lines: b.Lines, position: b.Position}, err) {
					return
				}
			}
		}
	}
}

// records yields the records of p, last record first.
func (p portion) records(yield func(reader.Record, error) bool) {
	in := p.in
	for _, s := range slices.Backward(p.bytes) {
		for rec, err := range in.log.BackwardAt(s) {
			if !yield(rec, err) {
				return
			}
		}
	}
	for _, s := range slices.Backward(p.spans) {
		unread := s.To
		for rec, err := range in.log.Backward(s.To) {
			if trimmed(err) != nil {
				break // The check below finds out whether the trim has reached the range.
			}
			if (err != nil || rec.Offset >= s.From) && !yield(rec, err) {
				return
			}
			unread = rec.Offset
			if unread <= s.From {
				break // Do not read further, because a record before the range may be damaged.
			}
		}
		lost, err := in.overtaken(reader.Span{From: s.From, To: unread})
		switch {
		case err != nil:
			yield(reader.Record{}, err)
		case lost == nil:
			continue
		case in.run.Reverse && !in.run.paged():
			yield(reader.Record{}, trimmed(lost))
		default: // A page, or the last matches, are still those of the trimmed log.
			in.notify(lost)
		}
		return
	}
}
