package group

import "example.com/jlq/internal/base/private"

// fastPath reports whether the next record can take the fast path: the previous
// message was acked and is the only one in flight, and the partition has no other work, such as a retry. This holds for
// nearly every record of a consumer that acks in order.
func (s *stream) fastPath() bool {
	m := s.cur
	return m != nil && m.state.Load() == acked && m.session == s.session && m.extra == nil && !m.copied &&
		!invariants && s.window.single() && s.unacked == 1 && s.idle()
}

// idle reports whether the delivery of this partition has nothing to do but read the next record.
func (s *stream) idle() bool {
	return s.cursor.idle() && s.retry.idle() && !s.m.search.active() && s.redrive.idle() && s.errs.idle() &&
		!s.stopped && !s.paused && !s.draining.active() && !s.m.filters && s.opts.Decode == nil && s.window.next < s.until &&
		s.window.next >= s.erasures.staleTo && s.claim.mayDeliver.Load() && !s.claim.expired()
}

// fastNext finishes the current message, which was acked, and reuses it for the next record. No other record is in
// flight, so Options.MaxInFlightBytes does not apply. The caller holds s.mu throughout, so a commit always sees one of
// the two records in flight. It therefore never clears the flag in the offsets file that says that records are in
// flight.
func (s *stream) fastNext() (*Message, deferred, error) {
	rec, err := s.cursor.read()
	if err != nil {
		s.retireCurrent()
		work, err := s.readFailed(err)
		return nil, work, err
	}
	if s.claim.expired() { // the lease on the partition ran out during the read, so rec must not be delivered
		s.retireCurrent()
		s.cursor.unread(rec)
		return nil, nil, errBlocked
	}
	if s.mayOmit(rec.Data) {
		s.retireCurrent()
		s.cursor.unread(rec)
		return s.nextRecord()
	}
	m := s.cur
	m.Record, m.Value, m.Attempts = rec, nil, 1
	s.window.replace(rec.Offset, int64(len(rec.Data)))
	s.startBurst(m)
	return m, nil, nil
}

type memberKey = private.Key[*privateMember]

// privateMember has the methods that only the consume command and the server need.
type privateMember Member

// Bind implements [private.Of].
func (*privateMember) Bind(m *Member) *privateMember { return (*privateMember)(m) }

// Lines returns the data of msg, which was just delivered. If nothing else is in flight, it adds
// the next records that are in memory, each after a newline. Those records are finished when msg
// is, so msg must be acked or left unanswered, and not nacked. Only the goroutine that iterates over the messages may
// call Lines.
func (m *privateMember) Lines(msg *Message) []byte {
	s := msg.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cur != msg || msg.session != s.session || msg.extra != nil || msg.copied || !s.window.single() || s.unacked != 1 || !s.idle() {
		return msg.Data
	}
	records := s.beforeBlank(1 + min(uint64(m.quota), s.until-s.window.next))
	lines, n := private.Of(s.cursor.r).Extend(int(records - 1))
	m.quota -= n
	s.window.extend(uint64(n))
	return lines
}
