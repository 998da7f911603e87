package group

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/notice"
)

// ack locks s.mu and marks m as done, unless m was already acked or nacked. It is the slow path of Message.Ack, whose
// lock-free path serves only the most recently delivered message.
func (s *stream) ack(m *Message) {
	s.mu.Lock()
	ok := m.resolve()
	if ok {
		s.clearCurrent(m)
		s.finish(m)
	}
	s.mu.Unlock()
	if ok {
		notify(s.m.wake)
	}
}

// clearCurrent forgets m if it is the most recently delivered message. The next read would otherwise process the ack of m,
// or copy its data, a second time. The caller holds s.mu.
func (s *stream) clearCurrent(m *Message) {
	if s.cur == m {
		s.cur = nil
	}
}

// nack counts a failed attempt of m, which the caller has resolved, and schedules the next one. The caller holds s.mu.
func (s *stream) nack(m *Message, due time.Time) {
	if _, redriven := m.redriven(); !redriven {
		s.retry.nacks[m.Offset]++
		if m.Offset < s.suspects.watchTo {
			s.suspects.nacked.add(m.Offset)
		}
	}
	notify(s.m.wake)
	s.scheduleRetry(m, due, m.Attempts+1)
}

// scheduleRetry schedules the record of m for redelivery as a new message. The record
// stays in flight, so the committed offset cannot pass it.
func (s *stream) scheduleRetry(m *Message, due time.Time, attempts int) *Message {
	m.detach()
	s.clearCurrent(m)
	retry := &Message{
		Record: m.Record, Attempts: attempts, Value: m.Value, copied: true,
		session: m.session, extra: m.extra,
	}
	if s.ordered {
		// Delay the whole partition instead of this record, so that no later record overtakes it.
		if due.After(s.errs.resume) {
			s.errs.resume = due
		}
		due = noDelay()
	}
	s.unacked--
	s.retry.queue.add(due, retry)
	s.wakeDrain()
	return retry
}

// writeDead writes the dead letter of m, and finishes m once the dead letter is
// durable. After a crash between the write and the next commit, the record is
// delivered again and may produce a second dead letter.
func (s *stream) writeDead(m *Message, reason error) {
	err := s.storeLetter(m, reason)
	s.mu.Lock()
	if m.session == s.session {
		if err == nil {
			s.errs.deadStreak = streak{}
			s.m.deadLettered.Add(1)
			s.clearCurrent(m)
			s.finish(m)
		} else {
			// The record stays in flight. With deadReason set, its retry repeats the write of the dead letter
			// instead of delivering the record to the consumer.
			s.errs.unreported = append(s.errs.unreported, &PartitionError{Partition: s.claim.number, Err: fmt.Errorf("cannot write the dead letter for record %s: %w", m, err)})
			s.errs.deadStreak.add(err)
			s.m.noteShortage(err)
			retry := s.scheduleRetry(m, time.Now().Add(s.failureDelay(s.errs.deadStreak)), m.Attempts)
			retry.extra = m.extraWith(func(x *extra) { x.deadReason = reason })
		}
	}
	s.mu.Unlock()
	if _, crashed := errors.AsType[crashCountError](reason); crashed && err == nil {
		notice.OrDefault(s.opts.Logger).Warn("dead-lettered a record that repeatedly crashed its consumer", "path", s.claim.path,
			"group", s.m.g.name, "offset", m.Offset, "attempts", m.Attempts)
	}
	notify(s.m.wake)
}
