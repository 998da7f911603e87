package group

import (
	"bytes"
	"errors"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
)

// The functions in this file apply an erasure to the records that a member had in memory when it happened: those that
// were read ahead, wait for a retry, or are about to become dead letters. Only a local partition can be erased.

// errMasked replaces the reason of a dead letter, which may quote the text that was masked.
var errMasked = errors.New("the error is withheld, because part of the record was erased during its delivery")

// erasureState tracks the erasures that happen while a partition is claimed. Only [Member.run] changes it.
type erasureState struct {
	list     *erasure.List // the list at the last poll
	staleTo  uint64        // the reader may hold old bytes of the records below this offset
	nextPoll time.Time     // not guarded by the stream's lock
}

// noteErasures remembers the erasures that were finished before the claim reads anything.
func (c *claim) noteErasures() error {
	if !c.g.src.restorable() {
		return nil
	}
	list, err := private.Of(c.log).Erasures()
	if list.Pending() != nil { // otherwise the reader's list is kept, so that a poll sees that it is unchanged
		list = list.WithoutPending()
	}
	c.erasedBefore = list
	return err
}

// withErasures returns data, the record at offset, as list leaves it. It does not modify data. Erasures from before
// the claim are ignored: the files show those, and after a restore their offsets can belong to new records.
func (c *claim) withErasures(list *erasure.List, offset uint64, data []byte) (_ []byte, erased bool) {
	if !list.Changes(offset, offset+1) || c.erasedBefore.Erased(offset) {
		return data, false
	}
	if list.Erased(offset) {
		return nil, true
	}
	if len(list.Within(offset, offset+1).Masks) > len(c.erasedBefore.Within(offset, offset+1).Masks) {
		data = bytes.Clone(data)
		list.Apply(offset, data)
	}
	return data, false
}

// pollErasures looks for new erasures, in each partition at most once in each redrivePoll. Without it, a slow consumer
// would receive erased records from the reader's buffer long after the erasure.
func (m *Member) pollErasures(now time.Time) error {
	var errs []error
	for _, s := range *m.list.Load() {
		if now.Before(s.erasures.nextPoll) || !m.g.src.restorable() {
			continue
		}
		list, err := private.Of(s.claim.log).Erasures()
		if err != nil {
			errs = append(errs, &PartitionError{Partition: s.claim.number, Err: err})
			continue
		}
		s.erasures.nextPoll = now.Add(redrivePoll)
		if list == s.erasures.list {
			continue
		}
		s.mu.Lock()
		s.erasures.list, s.erasures.staleTo = list, list.End()
		s.mu.Unlock()
	}
	return errors.Join(errs...)
}

// refresh returns the data of m, which is in flight, as the erasures up to now leave it. It does not modify m. The
// caller does not hold s.mu.
func (s *stream) refresh(m *Message) (data []byte, erased bool, err error) {
	if !s.m.g.src.restorable() || m.extra != nil && m.extra.lost > 0 {
		return m.Data, false, nil
	}
	data = m.Data
	if number, redriven := m.redriven(); redriven {
		// Once the original record is trimmed, only the dead letter shows the erasure.
		letter, err := s.dead.get(number, unchecked)
		switch {
		case errors.Is(err, partition.ErrErased):
			return nil, true, nil
		case err != nil && !unreadable(err):
			return nil, false, err
		case err == nil && !letter.Left:
			data = letter.Data()
		}
		if !position.ID(m.extra.logID).MayBe(s.claim.id) {
			return data, false, nil
		}
	}
	list, err := private.Of(s.claim.log).Erasures()
	data, erased = s.claim.withErasures(list, m.Offset, data)
	return data, erased, err
}

// storeLetter writes and returns the dead letter of m, without the bytes that were erased since m was read. An erased
// record gets none, nor does a redriven one that was skipped meanwhile. The result is then nil, as it is after
// an error.
func (s *stream) storeLetter(m *Message, reason error) (*Letter, error) {
	if s.opts.NoCommit {
		// NoCommit stores no offset either, so the next run receives the record again and nothing is lost.
		return s.newLetter(m, m.Data, reason), nil
	}
	if skipped, err := s.skipped(m); skipped || err != nil {
		return nil, err
	}
	data, erased, err := s.refresh(m)
	for err == nil && !erased {
		if !bytes.Equal(data, m.Data) {
			reason = errMasked
		}
		var number uint64
		letter := s.newLetter(m, data, reason)
		if number, err = s.dead.write(letter); err != nil {
			return nil, err
		}
		// An erasure that was listed during the write may have searched the dead letters too early to find this one.
		written := data
		if data, erased, err = s.refresh(m); err != nil {
			return nil, err
		}
		if !erased && bytes.Equal(data, written) {
			return letter, nil
		}
		err = s.dead.erase(number)
	}
	return nil, err
}
