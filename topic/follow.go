package topic

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Follow yields the records of all partitions that are visible to consumers and
// then waits for more. When ctx is done, it yields the context's cause and stops.
//
// from maps partitions to start offsets. Other partitions, including those added
// later, start at their first retained record. Existing records come in the order
// that opts selects; Backward is ignored. New records come in order
// of arrival. Follow runs one goroutine per partition until the loop ends. It pauses
// at a lack of disk space or file descriptors and in an outage, as [reader.Log.Follow] does.
func (t *Topic) Follow(ctx context.Context, from map[int]uint64, opts *ReadOptions) iter.Seq2[Record, error] {
	o := opts.orDefault()
	o.Backward = false
	return func(yield func(Record, error) bool) {
		next := map[int]uint64{}
		maps.Copy(next, from)
		maps.DeleteFunc(next, func(_ int, offset uint64) bool { return offset == reader.Earliest })
		ends := position.Set{}
		ctx := shortage.WithStatus(ctx, shortage.NewStatus(t.opts.Partition.Logger, "log", t.dir.String()))
		var pause shortage.Pause
		err := pause.Retry(ctx, func() error {
			return t.catchUp(ctx, next, ends, o, func(rec Record, err error) bool {
				pause.End()
				return yield(rec, err)
			})
		})
		if err == nil {
			err = t.follow(ctx, next, ends, o, yield)
		}
		if err != errStopped {
			yield(Record{}, err)
		}
	}
}

// catchUp yields the existing records and advances next past them. It adds to ends the position
// at which each partition ended before the first record, because the caller can pause for any time.
func (t *Topic) catchUp(ctx context.Context, next map[int]uint64, ends position.Set, o ReadOptions, yield func(Record, error) bool) (err error) {
	o.spans, err = t.spans(ctx, nil)
	if err != nil {
		return err
	}
	for i, s := range o.spans {
		if from, known := next[i]; known && from < s.From && o.Dropped != nil {
			o.Dropped(i, &partition.RangeError{Offset: from, Start: s.From, Next: s.To})
		}
		next[i] = max(s.From, next[i])
		o.spans[i] = Span{next[i], s.To}
		if _, known := ends[i]; known {
			continue
		}
		p, err := t.Partition(i)
		if err == nil {
			ends[i], err = private.Of(p.Log()).PositionAt(ctx, s.To)
		}
		if err != nil {
			return t.explain(i, err)
		}
	}
	for rec, err := range t.Records(&o) {
		if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Gone() > 0 && o.Dropped != nil {
			return t.catchUp(ctx, next, ends, o, yield)
		}
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		next[rec.ID.Partition] = rec.Offset + 1
		if !yield(rec, nil) {
			return errStopped
		}
	}
	for i, s := range o.spans {
		next[i] = max(s.To, next[i])
	}
	return nil
}

// arrival is a record, skipped damage or final error of one partition.
type arrival struct {
	partition int
	rec       partition.Record
	damage    *partition.Damage
	err       error
}

// follow yields new records from the offsets in next. Each partition waits in its
// own [reader.Log.Follow], so an append costs nothing in the other partitions.
func (t *Topic) follow(ctx context.Context, next map[int]uint64, ends position.Set, o ReadOptions, yield func(Record, error) bool) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	arrivals, stop := make(chan arrival), map[int]context.CancelFunc{}
	var pause shortage.Pause

	// reconcile follows exactly the partitions that are visible to consumers.
	reconcile := func() error {
		m := t.Meta()
		visible := m.Consumed()
		for i := range stop {
			if !slices.Contains(visible, i) {
				stop[i]()
				delete(stop, i)
			}
		}
		for _, i := range visible {
			if stop[i] != nil {
				continue
			}
			p, err := t.Partition(i)
			if err != nil {
				return err
			}
			var own context.Context
			own, stop[i] = context.WithCancel(ctx)
			from, known := next[i]
			if !known {
				from = reader.Earliest
			}
			starting := &shortage.Pause{Underway: pause.Underway}
			running.Go(func() { pump(own, starting, i, o.view(i, p.Log()), ends[i], from, o.Skip != nil, arrivals) })
		}
		return nil
	}

	tick := time.NewTicker(t.opts.reload)
	defer tick.Stop()
	name, err := t.Meta().Name, pause.Retry(ctx, reconcile)
	for err == nil {
		select {
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-tick.C:
			err = pause.Retry(ctx, func() error {
				if err := t.Refresh(); err != nil {
					return err
				}
				return reconcile()
			})
		case a := <-arrivals:
			switch i := a.partition; {
			case stop[i] == nil || ctx.Err() != nil: // sent just before its pump was stopped
			case a.damage != nil:
				err = o.Skip(i, *a.damage)
			case a.err == nil:
				next[i] = a.rec.Offset + 1
				if !yield(Record{a.rec, ID{name, i, a.rec.Offset}}, nil) {
					err = errStopped
				}
			default:
				stop[i]()
				delete(stop, i)
				err = t.explain(i, a.err)
				if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Gone() > 0 && o.Dropped != nil {
					o.Dropped(i, e)
					next[i] = e.Start
					err = pause.Retry(ctx, reconcile)
				} else if v := t.current.Load(); v.gone == nil && !slices.Contains(v.meta.Consumed(), i) {
					err = nil // the partition was hidden or deleted, but the topic remains
				}
			}
		}
	}
	return err
}

// pump sends copies of the records of partition i until ctx is done. It sends an error
// instead if seen belongs to another history of the partition.
func pump(ctx context.Context, pause *shortage.Pause, i int, log *reader.Log, seen position.Position, from uint64, skip bool, to chan<- arrival) {
	send := func(a arrival) error {
		select {
		case to <- a:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	if seen.Check == "" {
		seen.Offset = 0 // the end may be that of lost records, which were reported
	}
	underway := pause.Underway
	if err := pause.Retry(ctx, func() error { return private.Of(log).Confirm(ctx, seen) }); err != nil {
		_ = send(arrival{partition: i, err: err}) // it fails only if nobody listens
		return
	}
	if skip {
		log = skipping(log, func(d partition.Damage) error { return send(arrival{partition: i, damage: &d}) })
	}
	for rec, err := range private.Of(log).FollowOn(ctx, from, underway) {
		if ctx.Err() != nil || send(arrival{partition: i, rec: rec.Clone(), err: err}) != nil {
			return
		}
	}
}
