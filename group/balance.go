package group

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/topic"
)

const (
	// balanceEvery is the interval at which a member lists the live members.
	balanceEvery = 500 * time.Millisecond
	// fastPoll is the initial delay before a member tries again to claim the partitions of its share that it
	// lacks. It is also how often a member checks whether it can move from a rotated file to the next one.
	fastPoll = 100 * time.Millisecond
	// claimBackoff is the delay before a failed claim is retried.
	claimBackoff = 3 * time.Second
)

// ErrHidden reports that a partition was hidden from consumers or deleted.
var ErrHidden = errors.New("hidden from consumers, or deleted")

// run rebalances and commits until the member ends.
func (m *Member) run() {
	defer close(m.done)
	poll := time.NewTimer(balanceEvery)
	defer poll.Stop()
	due := m.commitTicks()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-due:
			m.reportOnce(taskCommit, m.commit(*m.list.Load()))
		case <-m.claimRequest:
			if m.g.opts.NoCommit {
				m.reopenNoCommit()
			}
			poll.Reset(m.rebalance())
			m.rotating.Store(false)
		case <-m.handoverDue:
			poll.Reset(m.rebalance())
		case now := <-poll.C:
			m.reportOnce(taskErasures, m.pollErasures(now))
			poll.Reset(m.rebalance())
			m.endPause()
		}
	}
}

// commitTicks returns a channel that receives when an automatic commit is due, or nil if there are none.
func (m *Member) commitTicks() <-chan time.Time {
	if m.g.opts.NoCommit {
		return nil
	}
	return time.Tick(m.g.opts.CommitEvery) // it is nil for a negative interval
}

// rebalance adjusts the member's partitions to its share once, and returns the delay until the next time. The delay is
// short when the member could not claim its whole share, and grows while that lasts.
func (m *Member) rebalance() time.Duration {
	if m.g.opts.NoCommit {
		m.reportOnce(taskBalance, m.dropDeleted())
		return balanceEvery
	}
	err := m.balance(m.ctx)
	if m.ctx.Err() != nil {
		return balanceEvery
	}
	m.reportOnce(taskBalance, err)
	if errors.Is(err, topic.ErrNotTopic) || errors.Is(err, fs.ErrNotExist) { // the log was deleted
		m.cancel(err)
	}
	if m.missing == 0 {
		m.pollDelay = 0
		return balanceEvery
	}
	m.pollDelay = min(max(2*m.pollDelay, fastPoll), balanceEvery)
	return m.pollDelay
}

// The periodic tasks of a member.
const (
	taskBalance = iota
	taskCommit
	taskErasures
	taskCount
)

// reportOnce reports the error of a task unless it repeats the previous one. Only the
// member's goroutine calls it.
func (m *Member) reportOnce(task int, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	repeated := text == m.lastError[task]
	m.lastError[task] = text
	m.noteShortage(err)
	switch save, ok := errors.AsType[*SaveError](err); {
	case err == nil || repeated:
	case ok && errors.Is(save.Err, vfs.ErrLocked):
		// Another process, perhaps a suspended one, holds the lock of the offsets file. A warning is enough: at
		// worst, the uncommitted records are delivered again.
		m.g.opts.Logger.Warn("the offsets file is locked; consumption continues and the commit will be retried", "group", m.g.name, "error", err)
	default:
		m.report(err)
	}
}

// balance releases and claims partitions to match the member's share.
func (m *Member) balance(ctx context.Context) error {
	numbers, err := m.g.src.partitions()
	if err != nil {
		return err
	}
	if !slices.Equal(numbers, m.registered) {
		if _, err := m.g.register(ctx, numbers); err != nil {
			return err
		}
		m.registered = numbers
	}
	if n, pinned := m.g.src.pinned(); pinned && len(numbers) == 0 {
		// The member's only partition is not offered to consumers. Keep waiting if an operator has merely hidden
		// it, which can be undone, but fail if its directory was deleted.
		if _, err := m.g.src.log(n).Stat(); err != nil {
			return err
		}
	}
	markErr := m.announceLeaving(m.stopping.Load())
	members, err := m.liveMembers()
	if err != nil {
		return errors.Join(markErr, err)
	}
	// On a cluster, a partition's lock is a lease that can expire. Release each partition whose lease has expired.
	// Its final commit still succeeds unless another member has claimed the partition.
	for _, s := range *m.list.Load() {
		if !s.claim.expired() {
			continue
		}
		m.g.opts.Logger.Warn("the lease of a partition expired; records since the last commit may be delivered again",
			"path", s.claim.path, "group", m.g.name)
		// Do not wait for the messages in flight, because another member may already be delivering the same
		// records.
		if err := m.releasePartitions([]int{s.claim.number}); err != nil {
			m.report(err)
		}
	}
	s := shareOf(m.identity().ID, numbers, m.roster.staying(members))
	surplus := s.surplus(m.inKeepingOrder())
	for _, held := range *m.list.Load() {
		switch n := held.claim.number; {
		case !held.draining.active() || slices.Contains(surplus, n):
		case held.claim.lock.Intact():
			held.cancelDrain() // the member's share has grown again
		default:
			surplus = append(surplus, n)
		}
	}
	m.reportHidden(without(surplus, numbers))
	err = m.handOver(surplus)
	own, free, count := s.missing(m.Partitions())
	m.mu.Lock()
	maps.DeleteFunc(m.failed, func(n int, _ failure) bool { // forget failures of partitions that are not wanted now
		return !slices.Contains(own, n) && (count == 0 || !slices.Contains(free, n))
	})
	m.mu.Unlock()
	got := m.claimSome(ctx, own, len(own)) + m.claimSome(ctx, free, count)
	m.missing = len(own) + count - got
	// Name the holder of each partition that was claimed on a full disk. m.mu keeps the claims from being released.
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, held := range m.streams {
		if failed := held.claim.lock.Publish(); !m.g.diskFull(failed) {
			err = errors.Join(err, failed)
		}
	}
	return errors.Join(markErr, err)
}

