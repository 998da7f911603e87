package group

import (
	"context"
	"errors"

	"example.com/jlq/internal/offsets"
)

// joinNoCommit opens every partition at its committed offset without claiming it.
func (m *Member) joinNoCommit(ctx context.Context) error {
	numbers, err := m.g.src.numbers()
	if err != nil {
		return err
	}
	file, unread := m.g.read()
	for _, n := range numbers {
		if unread != nil {
			m.report(&PartitionError{Partition: n, Err: unread})
			continue
		}
		c, lost, err := m.g.peek(ctx, file, n)
		if err != nil {
			m.report(&PartitionError{Partition: n, Err: err})
			continue
		}
		m.deliverFrom(c, lost)
	}
	return nil
}

// peek opens a partition without locking it. An unregistered group begins at
// Options.Start.
func (g *Group) peek(ctx context.Context, file offsets.File, number int) (c *claim, lost *LostError, err error) {
	c = g.newClaim(number)
	defer func() {
		if err != nil {
			err = errors.Join(err, c.close())
		}
	}()
	if err = c.openLog(); err != nil {
		return c, nil, err
	}
	e, ok := file.Lookup(g.name, c.key)
	if !ok {
		to := g.opts.Start
		if file.Groups[g.name] != nil {
			to = ToStart()
		}
		c.next, err = to.resolve(ctx, c.log, 0)
		return c, nil, err
	}
	lost, err = c.compare(ctx, e)
	return c, lost, err
}
