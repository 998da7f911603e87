package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// records is a sequence of stored records that ends at its first error.
type records = iter.Seq2[reader.Record, error]

// read returns the records or blocks of the part of an input that the query selects, in forward order. It reads spans
// of offsets with byOffset, and byte ranges with byPosition.
func (in *input) read[T any](byOffset func(from, to uint64) iter.Seq2[T, error], byPosition func(reader.Stretch) iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, s := range in.byteRanges {
			for item, err := range byPosition(s) {
				if !yield(item, err) {
					return
				}
			}
		}
		for i, s := range in.readSpans() {
			if err := in.checkRetained(i, s); err != nil {
				yield(*new(T), err)
				return
			}
			for item, err := range byOffset(s.From, s.To) {
				if !yield(item, err) {
					return
				}
			}
		}
	}
}

// progressBytes is the number of bytes between two progress events (Scanned) when records are read one at a time.
const progressBytes = 256 << 10

// rows tests the given records against the query one at a time, and returns a row for each.
func (in *input) rows(from records) stream {
	return func(emit func(*row) error) error {
		out := row{Record: Record{Source: in.member}}
		var scanned int64
		// A merge of many logs reads little of each, so it reports progress in smaller steps.
		step := int64(progressBytes / max(1, len(in.run.inputs)/maxReadAhead))
		for rec, err := range from {
			if err != nil {
				return in.readError(err)
			}
			scanned += int64(len(rec.Data)) + 1
			if scanned >= step && in.window == nil {
				in.run.notices.notify(Event{Kind: Scanned, Bytes: scanned})
				scanned = 0
			}
			if in.scattered() && !in.run.merged && in.betweenSpans(rec.Offset) {
				continue
			}
			if err := in.emitRecord(&out, rec, emit); err != nil {
				return err
			}
		}
		return context.Cause(in.ctx)
	}
}

// emitRecord tests a record of this input against the query and emits it as a row, reusing out.
func (in *input) emitRecord(out *row, rec reader.Record, emit func(*row) error) (err error) {
	out.Origin, err = in.originAt(rec.Position)
	if err != nil {
		return err
	}
	return in.run.emitRecord(out, in.id, rec, emit)
}

// emitRecord tests a record of the partition id against the query and emits it as a row, reusing out. The caller must
// have set out.Origin and out.Source.
func (r *run) emitRecord(out *row, id topic.ID, rec reader.Record, emit func(*row) error) error {
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	id.Offset = rec.Offset
	out.Data, out.ID, out.Position = rec.Data, id, max(rec.Position, -1)
	if erasure.IsBlank(rec.Data) && r.omitsErased() {
		if erased, err := private.Of(r.source).Erased(&out.Record); err != nil {
			return err
		} else if erased {
			out.kind, out.err = excluded, nil
			return emit(out)
		}
	}
	r.envelopes[out.Source].stored(rec.Data)
	if r.latest != nil && !r.latest.keeps(&out.Record) {
		out.kind, out.err = excluded, nil
		return emit(out)
	}
	var notes *filter.Notes
	if r.Filter != nil { // This allocation would be a fifth of the time of a text search.
		notes = new(filter.Notes)
	}
	out.kind, out.err = r.classify(rec.Data, out.Origin, false, notes)
	r.observe(out.Source, notes)
	r.observePatterns(out.Source, r.examinePatterns(rec.Data, out.Origin.Name, out.kind == match))
	if out.kind == match && r.relation != nil {
		var related bool
		related, out.err = r.relates(&r.relation.serial, &out.Record, true)
		if !related {
			out.kind = excluded
		}
	}
	return emit(out)
}

// copyBlocks reads an input in blocks of lines, and emits each block unchanged as one row.
func (in *input) copyBlocks(emit func(*row) error) error {
	out := row{Record: Record{ID: in.id, Source: in.member}}
	for lines, err := range in.read(in.blockLog().Blocks, in.log.BlocksAt) {
		if err = cmp.Or(err, context.Cause(in.ctx)); err != nil {
			return in.readError(err)
		}
		if lines.Large != nil {
			if err := in.skipDamage(*lines.Large); err != nil {
				return err
			}
			continue
		}
		in.run.notices.notify(Event{Kind: Scanned, Bytes: int64(len(lines.Data))})
		out.Data, out.count, out.valid = terminated(lines.Data), uint64(lines.Count), lines.Valid
		out.ID.Offset = lines.First
		if err := emit(&out); err != nil {
			return err
		}
	}
	return nil
}

// terminated adds the newline that the last line of a plain file may lack.
func terminated(lines []byte) []byte {
	if lines[len(lines)-1] != '\n' {
		return append(slices.Clip(lines), '\n')
	}
	return lines
}

// stride reads every step-th record through the index.
func (in *input) stride(step uint64) stream {
	return in.rows(in.points(func(yield func(uint64) bool) {
		for _, s := range in.spans {
			for left := s.To - s.From; left > 0; left -= min(left, step) {
				offset := s.To - left
				if in.run.Reverse {
					offset = s.From + left - 1
				}
				if !yield(offset) {
					return
				}
			}
		}
	}))
}

// points reads the records at the given offsets, each with its own read.
func (in *input) points(offsets iter.Seq[uint64]) records {
	return func(yield func(reader.Record, error) bool) {
		var rec reader.Record
		for offset := range offsets {
			if found, err := in.get(&rec, offset); (found || err != nil) && !yield(rec, err) {
				return
			}
		}
	}
}

// get reads one record into rec, reusing its Data. It returns false and no error if the record is
// unreadable and Query.OnBad skips it.
func (in *input) get(rec *reader.Record, offset uint64) (found bool, err error) {
	rec.Offset, rec.Position = offset, -1
	rec.Data, err = in.log.GetInto(rec.Data[:0], offset)
	if errors.Is(err, reader.ErrErased) {
		rec.Data, err = private.Of(in.log).Line(rec.Data, offset)
	}
	if err == nil && in.run.Positions {
		_, rec.Position, _, err = in.log.Locate(offset)
	}
	_, corrupt := errors.AsType[*partition.CorruptError](err)
	_, missing := errors.AsType[*partition.SegmentAwayError](err)
	if corrupt || missing || errors.Is(err, jsonl.ErrTooLarge) {
		return false, cmp.Or(in.skipDamage(reader.Damage{Offset: offset, Records: 1, Err: err}), context.Cause(in.ctx))
	}
	return err == nil, err
}

// readError returns the error to report for a failed read. That is err, unless the partition was
// deleted from its topic, which explains the failure better.
func (in *input) readError(err error) error {
	if t := in.source.topic; t != nil && in.ctx.Err() == nil && t.Refresh() == nil {
		_, deleted := t.Partition(in.id.Partition)
		if deleted != nil {
			return deleted
		}
	}
	if len(in.run.inputs) > 1 && trimmed(err) != nil {
		return fmt.Errorf("%s: %w", in.path, err) // Its offsets do not show which log or partition is meant.
	}
	return err
}