// liveMembers returns the live members, including this one. If the group's lock directory was removed, the member
// registers itself there again, and releases the partitions that others could now claim.
//
// If the group is not in the offsets file, as when the log was deleted and created again, liveMembers fails
// without creating directories. Lock directories without an offsets file would be taken to mean that the file was
// lost.
func (m *Member) liveMembers() ([]MemberInfo, error) {
	members, err := m.roster.live()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(members, func(i MemberInfo) bool { return i.ID == m.identity().ID }) {
		return members, nil
	}
	if _, err := m.g.readRegistered(); err != nil {
		return nil, errors.Join(err, m.handOver(m.orphans()))
	}
	old := m.presence
	if err := m.announce(); err != nil {
		return nil, err
	}
	if old == nil {
		return append(members, m.identity()), nil
	}
	// The mark of a leaving member has the old ID. The next rebalance creates it again.
	return append(members, m.identity()), errors.Join(old.Close(), m.announceLeaving(false), m.handOver(m.orphans()))
}

// orphans returns the held partitions whose locks no longer exclude other members, for example
// because the lock directory was removed.
func (m *Member) orphans() (numbers []int) {
	for _, s := range *m.list.Load() {
		if !s.claim.lock.Intact() {
			numbers = append(numbers, s.claim.number)
		}
	}
	return numbers
}

// reportHidden reports that the given partitions are no longer offered to consumers, unless their handover has begun.
func (m *Member) reportHidden(numbers []int) {
	for _, s := range *m.list.Load() {
		if slices.Contains(numbers, s.claim.number) && !s.draining.active() {
			m.report(&PartitionError{Partition: s.claim.number, Err: ErrHidden})
		}
	}
}

// share is the assignment of one member: all partitions in Own, plus a number of those in Free.
type share struct {
	Own []int // the one partition that this member asked for, unless an older member asked for it too
	Any int   // number of partitions to claim from Free
	// Free lists the partitions that no member asked for by number. The members that consume the whole topic divide
	// them among themselves.
	Free []int
}

// shareOf returns the partitions that the member with the ID self should hold. members must be sorted oldest
// first, so that every member computes the same assignment. If two members briefly see different lists, the
// partition locks still keep them from claiming the same partition.
func shareOf(self string, numbers []int, members []MemberInfo) share {
	var s share
	wanted := map[int]bool{}
	var others []string
	for _, m := range members {
		switch {
		case m.Only == nil:
			others = append(others, m.ID)
		case slices.Contains(numbers, *m.Only) && !wanted[*m.Only]:
			wanted[*m.Only] = true
			if m.ID == self {
				s.Own = append(s.Own, *m.Only)
			}
		}
	}
	for _, n := range numbers {
		if !wanted[n] {
			s.Free = append(s.Free, n)
		}
	}
	if rank := slices.Index(others, self); rank >= 0 {
		s.Any = len(s.Free) / len(others)
		if rank < len(s.Free)%len(others) {
			s.Any++
		}
	}
	return s
}

// surplus returns the partitions in held that the member must release. It keeps those in s.Own, and the first s.Any of
// those in s.Free.
func (s share) surplus(held []int) []int {
	var out []int
	kept := 0
	for _, n := range held {
		switch {
		case slices.Contains(s.Own, n):
		case slices.Contains(s.Free, n) && kept < s.Any:
			kept++
		default:
			out = append(out, n)
		}
	}
	return out
}

// missing returns what a member that has the partitions in held must still claim: every partition in own, and any
// count partitions from free.
func (s share) missing(held []int) (own, free []int, count int) {
	own = without(s.Own, held)
	free = without(s.Free, held)
	count = max(0, s.Any-(len(s.Free)-len(free)))
	return own, free, count
}

