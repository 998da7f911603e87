package queue

import (
	"context"
	"errors"
)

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
