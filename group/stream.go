package group

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/jlq/reader"
)

// stream delivers the records of one claimed partition: new records, retries that are
// due, and redriven dead letters. One goroutine at a time pulls, and any goroutine may
// ack or nack.
//
// Its lock is held during reads, so a record costs one uncontended lock. It is never
// held during writes.
type stream struct {
	m     *Member
	claim *claim
	opts  *Options
	dead  *deadLetters

	mu              sync.Mutex
	changed         chan struct{} // wakes drain after an ack or nack
	r               *reader.Reader
	w               window
	cur             *Message      // the most recently delivered message
	spare           *Message      // reused for the next message
	read            reader.Record // read but not yet delivered; valid if reading is set
	reading         bool
	filters         bool   // Options.Where or Options.Tags is set
	target          uint64 // offset of a pending seek; valid if moving is set
	moving          bool
	retries         retries
	redrive         redrive
	redriveReported string   // the last redrive error reported to the consumer
	unacked         int      // delivered messages awaiting an ack or nack
	now             *session // messages of other sessions are invalid
	paused          bool
	stopped         bool   // delivery has ended
	left            bool   // no iteration is active, so no ack is expected for cur
	serial          bool   // deliver one message at a time
	crashed         bool   // a handler panicked, which counts as a consumer crash
	until           uint64 // delivery stops before this offset
	attempts        int    // consumer crashes with the record at claim.next in flight
	single          uint64 // records below it are delivered and committed one at a time
	saved           uint64 // the offset last committed in that mode

	acked ranges         // finished records that the window has not reached
	nacks map[uint64]int // nack counts of unfinished records, by offset

	stuckAt uint64    // the frontier when InFlight was last called
	stuck   time.Time // when stuckAt was first observed

	// These belong to the goroutine that pulls from a plain file.
	rotating    bool      // the file has a successor
	endSize     int64     // its size before the last read
	leftName    string    // path of the previous file
	lateChecked time.Time // when that file was last checked for growth

	streak     streak
	failures   int       // consecutive failures
	resume     time.Time // when to retry after a failure
	reported   string    // the last error reported to the consumer
	unreported []error   // errors to report at the next pull

	// Delivery continues while a dead letter cannot be written, so that failure is tracked separately.
	deadFailures int
	deadStreak   streak
}

// newStream returns the stream for a claim. After a consumer crash, the records that
// may have been in flight are delivered one at a time.
func newStream(m *Member, c *claim) *stream {
	s := &stream{
		m: m, claim: c, opts: &m.g.opts, dead: m.g.deadLetters(c.number),
		changed: make(chan struct{}, 1), r: c.log.Reader(c.next), w: newWindow(c.next),
		filters:  m.g.opts.Where != nil || len(m.g.opts.Tags) > 0,
		attempts: c.attempts, saved: c.committed, until: noEnd, endSize: -1,
		acked: c.progress.Acked, nacks: map[uint64]int{},
	}
	for _, n := range c.progress.Nacks {
		s.nacks[n[0]] = int(n[1])
	}
	s.now = newSession(s)
	if c.suspect {
		s.single = s.acked.skip(c.next, uint64(s.opts.MaxInFlight))
	}
	return s
}

// position returns the offset of the next record to read.
func (s *stream) position() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w.next
}

// notice settles the current message if it was acked.
func (s *stream) notice() {
	if m := s.cur; m != nil && m.state.Load() == acked {
		s.cur = nil
		s.settle(m)
	}
}

// settle finishes a message that was acked or durably dead-lettered.
func (s *stream) settle(m *Message) {
	if m.session != s.now {
		return
	}
	s.unacked--
	if letter, ok := m.letter(); ok {
		s.redrive.finish(letter)
	} else {
		s.w.finish(m.Offset)
		delete(s.nacks, m.Offset)
	}
	s.answered()
}

// answered wakes drain after the number of unacknowledged messages has dropped.
func (s *stream) answered() {
	if s.stopped {
		poke(s.changed)
	}
}

// Causes for canceling a message's context.
var (
	errSeek     = errors.New("group: the message was invalidated by Seek")
	errReleased = errors.New("group: the member released the partition")
)

// seek continues at offset. It invalidates the messages in flight, so their acks and
// nacks are ignored.
func (s *stream) seek(offset uint64) {
	s.mu.Lock()
	s.forgetAll(errSeek)
	s.attempts, s.acked = 0, nil
	clear(s.nacks)
	s.target, s.moving = offset, true
	s.w = newWindow(offset)
	s.single = 0
	s.recovered()
	s.mu.Unlock()
	poke(s.m.wake)
}

// forgetAll invalidates the messages in flight. It leaves the current message to the
// next pull, because its Data may be in use until then.
func (s *stream) forgetAll(why error) {
	s.reading, s.retries, s.unacked = false, nil, 0
	s.redrive.void()
	s.acked = s.finished() // for the last commit
	s.w = newWindow(s.w.frontier())
	s.now.cancel(why)
	s.now = newSession(s)
	s.answered()
}

// pause suspends or resumes delivery.
func (s *stream) pause(on bool) {
	s.mu.Lock()
	s.paused = on
	s.mu.Unlock()
	poke(s.m.wake)
}

// drain stops delivery and waits for unacknowledged messages until ctx is done. The
// claim is kept meanwhile, so no other member receives the same records.
func (s *stream) drain(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	if m := s.cur; m != nil {
		m.state.CompareAndSwap(current, kept) // so that its ack wakes this loop
	}
	for s.awaitsAck() && ctx.Err() == nil {
		s.mu.Unlock()
		select {
		case <-s.changed:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
}

// void ends delivery and invalidates unfinished messages, which the next holder
// delivers again. progress still reports the finished records.
func (s *stream) void() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.notice()
	s.forgetAll(errReleased)
}

// finish ends delivery after the last record. Unlike void, it leaves the contexts of the
// messages valid, because their acks are committed.
func (s *stream) finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
}

// over reports whether delivery has stopped, in which case the log may be closed.
func (s *stream) over() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// awaitsAck reports whether an ack or nack is still expected. None is expected for the
// message at which the caller left its loop.
func (s *stream) awaitsAck() bool {
	s.notice()
	n := s.unacked
	if s.cur != nil && s.cur.session == s.now && s.left {
		n--
	}
	return n > 0
}

// release closes the dead-letter partition before it releases the claim, because the
// next holder needs to write to it.
func (s *stream) release() error {
	return errors.Join(s.saveRedrive(), s.dead.close(), s.claim.release())
}