// without returns a copy of numbers with every element of the second slice removed.
func without(numbers, those []int) []int {
	return slices.DeleteFunc(slices.Clone(numbers), func(n int) bool { return slices.Contains(those, n) })
}

// claimSome claims up to count free partitions and returns how many it claimed. A
// failure is reported and affects only its own partition.
func (m *Member) claimSome(ctx context.Context, numbers []int, count int) (got int) {
	count = m.claimable(numbers, count)
	for got < count && len(numbers) > 0 && ctx.Err() == nil {
		var locked []*claim
		locked, numbers = m.lockSome(ctx, numbers, count-got)
		if len(locked) == 0 {
			break // the rest are held by other members or are in backoff
		}
		for _, b := range m.g.activate(ctx, locked) {
			if b.err != nil {
				if errors.Is(b.err, ErrNotRegistered) {
					// The group was unregistered while this member was joining. Clearing m.registered makes the
					// next rebalance register it again.
					m.registered = nil
				}
				m.fail(b.number, errors.Join(b.err, b.close()))
				continue
			}
			got++
			m.lastGen[b.number] = b.gen
			if b.next >= b.logEnd {
				m.unstarted.Store(false) // The group is waiting for records, which it must not lose by a later failure.
			}
			if err := b.lock.Publish(); err != nil && !m.g.diskFull(err) {
				m.report(&PartitionError{Partition: b.number, Err: err})
			}
			m.g.opts.Logger.Info("claimed a partition", "group", m.g.name, "partition", b.number, "next", b.next, "attempts", b.attempts)
			m.deliverFrom(b.claim, b.lost)
		}
	}
	return got
}

// claimable returns how many more partitions the member may claim, up to count. numbers lists the candidate partitions in
// order. Each claim keeps a lock file open, so claims may use only half of the open-file limit, which leaves descriptors
// for reads and commits. The first time that the limit excludes partitions, claimable reports an error for the first of
// them.
func (m *Member) claimable(numbers []int, count int) int {
	most, held := m.g.fileLimit/2, len(m.Partitions()) // 0 means no limit
	if count == 0 || most == 0 || held+count <= most {
		return count
	}
	room := max(0, most-held)
	if !m.limitReported {
		m.limitReported = true
		m.report(&PartitionError{Partition: numbers[room], Err: &crowdedError{
			Group: m.g.name, Held: held + room, Left: count - room, Files: m.g.fileLimit}})
	}
	return room
}

// lockSome locks up to count partitions. rest holds those that it did not try.
func (m *Member) lockSome(ctx context.Context, numbers []int, count int) (locked []*claim, rest []int) {
	for i, n := range numbers {
		if len(locked) == count || ctx.Err() != nil {
			return locked, numbers[i:]
		}
		m.mu.Lock()
		inBackoff := time.Now().Before(m.failed[n].until)
		m.mu.Unlock()
		if inBackoff {
			continue
		}
		c := m.g.newClaim(n)
		c.floating, c.lastGen = m.floating, m.lastGen[n]
		switch err := c.acquire(m.identity().ID); {
		case errors.Is(err, fs.ErrExist):
			m.mu.Lock()
			// Another member holds the partition, so this member's earlier failure to claim it no longer matters.
			delete(m.failed, n)
			m.mu.Unlock()
		case err != nil:
			m.fail(n, err)
		default:
			locked = append(locked, c)
		}
	}
	return locked, nil
}

// deliverFrom starts delivery from a claimed partition. It first reports any records that the group
// has lost to a trim, or missed when another program rotated a plain file.
func (m *Member) deliverFrom(c *claim, lost *LostError) {
	if lost != nil {
		m.report(&PartitionError{Partition: c.number, Err: lost})
	}
	if c.missed != nil {
		m.report(&PartitionError{Partition: c.number, Err: c.missed})
		c.missed = nil
	}
	m.warnOfOvertaken(c)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.failed, c.number)
	m.streams[c.number] = newStream(m, c)
	m.publish()
}

// fail starts the backoff for a partition that cannot be claimed. It reports err unless
// it repeats the previous error.
func (m *Member) fail(number int, err error) {
	m.noteShortage(err)
	m.mu.Lock()
	f := m.failed[number]
	repeated := f.text == err.Error()
	f.text = err.Error()
	f.until = time.Now().Add(claimBackoff)
	f.add(err)
	if m.g.opts.NoCommit {
		// Options.NoCommit never retries a failed partition, so the error is permanent at once.
		f.stalled = err
	}
	m.failed[number] = f
	m.mu.Unlock()
	if _, stuck := errors.AsType[*StuckError](err); stuck {
		notify(m.wake) // The delivery loop finds the error in m.failed, and ends with it.
	} else if !repeated {
		m.report(&PartitionError{Partition: number, Err: err})
	}
}
