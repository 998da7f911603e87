package group

import (
	"maps"
	"slices"
	"time"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
)

// progress returns what a commit stores: the offset below which every record is finished, the acks and nacks of
// later records, and the suspects of a crash. The caller must set p.Check, the hash of the last record that p covers.
// idle reports that no record is being processed, so that none could cause a crash.
func (s *stream) progress() (next uint64, p offsets.Progress, suspects offsets.Suspects, idle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	if s.window.open > 0 {
		s.stuckSince(s.window.frontier(), time.Now())
	}
	acked := s.finished()
	next = acked.skip(s.window.frontier())
	acked = acked[acked.at(next):]
	p.Acked = acked[:min(len(acked), offsets.MaxPairs)]
	for _, offset := range slices.Sorted(maps.Keys(s.retry.nacks)) {
		if offset < next || acked.has(offset) {
			delete(s.retry.nacks, offset) // a filter skipped the record, or retention dropped it
		} else if len(p.Nacks) < offsets.MaxPairs {
			p.Nacks = append(p.Nacks, [2]uint64{offset, uint64(min(s.retry.nacks[offset], offsets.MaxNacks))})
		}
	}
	return next, p, s.remainingSuspects(), s.unacked == 0
}

// finished returns the offsets after the first unfinished record whose records are finished, which means that they need
// no further delivery. It includes the records that earlier holders of the partition finished.
func (s *stream) finished() ranges {
	all := s.window.finished()
	for _, r := range s.cursor.acked {
		all.extend(max(r[0], s.window.next), r[1])
	}
	return all
}

// restore adopts the acks and nacks that e has above the committed offset, if the log still holds
// the records that they describe. Otherwise new records at the same offsets would be skipped.
func (c *claim) restore(e offsets.Entry, now position.State) error {
	p := e.Progress.From(c.next)
	if p.End() == 0 {
		return nil
	}
	result, err := c.compare(p.Position(e.Log), now)
	if err != nil {
		return err
	}
	// Drop the acks and nacks unless the hash of the last record that they cover is known to match, or an erasure
	// has changed it. Delivering records twice is safer than skipping new ones.
	if result.Diverged() || result.Now.Check != p.Check && !result.Now.Erased {
		c.g.opts.Logger.Warn("the log was truncated or rewritten after the committed offset; all records from that offset will be delivered again",
			"path", c.path, "group", c.g.name, "committed", c.next)
		return nil
	}
	p.Check = result.Now.Check
	c.progress = p
	return nil
}
