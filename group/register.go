package group

import (
	"context"
	"errors"

	"example.com/jlq/internal/offsets"
)

// Register creates the group at Options.Start if it does not exist. From then
// on, retention keeps the records that the group has not consumed. [Group.Join]
// also registers the group; call Register if producers start before consumers.
func (g *Group) Register(ctx context.Context) error {
	numbers, err := g.src.numbers()
	if err != nil {
		return err
	}
	return g.register(ctx, numbers)
}

// register makes the group known, and of a group that is known those
// partitions that are new. The group begins where Options.Start says; a
// partition that was added to its topic later, at its start: nothing that came
// after the group registered is passed over.
//
// It comes before the group has any directory: an offsets file that is missing
// beside one was lost.
func (g *Group) register(ctx context.Context, numbers []int) error {
	file, err := g.read()
	if err != nil {
		return err
	}
	entries, known := file.Groups[g.name]
	start := g.opts.Start
	if known {
		start = ToStart()
	}
	fresh := map[string]offsets.Entry{}
	for _, n := range numbers {
		if _, ok := entries[g.src.key(n)]; ok {
			continue
		}
		e, err := g.startEntry(ctx, n, start)
		if err != nil {
			return err
		}
		fresh[g.src.key(n)] = e
	}
	if known && len(fresh) == 0 {
		return nil
	}
	return g.update(func(f *offsets.File) error {
		f.Register(g.name)
		for key, e := range fresh {
			// Another member may have been faster.
			if _, ok := f.Lookup(g.name, key); !ok {
				f.Set(g.name, key, e)
			}
		}
		return nil
	})
}

// startEntry is where a group begins in a partition.
func (g *Group) startEntry(ctx context.Context, number int, to To) (e offsets.Entry, err error) {
	log, own, err := g.src.open(number, &g.opts)
	if err != nil {
		return e, err
	}
	if own {
		defer func() { err = errors.Join(err, log.Close()) }()
	}
	if e.Next, err = to.resolve(ctx, log, 0); err != nil {
		return e, err
	}
	e.Check, err = checkBefore(log, e.Next)
	return e, err
}
