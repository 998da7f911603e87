package queue

import (
	"context"
	"errors"
	"io/fs"

	"example.com/jlq/group"
)

// ErrElsewhere is returned by [Queue.TryDequeue] and [Queue.Peek] while another
// Queue, in any process, is the consumer. [Queue.Dequeue] waits instead.
var ErrElsewhere = errors.New("the queue is held by another consumer")

// Dequeue returns the next value, blocking until one is available. If ctx is
// done, it returns the cause and consumes nothing. Other errors name the log. An
// error that affects only some records, such as values trimmed before they were
// consumed, is returned once, and the next call continues.
func (q *Queue[T]) Dequeue(ctx context.Context) (*Item[T], error) {
	for {
		item, err := q.dequeue(ctx)
		if !errors.Is(err, errHandoff) {
			return item, err
		}
	}
}

// dequeue is like Dequeue, but returns errHandoff if a non-blocking call needs
// the lock.
func (q *Queue[T]) dequeue(ctx context.Context) (*Item[T], error) {
	if err := q.acquire(ctx); err != nil {
		return nil, err
	}
	defer q.release()
	item, err := q.tryNext(ctx)
	if !errors.Is(err, ErrEmpty) && !errors.Is(err, ErrElsewhere) {
		return item, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(q.ctx, func() { cancel(closedError(q.p.Path())) })()
	// Let preempt interrupt the wait, which holds the lock.
	q.interrupt.Store(&cancel)
	defer q.interrupt.Store(nil)
	if q.contenders.Load() > 0 {
		cancel(errHandoff)
	}
	return q.nextItem(func() (*group.Message, error) { return q.puller.Next(ctx) })
}

// TryDequeue returns the next value without blocking, or [ErrEmpty]. A nacked
// value is not available until its retry is due.
func (q *Queue[T]) TryDequeue() (*Item[T], error) {
	if err := q.preempt(); err != nil {
		return nil, err
	}
	defer q.release()
	return q.tryNext(q.ctx)
}

// Peek returns the next value without consuming it, or [ErrEmpty]. Another
// goroutine may dequeue the value before the caller does.
func (q *Queue[T]) Peek() (v T, err error) {
	if err := q.preempt(); err != nil {
		return v, err
	}
	defer q.release()
	if q.peekedItem() == nil {
		item, err := q.tryNext(q.ctx)
		if err != nil {
			return v, err
		}
		q.peeked = item
		q.inFlight.Add(-1)
	}
	return q.peeked.Value, nil
}

// peekedItem returns the item that Peek fetched, or nil. The caller holds the lock.
func (q *Queue[T]) peekedItem() *Item[T] {
	if q.peeked != nil && q.peeked.msg.Context().Err() != nil {
		q.peeked = nil // the claim is lost: the value is delivered again, maybe to another process
	}
	return q.peeked
}

// tryNext returns an available value. The caller holds the lock. ctx applies
// only to joining the group.
func (q *Queue[T]) tryNext(ctx context.Context) (*Item[T], error) {
	if item := q.peekedItem(); item != nil {
		q.peeked = nil
		q.inFlight.Add(1)
		return item, nil
	}
	if err := q.join(ctx); err != nil {
		return nil, err
	}
	if q.puller == nil {
		var err error
		q.puller, err = q.member.Puller()
		if err != nil {
			return nil, err
		}
	}
	return q.nextItem(q.puller.TryNext)
}

// join joins the group on the first dequeue. A process that only enqueues must
// not block other consumers.
func (q *Queue[T]) join(ctx context.Context) (err error) {
	if q.handling.Load() {
		return errHandling
	}
	if q.member == nil {
		q.member, err = q.group.Join(ctx)
	}
	return err
}

func (q *Queue[T]) closePuller() {
	if q.puller != nil {
		q.puller.Close()
		q.puller = nil
	}
}

// nextItem returns the next message that decodes, as an Item.
func (q *Queue[T]) nextItem(next func() (*group.Message, error)) (*Item[T], error) {
	for {
		msg, err := next()
		switch {
		case errors.Is(err, group.ErrNone) && !q.consuming():
			return nil, ErrElsewhere
		case errors.Is(err, group.ErrNone):
			return nil, ErrEmpty
		case err != nil && q.closed.Load() && !errors.Is(err, fs.ErrClosed):
			return nil, closedError(q.p.Path())
		case err != nil:
			return nil, err
		}
		if item := q.decode(msg); item != nil {
			return item, nil
		}
	}
}

// decode returns a message as an Item in flight. If the message does not decode, it is
// dead-lettered and the result is nil.
func (q *Queue[T]) decode(msg *group.Message) *Item[T] {
	v, err := q.opts.Codec.Decode(msg.Data)
	if err != nil {
		msg.Dead(err)
		return nil
	}
	q.dropper.wake()
	q.inFlight.Add(1)
	return &Item[T]{Value: v, Offset: msg.Offset, Attempts: msg.Attempts, msg: msg, inFlight: &q.inFlight}
}

// errHandoff interrupts a blocked Dequeue, which releases the lock and retries.
var errHandoff = errors.New("interrupted for a lock handoff")

// acquire takes the consumer lock. Close takes it and never releases it.
func (q *Queue[T]) acquire(ctx context.Context) error {
	if q.closed.Load() {
		return closedError(q.p.Path())
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case q.lock <- struct{}{}:
		return nil
	default:
	}
	select {
	case q.lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-q.ctx.Done():
		return closedError(q.p.Path())
	}
}

func (q *Queue[T]) release() { <-q.lock }

// preempt takes the lock for a non-blocking call, interrupting a blocked
// Dequeue. No wakeup is lost: each side publishes its own state before it checks
// the other's.
func (q *Queue[T]) preempt() error {
	q.contenders.Add(1)
	defer q.contenders.Add(-1)
	if end := q.interrupt.Load(); end != nil {
		(*end)(errHandoff)
	}
	return q.acquire(q.ctx)
}
