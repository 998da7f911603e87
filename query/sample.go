package query

import (
	"cmp"
	"context"
	"io"
	"iter"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/sample"
	"example.com/jlq/reader"
)

// reservoir emits a uniform sample of the matches. It reads the range once, and holds the sample in
// memory.
func (r *run) reservoir(emit func(*row) error) error {
	if r.Take.n == 0 {
		return nil
	}
	type numbered struct {
		Record
		number uint64
	}
	var held []numbered
	slots := sample.NewReservoir(r.Take.n, r.Take.seed)
	err := r.selected(r.forward)(func(row *row) error {
		if i, taken := slots.Slot(); taken {
			if i == len(held) {
				held = append(held, numbered{})
			}
			held[i] = numbered{row.clone(), slots.Seen()}
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(held, func(a, b numbered) int { return cmp.Compare(a.number, b.number) })
	kept := make([]Record, len(held))
	for i := range held {
		kept[i] = held[i].Record
	}
	if r.Shuffle {
		sample.Shuffle(kept, r.Take.seed)
	}
	return replay(r.ctx, kept, emit)
}

// draw samples by choosing offsets and reading those records. If it has chosen a blank line that the query omits,
// the sample would be short, so it reads the whole range and samples from that instead. Both methods choose uniformly,
// so the sample is uniform either way.
func (r *run) draw(emit func(*row) error) error {
	if r.Take.kind == takeSample && r.sparse() && r.Take.n < totalSize(r.inputs) {
		r.notices.quiet.Store(true)
		err := r.readChosen(func(row *row) error {
			if jsonl.IsBlank(row.Data) {
				return errBlank
			}
			return nil
		})
		r.notices.quiet.Store(false)
		// Any other error is ignored here. The final read meets it again, after it has emitted the records before it.
		if err == errBlank {
			return r.reservoir(emit)
		}
	}
	return r.readChosen(emit)
}

// readChosen chooses the offsets of a sample, and then reads only those records.
func (r *run) readChosen(emit func(*row) error) error {
	chosen := r.chooseOffsets()
	if !r.Shuffle {
		return r.combine(r.inputs, func(in *input) stream {
			if in.sequential() {
				return in.rows(in.sequentialRecords)
			}
			if r.dense(in) {
				return in.rows(in.scanFor(chosen[in]))
			}
			return in.rows(in.points(chosen[in]))
		}, false, emit)
	}

	type pick struct {
		in     *input
		offset uint64
	}
	var picks []pick
	for _, in := range r.inputs {
		for offset := range chosen[in] {
			picks = append(picks, pick{in, offset})
		}
	}
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	sample.Shuffle(picks, r.Take.seed)
	var out row
	var rec reader.Record
	for _, p := range picks {
		found, err := p.in.get(&rec, p.offset)
		out.Source = p.in.member
		if found {
			err = p.in.emitRecord(&out, rec, emit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// chooseOffsets returns the sampled offsets of each input in ascending order. The
// sequences end early if the query is canceled.
func (r *run) chooseOffsets() map[*input]iter.Seq[uint64] {
	chosen := map[*input]iter.Seq[uint64]{}
	if r.Take.kind == takeFraction {
		for _, in := range r.inputs {
			// Mix the partition number and the log's index in a union into the seed, or every log would choose the same
			// offsets.
			share := sample.NewShare(r.Take.fraction, r.Take.seed+uint64(in.id.Partition)<<32+uint64(in.member)<<48)
			if in.sequential() {
				in.window.sampled = share.Takes
			}
			chosen[in] = func(yield func(uint64) bool) {
				for _, s := range in.spans {
					for offset := s.From; offset < s.To; offset++ {
						if offset%4096 == 0 && r.ctx.Err() != nil || share.Takes(offset) && !yield(offset) {
							return
						}
					}
				}
			}
		}
		return chosen
	}

	// Number the records of all spans consecutively, and sample those numbers.
	numbers := sample.Distinct(0, totalSize(r.inputs), r.Take.n, r.Take.seed)
	var all []uint64
	if len(r.inputs) > 1 {
		for n := range numbers {
			all = append(all, n)
			if r.ctx.Err() != nil {
				break
			}
		}
	}
	var next uint64
	for _, in := range r.inputs {
		first, own := next, numbers
		next += in.size()
		if len(r.inputs) > 1 {
			n, _ := slices.BinarySearch(all, next)
			own, all = slices.Values(all[:n]), all[n:]
		}
		chosen[in] = func(yield func(uint64) bool) {
			spans := in.spans
			for n := range own {
				for n-first >= spans[0].To-spans[0].From {
					first, spans = first+spans[0].To-spans[0].From, spans[1:]
				}
				if r.ctx.Err() != nil || !yield(spans[0].From+n-first) {
					return
				}
			}
		}
	}
	return chosen
}

// dense reports whether scanning the input costs less than a point read (a separate read) of each sampled record.
func (r *run) dense(in *input) bool {
	const (
		pointReadRecords = 8         // With an index, a point read costs as much as scanning this many records.
		pointReadBytes   = 128 << 10 // Without an index, it costs as much as scanning this many bytes.
	)
	size := totalSize(r.inputs)
	n := max(min(r.Take.n, size), uint64(r.Take.fraction*float64(size)))
	if !in.indexed() {
		return n > uint64(in.fileSize())/pointReadBytes
	}
	return n > size/pointReadRecords
}

// scanFor reads from the first to the last of the ascending offsets and yields the
// records at those offsets.
func (in *input) scanFor(offsets iter.Seq[uint64]) records {
	return func(yield func(reader.Record, error) bool) {
		var cursor *reader.Pull
		var rec reader.Record
		var err error
		for offset := range offsets {
			if cursor == nil {
				cursor = in.log.Pull(offset, in.spans[len(in.spans)-1].To)
				defer cursor.Close()
				rec, err = cursor.Next()
			}
			for err == nil && rec.Offset < offset {
				rec, err = cursor.Next()
			}
			// If rec.Offset is beyond offset, the wanted record was skipped as damaged, and nothing is yielded for it.
			if err == io.EOF || (err != nil || rec.Offset == offset) && !yield(rec, err) {
				return
			}
		}
	}
}
