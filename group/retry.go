package group

import (
	"container/heap"
	"math/rand/v2"
	"time"
)

// retryState tracks the records of a stream that have failed, by a nack or a crash.
type retryState struct {
	queue   retries
	nacks   map[uint64]int // nack counts of unfinished records, by offset
	crashes int            // consumer crashes with the record at claim.next in flight

	// After a crash, the records below isolateTo are delivered and committed one at a time.
	isolateTo uint64
	committed uint64 // the offset last committed in that mode
}

// idle reports whether no earlier failure affects the record at offset next.
func (r *retryState) idle(next uint64) bool {
	return len(r.queue) == 0 && len(r.nacks) == 0 && r.crashes == 0 && next >= r.isolateTo
}

// backoff computes retry delays. The delay doubles with each attempt, up to limit. Jitter
// removes up to half of it, so records that failed together are not retried together.
type backoff struct {
	first, limit time.Duration
}

// delay returns the delay after an attempt, counted from 1.
func (b backoff) delay(attempt int) time.Duration {
	d := b.limit
	if shift := max(attempt, 1) - 1; shift < 32 && b.first < b.limit>>shift {
		d = b.first << shift
	}
	if d < 2 {
		return max(d, 0)
	}
	return d/2 + rand.N(d-d/2)
}

// retries holds the messages that wait for their next attempt, earliest first.
type retries []retry

type retry struct {
	due time.Time
	msg *Message
}

func (r *retries) add(due time.Time, msg *Message) { heap.Push((*retryHeap)(r), retry{due, msg}) }

// take removes and returns a message that is due, or nil.
func (r *retries) take(now time.Time) *Message {
	if len(*r) == 0 || (*r)[0].due.After(now) {
		return nil
	}
	return heap.Pop((*retryHeap)(r)).(retry).msg
}

// due returns the earliest retry time, or zero if there is none.
func (r *retries) due() time.Time {
	if len(*r) == 0 {
		return time.Time{}
	}
	return (*r)[0].due
}

// retryHeap implements [heap.Interface], ordered by time and then by offset.
type retryHeap retries

func (h retryHeap) Len() int { return len(h) }

func (h retryHeap) Less(i, j int) bool {
	if h[i].due.Equal(h[j].due) {
		return h[i].msg.Offset < h[j].msg.Offset
	}
	return h[i].due.Before(h[j].due)
}

func (h retryHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

// Push implements heap.Interface.
func (h *retryHeap) Push(x any) { *h = append(*h, x.(retry)) }

// Pop implements heap.Interface.
func (h *retryHeap) Pop() any {
	last := len(*h) - 1
	x := (*h)[last]
	(*h)[last] = retry{}
	*h = (*h)[:last]
	return x
}
