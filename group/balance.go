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
		case <-m.commitRequest:
			m.reportOnce(taskCommit, m.commit(*m.list.Load()))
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
		if err := m.g.register(ctx, numbers); err != nil {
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
	s := shareOf(m.Info().ID, numbers, m.roster.staying(members))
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
	return errors.Join(markErr, err)
}

// reportHidden reports that the given partitions are no longer offered to consumers, unless their handover has begun.
func (m *Member) reportHidden(numbers []int) {
	for _, s := range *m.list.Load() {
		if slices.Contains(numbers, s.claim.number) && !s.draining.active() {
			m.report(&PartitionError{Partition: s.claim.number, Err: ErrHidden})
		}
	}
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
	if slices.ContainsFunc(members, func(i MemberInfo) bool { return i.ID == m.Info().ID }) {
		return members, nil
	}
	if _, err := m.g.readRegistered(); err != nil {
		return nil, errors.Join(err, m.handOver(m.orphans()))
	}
	old := m.presence
	if err := m.announce(); err != nil {
		return nil, err
	}
	// The mark of a leaving member has the old ID. The next rebalance creates it again.
	return append(members, m.Info()), errors.Join(old.Close(), m.announceLeaving(false), m.handOver(m.orphans()))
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
