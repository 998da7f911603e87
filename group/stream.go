package group

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// stream delivers the records of one claimed partition: new records, retries that are due, and dead letters that are to
// be delivered again (redriven). One goroutine at a time takes messages from it, and any goroutine may ack or nack.
//
// Its lock is held while the log is read, and never during writes. Records that are already in
// memory may be delivered without it.
type stream struct {
	m     *Member
	claim *claim
	opts  *Options
	dead  *deadLetters
	plain bool  // the log is a plain file
	burst burst // the records that are being delivered without the lock

	backoff     backoff
	maxAttempts int // the attempts of a record that is nacked each time: Options.MaxAttempts, or as many as Options.RetryFor needs

	mu      streamLock
	window  window   // the records in flight
	cur     *Message // the most recently delivered message
	spare   *Message // reused for the next message
	unacked int      // delivered messages awaiting an ack or nack
	// session is shared by the messages whose acks and nacks still count. Releasing the partition replaces
	// it, which invalidates them.
	session   *session
	passed    bool   // Options.Where or Options.Tags has rejected a record
	misses    int64  // the records rejected since the last match; lowered to delay the next search of a block
	enveloped bool   // a record was in a wrapper such as Docker's, so the filter expression examines each record alone
	probes    int    // the searched lines that were examined for such a wrapper, up to envelopeProbes
	stopped   bool   // delivery has ended
	loopEnded bool   // no iteration is active, so no ack is expected for cur
	serial    bool   // the iteration takes one message at a time
	end       To     // selects until, if the iteration does not follow the log
	until     uint64 // the iteration stops before this offset
	final     bool   // the iteration stops at until even if a newer plain file follows

	// orderedFrom is the next offset to read at the time when the group became ordered, if that happened during the claim.
	orderedFrom uint64

	// retryBlocks is set by an iteration after Puller.Order: a batch of records can be in flight, and one that waits for
	// its retry blocks the later ones.
	retryBlocks bool

	// Delivery takes its fast path only while the next five fields have no pending work.
	erasures erasureState
	cursor   cursor
	retry    retryState
	redrive  redrive
	errs     errorState

	suspects suspects
	full     fullState
	// Only the goroutine that rebalances changes draining, so it may read that field without the lock.
	draining  drainState
	oldestJob jobSample

	// tail is the state of delivery at the end of a plain file, which another program may rename and replace.
	tail tailState
	// notices holds the reader's warnings that records may be wrong, for records that the consumer has not finished.
	notices []*reader.Notice

	removed atomic.Bool // the member is releasing the partition, so its commits no longer include this stream
}

// newStream returns the state for delivering the records of the partition that c has claimed.
func newStream(m *Member, c *claim) *stream {
	s := &stream{
		m: m, claim: c, opts: &m.g.opts, dead: m.g.deadLetters(c.number),
		plain:  private.Of(c.log).Local().Plain,
		window: newWindow(c.next), until: noEnd,
		cursor: cursor{acked: c.progress.Acked},
		retry:  retryState{nacks: map[uint64]int{}, crashes: c.attempts, panics: map[uint64]panicCount{}},
		tail:   tailState{size: -1}, suspects: newSuspects(c),
		backoff: newBackoff(c), maxAttempts: m.g.opts.MaxAttempts,
	}
	if s.opts.RetryFor > 0 {
		s.maxAttempts = s.backoff.attemptsFor(s.opts.RetryFor)
	}
	s.mu.stream = s
	s.redrive.inFlight = map[uint64]redelivery{}
	s.erasures.list = c.erasedBefore
	s.cursor.r = m.g.forDelivery(c.log, s.keepNotice).Reader(c.next)
	if m.g.src.restorable() {
		s.cursor.claim = c
	}
	for _, n := range c.progress.Nacks {
		s.retry.nacks[n[0]] = int(n[1])
		s.retry.panics[n[0]] = panicCount{earlier: int(n[1])}
	}
	s.session = newSession(s)
	return s
}

// position returns the offset of the next record to read.
func (s *stream) position() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.window.next
}

// finishAcked records the ack of s.cur, the most recently delivered message, if the consumer has acked it. The message
// is then no longer in flight.
func (s *stream) finishAcked() {
	if m := s.cur; m != nil && m.state.Load() == acked {
		s.cur = nil
		s.finish(m)
	}
}

// finish records that a message was acked or durably dead-lettered.
func (s *stream) finish(m *Message) {
	if m.session != s.session {
		return
	}
	s.unacked--
	delete(s.retry.panics, m.Offset)
	if letter, ok := m.redriven(); ok {
		delete(s.redrive.inFlight, letter)
		s.redrive.done = append(s.redrive.done, letter)
	} else {
		s.window.finish(m.Offset)
		delete(s.retry.nacks, m.Offset)
		if s.claim.ordered.Load() {
			s.full = fullState{}
		}
	}
	s.wakeDrain()
}

