package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"example.com/jlq/internal/storage/offsets"
)

// CommitSync commits the finished records, including dead letters that were delivered again (redriven), and returns once
// the commit is durable. Concurrent calls share one commit, and its error.
func (m *Member) CommitSync() error {
	round := &commitRound{done: make(chan struct{}), err: errCommitPanicked}
	for !m.nextRound.CompareAndSwap(nil, round) {
		if other := m.nextRound.Load(); other != nil {
			<-other.done
			return other.err
		}
	}
	defer close(round.done)
	m.roundTurn <- struct{}{}
	defer func() { <-m.roundTurn }()
	// Later callers must start a new round, because this commit may not include their acks.
	m.nextRound.Store(nil)
	streams := *m.list.Load()
	// The caller waits for this commit, and appending to the journal is faster than replacing the offsets file.
	m.journaling.Store(true)
	round.err = m.commitWith(m.committer.Append, streams, true)
	for i := 0; i < len(streams) && round.err == nil; i++ {
		round.err = streams[i].saveRedrive()
	}
	return round.err
}

// errCommitPanicked is returned to the calls of CommitSync that shared a commit in which
// Options.BeforeCommit panicked.
var errCommitPanicked = errors.New("a concurrent commit panicked; nothing was committed")

// commitRound is one commit for all calls of CommitSync that arrive before it begins.
type commitRound struct {
	done chan struct{}
	err  error // valid once done is closed
}

// commitEntry is what a commit stores for one partition.
type commitEntry struct {
	s        *stream
	next     uint64           // the offset to commit
	check    string           // short hash of the record before next
	progress offsets.Progress // acks and nacks above next
	suspects offsets.Suspects // the records that can have crashed an earlier holder
	heldFlag bool             // the value for offsets.Entry.Held: whether records are still in flight
	renews   bool             // the record at next has all its attempts again, so its crashes are not counted any more
	lost     error            // why the claim has ended, or nil: another holder took over, or the log was replaced
}

// advances reports whether v has acks or nacks that are not committed yet.
func (v *commitEntry) advances() bool {
	c := v.s.claim
	return v.next > c.committed || !slices.Equal(v.progress.Acked, c.progress.Acked) || !slices.Equal(v.progress.Nacks, c.progress.Nacks)
}

// revert makes v store only the acks and nacks that are already committed.
func (v *commitEntry) revert() {
	c := v.s.claim
	v.next, v.check, v.progress = c.committed, c.check, c.progress
}

// commit stores which records are finished, in one replacement of the offsets file. Each element of streams delivers
// the records of one partition. Its delivery ends with an error if another member has taken that partition or its log
// was replaced. A partition that cannot be read does not keep the others from being committed.
func (m *Member) commit(streams []*stream) error {
	return m.commitWith(m.committer.Replace, streams, true)
}

// commitWith calls Options.BeforeCommit, and then stores which records are finished, with one call of save. Each of the
// streams delivers one partition. commitWith releases any partition that the member turns out to have lost. Unless acks is
// set, it stores only whether records are in flight, and the suspects of a crash.
func (m *Member) commitWith(save saver, streams []*stream, acks bool) error {
	if m.g.opts.NoCommit {
		return nil
	}
	m.commitMu.Lock()
	var all []commitEntry // the entries that have changed
	var err error
	for _, s := range streams {
		v, ok, failed := planEntry(s)
		if failed != nil {
			err = errors.Join(err, &PartitionError{Partition: s.claim.number, Err: failed})
		}
		if ok {
			all = append(all, v)
		}
	}
	if len(all) > 0 {
		var flushErr error
		if flush := m.g.opts.BeforeCommit; flush != nil && acks {
			flushErr = flush()
		}
		if flushErr != nil {
			flushErr = flushError{flushErr}
		}
		if flushErr != nil || !acks {
			// The consumer has not saved its results, so no offset may advance. The entries are still written to
			// clear their Held flags, which say that records are in flight. The partition's next holder would otherwise
			// count a consumer crash.
			for i := range all {
				all[i].revert()
			}
		}
		err = errors.Join(err, flushErr, m.writeCommit(save, all))
	}
	m.commitMu.Unlock()
	for _, v := range all {
		if v.lost != nil {
			err = errors.Join(err, m.abandon(v.s, v.lost))
		}
	}
	return err
}

// flushError is an error of Options.BeforeCommit. The consumer may have lost results, so it must get the error even if
// the cause, such as a full disk, is temporary.
type flushError struct{ error }

func (e flushError) Unwrap() error { return e.error }

