package group

import (
	"sync"

	"example.com/jlq/internal/base/private"
)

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
		!s.stopped && !s.draining.active() && !s.m.filters && s.opts.Decode == nil && s.window.next < s.until &&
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

// A burst delivers consecutive records to a consumer that acks each one in order, without taking the lock of the stream,
// which is the delivery state of one partition. That lock costs as much as reading a record. A burst covers only records
// that the reader has in memory, so it cannot block or fail.
//
// During a burst, the stream's reader and its window (the list of unfinished records) stay at the first record, and the
// upper bits of Message.state count the records delivered. One compare-and-swap on Message.state thus finishes a record
// and puts the next one in flight, or finds that the burst has ended.
//
// Taking the stream's lock ends the burst, clears the count, and brings the reader and the window up to date. Code
// that must interrupt delivery therefore has to take the lock.
//
// Only the delivering goroutine sets these fields, and it holds the lock to do so.
type burst struct {
	msg       *Message // carries each record in turn
	first     uint64   // offset of the first record
	records   uint32   // number of records in the burst
	lines     []byte   // the records, in the reader's buffer
	positions []int64  // file position of each record, and of the end of the last
}

// The low two bits of Message.state hold the state, such as acked. The others count the records of a burst, which is a
// series of records that one Message carries in turn, without locking.
const (
	countShift = 2
	stateMask  = 1<<countShift - 1
)

// startBurst starts a burst: m has just been filled with a record, and the buffered records after it will be delivered by
// refilling m, without locking s.mu. The call must be the last step under the lock.
func (s *stream) startBurst(m *Message) {
	lines, positions := private.Of(s.cursor.r).Buffered()
	records := min(s.until-m.Offset, uint64(len(positions)-1))
	if s.plain {
		records = s.beforeBlank(records)
	}
	// A burst checks nothing between its records, so it would miss the expiry of a lease on the partition. With a
	// lease, limit the burst to one record.
	if s.claim.expires {
		records = 1
	}
	s.burst = burst{msg: m, first: m.Offset, records: uint32(records), lines: lines, positions: positions}
	m.state.Store(1 << countShift) // the upper bits count one delivered record; the low bits, 0, mean not acked yet
}

// next returns the following record of b, a series of records that one reused Message carries in turn. It returns nil if
// the previous record was not acked, or the series was interrupted or has no more records. The caller does not hold the
// lock of the partition's delivery state.
func (b *burst) next() *Message {
	m := b.msg
	if m == nil {
		return nil
	}
	count := m.state.Load() >> countShift
	if count == 0 || count == b.records {
		return nil
	}
	// A line that may be erased or lost needs the lock.
	if mayStartBlank(b.lines[b.positions[count]-b.positions[0]]) || !m.state.CompareAndSwap(count<<countShift|acked, (count+1)<<countShift) {
		return nil
	}
	m.Offset, m.Position, m.Data = b.first+uint64(count), b.positions[count], b.data(count)
	m.Value, m.Attempts = nil, 1
	return m
}

// data returns record i of b, counted from 0, without its newline.
func (b *burst) data(i uint32) []byte {
	start, end := b.positions[i]-b.positions[0], b.positions[i+1]-1-b.positions[0]
	return b.lines[start:end:end]
}

// streamLock is the mutex of a stream, which is the delivery state of one partition. Locking it also ends any delivery
// that runs without the lock.
type streamLock struct {
	mutex  sync.Mutex
	stream *stream
}

// Lock takes the lock. If records were being delivered without the lock (a burst), Lock ends that. It then advances the
// reader and the list of unfinished records to the record that was delivered last.
func (l *streamLock) Lock() {
	l.mutex.Lock()
	s := l.stream
	if s.cur == nil || s.cur.state.Load() <= stateMask {
		return
	}
	last := s.cur.state.And(stateMask)>>countShift - 1
	private.Of(s.cursor.r).Extend(int(last))
	s.window.replace(s.burst.first+uint64(last), int64(len(s.burst.data(last))))
}

// Unlock releases the lock.
func (l *streamLock) Unlock() { l.mutex.Unlock() }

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
