package queue

import (
	"context"
	"errors"
	"io/fs"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
)

// ErrElsewhere is returned by [Queue.TryDequeue] and [Queue.Peek] while another
// Queue, in any process, is the consumer. [Queue.Dequeue] waits instead.
var ErrElsewhere = errors.New("the queue is held by another consumer")

// Dequeue returns the next value, blocking until one is available. If ctx is
// done, it returns the cause and consumes nothing. Other errors name the log. An
// error that affects only some records, such as values trimmed before they were
// consumed, is returned once, and the next call continues. If it lacks disk space
// or descriptors, Dequeue warns and waits.
//
// With Delivery.Ordered, Dequeue also waits until the previous item is finished. After the last attempt of a
// value, it returns a [*group.StuckError]. The next call then begins the attempts of that value again.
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
	if err := q.openPuller(ctx); err != nil {
		return nil, err
	}
	item, err := q.nextItem(private.Of(q.puller).Poll)
	if !errors.Is(err, group.ErrNone) {
		return item, err
	}
	private.Of(q.puller).ReportBlocked(true)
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
// value is not available until its retry is due. Values that are held back by
// damage, by Delivery.MaxInFlight or Delivery.Ordered, or by the search for a value that crashes its
// consumer also cause ErrEmpty, with a warning.
func (q *Queue[T]) TryDequeue() (*Item[T], error) {
	if err := q.preempt(); err != nil {
		return nil, err
	}
	defer q.release()
	return q.tryNext((*group.Puller).TryNext)
}

// Peek returns the next value without consuming it, or [ErrEmpty]. It counts as no
// attempt. Another goroutine may dequeue the value before the caller does.
func (q *Queue[T]) Peek() (v T, err error) {
	if err := q.preempt(); err != nil {
		return v, err
	}
	defer q.release()
	item, err := q.tryNext(func(p *group.Puller) (*group.Message, error) { return private.Of(p).Peek() })
	if err != nil {
		return v, err
	}
	item.Release()
	return item.Value, nil
}

// tryNext returns a value that fetch gets without blocking. The caller holds the lock.
func (q *Queue[T]) tryNext(fetch func(*group.Puller) (*group.Message, error)) (*Item[T], error) {
	if err := q.openPuller(q.ctx); err != nil {
		return nil, err
	}
	item, err := q.nextItem(func() (*group.Message, error) { return fetch(q.puller) })
	if !errors.Is(err, group.ErrNone) {
		return item, err
	}
	private.Of(q.puller).ReportBlocked(false)
	if !q.consuming() {
		return nil, ErrElsewhere
	}
	return nil, ErrEmpty
}

// openPuller sets q.puller if it is nil. The caller holds the lock. ctx applies only to joining the group.
func (q *Queue[T]) openPuller(ctx context.Context) (err error) {
	if err = q.join(ctx); err == nil && q.puller == nil {
		q.puller, err = q.member.Load().Puller()
	}
	return err
}

// join joins the group on the first dequeue. A process that only enqueues must
// not block other consumers.
func (q *Queue[T]) join(ctx context.Context) error {
	if q.handling.Load() {
		return errHandling
	}
	if q.member.Load() != nil {
		return nil
	}
	m, err := q.group.Join(ctx)
	if err == nil {
		q.member.Store(m)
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
		case err != nil && q.closed.Load() && !errors.Is(err, fs.ErrClosed):
			return nil, closedError(q.p.Path())
		case err != nil:
			return nil, err
		}
		if item := q.decodeOrNack(msg); item != nil {
			return item, nil
		}
	}
}

// decodeOrNack is like decode, but nacks the message if the codec panics. It would otherwise stay in flight for as long as
// a caller that recovers keeps the queue open.
func (q *Queue[T]) decodeOrNack(msg *group.Message) *Item[T] {
	returned := false
	defer func() {
		if !returned {
			msg.Nack(errors.New("the codec panicked"))
		}
	}()
	item := q.decode(msg)
	returned = true
	return item
}

// decode returns a message as an Item in flight. If the message does not decode, the result is nil, and
// the message is dead-lettered or stops an ordered queue.
func (q *Queue[T]) decode(msg *group.Message) *Item[T] {
	v, err := q.opts.Codec.Decode(msg.Data)
	if err != nil {
		private.Of(msg).Reject(err)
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
