package group

import (
	"errors"
	"slices"

	"example.com/jlq/internal/storage/offsets"
)

// The Held flag in the offsets file shows that a partition has records in flight, so that the next holder can
// count a crash as an attempt. Setting it costs a sync, so one write also sets it early for the other partitions
// with pending records. If the consumer then crashes, their next records are charged an attempt without having
// been delivered. To keep that from dead-lettering a record, the flag is set early only if no crash was charged to
// the record yet, and Options.MaxAttempts would leave it two more attempts.

// enoughAttempts is the lowest Options.MaxAttempts at which a member may store that a partition has records in flight
// before it delivers any. After a crash, that costs the next record one attempt, although it may never have been
// delivered. This limit leaves such a record at least two real attempts.
const enoughAttempts = 3

// hold durably sets the partition's Held flag in the offsets file, from which the next member to claim the partition
// learns of a crash with records in flight. The caller must already count the record that it is about to deliver as in
// flight, so that a concurrent commit does not clear the flag again.
//
// If another member has taken the partition, s stops delivering.
func (m *Member) hold(s *stream) error {
	m.commitMu.Lock()
	err := m.saveHeld(s.claim)
	m.commitMu.Unlock()
	if errors.Is(err, ErrFenced) {
		return m.abandon(s, err)
	}
	return err
}

// saveHeld stores in the offsets file that c has records in flight (the Held flag), unless the file already says
// so. It then allows delivery. The caller holds m.commitMu.
func (m *Member) saveHeld(c *claim) error {
	if c.mayDeliver.Load() {
		return nil
	}
	if !c.heldFlag && !m.g.opts.NoCommit {
		// Also set the flags of the partitions that will deliver next, to share the sync. If the member has lost
		// one of them, it is skipped here, and its own next delivery reports the loss.
		others := m.aboutToDeliver(c)
		// Append to the journal of the offsets file only if the member's commits already do. Otherwise replace the
		// file directly, because a journal entry would cost a later replacement anyway.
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

// setHeld notes in the offsets f that the claimed partition has records in flight. It returns [ErrFenced] if the member
// has lost the partition.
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
		if o := s.claim; o != c && !o.heldFlag && o.suspects.Crashes == 0 && s.readAhead() {
			all = append(all, o)
		}
	}
	return all
}

// readAhead buffers the partition's next record, and reports whether there is one. It reports false without reading if
// a filter is set, a record is in flight, or delivery cannot simply continue.
func (s *stream) readAhead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.draining.active() || s.m.filters || s.cursor.seeking || s.errs.streak.count > 0 || s.cur != nil || s.window.open > 0 || s.window.next >= s.until {
		return false
	}
	if s.cursor.buffered {
		return true
	}
	rec, err := s.cursor.read()
	if err != nil {
		return false // the next read of this partition reports the error
	}
	s.cursor.unread(rec)
	return true
}