// planEntry returns what a commit would store for the partition that s delivers. ok is false if nothing has changed.
// The caller holds Member.commitMu.
func planEntry(s *stream) (v commitEntry, ok bool, err error) {
	c := s.claim
	if c.abandoned {
		return v, false, nil
	}
	// The offsets file must have the Held flag while records are in flight, and this commit may clear it. mayDeliver
	// lets delivery assume that the flag is stored. So clear mayDeliver first, and look for records in flight second.
	// Delivery works in the opposite order: it counts a record as in flight, and then reads mayDeliver. Either this
	// commit sees the record, or delivery stores the flag again.
	held := c.mayDeliver.Swap(false)
	next, progress, suspects, idle := s.progress()
	if held && !idle {
		c.mayDeliver.Store(true)
	}
	v = commitEntry{s: s, next: max(next, c.committed), heldFlag: c.heldFlag && !idle}
	v.progress, v.suspects, v.renews = progress.From(v.next), suspects, s.forgotCrashes()
	if v.advances() {
		v.check, v.progress.Check, err = s.checks(v.next, v.progress.End())
	}
	if err != nil || !v.advances() {
		v.revert()
	}
	if errors.Is(err, ErrLogTruncated) || errors.Is(err, errRewritten) {
		// In-flight messages belong to the replaced log. Discard them without counting a crash.
		s.abort()
		v.heldFlag, v.lost, err = false, err, nil
	}
	return v, v.advances() || v.heldFlag != c.heldFlag || v.suspects != c.suspects || v.renews || v.lost != nil, err
}

// progress returns what a commit stores: the offset below which every record is finished, the acks and nacks of
// later records, and the suspects of a crash. The caller must set p.Check, the hash of the last record that p covers.
// idle reports that no record is being processed, so that none could cause a crash.
func (s *stream) progress() (next uint64, p offsets.Progress, suspects offsets.Suspects, idle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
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

// writeCommit stores the entries in the offsets file, and updates their claims to match. Its error
// applies to all entries. It sets the field lost in those whose partition the member no longer has.
func (m *Member) writeCommit(save saver, all []commitEntry) error {
	err := m.updateClaims(save, func(f offsets.Entries) error {
		for i := range all {
			if err := all[i].put(f); errors.Is(err, ErrFenced) {
				all[i].lost = err
			} else if err != nil {
				return err
			}
		}
		return nil
	})
	for i := range all {
		v, c := &all[i], all[i].s.claim
		if err == nil && v.lost == nil {
			if v.next > c.committed {
				c.committed, c.check = v.next, v.check
			}
			c.progress, c.suspects, c.heldFlag = v.progress, v.suspects, v.heldFlag
			if v.renews {
				c.attempts = 0
			}
		} else {
			// The failed write may or may not have cleared the flag on disk. Assume that it did, so that the next
			// delivery stores the flag again.
			c.heldFlag = c.heldFlag && v.heldFlag
		}
	}
	return err
}

// put stores v in f, or returns [ErrFenced] if another holder has taken the partition. If the log was replaced or
// restored, it only clears the entry's Held flag, which says that records are in flight, so that the next holder counts
// no consumer crash.
func (v *commitEntry) put(f offsets.Entries) error {
	c := v.s.claim
	e, err := c.entry(f)
	if err != nil {
		return err
	}
	// A restore from a backup can go unnoticed: the restored entry may have this claim's generation, and the claim
	// keeps reading the old, open files. A restore does force a reload of the offsets file. After each reload,
	// check that the log now at the path has the records to commit.
	if loads := v.s.m.committer.Loads(); v.lost == nil && c.confirmedAt != loads && (v.next > e.Next || v.advances()) {
		planned := offsets.Entry{Log: c.id, Next: v.next, Check: v.check, Progress: v.progress}
		if err := c.confirm(planned.Furthest()); errors.Is(err, ErrLogTruncated) {
			v.lost = err
		} else if err != nil {
			return &PartitionError{Partition: c.number, Err: err}
		}
		c.confirmedAt = loads
	}
	if v.lost != nil {
		e.Held = false
		f.Set(c.g.name, c.key, e)
		return nil
	}
	// Only advance the stored offset. No reset can have moved it while this claim held the partition, so it
	// differs from c.committed only if the offsets file was misread or restored.
	if v.next > e.Next {
		if err := e.Commit(c.gen, v.next, v.check); err != nil {
			return fmt.Errorf("group %s, partition %d: %w", c.g.name, c.number, err)
		}
	}
	e.Progress = v.progress.From(e.Next)
	e.Held, e.Suspects = v.heldFlag, v.suspects
	if v.renews {
		e.Attempts = 0
	}
	e.Log = c.id // an older release of jlq may have rewritten the entry without the log's ID
	c.identify(&e)
	f.Set(c.g.name, c.key, e)
	return nil
}

// abandon ends the delivery of a partition that the member has lost.
func (m *Member) abandon(s *stream, err error) error {
	s.abort()
	return errors.Join(&PartitionError{Partition: s.claim.number, Err: err}, m.drop(s))
}

// drop removes s, whose delivery has stopped, from the member and releases its partition. If another goroutine has
// already removed s, that goroutine releases the partition.
func (m *Member) drop(s *stream) error {
	m.mu.Lock()
	mine := m.streams[s.claim.number] == s
	if mine {
		delete(m.streams, s.claim.number)
		m.publish()
	}
	m.mu.Unlock()
	if !mine {
		return nil
	}
	return s.release()
}

// updateEntry applies change to the group's entry in the offsets file for the claimed partition c. With
// Options.NoCommit, it changes a copy in memory instead. The caller holds m.commitMu.
func (m *Member) updateEntry(c *claim, change func(*offsets.Entry)) error {
	if m.g.opts.NoCommit {
		change(&m.unsaved)
		return nil
	}
	return m.updateClaims(m.committer.Replace, func(f offsets.Entries) error {
		e, err := c.entry(f)
		if err == nil {
			change(&e)
			f.Set(m.g.name, c.key, e)
		}
		return err
	})
}
