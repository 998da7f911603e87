package server

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
)

// lease is a message that an HTTP client has fetched and not yet acked or nacked. In ordered mode, the leases
// whose messages have the same context form one batch. That holds because a partition has only one batch at a
// time, and gets a new context whenever the group member claims it.
type lease struct {
	receipt string
	message *group.Message
	length  time.Duration // how long the lease lasts, as the fetch requested
	until   time.Time     // when the message is nacked unless the client renews the lease
}

// lease starts the leases of a batch, which end together.
func (m *membership) lease(batch []*group.Message, length time.Duration) (leases []lease) {
	m.mu.Lock()
	defer m.mu.Unlock()
	until := time.Now().Add(length)
	for _, message := range batch {
		m.issued++
		l := lease{m.prefix + strconv.FormatUint(m.issued, 10), message, length, until}
		m.leases[l.receipt], leases = l, append(leases, l)
	}
	return leases
}

// renew restarts the leases that are still valid, and returns their receipts. A length of 0
// selects that of the fetch.
func (m *membership) renew(receipts []string, length time.Duration) map[string]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, renewed := time.Now(), map[string]bool{}
	for _, receipt := range receipts {
		// expire may be about to nack an overdue message.
		if l, ok := m.leases[receipt]; ok && !now.After(l.until) && private.Of(l.message).Held() {
			l.until = now.Add(cmp.Or(length, l.length))
			m.leases[receipt], renewed[receipt] = l, true
		}
	}
	return renewed
}

// checkOrder refuses an ack that leaves out an earlier message of an ordered batch. That message
// could fail, and would then be processed after its successors.
func (m *membership) checkOrder(receipts []string) error {
	if !m.ordered {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	named, last := map[string]bool{}, map[context.Context]uint64{}
	for _, receipt := range receipts {
		if l, ok := m.leases[receipt]; ok {
			named[receipt], last[l.message.Context()] = true, max(last[l.message.Context()], l.message.Offset)
		}
	}
	for receipt, l := range m.leases {
		if !named[receipt] && l.message.Offset < last[l.message.Context()] {
			return failure(http.StatusConflict, "nothing was acked, because %s comes earlier in its ordered batch and is not yet acked or nacked; "+
				"ack in order, and stop at the first message that you nack", l.message)
		}
	}
	return nil
}

// take ends the leases of receipts, and returns those that existed. They are in offset order,
// which their retries keep. If they are to be retried, take also releases the later messages of
// their ordered batches.
func (m *membership) take(receipts []string, retry bool) (ended []lease) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, receipt := range receipts {
		if l, ok := m.leases[receipt]; ok {
			ended = append(ended, l)
			delete(m.leases, receipt)
		}
	}
	slices.SortFunc(ended, func(a, b lease) int { return cmp.Compare(a.message.Offset, b.message.Offset) })
	if !retry || !m.ordered {
		return ended
	}
	first := map[context.Context]uint64{}
	for _, l := range slices.Backward(ended) {
		first[l.message.Context()] = l.message.Offset
	}
	for receipt, l := range m.leases {
		if offset, ok := first[l.message.Context()]; ok && l.message.Offset > offset {
			l.message.Release()
			delete(m.leases, receipt)
		}
	}
	return ended
}

// expire nacks the overdue messages, forgets those of lost partitions, and reports whether
// there was any lease.
func (m *membership) expire() (leased bool) {
	var overdue []string
	m.mu.Lock()
	now := time.Now()
	for receipt, l := range m.leases {
		leased = true
		if now.After(l.until) || l.message.Context().Err() != nil {
			overdue = append(overdue, receipt)
		}
	}
	m.mu.Unlock()
	for _, l := range m.take(overdue, true) { // outside the lock, because a dead letter takes an fsync
		l.message.Nack(errors.New("the HTTP client did not answer before its lease ended"))
	}
	return leased
}

// leased reports whether a client holds a message.
func (m *membership) leased() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.leases) > 0
}
