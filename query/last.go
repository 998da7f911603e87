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
		return r.lastInMemory(emit)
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

// lastInMemory emits the last Take.n matches and their context, if some inputs cannot be read backward. It reads the logs
// from last to first and holds their results, so that an archive is decompressed only if the later logs have too few.
// A search reads each needed log forward, so that it reports the same invalid lines whether or not that log is compressed.
func (r *run) lastInMemory(emit func(*row) error) error {
	r.bulk = false
	groups := mergeGroups(r.inputs, r.Order)
	// Context continues from one log into the next. The writer of a pipe may wait until the pipes before it have been read.
	if r.Context != nil || slices.ContainsFunc(r.inputs, (*input).pipe) {
		groups = [][]*input{r.inputs}
	}
	var kept []Record // the results so far, last first
	var malformed error
	enough := false
	for _, group := range slices.Backward(groups) {
		if enough && !slices.ContainsFunc(group, (*input).followsStream) {
			continue
		}
		found, err := r.lastInOnePass(group)
		slices.Reverse(found)
		switch {
		case errors.Is(err, ErrMalformed):
			// A stream is cut short or damaged. The results end with its last readable records, so that they have no hole.
			kept, malformed = nil, err
		case err != nil:
			return err
		case len(kept) > 0:
			wanted := r.Take.n - uint64(len(kept))
			found = found[:min(uint64(len(found)), wanted)]
		}
		kept = append(kept, found...)
		// A log without timestamps fails a search by time unless another log has some, which only a read shows.
		enough = uint64(len(kept)) >= r.Take.n && group[0].noTime == nil
	}
	slices.Reverse(kept)
	return cmp.Or(replay(r.ctx, kept, emit), malformed)
}

// followsStream reports whether the query follows a file that it decodes. Only a read finds the end of such a file, at
// which following starts.
func (in *input) followsStream() bool {
	return in.run.Follow && in.source.grows() && !in.run.final(in.source)
}

// lastInOnePass reads inputs forward, and returns their last Take.n matches and the context of those. With an error, it
// returns the last ones before the error.
func (r *run) lastInOnePass(inputs []*input) ([]Record, error) {
	for _, in := range inputs {
		if in.unopened() && r.searchesLast() && r.Take.n > 0 {
			continue // It is scanned as a whole.
		}
		if err := in.resolvePostponed(); err != nil {
			return nil, err
		}
		if !in.sequential() && (!r.searchesLast() || r.Take.n == 0) {
			if err := in.keepLast(in.linesOfLast(r.Take.n)); err != nil {
				return nil, err
			}
		}
	}
	var kept []Record // kept[head:] are the results so far. The buffers of the others are reused.
	var matches uint64
	head := 0
	err := r.jq.counted(r.selected(r.forwardIn(inputs)))(func(row *row) error {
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
	if matches == 0 {
		return nil, err
	}
	kept = kept[head:]
	leading := uint64(slices.IndexFunc(kept, func(rec Record) bool { return !rec.Context }))
	kept = kept[leading-min(leading, cmp.Or(r.Context, &Context{}).Before):]
	kept[0].Gap = false
	return kept, err
}

// lastRecords emits the last Take.n records of a query in which every record matches. It reads up to the
// last Take.n of each input that it needs, and drops the surplus from the front. Reading fewer would be a guess, because
// the times in a partition need not be in order.
func (r *run) lastRecords(emit func(*row) error) error {
	groups := [][]*input{r.inputs}
	if r.source.members != nil {
		groups = mergeGroups(r.inputs, r.Order)
	}
	sparse := r.sparse()
	counts := func(row *row) bool { return !sparse || !jsonl.IsBlank(row.Data) }
	var total uint64
	for _, group := range slices.Backward(groups) {
		n := r.Take.n
		if total >= n {
			n = 0 // The later logs have enough records.
		}
		for _, in := range group {
			if n > 0 {
				if err := in.resolvePostponed(); err != nil {
					return err
				}
			}
			if err := in.keepLast(in.linesOfLast(n)); err != nil {
				return err
			}
		}
		if n == 0 && group[0].unopened() {
			continue
		}
		if size := totalSize(group); r.source.members == nil && (size <= n || r.OnBad != Skip && !sparse) {
			total += size
			continue
		}
		// The offsets do not give the total, because records may be unreadable, blank or in byte ranges.
		// Count them in a silent read.
		r.notices.quiet.Store(true)
		err := r.forwardIn(group)(func(row *row) error {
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
