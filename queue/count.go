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
func (q *Queue[T]) Len() (n int, err error) {
	if err := q.preempt(); err != nil {
		return 0, err
	}
	defer q.release()
	if q.consuming() {
		waiting, failed := q.member.Waiting(q.ctx)
		n, err = int(waiting), failed
	} else if lags, failed := q.group.Lag(q.ctx); errors.Is(failed, group.ErrNotRegistered) {
		start, next := q.p.Bounds() // nobody has consumed anything yet
		n = int(next - start)
	} else {
		for _, lag := range lags {
			n += int(lag.Lag)
		}
		err = failed
	}
	if q.peekedItem() != nil {
		n++
	}
	return n, err
}

// InFlight returns the number of items dequeued from this Queue that have not
// been acked, nacked or dead-lettered.
func (q *Queue[T]) InFlight() int { return int(q.inFlight.Load()) }

// consuming reports whether this Queue is the consumer.
func (q *Queue[T]) consuming() bool { return q.member != nil && len(q.member.Partitions()) > 0 }
