package query

import (
	"cmp"
	"context"
	"errors"
	"iter"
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
	slots := make(chan struct{}, r.Workers)
	return r.combine(func(in *input) stream {
		if !r.searchesBlocks() || r.sorter != nil || in.scattered() {
			return in.rows(in.whole().records)
		}
		return func(emit func(*row) error) error { return in.whole().search(slots, emit) }
	}, true, emit)
}

// search emits the rows of p, last record first. It tests the last records one at a time, because most searches end among
// them, and scans the others in blocks. If that scan stops early, as at damage or a trim, search starts over from there.
// The read of single records thus reports every problem, and in the order of the results.
func (p portion) search(slots chan struct{}, emit func(*row) error) error {
	in, r := p.in, p.in.run
	singles := max(1, trialRecords/uint64(len(r.inputs)))
	for stopped := true; stopped; {
		var reached place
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
		tasks := p.parallel(size / count)
		if r.merged || private.Of(in.log).Remote() != nil {
			tasks = in.serial(p.blocks, true, slots)
		}
		stopped = false
		var out row
		for t := range tasks {
			if err := t.emit(&out, emit); err != nil {
				return err
			}
			if t.scanned > 0 {
				reached = t.reached
			}
			if stopped = t.err != nil; stopped {
				break
			}
		}
		p = p.before(reached)
	}
	return context.Cause(in.ctx)
}

// errTaskFull stops a scan whose records are much longer than those by which it has sized its tasks.
var errTaskFull = errors.New("the task holds too much text")

// parallel scans p on all workers, and yields the results last first. recordBytes is the likely size of a record.
func (p portion) parallel(recordBytes uint64) iter.Seq[*task] {
	const maxRecords = 16 << 10 // bounds the entries of a task
	in := p.in
	records := min(taskBytes/recordBytes+1, maxRecords)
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
				if at -= int64(records * recordBytes); at > from {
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
	return inorder.EachN(in.ctx, in.run.Workers, pieces, func(ctx context.Context, piece portion, t *task) {
		t.backward = true
		t.reset(in)
		for c, err := range piece.blocks {
			t.err = cmp.Or(err, context.Cause(ctx))
			if len(t.data) > maxTaskText || len(t.entries) > 2*maxRecords {
				t.err = errTaskFull
			}
			if t.err != nil {
				return
			}
			t.addChunk(c)
		}
	})
}

// blocks yields the blocks of p, last block first. It fails unless it has read them all.
func (p portion) blocks(yield func(chunk, error) bool) {
	log := private.Of(p.in.blockLog())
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
