package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// lastBuffer is the most bytes of results that a backward search keeps in memory.
var lastBuffer = 8 << 20

// recordOverhead is the estimated bytes that a kept record takes besides its data.
const recordOverhead = 80

// searchesLast reports whether the last n results must be searched for. If it is false, every record is a result, so
// they are simply the last n records.
func (q *Query) searchesLast() bool { return q.matches() || q.JQ != nil }

// last emits the last Take.n matches and their context, in forward order.
func (r *run) last(emit func(*row) error) error {
	if r.sequential {
		return r.lastInOnePass(emit)
	}
	if !r.searchesLast() {
		return r.selected(r.lastRecords)(emit)
	}
	if r.Take.n == 0 {
		return nil
	}

	// Search backward. Keep the results if they are few. Otherwise note only where
	// they lie in each input, and read that part again.
	type extent struct {
		offsets reader.Span
		bytes   reader.Stretch
	}
	extents := map[logKey]*extent{}
	extend := func(row *row) {
		e := extents[logKey{row.Source, row.ID.Partition}]
		if e == nil {
			e = &extent{reader.Span{To: row.ID.Offset + 1}, reader.Stretch{To: row.Position + int64(len(row.Data)) + 1}}
			extents[logKey{row.Source, row.ID.Partition}] = e
		}
		e.offsets.From, e.bytes.From = row.ID.Offset, row.Position
	}
	rows := func(emit func(*row) error) error {
		return r.backward(func(row *row) error {
			if row.kind == candidate {
				// Include non-matching records in the part to read again, because they decide which records are context.
				extend(row)
			}
			return emit(row)
		})
	}
	var kept []Record
	room := lastBuffer
	err := r.searchBackward(rows, r.Context)(func(row *row) error {
		if !row.Context {
			extend(row)
		}
		room = max(-1, room-len(row.Data)-recordOverhead)
		if room >= 0 {
			kept = append(kept, row.clone())
		}
		return nil
	})
	if err != nil {
		return err
	}
	if room >= 0 {
		slices.Reverse(kept)
		gap := false
		for i := range kept {
			kept[i].Gap, gap = gap, kept[i].Gap
		}
		return replay(r.ctx, kept, emit)
	}

	for _, in := range r.inputs {
		e := cmp.Or(extents[logKey{in.member, in.id.Partition}], &extent{})
		in.clip(e.offsets)
		in.clipBytes(e.bytes)
	}
	r.notices.quiet.Store(true)
	return r.selected(r.forward)(emit)
}

// searchBackward keeps the first Take.n matches of rows, which are in reverse order. If size is not nil, it also keeps
// that many records of context around each match. Take.n must be positive.
func (r *run) searchBackward(rows stream, size *Context) stream {
	rows = r.bad.screen(rows)
	if size != nil {
		return withContext(rows, Context{Before: size.After, After: size.Before}, r.Take.n, false)
	}
	return limit(r.jq.counted(rows), r.Take.n)
}

// lastInOnePass emits the last Take.n matches and their context, for inputs that cannot be read
// backward. It reads forward and holds the latest results in memory.
func (r *run) lastInOnePass(emit func(*row) error) error {
	r.bulk = false
	for _, in := range r.inputs {
		if !in.sequential() && (!r.searchesLast() || r.Take.n == 0) {
			if err := in.keepLast(in.linesOfLast(r.Take.n)); err != nil {
				return err
			}
		}
	}
	var kept []Record // kept[head:] are the results so far. The buffers of the others are reused.
	var matches uint64
	head := 0
	err := r.jq.counted(r.selected(r.forward))(func(row *row) error {
		if head > len(kept)/2 {
			for i := head; i < len(kept); i++ {
				kept[i-head], kept[i] = kept[i], kept[i-head]
			}
			kept, head = kept[:len(kept)-head], 0
		}
		kept = slices.Grow(kept, 1)[:len(kept)+1]
		slot := &kept[len(kept)-1]
		data := append(slot.Data[:0], row.Data...)
		*slot = row.Record
		slot.Data = data
		if !row.Context {
			matches++
		}
		for ; matches > r.Take.n; head++ {
			if !kept[head].Context {
				matches--
			}
		}
		return nil
	})
	// ErrMalformed means that a stream is cut short or damaged. Its last readable records are emitted before the error.
	if matches == 0 || err != nil && !errors.Is(err, ErrMalformed) {
		return err
	}
	kept = kept[head:]
	leading := uint64(slices.IndexFunc(kept, func(rec Record) bool { return !rec.Context }))
	kept = kept[leading-min(leading, cmp.Or(r.Context, &Context{}).Before):]
	kept[0].Gap = false
	return cmp.Or(replay(r.ctx, kept, emit), err)
}

// lastRecords emits the last Take.n records of a query in which every record matches. It reads up to the
// last Take.n of each input, and drops the surplus from the front. Reading fewer would be a guess, because
// the times in a partition need not be in order.
func (r *run) lastRecords(emit func(*row) error) error {
	for _, in := range r.inputs {
		if err := in.keepLast(in.linesOfLast(r.Take.n)); err != nil {
			return err
		}
	}
	total, sparse := totalSize(r.inputs), r.sparse()
	counts := func(row *row) bool { return !sparse || !jsonl.IsBlank(row.Data) }
	if total > r.Take.n && (r.OnBad == Skip || sparse) || r.source.members != nil {
		// The offsets do not give the total, because records may be unreadable, blank or in byte ranges.
		// Count them in a silent read.
		total = 0
		r.notices.quiet.Store(true)
		err := r.forward(func(row *row) error {
			if counts(row) {
				total++
			}
			return nil
		})
		if err != nil {
			return err
		}
		r.notices.quiet.Store(false)
	}
	return r.forward(func(row *row) error {
		if total > r.Take.n && counts(row) {
			total--
			return nil
		}
		return emit(row)
	})
}

func (rec Record) clone() Record {
	rec.Data = bytes.Clone(rec.Data)
	return rec
}

// replay emits records that were held in memory.
func replay(ctx context.Context, kept []Record, emit func(*row) error) error {
	var out row
	for _, out.Record = range kept {
		if err := cmp.Or(emit(&out), context.Cause(ctx)); err != nil {
			return err
		}
	}
	return nil
}
