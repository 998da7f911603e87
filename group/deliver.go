package group

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// These are the reasons why a stream, which delivers the records of one partition, has no message now. None of them
// reaches the consumer.
var (
	errEnd        = errors.New("at the end of the log")
	errBlocked    = errors.New("waiting for an ack or nack")
	errRetryLater = errors.New("not yet")
	errYield      = errors.New("pull again")
)

// skipBatch is the number of skipped records after which stream.pull returns errYield, so that other
// partitions get a turn.
const skipBatch = 4096

// deferred is a step of stream.pull that writes to disk or calls the consumer's code, and so runs without the lock
// stream.mu. If it returns neither a message nor an error, pull goes on looking for a message.
type deferred func() (*Message, error)

// pull returns the next message. If there is none, it returns errEnd, errBlocked, errRetryLater,
// errYield or an error for the consumer. It first finishes the previous message if that was acked.
func (s *stream) pull() (*Message, error) {
	for {
		m, work, err := s.next()
		if work == nil {
			return m, err
		}
		if m, err = work(); err != nil {
			return nil, s.lockAndFail(err)
		}
		if m != nil {
			return m, nil
		}
	}
}

// next looks for the partition's next message while it holds s.mu. It returns the message, an error, or a
// step that the caller must run without the lock.
func (s *stream) next() (m *Message, work deferred, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fastPath() {
		return s.fastNext()
	}
	s.burst = burst{} // drop the state of lock-free delivery, which would keep an old read buffer alive
	s.retireCurrent()
	if s.holdsBack() {
		s.full.begin()
	}
	switch {
	case len(s.errs.unreported) > 0:
		err := s.errs.unreported[0]
		s.errs.unreported = s.errs.unreported[1:]
		return nil, nil, err
	case s.blocked():
		return nil, nil, errBlocked
	case time.Now().Before(s.errs.resume):
		return nil, nil, errRetryLater
	}
	s.errs.resume = time.Time{} // a time in the past would wake the delivery loop endlessly
	s.errs.streak.last = nil
	if s.m.search.mustCommitTurn && (s.opts.Where != nil || s.m.doubts.where != nil || s.m.peeking) {
		return nil, s.m.commitTurn, nil
	}
	if s.suspectGoesFirst() {
		if m, work, err = s.nextRecord(); err != errBlocked && err != errEnd {
			return m, work, err
		}
	}
	if m, work = s.nextRedelivery(); m != nil || work != nil {
		return m, work, nil
	}
	return s.nextRecord()
}

// retireCurrent finishes s.cur, the message that was delivered last, if that was acked. Otherwise it copies the
// message's Data, which the next read would overwrite.
func (s *stream) retireCurrent() {
	m := s.cur
	if m == nil {
		return
	}
	s.cur = nil
	switch m.state.Load() {
	case acked:
		s.finish(m)
		s.reuse(m)
	case current, kept:
		if s.opts.AutoAck && m.resolve() {
			s.finish(m)
			s.reuse(m)
			return
		}
		m.detach()
		if !m.state.CompareAndSwap(current, kept) && m.state.CompareAndSwap(acked, resolved) {
			s.finish(m)
		}
	}
}

// reuse keeps a finished message for the next record, because an allocation costs more than reading
// a record. A message whose data was copied is not reused, because the consumer may still have it.
// Builds with the race detector reuse none, and make a later ack or nack panic.
func (s *stream) reuse(m *Message) {
	switch {
	case m.copied:
	case invariants:
		m.session, m.Record = nil, reader.Record{}
	default:
		m.Value, m.extra = nil, nil
		s.spare = m
	}
}

// blocked reports whether delivery waits for an event, such as an ack.
func (s *stream) blocked() bool {
	return s.stopped || s.draining.active() || s.serial && s.unacked > 0 || s.claim.expired() || s.m.stuckError.Load() != nil
}

// nextRedelivery returns a retry that is due, or else a step that delivers a dead letter whose redelivery was
// requested.
func (s *stream) nextRedelivery() (*Message, deferred) {
	for len(s.retry.queue) > 0 {
		now := time.Now()
		m := s.retry.queue.take(now)
		if m == nil {
			break
		}
		if !m.awaitsLetter() || !now.Before(s.errs.deadResume) {
			s.unacked++
			return s.deliverRetry(m)
		}
		// Another dead letter has just failed. If hundreds were tried in turn, they would leave no time for other records.
		s.retry.queue.add(s.errs.deadResume, m)
	}
	if !s.redrive.idle() && s.admitsLetter() {
		number := s.redrive.wanted[0]
		s.redrive.wanted = s.redrive.wanted[1:]
		return nil, func() (*Message, error) { return s.redeliver(number) }
	}
	return nil, nil
}

