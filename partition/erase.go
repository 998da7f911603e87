package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// eraseLockWait is how long an erasure waits for the writer's lock, unless Options.LockWait is set. A writer that
// shares the log holds that lock only for a batch, and any other holds it for good.
const eraseLockWait = 3 * time.Second

// Erase lists the entries as erasures of the partition in dir, and applies them to its segments. It first finishes any
// earlier erasure that was interrupted. Package erasure has the crash table. Erase does not touch dead letters or
// quarantine files. It returns the parts of the entries that are listed afterwards, even if they were before.
//
// Nothing is listed if an offset is past the end of the log, which gives a [*RangeError], or if an affected block is
// damaged or its segment is missing or not writable. The active segment is rolled if an entry concerns it. If a writer
// that does not share the log prevents that, Erase applies the rest, and then returns an error that matches [ErrLocked].
// Options.Progress receives the bytes of the affected segments.
//
// In an audit log, Erase first signs the erasure with [Options.SigningKey], unless the history covers it already. It
// refuses masks, and a record that differs from what was signed. A writer that does not share the log prevents the
// signature, and so the whole erasure.
func (o *privateOptions) Erase(ctx context.Context, dir string, entries ...erasure.Entry) (listed []erasure.Entry, err error) {
	t, err := o.locateForErase(store.Resolve(o.FS, dir), entries)
	if err != nil {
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
	if err := t.signErasures(ctx, list, entries); err != nil {
		return nil, err
	}
	wanted := erasure.NewList(entries...)
	sealed, busy := t.sealFor(max(wanted.End(), list.Pending().End()))
	if busy != nil && (!errors.Is(busy, ErrLocked) || list.Pending().End() > sealed) {
		return nil, busy
	}
	if list.Pending() != nil {
		if err := t.finishErasures(ctx, list); err != nil {
			return nil, err
		}
		list = list.Finished()
	}

	wanted = wanted.Clip(0, sealed)
	listed = wanted.Entries()
	needed, err := t.tryErasures(ctx, wanted)
	if err != nil {
		return nil, err
	}
	for i := range listed {
		listed[i].Pending = true
		fresh := list.Unlisted(listed[i])
		needed = needed || !fresh.Empty()
	}
	if !needed {
		return listed, busy
	}
	if err := t.mayRewrite(wanted); err != nil {
		return nil, err
	}
	list, err = t.addErasures(list, listed)
	if err != nil {
		return nil, err
	}
	if err := t.finishErasures(ctx, list); err != nil {
		return listed, err
	}
	return listed, busy
}

// MayErase returns the error for which Erase would refuse any change of the partition at loc, or could not change the
// files that the entries concern. It changes nothing, and does not look for damage.
func (o *privateOptions) MayErase(loc store.Location, entries ...erasure.Entry) error {
	t, err := o.locateForErase(loc, nil)
	if err != nil {
		return err
	}
	return t.mayRewrite(erasure.NewList(entries...))
}

// locateForErase returns the target for a partition, if the entries are valid and its records can be changed.
func (o *privateOptions) locateForErase(loc store.Location, entries []erasure.Entry) (*target, error) {
	if err := erasure.Check(entries); err != nil {
		return nil, fmt.Errorf("%w: %w", fs.ErrInvalid, err)
	}
	t, err := locate(loc, (*Options)(o).withDefaults())
	if err != nil {
		return nil, err
	}
	if t.local.Plain {
		return nil, &fs.PathError{Op: "erase", Path: t.local.Path, Err: ErrNoSegments}
	}
	if _, err := t.sealedEnd(0); err != nil {
		return nil, err
	}
	return t, t.refuseNetwork()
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

// sealedEnd returns the offset below which all records are sealed. It fails if the log ends before the offset end.
func (t *target) sealedEnd(end uint64) (uint64, error) {
	meta, err := t.readMeta()
	if err != nil {
		return 0, err
	}
	if meta == nil {
		if found, err := t.segments().List(); err != nil || len(found) == 0 {
			return 0, cmp.Or(err, t.loc.Error("erase", ErrNotLog))
		}
		return 0, t.loc.Error("erase", fmt.Errorf(
			"partition.json is missing, so it is unknown which segments are sealed; run 'jlq roll %s' to recreate it", human.ShellPath(t.local.Path)))
	}
	if end <= meta.Synced.Base {
		return meta.Synced.Base, nil
	}
	log, err := reader.Open(t.local.Path, t.opts.reader())
	if err != nil {
		return 0, err
	}
	start, next, err := log.Bounds(context.Background())
	if err == nil && end > next {
		err = t.loc.Error("erase", &RangeError{Offset: end - 1, Start: start, Next: next})
	}
	return meta.Synced.Base, errors.Join(err, log.Close())
}

// sealFor rolls the active segment if it starts before the offset end, and returns the offset below which all records
// are sealed. That result is also valid with an error that matches ErrLocked.
//
// No writer touches a segment once partition.json names a later one. A roll saves the checksums before that, and a
// writer that shares the log saves its own only after it has read that file under the writer's lock.
func (t *target) sealFor(end uint64) (sealed uint64, err error) {
	var busy error
	sealed, err = t.sealedEnd(end)
	if err == nil && sealed < end {
		if busy = t.rollBeside(); busy != nil && !errors.Is(busy, ErrLocked) {
			return 0, busy
		}
		sealed, err = t.sealedEnd(end)
	}
	if err != nil {
		return 0, err
	}
	if sealed >= end {
		busy = nil // the writer has rolled the log itself
	}
	// A writer may not yet have synced its latest roll. A power loss could then make an erased segment active again.
	if err := t.opts.FS.SyncDir(t.local.Path); err != nil {
		return 0, err
	}
	return sealed, busy
}

// rollBeside rolls the log as one more of its writers, and keeps their modes.
func (t *target) rollBeside() error {
	opts, err := private.Of(&t.opts).Inherit(t.local.Path)
	if err != nil {
		return err
	}
	// A writer in mode buffered never shares the log.
	opts.Shared, opts.NoCreate, opts.Progress = opts.Sync != SyncBuffered, true, nil
	opts.LockWait = cmp.Or(opts.LockWait, eraseLockWait)
	p, err := Open(t.local.Path, &opts)
	if err != nil {
		return err
	}
	if err = p.Roll(); errors.Is(err, ErrEmptySegment) {
		err = nil
	}
	return errors.Join(err, p.Close())
}

// addErasures stores list with the entries added, and returns the result. If the list is full, it makes room by
// forgetting the erasures of trimmed records.
func (t *target) addErasures(list *erasure.List, entries []erasure.Entry) (*erasure.List, error) {
	list = erasure.NewList(append(list.Entries(), entries...)...)
	err := list.Save(t.loc, t.opts.Mode.Perm())
	if !errors.Is(err, erasure.ErrTooMany) {
		return list, err
	}
	pairs, _, listErr := t.retainedPairs()
	if listErr != nil || len(pairs) == 0 {
		return nil, errors.Join(err, listErr)
	}
	list = list.Clip(pairs[0].Base, math.MaxUint64)
	return list, list.Save(t.loc, t.opts.Mode.Perm())
}

// finishErasures applies the pending entries of list, which is the stored list, to the segments. It then stores them
// as finished, and indexes the changed segments again. The caller holds the lock of the list.
func (t *target) finishErasures(ctx context.Context, list *erasure.List) error {
	pending := list.Pending()
	if err := t.checkSigned(pending); err != nil {
		return err
	}
	affected, err := t.affectedBy(pending)
	if err != nil {
		return err
	}
	// A rewrite discards the segment's search index, which may be the only one that names the time field.
	timeField, searchable, err := t.searchSettings()
	if err != nil {
		return err
	}
	var done, total int64
	for _, s := range affected {
		total += s.size
	}
	for _, s := range affected {
		progress := func(n int64) {
			if t.opts.Progress != nil {
				t.opts.Progress(done+min(n, s.size), total)
			}
		}
		if err := t.rewrite(ctx, s.Pair, progress, pending.ApplyTo); err != nil {
			return err
		}
		progress(s.size)
		done += s.size
	}
	if err := list.Finished().Save(t.loc, t.opts.Mode.Perm()); err != nil {
		return err
	}
	if searchable {
		if err := t.indexAgain(ctx, affected, timeField); err != nil {
			t.warn(fmt.Sprintf("the erasure is complete, but the search index is not: %v; run 'jlq index --search %s'", err, human.ShellPath(t.local.Path)))
		}
	}
	return nil
}

// searchSettings reports whether the log has a search index, and for which time field.
func (t *target) searchSettings() (timeField string, searchable bool, err error) {
	if searchable, err = t.hasSearchIndex(); !searchable {
		return "", false, err
	}
	log, err := reader.Open(t.local.Path, t.opts.reader())
	if err != nil {
		return "", false, err
	}
	return skipindex.TimeField(t.opts.FS, log), true, log.Close()
}

// indexAgain builds the search index of the given segments, and reads no other.
func (t *target) indexAgain(ctx context.Context, segments []affectedSegment, timeField string) error {
	log, err := reader.Open(t.local.Path, t.opts.reader())
	if err != nil {
		return err
	}
	_, err = skipindex.Update(ctx, log, &skipindex.Options{TimeField: timeField, Workers: 1, FS: t.opts.FS, Only: func(base uint64) bool {
		return slices.ContainsFunc(segments, func(s affectedSegment) bool { return s.Base == base })
	}})
	return errors.Join(err, log.Close())
}
