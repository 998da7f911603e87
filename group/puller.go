package group

import (
	"context"
	"errors"

	"example.com/jlq/internal/base/private"
)

// ErrNone is returned by [Puller.TryNext] if no message is available.
var ErrNone = errors.New("no message available")

// Puller fetches a member's messages one at a time. Use it instead of
// [Member.Messages] to poll, or to pass a different context to each fetch. It
// returns the same messages and errors, and remains usable after any error.
//
// A Puller counts as the member's one iteration. It is not safe for concurrent
// use and must be closed.
type Puller struct {
	pullerKey //lint:ignore U1000 private.Of uses it

	p    loop
	stop func() bool
}

// Puller returns a new Puller. It fails if an iteration or another Puller is
// active.
func (m *Member) Puller() (*Puller, error) {
	if !m.iterating.CompareAndSwap(false, true) {
		return nil, errIterating
	}
	m.stopping.Store(false)
	p := &Puller{p: loop{m: m, seen: map[*stream]bool{}}}
	p.stop = context.AfterFunc(m.ctx, func() { notify(m.wake) })
	return p, nil
}

// Next blocks until a message is available, ctx is done or the member is closed.
// If it returns an error, no message was consumed. Like [Member.Messages], it
// waits while the disk is full, descriptors are lacking or a cluster is unavailable.
func (p *Puller) Next(ctx context.Context) (*Message, error) {
	p.p.ctx, p.p.noWait = ctx, false
	return p.p.next()
}

// TryNext returns the next message without blocking. It returns [ErrNone] if
// there is no new record and no retry is due, or if too many messages are in
// flight.
func (p *Puller) TryNext() (*Message, error) {
	p.p.ctx, p.p.noWait = context.Background(), true
	return p.p.next()
}

// Close releases the Puller. The last message stays in flight if it is
// unacknowledged.
func (p *Puller) Close() {
	p.stop()
	p.p.close()
	p.p.m.iterating.Store(false)
}

type pullerKey = private.Key[*privatePuller]

// privatePuller has the methods that packages server and queue need.
type privatePuller Puller

// Bind implements [private.Of].
func (*privatePuller) Bind(p *Puller) *privatePuller { return (*privatePuller)(p) }

// Order makes Next and TryNext skip a partition while one of its messages awaits an ack, a nack
// or its retry delay. Retries then come first, in offset order. Call it before the first fetch of a member with
// Options.Ordered. TryMore can then add later records to a batch.
func (p *privatePuller) Order() { p.p.retryBlocks, p.p.serial = true, true }

// Peek is like [Puller.TryNext] for a caller that releases the message without processing it. A crash therefore costs the
// record no attempt.
func (p *privatePuller) Peek() (*Message, error) {
	p.p.m.peeking = true
	defer func() { p.p.m.peeking = false }()
	return (*Puller)(p).TryNext()
}

// Poll is like [Puller.TryNext] for a caller that is going to wait. It warns of a shortage instead of returning it.
func (p *privatePuller) Poll() (*Message, error) {
	for {
		if msg, err := (*Puller)(p).TryNext(); !p.p.m.pausesAt(err) {
			return msg, err
		}
	}
}

// TryMore returns another message without blocking, so that the caller can build a batch. If Order was called, the
// message comes from the same partition as the previous one, even while that one is in flight. Otherwise TryMore
// is [Puller.TryNext].
func (p *privatePuller) TryMore() (*Message, error) {
	if !p.p.retryBlocks {
		return (*Puller)(p).TryNext()
	}
	s := p.p.s
	setSerial := func(on bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.serial = on
	}
	setSerial(false)
	defer setSerial(true)
	msg, err := s.pull()
	if msg == nil && !isConsumerError(err) {
		err = ErrNone
	}
	return msg, err
}

// Waiting returns the number of records still to be delivered from the member's
// partitions. It includes pending retries and records that a filter will skip.
func (m *Member) Waiting(ctx context.Context) (n uint64, err error) {
	for _, s := range *m.list.Load() {
		start, next, err := s.claim.log.Bounds(ctx)
		if err != nil && s.isStopped() {
			continue // the partition was just released
		}
		if err != nil {
			return 0, &PartitionError{Partition: s.claim.number, Err: err}
		}
		s.mu.Lock()
		n += s.cursor.acked.missing(max(s.window.next, start), next) + uint64(len(s.retry.queue))
		s.mu.Unlock()
	}
	return n, nil
}
