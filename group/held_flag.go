package group

import (
	"errors"
	"slices"

	"example.com/jlq/internal/storage/offsets"
)

// The Held flag in the offsets file shows that a partition has records in flight, so that the next
// holder can count a crash as an attempt. Setting it costs a sync, so one write sets it for all
// partitions with pending records. If the consumer then crashes, a record that was never delivered
// is charged an attempt. To keep that from dead-lettering the record, the flag is set early only if
// the record has no such attempt yet and would still have two left.

// enoughAttempts is the lowest Options.MaxAttempts at which the Held flag of a partition may be set
// before its turn to deliver. A crash then costs its next record an attempt.
const enoughAttempts = 3

// hold durably sets the partition's Held flag, so that a crash counts as an attempt. The delivery
// loop first counts a record as in flight, and then calls hold unless claim.mayDeliver is set. A
// commit clears claim.mayDeliver before it checks for records in flight, so one of the two always
// sees the other.
//
// If another holder has taken the partition, the stream ends.
func (m *Member) hold(s *stream) error {
	m.commitMu.Lock()
	err := m.saveHeld(s.claim)
	m.commitMu.Unlock()
	if errors.Is(err, ErrFenced) {
		return m.abandon(s, err)
	}
	return err
}

// saveHeld stores the Held flag of c unless the offsets file has it, and then allows delivery. The
// caller holds m.commitMu.
func (m *Member) saveHeld(c *claim) error {
	if c.mayDeliver.Load() {
		return nil
	}
	if !c.heldFlag && !m.g.opts.NoCommit {
		// Also set the flags of the partitions that will deliver next, to share the sync. One that
		// the member has lost is skipped, and reports that at its own next delivery.
		others := m.aboutToDeliver(c)
		// Append to the journal only if the member already uses it. Otherwise moving the journal
		// into the offsets file would cost an extra replacement of that file.
		save := m.committer.Replace
		if m.journaling.Load() {
			save = m.committer.Append
		}
		err := m.updateClaims(save, func(f offsets.Entries) error {
			if err := c.setHeld(f); err != nil {
				return err
			}
			others = slices.DeleteFunc(others, func(o *claim) bool { return o.setHeld(f) != nil })
			return nil
		})
		if err != nil {
			return err
		}
		c.heldFlag = true
		for _, o := range others {
			o.heldFlag = true
			o.mayDeliver.Store(true)
		}
	}
	c.mayDeliver.Store(true)
	return nil
}

// setHeld sets the Held flag of the claim's entry in f, or returns [ErrFenced].
func (c *claim) setHeld(f offsets.Entries) error {
	e, err := c.entry(f)
	if err != nil {
		return err
	}
	e.Held = true
	c.identify(&e)
	f.Set(c.g.name, c.key, e)
	return nil
}

// aboutToDeliver returns the claims other than c that are about to deliver a record. It
// reads those records, so it must run on the delivery goroutine. The caller
// holds m.commitMu.
func (m *Member) aboutToDeliver(c *claim) (all []*claim) {
	if limit := m.g.opts.MaxAttempts; limit > 0 && limit < enoughAttempts {
		return nil
	}
	for _, s := range *m.list.Load() {
		if o := s.claim; o != c && !o.heldFlag && !o.suspect && s.readAhead() {
			all = append(all, o)
		}
	}
	return all
}

// readAhead buffers the next record of an idle, unfiltered stream and reports
// whether there is one.
func (s *stream) readAhead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.paused || s.filters || s.cursor.seeking || s.errs.streak.count > 0 || s.cur != nil || s.window.open > 0 || s.window.next >= s.until {
		return false
	}
	if s.cursor.buffered {
		return true
	}
	rec, err := s.cursor.read()
	if err != nil {
		return false // the stream's next read reports the error
	}
	s.cursor.unread(rec)
	return true
}
