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
	from, err := r.followStart(in)
	if err != nil {
		return nil, err
	}
	in.spans = nil // offsets restart if the file is replaced
	var live records
	if from.Kind == BeforeEnd && r.OptionalOffsets {
		live = in.log.FollowTail(r.ctx, from.N)
	} else if offset, err := in.offset(from); err != nil {
		return nil, err
	} else {
		live = in.log.Follow(r.ctx, offset)
	}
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

// followStart returns the position from which to follow a single log.
func (r *run) followStart(in *input) (Bound, error) {
	switch {
	case r.timed():
		// The end is fixed first, so that a record appended during the search is not lost.
		err := cmp.Or(in.loadBounds(), in.resolve(needOffsets))
		if errors.Is(err, reader.ErrNoTime) {
			err = nil // later records may have timestamps
		}
		return Bound{Kind: AtOffset, N: in.firstOffset()}, err
	case r.Range.From.Kind == AtEnd:
		return Bound{Kind: BeforeEnd}, nil
	case r.Take.kind != takeLast:
		return r.Range.From, nil
	case r.Take.n == 0 || !r.searchesLast():
		return Bound{Kind: BeforeEnd, N: r.Take.n}, nil
	}

	// Start at the earliest of the last matches, so that context continues into the
	// new records.
	if err := in.resolve(needEnd); err != nil {
		return Bound{}, err
	}
	r.quiet.Store(true)
	before := cmp.Or(r.Context, &Context{}).Before
	from := Bound{Kind: AtOffset, N: in.next}
	if in.byteRanges != nil {
		from = Bound{Kind: BeforeEnd}
	}
	var seen uint64
	counted := func(emit func(*row) error) error {
		return r.backward(func(row *row) error { seen++; return emit(row) })
	}
	err := r.searchBackward(counted, nil)(func(row *row) error {
		if from.N = seen + before; from.Kind == AtOffset {
			from.N = row.ID.Offset - min(before, row.ID.Offset-in.start)
		}
		return nil
	})
	return from, err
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
	if r.Take.kind == takeLast {
		if err := r.last(emit); err != nil {
			return err
		}
	}
	from := map[int]uint64{}
	for _, in := range r.inputs {
		if from[in.id.Partition] = in.next; r.Take.kind != takeLast {
			from[in.id.Partition] = in.firstOffset()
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
