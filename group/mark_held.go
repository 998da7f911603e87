package group

import (
	"errors"

	"example.com/jlq/internal/storage/offsets"
)

// Marking a partition as held rewrites the offsets file, so all partitions with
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
		if err := m.markTogether(c); err != nil {
			return err
		}
	}
	c.held.Store(true)
	return nil
}

// markTogether writes the mark of c, and those that would be needed next.
func (m *Member) markTogether(c *claim) error {
	others := m.aboutToDeliver(c)
	err := m.g.updateOffsets(func(f *offsets.File) (err error) {
		others, err = c.markAll(f, others)
		return err
	})
	if err != nil {
		return err
	}
	c.marked = true
	for _, o := range others {
		o.marked = true
		o.held.Store(true)
	}
	return nil
}

func (c *claim) mark(f *offsets.File) error {
	e, err := c.entry(f)
	if err != nil {
		return err
	}
	e.Held = true
	c.identify(&e)
	f.Set(c.g.name, c.key, e)
	return nil
}

// markAll marks c and others as held. It skips a fenced claim among others; that
// claim reports the error on its own next delivery.
func (c *claim) markAll(f *offsets.File, others []*claim) (marked []*claim, err error) {
	if err := c.mark(f); err != nil {
		return nil, err
	}
	for _, o := range others {
		if o.mark(f) == nil {
			marked = append(marked, o)
		}
	}
	return marked, nil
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
	rec, err := s.cursor.r.Next()
	if err != nil {
		return false // the stream's next read reports the error
	}
	s.cursor.unread(rec)
	return true
}
