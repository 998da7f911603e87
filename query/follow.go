package query

import (
	"cmp"
	"errors"
	"iter"

	"example.com/jlq/internal/idle"
	"example.com/jlq/internal/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// followLog plans a query that follows a single log.
func (r *run) followLog(in *input) (stream, error) {
	live, err := r.followStart(in)
	if err != nil {
		return nil, err
	}
	in.spans = nil // offsets restart if the file is replaced
	return r.follow(func(yield func(topic.Record, error) bool) {
		for resume := true; resume; {
			resume = false
			for rec, err := range live {
				if gone := trimmed(err); gone != nil {
					r.notifyTrimmed(in.id, gone)
					live, resume = in.log.Follow(r.ctx, gone.Start), true
				} else if !yield(topic.Record{Record: rec, ID: in.id}, err) {
					return
				}
			}
		}
	}), nil
}

// followStart finds the position from which to follow a single log. It does so before
// following begins, because the search must not count as idle time.
func (r *run) followStart(in *input) (records, error) {
	from := r.Range.From
	search := r.Take.kind == takeLast && r.Take.n > 0 && r.searchesLast()
	if from.Kind == AtEnd || r.Take.kind == takeLast && !search {
		if from = (Bound{Kind: BeforeEnd}); r.Take.kind == takeLast {
			from.N = r.Take.n
		}
	}
	switch {
	case r.timed():
		// The end is fixed first, so that a record appended during the search is not lost.
		err := cmp.Or(in.loadBounds(), in.resolve(needOffsets))
		if errors.Is(err, reader.ErrNoTime) {
			err = nil // later records may have timestamps
		}
		return in.log.Follow(r.ctx, in.firstOffset()), err
	case !search && (from.Kind != BeforeEnd || !r.OptionalOffsets):
		offset, err := in.offset(from)
		if r.source.plain {
			_, _, _, _ = in.log.Locate(offset) // counts the lines before it; Follow repeats any error
		}
		return in.log.Follow(r.ctx, offset), err
	}

	// Start some records before the end or, so that context continues into the new
	// records, before the earliest of the last matches.
	before := from.N
	if err := in.selectAll(); err != nil {
		return nil, err
	}
	offset, position := in.next, int64(0)
	if in.byteRanges != nil {
		position = in.byteRanges[0].To
	}
	if search {
		r.quiet.Store(true)
		err := r.searchBackward(r.backward, nil)(func(row *row) error {
			offset, position, before = row.ID.Offset, row.Position, cmp.Or(r.Context, &Context{}).Before
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	switch {
	case in.byteRanges != nil:
		parts, err := in.log.LastAt([]reader.Stretch{{To: position}}, before)
		if len(parts) > 0 {
			position = parts[0].From
		}
		return in.log.FollowAt(r.ctx, position), err
	case search:
		return in.log.Follow(r.ctx, offset-min(before, offset-in.start)), nil
	}
	return in.log.FollowTail(r.ctx, before), nil
}

// firstOffset returns the start of the resolved range, or the end of the log if the
// range is empty.
func (in *input) firstOffset() uint64 {
	if len(in.spans) == 0 {
		return in.next
	}
	return in.spans[0].From
}

// followTopic follows all partitions of a topic, including those added later.
func (r *run) followTopic(emit func(*row) error) error {
	from := map[int]uint64{}
	caughtUp := false
	if r.Take.kind == takeLast {
		err := r.last(func(row *row) error {
			from[row.ID.Partition] = row.ID.Offset + 1
			return emit(row)
		})
		// After a trim, following reports the loss and delivers the remaining records.
		if caughtUp = err == nil; !caughtUp && (trimmed(err) == nil || len(from) == 0) {
			return err
		}
	}
	for _, in := range r.inputs {
		i := in.id.Partition
		if from[i] = max(from[i], in.firstOffset()); caughtUp {
			from[i] = in.next
		}
	}
	t := r.source.topic
	name := t.Meta().Name
	return r.follow(t.Follow(r.ctx, from, &topic.ReadOptions{
		ByPartition: r.Order == ByPartition,
		TimeField:   r.Times.Field,
		Skip:        func(i int, d reader.Damage) error { return r.skipDamage(topic.ID{Topic: name, Partition: i}, d) },
		Dropped:     func(i int, gone *partition.RangeError) { r.notifyTrimmed(topic.ID{Topic: name, Partition: i}, gone) },
	}))(emit)
}

// follow selects among records as they arrive.
func (r *run) follow(live iter.Seq2[topic.Record, error]) stream {
	return r.selected(func(emit func(*row) error) error {
		var out row
		tooEarly := map[int]bool{} // by partition; also applies to following records without a timestamp
		r.quiet.Store(false)
		r.notify(Event{Kind: Following})
		timer := idle.NewTimer(r.IdleTimeout, r.cancel)
		defer timer.Stop()
		timer.Start()
		for rec, err := range live {
			if timer.Stop(); err != nil {
				return err
			}
			if r.timed() {
				if at, ok := jsonl.Time(rec.Data, r.Times.Field); ok {
					tooEarly[rec.ID.Partition] = !r.Times.Holds(at)
				}
			}
			if !tooEarly[rec.ID.Partition] {
				if err := r.emitRecord(&out, rec.ID, rec.Record, emit); err != nil {
					return err
				}
			}
			timer.Start()
		}
		return nil
	})
}

func (r *run) notifyTrimmed(id topic.ID, gone *partition.RangeError) {
	id.Offset = gone.Offset
	r.notify(Event{Kind: Trimmed, ID: id, Records: gone.Start - gone.Offset, Err: gone})
}