// deliverRetry delivers a message from the retry queue, or returns a step to run without s.mu: a new attempt to store m
// as a dead letter, or to prepare it for delivery.
func (s *stream) deliverRetry(m *Message) (*Message, deferred) {
	_, redriven := m.redriven()
	switch x := m.extra; {
	case m.awaitsLetter():
		m.state.Store(resolved)
		return nil, func() (*Message, error) { s.writeDead(m, x.deadReason); return nil, nil }
	case x != nil && x.unprepared:
		x.unprepared = false
		return nil, func() (*Message, error) { return s.prepare(m, x.rejected) }
	case s.mustSaveFirst(), s.m.g.src.restorable(), redriven, m.unjudged():
		// While m waited, its record may have been erased, its dead letter may have been skipped, or a commit may have
		// cleared the flag in the offsets file that says that records are in flight. prepare handles each of these, and
		// applies a filter that has failed.
		return nil, func() (*Message, error) { return s.prepare(m, nil) }
	}
	s.cur = m
	return m, nil
}

// nextRecord delivers the next record of the log that passes the filters.
func (s *stream) nextRecord() (*Message, deferred, error) {
	if s.holdsBack() {
		return nil, nil, errBlocked
	}
	for first := s.window.next; s.window.next-first < skipBatch; {
		if len(s.cursor.acked) > 0 {
			// Move past the records that an earlier holder of the partition finished.
			if to := s.cursor.acked.skip(s.window.next); to > s.window.next {
				s.window.pass(to)
				s.cursor.seek(to)
			}
			s.cursor.acked = s.cursor.acked[s.cursor.acked.at(s.window.next):]
		}
		if s.window.next >= s.until {
			if s.final {
				return nil, nil, errBlocked // After errEnd, the later records would wake the loop endlessly.
			}
			if s.claim.file == nil {
				return nil, nil, errEnd
			}
			work, err := s.atEnd(false)
			return nil, work, err
		}
		rec, err := s.cursor.next()
		if err != nil {
			work, err := s.readFailed(err)
			return nil, work, err
		}
		// The lease on the partition can have run out while rec was read.
		if s.claim.expired() || !s.admits(rec) {
			s.cursor.unread(rec)
			return nil, nil, errBlocked
		}
		omit, err := s.omits(&rec)
		givenUp := err == errGivenUp
		if err != nil && !givenUp {
			s.cursor.unread(rec)
			return nil, nil, s.fail(err)
		}
		if givenUp && s.awaitsBatch() {
			s.cursor.unread(rec)
			return nil, nil, errBlocked
		}
		if s.errs.streak.count > 0 { // a successful read ends a series of failures, even if the record is skipped
			s.errs.reset()
		}
		if omit {
			s.window.pass(rec.Offset + 1)
			continue
		}
		if givenUp {
			return s.deliver(rec, errGivenUp)
		}
		if !s.m.filters {
			return s.deliver(rec, nil)
		}
		// Put rec back while the filter runs, so that it is not lost if the filter panics.
		s.cursor.unread(rec)
		from := rec.Position
		match, rejected := s.search(&rec)
		s.cursor.buffered = false
		if s.m.searched != nil {
			s.m.searched(int(rec.Position-from)+len(rec.Data)+1, rejected)
		}
		if match || rejected != nil {
			s.misses = 0
			return s.deliver(rec, rejected)
		}
		s.misses++
		if !s.passed {
			s.passed = true
			s.m.doubts.passOver(s.claim, rec.Offset)
		}
		s.window.pass(rec.Offset + 1)
	}
	return nil, nil, errYield
}

// admits reports whether the limits on the records in flight leave room for rec.
func (s *stream) admits(rec reader.Record) bool {
	room := s.window.admits(int64(len(rec.Data)), s.opts.MaxInFlight, s.opts.MaxInFlightBytes)
	if room {
		s.full = fullState{}
	} else {
		s.full.begin()
	}
	return room
}

// mustSaveFirst reports whether the offsets file may need a change before a record is delivered.
func (s *stream) mustSaveFirst() bool { return !s.claim.mayDeliver.Load() || s.m.search.active() }

