package group

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/segment"
)

// errRewritten invalidates a claim. The old offsets apply to the new content only if it
// has the same records, which the next claim checks.
var errRewritten = errors.New("the file was truncated or rewritten")

// failed is like fail for a caller that does not hold s.mu.
func (s *stream) failed(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fail(err)
}

// fail suspends the partition with backoff, because a repair or freed disk space may
// clear the error. A repeated error is reported only once. Other partitions continue.
func (s *stream) fail(err error) error {
	s.failures++
	s.m.rotating.Store(false)
	s.streak.add(err)
	s.resume = time.Now().Add(s.backoff().delay(s.failures))
	if s.reported == err.Error() {
		return errLater
	}
	s.reported = err.Error()
	if _, named := errors.AsType[*PartitionError](err); named {
		return err
	}
	return &PartitionError{Partition: s.claim.number, Err: err}
}

// recovered ends a series of failures.
func (s *stream) recovered() {
	s.failures, s.reported, s.resume, s.streak = 0, "", time.Time{}, streak{}
}

// skipDamage skips a run of unreadable records and prepares one dead letter for it.
func (s *stream) skipDamage(why error) (work func() (*Message, error), err error) {
	from := s.r.Offset()
	if err := s.r.Skip(); err != nil {
		return nil, err
	}
	to := s.r.Offset()
	if to <= from {
		return nil, nil
	}
	// The run counts as one record in flight until its dead letter is durable.
	m := &Message{Attempts: 1, session: s.now, own: true, more: &more{lost: to - from}}
	m.Offset = from
	m.state.Store(answered)
	s.w.deliverRange(from, to)
	s.unacked++
	reason := fmt.Errorf("%s cannot be read: %w", segment.Plural(to-from, "record"), why)
	return func() (*Message, error) { s.writeDead(m, reason); return nil, nil }, nil
}
