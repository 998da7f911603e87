package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/storage/store"
)

// On a cluster, a dead member keeps its share of the partitions until its leases end. An iteration to the end must not
// leave the records of those partitions behind. Only a renewal shows that the holder of a lease is alive, so the iteration
// waits until each lease that stands before unconsumed records is renewed or has ended.

// takeoverPoll is how often such an iteration looks at the leases.
const takeoverPoll = 250 * time.Millisecond

// takeover watches the leases of the other members for one iteration. The zero value is ready for use.
type takeover struct {
	first map[leaseKey]uint64 // the revision that each lease had when it was first read
	due   time.Time           // when watch next looks at the leases
	since time.Time           // when the wait began; zero if there is none
}

// leaseKey identifies a lease. The same file is another lease once it has another holder.
type leaseKey struct{ path, data string }

// renewed reads the lease at file, and reports whether its holder has renewed it since the first such call. The error
// matches [fs.ErrNotExist] if nobody has the lease.
func (t *takeover) renewed(file store.Location) (data string, renewed bool, err error) {
	stored, revision, err := file.Lease()
	if err != nil {
		return "", false, err
	}
	key := leaseKey{file.Path(), string(stored)}
	first, known := t.first[key]
	if !known {
		if t.first == nil {
			t.first = map[leaseKey]uint64{}
		}
		t.first[key] = revision
	}
	return key.data, known && revision != first, nil
}

// awaits reports whether m, which has finished the partitions in streams, may yet have to take over unconsumed records.
// It warns if the wait is long.
func (t *takeover) awaits(ctx context.Context, m *Member, streams []*stream) (bool, error) {
	if !m.sharesByLease() {
		return false, nil
	}
	doubtful, err := t.doubtful(ctx, m, streams)
	waits := err == nil && len(doubtful) > 0
	m.awaitsTakeover.Store(waits)
	switch {
	case !waits:
		t.since = time.Time{}
	case t.since.IsZero():
		t.since = time.Now()
	case time.Since(t.since) >= blockedAfter:
		m.warnBlocked(fmt.Errorf("partition %d has unconsumed records, and waits until the lease of another member is renewed or has ended", doubtful[0]))
	}
	return waits, err
}

// watch keeps [privateMember.AwaitsTakeover] up to date while a loop waits for something other than a takeover, such as
// its first partition or new records.
func (t *takeover) watch(ctx context.Context, m *Member, streams []*stream, now time.Time) error {
	if !m.watchesTakeover || now.Before(t.due) {
		return nil
	}
	t.due = now.Add(maxSleep)
	_, err := t.awaits(ctx, m, streams)
	return err
}

// sharesByLease reports whether a dead member can keep partitions from m.
func (m *Member) sharesByLease() bool {
	return !m.g.opts.NoCommit && m.g.src.loc.Can(store.Replication)
}

// doubtful returns the partitions outside streams that have unconsumed records, and are not known to be left to a live
// member. It omits those that m has failed to claim, because that error is reported.
func (t *takeover) doubtful(ctx context.Context, m *Member, streams []*stream) (doubtful []int, err error) {
	numbers, err := m.g.src.partitions()
	if err != nil {
		return nil, err
	}
	var held []int
	for _, s := range streams {
		held = append(held, s.claim.number)
	}
	others := without(numbers, held)
	m.mu.Lock()
	others = slices.DeleteFunc(others, func(n int) bool { return m.failed[n].count > 0 })
	m.mu.Unlock()
	crowded := m.g.fileLimit > 0 && len(held) >= m.g.fileLimit/2
	if len(others) == 0 || crowded {
		return nil, nil
	}
	settled, err := t.sharesSettled(m, numbers, held)
	if err != nil {
		return nil, err
	}
	lags, err := m.g.Lag(ctx)
	if err != nil {
		return nil, err
	}
	for _, l := range lags {
		if errors.Is(l.Err, store.ErrUnavailable) {
			return nil, l.Err
		}
		if l.Lag == 0 || !slices.Contains(others, l.Partition) {
			continue
		}
		holder, served, err := t.renewed(m.g.holderFile(l.Partition))
		if errors.Is(err, fs.ErrNotExist) {
			served = settled // The partition is then in the share of a live member, which may be unable to claim it.
		} else if err != nil {
			return nil, err
		}
		if !served || strings.TrimSpace(holder) == m.identity().ID {
			doubtful = append(doubtful, l.Partition)
		}
	}
	return doubtful, nil
}

// sharesSettled reports whether all other members are known to be alive, and held is the whole share of m among them.
// numbers lists all partitions.
func (t *takeover) sharesSettled(m *Member, numbers, held []int) (bool, error) {
	roster := newRoster(m.g, "")
	members, err := roster.live()
	if err != nil {
		return false, err
	}
	self := m.identity().ID
	own, _, count := shareOf(self, numbers, roster.staying(members)).missing(held)
	settled := len(own)+count == 0
	for _, member := range members {
		if member.ID == self {
			continue
		}
		_, alive, err := t.renewed(m.g.membersDir().Join(member.ID))
		if ifExists(err) != nil {
			return false, err
		}
		settled = settled && alive
	}
	return settled, nil
}

// WatchTakeover makes every iteration look at the leases of the other members while it waits, for the sake of
// AwaitsTakeover. Call it before the first iteration.
func (m *privateMember) WatchTakeover() {
	m.watchesTakeover = true
	m.awaitsTakeover.Store((*Member)(m).sharesByLease()) // Nothing is known before the first look.
}

// AwaitsTakeover reports whether the lease of a member that may be dead stands before unconsumed records. It needs
// WatchTakeover.
func (m *privateMember) AwaitsTakeover() bool { return m.awaitsTakeover.Load() }
