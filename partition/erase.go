package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// eraseLockWait is how long an erasure waits for the writer's lock, unless Options.LockWait is set. A writer that
// shares the log holds that lock only for a batch, and any other holds it for good.
const eraseLockWait = 3 * time.Second

// Erase lists the entries as erasures of the partition in dir, and applies them to its segments. It also finishes any
// earlier erasure that was interrupted. Package erasure has the crash table. Erase does not touch dead letters or
// quarantine files. It returns the parts of the entries that it has listed.
//
// The active segment is rolled if an entry concerns it. If a writer that does not share the log prevents that, Erase
// applies the rest, and then returns an error that matches [ErrLocked].
func (o *privateOptions) Erase(ctx context.Context, dir string, entries ...erasure.Entry) (listed []erasure.Entry, err error) {
	opts := (*Options)(o).withDefaults()
	t, err := locate(store.Resolve(opts.FS, dir), opts)
	if err != nil {
		return nil, err
	}
	if t.local.Plain {
		return nil, &fs.PathError{Op: "erase", Path: dir, Err: ErrNoSegments}
	}
	if err := t.refuseNetwork(); err != nil {
		return nil, err
	}
	lock, err := t.lockErasures(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	list, err := erasure.Load(t.loc)
	if err != nil {
		return nil, err
	}

	sealed, busy := t.sealFor(erasure.NewList(entries...))
	if busy != nil && !errors.Is(busy, ErrLocked) {
		return nil, busy
	}
	for _, e := range entries {
		e = e.Within(0, sealed)
		e.Pending = true
		if !e.Empty() {
			listed = append(listed, e)
		}
	}
	if len(listed) > 0 {
		list = erasure.NewList(append(list.Entries(), listed...)...)
		if err := list.Save(t.loc, t.opts.Mode.Perm()); err != nil {
			return nil, err
		}
	}
	if err := t.finishErasures(ctx, list); err != nil {
		return listed, err
	}
	return listed, busy
}

// lockErasures takes the lock that guards the list of erasures, and waits for it.
func (t *target) lockErasures(ctx context.Context) (lock vfs.Lock, err error) {
	fsys := vfs.Like(t.opts.FS, t.loc.Join(filename.Partition).Path())
	err = t.whileLocked(func() (err error) {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		lock, err = offsets.TryLock(fsys, t.loc.Join(filename.Erasures+filename.LockExt).Path(), t.opts.Mode.Perm())
		return err
	})
	return lock, err
}

// sealFor rolls the active segment if wanted lists any of its records, and returns the offset below which all records
// are sealed. That result is also valid with an error that matches ErrLocked.
func (t *target) sealFor(wanted *erasure.List) (sealed uint64, err error) {
	meta, err := t.readMeta()
	if err != nil {
		return 0, err
	}
	if meta != nil {
		sealed = meta.Synced.Base
	}
	if wanted.Changes(sealed, math.MaxUint64) {
		opts, err := private.Of(&t.opts).Inherit(t.local.Path)
		if err != nil {
			return 0, err
		}
		opts.Shared, opts.NoCreate, opts.Progress = opts.Sync != SyncBuffered, true, nil
		if opts.LockWait == 0 {
			opts.LockWait = eraseLockWait
		}
		p, err := Open(t.local.Path, &opts)
		if err != nil {
			return sealed, err
		}
		_, next := p.Bounds()
		if err = p.Roll(); errors.Is(err, ErrEmptySegment) {
			err = nil
		}
		if err := errors.Join(err, p.Close()); err != nil {
			return sealed, err
		}
		sealed = next
	}
	// A writer may not yet have synced its latest roll. A power loss could then make an erased segment active again.
	return sealed, t.opts.FS.SyncDir(t.local.Path)
}

// finishErasures applies the pending entries of list, which is the stored list, to the segments. It then stores them
// as finished. The caller holds the lock of the list.
func (t *target) finishErasures(ctx context.Context, list *erasure.List) error {
	pending := list.Pending()
	if pending == nil {
		return nil
	}
	pairs, err := t.segments().Pairs()
	if err != nil {
		return err
	}
	for i, pair := range pairs {
		next := uint64(math.MaxUint64)
		if i+1 < len(pairs) {
			next = pairs[i+1].Base
		}
		if !pending.Changes(pair.Base, next) {
			continue
		}
		if err := t.whileLocked(func() error { return t.eraseIn(ctx, pair, pending) }); err != nil {
			return fmt.Errorf("cannot erase in segment %d: %w", pair.Base, err)
		}
	}
	entries := list.Entries()
	for i := range entries {
		entries[i].Pending = false
	}
	return erasure.NewList(entries...).Save(t.loc, t.opts.Mode.Perm())
}

// eraseIn applies list to one sealed segment. The error matches ErrLocked if the segment is busy.
func (t *target) eraseIn(ctx context.Context, pair segment.Pair, list *erasure.List) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	r, err := t.segments().LockRewrite(pair)
	if err == nil {
		r.Step = func(int64) error { return context.Cause(ctx) }
		r.Check = func() error {
			_, err := retained(t, pair)
			return err
		}
		err = errors.Join(list.ApplyTo(r), r.Close())
	}
	// A concurrent trim removes the segment's files one by one, which causes various errors.
	if _, gone := retained(t, pair); err != nil && gone == errTrimmed {
		return nil
	}
	return err
}
