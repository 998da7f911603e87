package group

import (
	"errors"
	"slices"

	"example.com/jlq/internal/storage/offsets"
)

// Marking a partition as held costs a sync, so all partitions with
// pending records are marked in one write. If the consumer then crashes, a
// record that was never delivered is charged an attempt. To keep that from
// dead-lettering it, a claim is marked early only if it has no such attempt yet
// and would still have two attempts left.

// enoughAttempts is the lowest Options.MaxAttempts that allows early marking.
const enoughAttempts = 3

// hold durably marks the partition as held, so that a crash counts as an attempt. The
// delivery loop first counts a record as in flight, and then calls hold unless claim.held is
// set. A commit clears claim.held before it checks for records in flight, so one of the two
// always sees the other.
//
// If the claim was fenced, the stream ends.
func (m *Member) hold(s *stream) error {
	m.commitMu.Lock()
	err := m.markHeld(s.claim)
	m.commitMu.Unlock()
	if errors.Is(err, ErrFenced) {
		return m.abandon(s, err)
	}
	return err
}

func (m *Member) markHeld(c *claim) error {
	if c.held.Load() {
		return nil
	}
	if !c.marked && !m.g.opts.NoCommit {
		// Also write the marks that would be needed next. A fenced claim among those is skipped,
		// and reports the error on its own next delivery.
		others := m.aboutToDeliver(c)
		// Unless the member already uses the journal, folding it would cost an extra replacement.
		save := m.committer.Replace
		if m.journaling.Load() {
			save = m.committer.Append
		}
		err := m.updateClaims(save, func(f offsets.Entries) error {
			if err := c.mark(f); err != nil {
				return err
			}
			others = slices.DeleteFunc(others, func(o *claim) bool { return o.mark(f) != nil })
			return nil
		})
		if err != nil {
			return err
		}
		c.marked = true
		for _, o := range others {
			o.marked = true
			o.held.Store(true)
		}
	}
	c.held.Store(true)
	return nil
}

func (c *claim) mark(f offsets.Entries) error {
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
		if o := s.claim; o != c && !o.marked && !o.suspect && s.readAhead() {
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
	if s.stopped || s.paused || s.filters || s.cursor.seeking || s.errs.streak.count > 0 || s.cur != nil || s.w.open > 0 || s.w.next >= s.until {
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
