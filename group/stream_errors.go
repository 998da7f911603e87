package group

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/human"
)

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
