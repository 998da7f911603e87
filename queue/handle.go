package queue

import (
	"context"
	"errors"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/notice"
)

var errHandling = errors.New("queue: Handle is already consuming the values of this Queue")

// Handle calls fn for each value. It runs until ctx is done, the queue is closed or the
// consumer fails, and returns the cause. An item is acked if fn returns nil and nacked
// otherwise, unless fn has already acked, nacked, dead-lettered or released it. While another
// Queue is the consumer, Handle waits.
//
// Values are handled one at a time, unless Options.Delivery.Parallel is set. Later values pass one that waits
// for a retry, unless the queue is ordered. Once it was opened with Options.Delivery.Ordered, it stays ordered, and
// Parallel has no effect. [group.Member.Handle] describes order, workers, the context
// of fn, shutdown and panics.
//
// While Handle runs, Dequeue, TryDequeue, Peek and a second Handle fail. The other methods
// remain available, also to fn.
func (q *Queue[T]) Handle(ctx context.Context, fn func(context.Context, *Item[T]) error) error {
	if err := q.startHandling(ctx); err != nil {
		return err
	}
	defer q.handling.Store(false)
	d := &q.opts.Delivery
	logger := notice.OrDefault(d.Logger)
	if n := q.InFlight(); n > 0 && !d.Parallel {
		logger.Warn("Handle waits until the items that were dequeued before are acked, nacked or released", "path", q.p.Path(), "items", n)
	}
	if d.Workers > 1 && !d.Parallel {
		q.warnOfWorkers.Do(func() {
			advice := "set Delivery.Parallel to handle them concurrently and in any order"
			if d.Ordered {
				advice = "remove Workers, because the queue is ordered"
			}
			logger.Warn("the values of a queue are handled one at a time, whatever Delivery.Workers is; "+advice, "path", q.p.Path(), "workers", d.Workers)
		})
	}
	err := q.member.Load().Handle(ctx, func(ctx context.Context, msg *group.Message) error {
		item := q.decode(msg)
		if item == nil {
			return nil
		}
		defer item.resolve() // the group's loop acks or nacks the message
		return fn(ctx, item)
	})
	if _, panicked := errors.AsType[*group.PanicError](err); !panicked && q.closed.Load() {
		<-q.done // a program that exited now would lose the final commit
		return closedError(q.p.Path())
	}
	return err
}

// startHandling frees the member's one iteration for Handle. Handle then runs without the
// lock, so that its function can call Len and Sync.
func (q *Queue[T]) startHandling(ctx context.Context) error {
	if err := q.preempt(); err != nil {
		return err
	}
	defer q.release()
	if err := q.join(ctx); err != nil {
		return err
	}
	q.closePuller()
	q.handling.Store(true)
	return nil
}