// errReleased is the cause with which the context of a message is canceled.
var errReleased = errors.New("group: the member released the partition")

// invalidate causes the acks and nacks of the partition's messages in flight to be ignored. It cancels their context.
// It does not clear s.cur, the most recently delivered message, because the consumer may use its Data until it asks
// for the next one.
func (s *stream) invalidate() {
	s.cursor.buffered = false
	s.retry.queue = nil
	s.unacked = 0
	clear(s.redrive.inFlight)
	s.redrive.wanted, s.redrive.seen = nil, store.Info{} // reloaded later from redrive.json
	// Save the acks for the next commit, because s.window, which tracks the records in flight, is reset below.
	s.cursor.acked = s.finished()
	s.window = newWindow(s.window.frontier())
	s.session.cancel(errReleased)
	s.session = newSession(s)
	s.wakeDrain()
}

// abort ends delivery and invalidates unfinished messages, which the next holder delivers again.
// The finished records can still be committed.
func (s *stream) abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.finishAcked()
	s.invalidate()
}

// stop ends delivery after the last record. Unlike abort, it leaves the contexts of the
// messages valid, because their acks are committed.
func (s *stream) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
}

// isStopped reports whether delivery has stopped, in which case the log may be closed.
func (s *stream) isStopped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped
}

// release saves which dead letters were redelivered, closes the dead-letter partition, and unlocks the consumed
// partition. The unlock comes last, because the next holder must be able to open the dead-letter partition for
// writing.
func (s *stream) release() error {
	return errors.Join(s.saveRedrive(), s.dead.close(), s.claim.close())
}

// errRewritten ends a member's claim of a plain file that was truncated or rewritten while it was read. The next claim
// checks whether the committed offset is still valid in the new content.
var errRewritten = errors.New("the file was truncated or rewritten")

// errorState tracks the errors in delivering one partition, such as failed reads.
type errorState struct {
	streak     streak    // consecutive failures to read or deliver
	resume     time.Time // when to retry after a failure
	reported   string    // the last error reported to the consumer
	unreported []error   // errors to report when the consumer next asks for a message

	// deadStreak tracks consecutive failures to write a dead letter. They are counted separately,
	// because delivery continues meanwhile.
	deadStreak streak
	deadResume time.Time // no failed dead letter is written again before this time
}

// idle reports whether the last read succeeded and no error is left to report.
func (e *errorState) idle() bool { return e.streak.count == 0 && len(e.unreported) == 0 }

// reset ends a series of failures.
func (e *errorState) reset() { e.streak, e.resume, e.reported = streak{}, time.Time{}, "" }

// failureDelay returns the wait before a failed read or write is repeated. It grows like the delay after a nack,
// but only up to claimBackoff, so that delivery resumes soon after the disk recovers even if Options.RetryDelay is
// long.
func (s *stream) failureDelay(k streak) time.Duration {
	return min(s.backoff.delay(k.count), claimBackoff)
}

// backsOff reports whether the partition is suspended after an error.
func (s *stream) backsOff() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.errs.resume)
}

// lockAndFail suspends the partition after err, and returns the error for the delivery loop. The
// caller does not hold s.mu.
func (s *stream) lockAndFail(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fail(err)
}

// fail suspends the partition with backoff, because a repair or freed disk space may
// clear the error. A repeated error is reported only once. Other partitions continue.
func (s *stream) fail(err error) error {
	s.m.rotating.Store(false)
	s.errs.streak.add(err)
	s.m.noteShortage(err)
	s.errs.resume = time.Now().Add(s.failureDelay(s.errs.streak))
	if s.errs.reported == err.Error() {
		return errRetryLater
	}
	s.errs.reported = err.Error()
	if _, named := errors.AsType[*PartitionError](err); named {
		return err
	}
	return &PartitionError{Partition: s.claim.number, Err: err}
}

// skipDamage skips a run of unreadable records and prepares one dead letter for it.
func (s *stream) skipDamage(why error) (work deferred, err error) {
	from := s.cursor.r.Offset()
	if err := s.cursor.r.Skip(); err != nil {
		return nil, err
	}
	to := s.cursor.r.Offset()
	if to <= from {
		return nil, nil
	}
	// The run counts as one record in flight until its dead letter is durable.
	m := &Message{Attempts: 1, session: s.session, copied: true, extra: &extra{lost: to - from}}
	m.Offset = from
	m.state.Store(resolved)
	s.window.deliverRange(from, to)
	s.unacked++
	reason := fmt.Errorf("%s cannot be read: %w", human.Count(to-from, "record"), why)
	return func() (*Message, error) { s.writeDead(m, reason); return nil, nil }, nil
}
