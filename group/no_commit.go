package group

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"example.com/jlq/internal/storage/offsets"
)

// joinNoCommit opens every partition at its committed offset without claiming it.
func (m *Member) joinNoCommit(ctx context.Context) error {
	numbers, err := m.g.src.partitions()
	if err != nil {
		return err
	}
	file, unread := m.g.readOffsets()
	m.unsavedOrder = file.IsOrdered(m.g.name)
	for _, n := range numbers {
		if unread != nil {
			m.fail(n, unread)
		} else {
			m.deliverUnclaimed(ctx, file, n)
		}
	}
	return nil
}

// reopenNoCommit opens a plain file again after it was rotated or edited. With Options.NoCommit nothing is stored
// on disk, so delivery continues at the offset that m.unsaved keeps in memory.
func (m *Member) reopenNoCommit() {
	var file offsets.File
	m.commitMu.Lock()
	file.Set(m.g.name, m.g.src.key(0), m.unsaved)
	m.commitMu.Unlock()
	file.SetOrdered(m.g.name, m.unsavedOrder)
	m.deliverUnclaimed(m.ctx, file, 0)
}

// dropDeleted stops reading the partitions that were deleted from the topic. A member that
// reads only one partition keeps failing instead, because it has nothing left to wait for.
func (m *Member) dropDeleted() error {
	src := m.g.src
	if _, pinned := src.pinned(); pinned || src.paths.Topic == "" {
		return nil
	}
	numbers, err := src.partitions()
	if err != nil {
		return err
	}
	deleted := slices.DeleteFunc(m.Partitions(), func(n int) bool {
		if slices.Contains(numbers, n) {
			return true
		}
		_, err := src.log(n).Stat()
		return !errors.Is(err, fs.ErrNotExist)
	})
	m.reportHidden(deleted)
	return m.handOver(deleted)
}

// deliverUnclaimed starts delivery from a partition without locking it. A group that the offsets file does not list
// begins at Options.Start.
func (m *Member) deliverUnclaimed(ctx context.Context, file offsets.File, number int) {
	g, c := m.g, m.g.newClaim(number)
	c.floating = g.floats(file)
	var lost *LostError
	var err error
	e, ok := file.Lookup(g.name, c.key)
	if !ok {
		to := g.opts.Start
		if file.Groups[g.name] != nil {
			to = ToStart()
		}
		e, err = g.startEntry(ctx, number, to, 0)
	}
	if err == nil {
		lost, err = c.begin(ctx, e, g.deliversInOrder(&file))
	}
	if err != nil {
		m.fail(number, errors.Join(err, c.close()))
		return
	}
	m.deliverFrom(c, lost)
}
