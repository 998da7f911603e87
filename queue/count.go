package queue

import (
	"errors"

	"example.com/jlq/group"
)

// Len returns the number of values waiting to be dequeued, including pending
// retries. It excludes values in flight; add [Queue.InFlight] to count all
// unfinished values. Records that cannot be decoded are counted until a dequeue
// reaches them.
//
// The count is exact if this Queue is the consumer. Otherwise it reflects the
// last commit, which is about one second old at most, and includes values in
// flight.
func (q *Queue[T]) Len() (int, error) {
	if err := q.preempt(); err != nil {
		return 0, err
	}
	defer q.release()
	n, err := q.waiting()
	if q.peekedItem() != nil {
		n++
	}
	return n, err
}

// InFlight returns the number of items dequeued from this Queue that have not
// been acked, nacked or dead-lettered.
func (q *Queue[T]) InFlight() int { return int(q.inFlight.Load()) }

// waiting is like Len, but excludes a value that Peek has fetched.
func (q *Queue[T]) waiting() (int, error) {
	if q.consuming() {
		n, err := q.member.Waiting(q.ctx)
		return int(n), err
	}
	lags, err := q.group.Lag(q.ctx)
	if errors.Is(err, group.ErrNotRegistered) {
		start, next := q.p.Bounds() // nobody has consumed anything yet
		return int(next - start), nil
	}
	n := 0
	for _, lag := range lags {
		n += int(lag.Lag)
	}
	return n, err
}

// consuming reports whether this Queue is the consumer.
func (q *Queue[T]) consuming() bool { return q.member != nil && len(q.member.Partitions()) > 0 }