// deliver creates the message for a record. The record is in flight from here on, so no
// commit can pass it. If rejected is not nil, the record is given up. It is errGivenUp or an error of the filter.
func (s *stream) deliver(rec reader.Record, rejected error) (*Message, deferred, error) {
	m := s.spare
	s.spare = nil
	if m == nil {
		m = new(Message)
	}
	m.Record, m.session, m.Attempts = rec, s.session, 1+s.retry.nacks[rec.Offset]
	m.state.Store(current)
	s.window.deliver(rec.Offset, int64(len(rec.Data)))
	s.unacked++
	if rejected == errGivenUp {
		m.extra = &extra{lost: 1} // A redrive must not deliver the blank line either.
	} else {
		if rejected != nil {
			m.extra = &extra{unjudged: true}
		}
		if crashes := s.chargeCrashes(m); crashes != nil {
			rejected = crashes
		}
	}
	if m.Offset < s.suspects.first && rejected == nil {
		s.postpone(m, noDelay(), nil)
		return nil, nil, errYield
	}
	if rejected == nil && s.opts.Decode == nil && !s.mustSaveFirst() {
		s.cur = m
		return m, nil, nil
	}
	return nil, func() (*Message, error) { return s.prepare(m, rejected) }, nil
}

// postpone puts m, which the consumer has not received, into the retry queue.
func (s *stream) postpone(m *Message, due time.Time, rejected error) {
	retry := s.scheduleRetry(m, due, m.Attempts)
	retry.extra = m.extraWith(func(x *extra) { x.unprepared, x.rejected = true, rejected })
}

