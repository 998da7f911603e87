package group

import (
	"container/heap"
	"hash/crc32"
	"slices"
	"time"

	"example.com/jlq/internal/storage/offsets"
)

// retryState tracks the records of a claimed partition that have failed, by a nack or a crash.
type retryState struct {
	queue retries
	nacks map[uint64]int // nack counts of unfinished records, by offset
	// crashes is the number of times that a consumer crashed while it was handling the record at which this member began
	// to deliver the partition.
	crashes int
	panics  map[uint64]panicCount // by the offset of an unfinished record
}

// panicCount counts the panics of one record.
type panicCount struct {
	seen int // panics since the member claimed the partition
	// earlier is the number of failed attempts before that. Their cause is not stored, so each may have been a panic.
	earlier int
}

// idle reports whether no earlier failure affects the next record.
func (r *retryState) idle() bool { return len(r.queue) == 0 && len(r.nacks) == 0 }

// backoff computes retry delays. The delay doubles with each attempt, up to limit. Jitter removes up to half of
// it, so partitions that failed together are not retried together. Each partition keeps one jitter value, so that
// its records are retried in the order in which they failed.
type backoff struct {
	first, limit time.Duration
	jitter       float64 // in [0, 1)
}

// newBackoff returns the backoff of a group's partition. Every holder gets the same jitter, so that a stored nack count
// stands for the same time after a restart.
func newBackoff(c *claim) backoff {
	hash := crc32.ChecksumIEEE([]byte(c.g.name + "/" + c.key))
	return backoff{c.g.opts.RetryDelay, c.g.opts.RetryMax, float64(hash) / (1 << 32)}
}

// attemptsFor returns the lowest number of attempts whose delays add up to at least total.
func (b backoff) attemptsFor(total time.Duration) int {
	attempts := 1
	for ; total > 0 && attempts <= maxDoublings; attempts++ {
		total -= b.delay(attempts)
	}
	if total > 0 { // the remaining delays are equal
		attempts += int(min((total-1)/max(b.delay(attempts), 1)+1, offsets.MaxNacks-maxDoublings))
	}
	return attempts
}

// maxDoublings is the number of attempts after which a delay is at its limit.
const maxDoublings = 32

// delay returns the delay after an attempt, counted from 1.
func (b backoff) delay(attempt int) time.Duration {
	d := b.limit
	if shift := max(attempt, 1) - 1; shift < maxDoublings && b.first < b.limit>>shift {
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

// hasten removes the delay of the messages that match selects.
func (r *retries) hasten(match func(*Message) bool) {
	for i, x := range *r {
		if match(x.msg) {
			(*r)[i].due = noDelay()
		}
	}
	heap.Init(r)
}

// hasUndelayed reports whether a record that match selects by its offset waits with no delay, as one does that was released.
func (r *retries) hasUndelayed(match func(offset uint64) bool) bool {
	return r.due().Equal(noDelay()) && slices.ContainsFunc(*r, func(x retry) bool { return x.due.Equal(noDelay()) && match(x.msg.Offset) })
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
