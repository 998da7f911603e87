package group

import (
	"context"
	"errors"
	"io/fs"
	"time"
)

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
			if err := b.lock.Publish(); err != nil {
				m.report(&PartitionError{Partition: b.number, Err: err})
			}
			m.g.opts.Logger.Info("claimed a partition", "group", m.g.name, "partition", b.number, "next", b.next, "attempts", b.attempts)
			m.deliverFrom(b.claim, b.lost)
		}
	}
	return got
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
		switch err := c.acquire(m.Info().ID); {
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
	if !repeated {
		m.report(&PartitionError{Partition: number, Err: err})
	}
}
