package group

import (
	"context"
	"errors"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/offsets"
)

// readOffsets returns the content of the offsets file. It logs a warning if it had to use the file's backup
// instead.
func (g *Group) readOffsets() (offsets.File, error) {
	f, fallback, err := offsets.Read(g.src.paths)
	g.logFallback(fallback)
	return f, err
}

// readRegistered is like readOffsets, but fails if the group is not in the file.
func (g *Group) readRegistered() (offsets.File, error) {
	f, err := g.readOffsets()
	if err == nil && f.Groups[g.name] == nil {
		err = g.errNotRegistered()
	}
	return f, err
}

// updateOffsets changes the offsets file, durably and under its lock.
func (g *Group) updateOffsets(change func(*offsets.File) error) error {
	var refused error
	fallback, err := offsets.Update(g.src.paths, g.opts.Mode, func(f *offsets.File) error {
		refused = change(f)
		return refused
	})
	g.logFallback(fallback)
	return g.saveError(err, refused)
}

// saver is [offsets.Committer.Append] or [offsets.Committer.Replace].
type saver func(change func(offsets.Entries) error) error

// updateClaims durably changes the entries of the member's partitions in the offsets file. save
// chooses between replacing the file and appending to its journal. The caller holds the lock of no stream.
func (m *Member) updateClaims(save saver, change func(offsets.Entries) error) error {
	var refused error
	ordered := false
	err := save(func(f offsets.Entries) error {
		ordered = m.g.deliversInOrder(f)
		refused = change(f)
		return refused
	})
	if ordered {
		m.adoptOrder()
	}
	if err == nil {
		m.unstarted.Store(false)
	}
	return m.g.saveError(err, refused)
}

// saveError wraps err, a failure to update the offsets file, in a [*SaveError]. refused is the error of the
// caller's own callback, if any. err is returned unchanged if refused is set or the file is damaged.
func (g *Group) saveError(err, refused error) error {
	if err == nil || refused != nil || errors.Is(err, offsets.ErrDamaged) {
		return err
	}
	return &SaveError{group: g.name, path: g.src.paths.File, Err: err}
}

// settleOffsets merges the commits in the journal into the offsets file. It then updates that file's backup copy,
// so that no commit is lost if the file is damaged while the group is idle.
func (m *Member) settleOffsets() error {
	g := m.g
	if g.opts.NoCommit {
		return nil
	}
	err := m.committer.Close()
	if err == nil {
		err = offsets.Settle(g.src.paths)
	}
	if ifExists(err) == nil || errors.Is(err, offsets.ErrDamaged) { // the topic may have been deleted
		return nil
	}
	return &SaveError{group: g.name, path: g.src.paths.File, Err: err}
}

func (g *Group) logFallback(fallback *offsets.Fallback) {
	if fallback != nil {
		g.opts.Logger.Warn(fallback.String(), "group", g.name)
	}
}

// Register creates the group at Options.Start if it does not exist. From then
// on, retention keeps the records that the group has not consumed. [Group.Join]
// also registers the group; call Register if producers start before consumers.
// With Options.Ordered, it also makes an existing group ordered.
func (g *Group) Register(ctx context.Context) error {
	return g.registerFor(ctx, func() error { return nil })
}

// registerFor registers the group, and then calls use. If either fails, it removes a group that it has created.
func (g *Group) registerFor(ctx context.Context, use func() error) error {
	numbers, err := g.src.partitions()
	if err != nil {
		return err
	}
	created, err := g.register(ctx, numbers)
	if err == nil {
		// The producers may fill the disk before the first member joins.
		err = g.saveError(offsets.Reserve(g.src.paths, g.name, numbers, g.opts.Mode), nil)
	}
	if err == nil {
		err = use()
	}
	if err != nil && created {
		return g.withdrawAfter(ctx, err, nil)
	}
	return err
}

// register adds the group, or its new partitions, to the offsets file. A new group
// starts at Options.Start. A partition that was added later starts at its first record,
// so nothing appended since the group was registered is skipped. created reports that this call has added the group,
// or may have done so before it failed.
//
// It must run before any of the group's directories is created, because a group
// directory without an offsets file means that the file was lost.
func (g *Group) register(ctx context.Context, numbers []int) (created bool, _ error) {
	file, err := g.readOffsets()
	if err != nil {
		return false, err
	}
	return g.registerIn(ctx, file, numbers)
}

// registerIn adds the group, or its new partitions, to the offsets file. file is the content that the caller has just
// read from it.
func (g *Group) registerIn(ctx context.Context, file offsets.File, numbers []int) (created bool, _ error) {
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
		e, err := g.startEntry(ctx, n, start, file.Trims[g.src.key(n)])
		if err != nil {
			return false, err
		}
		fresh[g.src.key(n)] = e
	}
	becomesOrdered := g.opts.Ordered && !file.IsOrdered(g.name)
	if known && len(fresh) == 0 && !becomesOrdered {
		return false, nil
	}
	err := g.updateOffsets(func(f *offsets.File) error {
		created = f.Groups[g.name] == nil
		f.SetOrdered(g.name, g.opts.Ordered || f.IsOrdered(g.name))
		f.Register(g.name)
		for key, e := range fresh {
			// Another member may have registered the partition first.
			if _, ok := f.Lookup(g.name, key); ok {
				continue
			}
			if err := start.avoidTrim(&e, file.Trims[key], f.Trims[key]); err != nil {
				return err
			}
			f.Set(g.name, key, e)
		}
		return nil
	})
	return created, err
}

// startEntry returns the group's initial entry for a partition, with the offset that the [To] value selects. If a trim
// is running on a cluster, announced is the offset at which the log will then start, and startEntry waits for that
// trim. Otherwise announced is 0.
func (g *Group) startEntry(ctx context.Context, number int, to To, announced uint64) (e offsets.Entry, err error) {
	log, own, err := g.src.open(number, &g.opts)
	if err != nil {
		return e, err
	}
	if own {
		defer func() { err = errors.Join(err, log.Close()) }()
	}
	if err := awaitTrim(ctx, log, announced); err != nil {
		return e, err
	}
	// Compare checksums while finding that offset. In a search by time, an edited timestamp could otherwise make the
	// group start after records that it should get.
	e.Next, err = to.resolve(ctx, private.Of(log).WithNotices(g.opts.OnMismatch, g.warn), 0)
	if err != nil {
		return e, withRemedy(err, g.opts.FS, log.Path())
	}
	at, err := private.Of(log).PositionAt(ctx, e.Next)
	if err != nil {
		return e, err
	}
	e.Log, e.Check = at.Log, at.Check
	return g.atCurrent(e)
}