// prepare does the steps of delivering m that must run without the stream's lock: it stores in the offsets file
// that the partition has records in flight, and decodes the record. m already counts as in flight. If rejected is
// not nil or decoding fails, m is given up and prepare returns no message. Nor does it return one for an
// erased record, a skipped dead letter, or a record on which the filter has failed before and that it now leaves out.
func (s *stream) prepare(m *Message, rejected error) (*Message, error) {
	var err error
	processed := rejected == nil && !s.m.peeking // only then can the record crash its consumer
	if processed && s.m.search.active() {
		err = s.m.noteDelivery(m)
	}
	_, redriven := m.redriven() // its attempts are stored with the dead letters, and must not count against another record
	if err == nil && !s.m.peeking && !redriven && !s.claim.mayDeliver.Load() {
		// hold stores that the partition has records in flight, so that the next member to claim it counts a crash as a
		// delivery attempt.
		err = s.m.hold(s)
	}
	data, erased := m.Data, false
	if err == nil && m.copied { // the record has been in memory for a while
		data, erased, err = s.refresh(m)
	}
	skipped := false
	if err == nil {
		skipped, err = s.skipped(m)
	}
	if err != nil || erased || skipped {
		s.mu.Lock()
		defer s.mu.Unlock()
		if err == nil {
			s.finish(m)
		} else if m.session == s.session {
			// The caller suspends the partition after this error. Queue m as a retry that is already due, so
			// that it comes first when the partition resumes.
			s.postpone(m, noDelay(), rejected)
		}
		return nil, err
	}
	if m.copied && rejected == nil && !bytes.Equal(data, m.Data) {
		m.Data, m.Value = data, nil
	}
	if rejected == nil && m.unjudged() {
		var match bool
		if match, rejected = s.judgeAgain(m); !match && rejected == nil {
			return nil, nil
		}
	}
	// A record that is rejected or does not decode is given up at once, because a retry would not help.
	if rejected == nil && s.opts.Decode != nil && m.Value == nil {
		m.Value, rejected = s.opts.Decode(m.Data)
		if rejected != nil {
			rejected = fmt.Errorf("cannot decode the record: %w", rejected)
		}
	}
	if rejected != nil {
		m.state.Store(resolved)
		s.giveUp(m, rejected)
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cur = m
	return m, nil
}

// readFailed handles an error of the reader: the end of the log, trimmed records, damage, or
// a failure that may pass.
func (s *stream) readFailed(err error) (work deferred, _ error) {
	if err == io.EOF {
		return s.atEnd(false)
	}
	if (errors.Is(err, reader.ErrDiverged) || errors.Is(err, ErrLogTruncated)) && s.m.g.src.restorable() {
		return func() (*Message, error) {
			s.m.leaveHistory(s, err)
			return nil, nil
		}, nil
	}
	if e, ok := errors.AsType[*partition.RangeError](err); s.claim.file != nil && (ok && e.Gone() == 0 || errors.Is(err, reader.ErrChanged)) {
		return s.atEnd(true)
	}
	if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Start > e.Offset {
		return nil, s.meetGap(e.Offset, e.Start)
	}
	if errors.Is(err, reader.ErrClosed) {
		return nil, err
	}
	if s.opts.SkipDamage && !vfs.Shortage(err) {
		if work, failed := s.skipDamage(err); work != nil || failed != nil {
			return work, failed
		}
	}
	s.cursor.seek(s.cursor.r.Offset())
	return nil, s.fail(withRemedy(err, s.opts.FS, s.claim.path))
}

// meetGap handles the trimmed records [from, to), which delivery has reached. It moves past them, unless delivery is
// ordered. It returns the error for the delivery loop.
func (s *stream) meetGap(from, to uint64) error {
	c := s.claim
	lost := &LostError{group: s.m.g.name, path: c.path, Partition: c.number, From: from, To: to}
	neverOwed := from == c.backlog.From && to <= c.backlog.To
	if c.ordered.Load() && !neverOwed {
		s.cursor.seek(from)
		if !s.awaitsBatch() {
			s.m.stuckError.CompareAndSwap(nil, s.stuckBeforeTrim(lost))
		}
		return errBlocked
	}
	s.window.pass(to)
	s.cursor.seek(to)
	if neverOwed {
		c.backlog.From = to
		return errYield
	}
	return &PartitionError{Partition: c.number, Err: lost}
}

// cursor is a member's read position in a partition that it has claimed. A seek takes effect at the next read, because
// the consumer may still use the reader's buffer until then.
type cursor struct {
	r        *reader.Reader
	record   reader.Record // read but not yet delivered; valid if buffered is set
	buffered bool
	target   uint64 // offset of a pending seek; valid if seeking is set
	seeking  bool
	acked    ranges // records ahead that are already finished, and are skipped

	// A commit stores the hash of a delivered record, which the files no longer have if a backup was restored over
	// them. In a local partition, the cursor therefore keeps a copy of the last record of each block that it
	// reads.
	claim   *claim // nil unless the log is a local partition
	lastEnd uint64 // the offset after the record in last; 0 before the first read
	last    []byte // copy of the last record of the latest block
	// connected is set if c.r has not been moved by a seek since it read the record in last. The reader then detects a
	// restored backup by itself.
	connected bool
}

// idle reports whether the next record to deliver is simply the next one of c.r: no record was put back, no seek is
// pending, and no finished record must be skipped.
func (c *cursor) idle() bool { return !c.buffered && !c.seeking && len(c.acked) == 0 }

func (c *cursor) seek(offset uint64) { c.target, c.seeking = offset, true }

// unread puts rec back, so that it is the next record that the cursor returns.
func (c *cursor) unread(rec reader.Record) { c.record, c.buffered = rec, true }

func (c *cursor) next() (reader.Record, error) {
	switch {
	case c.seeking:
		if err := c.r.Seek(c.target); err != nil {
			return reader.Record{}, err
		}
		c.seeking, c.buffered, c.connected = false, false, false
	case c.buffered:
		c.buffered = false
		return c.record, nil
	}
	return c.read()
}

// read returns the reader's next record. In a local partition, after a seek or an error, it also
// checks that the log still has the records that were read before.
func (c *cursor) read() (reader.Record, error) {
	rec, err := c.r.Next()
	if err == io.EOF || c.claim == nil || c.connected && rec.Offset < c.lastEnd && err == nil {
		return rec, err
	}
	// Check that the log was not restored or replaced. Doing so after c.r.Next also detects a change during that
	// read.
	if !c.connected || err != nil {
		failed := c.claim.confirm(cmp.Or(c.reached(), c.claim.began))
		switch {
		case err == nil && failed != nil:
			return reader.Record{}, cmp.Or(c.r.Seek(rec.Offset), failed)
		case errors.Is(failed, ErrLogTruncated) && !damaged(err):
			return rec, failed
		case err != nil:
			return rec, err
		}
	}
	lines, positions := private.Of(c.r).Buffered()
	n := len(positions) - 1
	c.last = append(c.last[:0], lines[positions[n-1]-positions[0]:positions[n]-positions[0]-1]...)
	c.lastEnd, c.connected = rec.Offset+uint64(n), true
	return rec, nil
}

// reached returns the offset after the last block of records that was read, with the log's ID and the hash of the
// block's last record. It returns the zero Position if the cursor has kept no such record.
func (c *cursor) reached() position.Position {
	if c.lastEnd == 0 {
		return position.Position{}
	}
	return position.Position{Log: c.claim.id, Offset: c.lastEnd, Check: private.Of(c.claim.log).CheckOf(c.last)}
}
