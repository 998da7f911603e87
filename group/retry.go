package group

import (
	"container/heap"
	"time"
)

// retryState tracks the records of a claimed partition that have failed, by a nack or a crash.
type retryState struct {
	queue retries
	nacks map[uint64]int // nack counts of unfinished records, by offset
	// crashes is the number of times that a consumer crashed while it was handling the record at which this member began
	// to deliver the partition.
	crashes int

	// After a crash, the records below isolateTo are delivered and committed one at a time.
	isolateTo uint64
	committed uint64 // the offset last committed while records were delivered one at a time
}

// idle reports whether no earlier failure affects the record at offset next.
func (r *retryState) idle(next uint64) bool {
	return len(r.queue) == 0 && len(r.nacks) == 0 && r.crashes == 0 && next >= r.isolateTo
}

// backoff computes retry delays. The delay doubles with each attempt, up to limit. Jitter removes up to half of
// it, so partitions that failed together are not retried together. Each partition keeps one jitter value, so that
// its records are retried in the order in which they failed.
type backoff struct {
	first, limit time.Duration
	jitter       float64 // in [0, 1)
}

// delay returns the delay after an attempt, counted from 1.
func (b backoff) delay(attempt int) time.Duration {
	d := b.limit
	if shift := max(attempt, 1) - 1; shift < 32 && b.first < b.limit>>shift {
		d = b.first << shift
	}
	return max(d-time.Duration(b.jitter*float64(d/2)), 0)
}

// retries is a heap of the messages that wait for their next attempt, by time and then by offset.
type retries []retry

type retry struct {
	due time.Time
	msg *Message
}

func (r *retries) add(due time.Time, msg *Message) { heap.Push(r, retry{due, msg}) }

// noDelay returns the due time of a retry that need not wait. All such retries share it, so they
// are delivered in offset order.
func noDelay() time.Time { return time.Unix(0, 0) }

// take removes and returns a message that is due, or nil. It works in rounds: all messages
// that are due when a round begins come in offset order, before those that become due later.
func (r *retries) take(now time.Time) *Message {
	if len(*r) == 0 || (*r)[0].due.After(now) {
		return nil
	}
	if !r.due().Equal(noDelay()) {
		var round []*Message
		for len(*r) > 0 && !r.due().After(now) {
			round = append(round, heap.Pop(r).(retry).msg)
		}
		for _, msg := range round {
			r.add(noDelay(), msg)
		}
	}
	return heap.Pop(r).(retry).msg
}

// due returns the earliest retry time, or zero if there is none.
func (r *retries) due() time.Time {
	if len(*r) == 0 {
		return time.Time{}
	}
	return (*r)[0].due
}

func (r retries) Len() int { return len(r) }

func (r retries) Less(i, j int) bool {
	if r[i].due.Equal(r[j].due) {
		return r[i].msg.Offset < r[j].msg.Offset
	}
	return r[i].due.Before(r[j].due)
}

func (r retries) Swap(i, j int) { r[i], r[j] = r[j], r[i] }

// Push implements heap.Interface.
func (r *retries) Push(x any) { *r = append(*r, x.(retry)) }

// Pop implements heap.Interface.
func (r *retries) Pop() any {
	last := len(*r) - 1
	x := (*r)[last]
	(*r)[last] = retry{}
	*r = (*r)[:last]
	return x
}
