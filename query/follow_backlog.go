package query

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// This file lets a follower search the records that are already stored as quickly as any other query.

// findLastMatches searches backward from end. The follower must then read the records from start on, and the number of
// earlier ones that before gives. If possible, the matches are kept in in.found, and start is the end. Otherwise the follower
// reads them again, which reports the bad records between them, and continues their context into the new records.
func (in *input) findLastMatches(end place) (start place, before uint64, err error) {
	r := in.run
	r.notices.quiet.Store(true)
	const maxKept = 256 << 10 // An erasure does not reach the matches in memory, so they take no more than a block.
	start, room, keeps := end, maxKept, r.Context == nil && r.Step <= 1
	var found []reader.Record
	isLast := false // start is the last record, so the one before it may be a match too many
	err = r.searchBackward(r.backward, nil)(func(row *row) error {
		start, before = place{row.ID.Offset, row.Position}, cmp.Or(r.Context, &Context{}).Before
		isLast = start.offset+1 == end.offset
		if in.byteRanges != nil {
			isLast = start.position+int64(len(row.Data))+1 >= end.position
		}
		room -= len(row.Data) + recordOverhead
		if keeps = keeps && room >= 0 && !r.notices.withheld.Load(); keeps {
			found = append(found, reader.Record{Offset: row.ID.Offset, Position: row.Position, Data: bytes.Clone(row.Data)})
		}
		return nil
	})
	// The follower must have a record to read at once, and the last line of a plain file may be unfinished.
	const reread = 2
	if keeps && len(found) > 0 && !isLast {
		slices.Reverse(found)
		in.found = found
		return end, reread, err
	}
	return start, before, err
}

// backlog searches the stored records of a followed topic in blocks, and advances next, the next offset of each partition.
// It ends without an error if a read fails. The follower then meets the same cause, such as a trim or a lack of file
// descriptors, and reports it or waits.
func (r *run) backlog(next map[int]uint64) stream {
	return func(emit func(*row) error) (failed error) {
		for _, in := range r.inputs {
			if n := in.id.Partition; next[n] == reader.Earliest {
				next[n] = in.start // From now on, a trim is a loss.
			}
		}
		r.beginFollowing()
		slots := make(chan struct{}, r.Workers)
		scan := func(in *input) stream { return in.scan(in.serial(in.blocks, false, slots)) }
		_ = r.combine(scan, false, func(row *row) error {
			if row.ID.Offset == reader.UnknownOffset {
				return nil
			}
			if _, large := row.err.(oversized); large {
				return errDone // A cursor cannot be saved after a record that was not read.
			}
			if row.kind != omitted {
				next[row.ID.Partition] = row.ID.Offset + 1
			}
			if r.timed() && row.kind != omitted { // The search by time may have overlooked a late record.
				if at, ok := r.timeOf(&row.Record); ok && !r.Times.Holds(at) {
					return nil
				}
			}
			failed = emit(row)
			return failed
		})
		return failed
	}
}

// unreplaced emits the stored rows of a followed topic, and then fails if a partition was replaced meanwhile. The follower
// would otherwise continue at the same offset of another log. It reports any other error of this check itself.
func (r *run) unreplaced(stored stream, emit func(*row) error) error {
	ends := make([]position.Position, len(r.inputs))
	for i, in := range r.inputs {
		if end, err := private.Of(in.log).PositionAt(r.ctx, in.next); err == nil {
			ends[i] = end
		}
	}
	if err := stored(emit); err != nil {
		return err
	}
	for i, in := range r.inputs {
		if ends[i].Check == "" {
			continue
		}
		if err := private.Of(in.log).Confirm(r.ctx, ends[i]); errors.Is(err, position.ErrDiverged) {
			return err
		}
	}
	return nil
}

// searchesWhole reports whether a follower can search a block at once, because only Query.Filter and Query.Grep decide
// about its lines.
func (r *run) searchesWhole(c *chunk) bool {
	const fewLines = 4
	if !r.matches() || c.Count <= fewLines || r.awaited != (reader.Span{}) {
		return false
	}
	// A blank line may be an erased record, or count as a trailing one.
	if !c.Valid && (!r.source.plain || r.blank == omitTrailing) && jsonl.CountBlank(c.Data) > 0 {
		return false
	}
	if r.timed() {
		earliest, _, certain := jsonl.TimeBounds(c.Data, r.Times.Field)
		return certain && len(c.origins) == 0 && r.Times.Holds(earliest)
	}
	return true
}

// followerTasks keeps idle followers, of which a server has thousands, from holding the buffers of a task each.
var followerTasks = sync.Pool{New: func() any { return new(task) }}

// searchBlock emits the rows of a block that a follower has read.
func (in *input) searchBlock(c chunk, emit func(*row) error) error {
	t := followerTasks.Get().(*task)
	defer followerTasks.Put(t)
	t.reset(in)
	t.addChunk(c)
	t.addLastLine(c)
	return t.emit(new(row), emit)
}
