package partition

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// eraseLockWait is how long an erasure waits for the writer's lock, unless Options.LockWait is set. A writer that
// shares the log holds that lock only for a batch, and any other holds it for good.
const eraseLockWait = 3 * time.Second

// Erase lists the entries as erasures of the partition in dir, and applies them to its segments. It first finishes any
// earlier erasure that was interrupted. Package erasure has the crash table. Erase does not touch dead letters or
// quarantine files, but removes the temporary files of those segments. It returns the parts of the entries that are
// listed afterwards, even if they were before.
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
	if err := t.removeTemps(ctx, wanted); err != nil {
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
	err = t.retryWhileLocked(func() (err error) {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		lock, err = offsets.TryLock(fsys, t.loc.Join(filename.Erasures+filename.LockExt).Path(), t.opts.Mode.Perm())
		return err
	})
	return lock, err
}

var errAuditMask = errors.New("an audit log can erase only whole records, because a verifier cannot check a partial change")

// signErasures signs the erasure of those records of entries that the history of an audit log does not cover yet. It
// needs the key only if there are any, so a mirror can repeat the erasures of its source. It does nothing for an
// ordinary log. The caller holds the lock of stored, which is the log's list, and has not listed entries yet.
//
// The effect of a power loss before each step:
//
//	sign any unsigned records   as for any writer
//	replace the history         nothing has changed
//	replace the checkpoint      the same; the new event is ignored
//	list the entries            the records are intact and still verify; a repeat signs nothing
//	overwrite the records       the same, and the entries are pending
//	list them as finished       a line that is only partly blank fails verification until a repeat
func (t *target) signErasures(ctx context.Context, stored *erasure.List, entries []erasure.Entry) (err error) {
	// Only this function may sign. Rolling the log needs no key, and a signature would make a mirror diverge.
	opts := t.opts
	t.opts.SigningKey = nil
	signed, err := t.signedErasures()
	if signed == nil {
		return err
	}
	if opts.SigningKey != nil {
		if err := merkle.CheckSigner(opts.FS, t.local.Path, opts.SigningKey); err != nil {
			return err
		}
	}
	if err := t.checkSigned(stored.Pending()); err != nil {
		return err
	}
	wanted := erasure.NewList(entries...).Within(signed.start, math.MaxUint64)
	unsigned := signed.Lacking(wanted.Records)
	switch {
	case len(wanted.Masks) > 0:
		return t.loc.Error("erase", errAuditMask)
	case len(unsigned) == 0:
		return nil
	case opts.SigningKey == nil:
		return fmt.Errorf("%s: %w", t.local.Path, ErrNoKey)
	}
	if _, err := t.sealedEnd(unsigned[len(unsigned)-1].To); err != nil { // an offset may be past the end of the log
		return err
	}
	if err := merkle.CheckErasureRoom(signed.head, unsigned, entries); err != nil {
		return t.loc.Error("erase", err)
	}

	opts.Shared, opts.NoCreate, opts.Progress = true, true, nil
	opts.LockWait = cmp.Or(opts.LockWait, eraseLockWait)
	p, err := private.Of(&opts).Reopen(t.local.Path)
	if err != nil {
		return fmt.Errorf("cannot sign the erasure, so nothing was erased: %w", err)
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	for _, e := range entries {
		if err := p.signErasure(ctx, e.Within(signed.start, math.MaxUint64)); err != nil {
			return err
		}
	}
	return nil
}

// erasureAuthority holds the erasures that the checkpoint head signs.
type erasureAuthority struct {
	merkle.Erased
	head  *merkle.Checkpoint
	start uint64 // the first offset of the log; earlier records need no signature, because they are gone
}

// signedErasures reads the signed erasures of an audit log. The result is nil for an ordinary log, and after an error.
func (t *target) signedErasures() (*erasureAuthority, error) {
	head, err := merkle.CheckpointAt(t.loc)
	if errors.Is(err, ErrNotAudit) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	erased, err := merkle.ErasedAt(t.loc, head)
	if err != nil {
		return nil, err
	}
	meta, err := t.readMeta()
	if err != nil {
		return nil, err
	}
	a := &erasureAuthority{Erased: erased, head: head}
	if meta != nil {
		a.start = meta.Start
	}
	return a, nil
}

// checkSigned returns an error if the log is an audit log, and pending would change a record whose erasure is not
// signed. Anyone who can write to the log can list an erasure.
func (t *target) checkSigned(pending *erasure.List) error {
	if pending == nil {
		return nil
	}
	signed, err := t.signedErasures()
	if signed == nil {
		return err
	}
	if unsigned := signed.Unauthorized(pending.Within(signed.start, math.MaxUint64)); len(unsigned) > 0 {
		return fmt.Errorf("%s: %w: it lists an erasure of record %d that the key holder did not sign; run 'jlq repair %s' to remove that entry",
			t.loc.Join(filename.Erasures), ErrAuditMismatch, unsigned[0].From, human.ShellPath(t.local.Path))
	}
	return nil
}

// signErasure signs the erasure of those records of e that have none. They must be as they were signed, or the erasure
// would conceal an edit. Other writers can append while the records are read, because their leaves never change.
func (p *Partition) signErasure(ctx context.Context, e erasure.Entry) error {
	var head *merkle.Checkpoint
	var unsigned []erasure.Range
	err := p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error {
		head, unsigned = s.Signed(), s.Erased().Lacking(e.Records)
		return nil
	})
	if err != nil || len(unsigned) == 0 {
		return err
	}
	dir := p.local.Path
	if end := unsigned[len(unsigned)-1].To; end > head.Next() || unsigned[0].From < head.First {
		return fmt.Errorf("%s: cannot erase records outside the signed offsets [%d, %d)", dir, head.First, head.Next())
	}
	tree, err := merkle.OpenTree(p.opts.FS, dir, head)
	if err != nil {
		return err
	}
	trusted := merkle.Trust(tree.Read, dir, head)
	log := private.Of(p.log).WithNotices(reader.MismatchWarn, nil) // The signed hashes name a changed record exactly.
	var leaves merkle.Erased
	for _, r := range unsigned {
		offset := r.From
		for block, err := range log.Blocks(r.From, r.To) {
			if err := errors.Join(err, context.Cause(ctx)); err != nil {
				return err
			}
			for line := range bytes.Lines(block.Data) {
				leaf, err := trusted.Hash(0, int64(offset-head.First))
				if err != nil {
					return err
				}
				if tlog.RecordHash(line[:len(line)-1]) != leaf {
					return fmt.Errorf("%s: %w: record %d differs from what was signed, so it cannot be erased; first %s",
						dir, ErrAuditMismatch, offset, segment.RestoreAdvice(dir))
				}
				leaves.Add(offset, leaf)
				offset++
			}
		}
		if offset != r.To {
			return fmt.Errorf("%s: %w: the signed record %d is missing", dir, ErrAuditMismatch, offset)
		}
	}
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error { return s.AuthorizeErasure(leaves, e.Reason) })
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
		if busy = t.openAndRoll(); busy != nil && !errors.Is(busy, ErrLocked) {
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
	log, err := reader.Open(t.local.Path, t.opts.storedReader())
	if err != nil {
		return 0, err
	}
	start, next, err := log.Bounds(context.Background())
	if err == nil && end > next {
		err = t.loc.Error("erase", &RangeError{Offset: end - 1, Start: start, Next: next})
	}
	return meta.Synced.Base, errors.Join(err, log.Close())
}

// openAndRoll opens the log and rolls it. It keeps the sync and validation modes of the last writer, and takes
// turns with any writers that share the log.
func (t *target) openAndRoll() error {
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

// tryErasures returns the damage that would keep wanted from being applied, so that it is not listed in vain.
// Otherwise it reports whether the segments still hold any of the bytes.
func (t *target) tryErasures(ctx context.Context, wanted *erasure.List) (changes bool, err error) {
	pairs, start, err := t.retainedPairs()
	if err != nil {
		return false, err
	}
	if len(pairs) == 0 && wanted.End() > start || len(pairs) > 0 && wanted.Changes(start, pairs[0].Base) {
		return false, t.missingSegment(start)
	}
	affected, err := t.affectedBy(wanted)
	if err != nil {
		return false, err
	}
	for _, s := range affected {
		err := t.rewrite(ctx, s.Pair, func(int64) {}, func(r *segment.Rewrite) error {
			differs, err := wanted.Try(r)
			changes = changes || differs
			if end := s.Base + index.Count(r.Segment.IdxInfo.Size); err == nil && wanted.Changes(end, s.next) {
				return t.missingSegment(end)
			}
			return err
		})
		if err != nil {
			return false, err
		}
	}
	return changes, nil
}

// removeTemps removes the temporary files of the sealed segments that wanted concerns, because those of an interrupted
// repair can hold the records or their checksums. The caller holds the lock of the list.
func (t *target) removeTemps(ctx context.Context, wanted *erasure.List) error {
	affected, err := t.affectedBy(wanted)
	if err != nil {
		return err
	}
	return t.retryWhileLocked(func() error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		return t.segments().RemoveTemps(func(base uint64) bool {
			return slices.ContainsFunc(affected, func(s affectedSegment) bool { return s.Base == base })
		})
	})
}

// mayRewrite returns an error if this process cannot store the list of erasures, or change a segment that wanted concerns.
func (t *target) mayRewrite(wanted *erasure.List) error {
	if wanted == nil {
		return nil
	}
	affected, err := t.affectedBy(wanted)
	if err != nil {
		return err
	}
	for _, s := range affected {
		if refusal := t.segments().MayRewrite(s.Pair); refusal != nil {
			err = errors.Join(err, fmt.Errorf("cannot erase in segment %d: %w", s.Base, refusal))
		}
	}
	return cmp.Or(err, vfs.CheckRemove(t.opts.FS, t.loc.Join(filename.Erasures).Path()))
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
	if err := t.rebuildSearchIndex(ctx, affected, timeField, searchable); err != nil {
		t.warn(fmt.Sprintf("the erasure is complete, but the search index is not: %v; run 'jlq index --search %s'", err, human.ShellPath(t.local.Path)))
	}
	return nil
}

// affectedSegment is a segment that holds a listed record, unless a missing segment follows it.
type affectedSegment struct {
	segment.Pair
	next uint64 // the base of the next segment that exists
	size int64  // the bytes of its records, for progress reports
}

// affectedBy returns the segments that list changes.
func (t *target) affectedBy(list *erasure.List) (affected []affectedSegment, err error) {
	pairs, _, err := t.retainedPairs()
	for i, pair := range pairs {
		s := affectedSegment{Pair: pair, next: math.MaxUint64}
		if i+1 < len(pairs) {
			s.next = pairs[i+1].Base
		}
		if list.Changes(s.Base, s.next) {
			info, _ := t.segments().Stat(pair) // the rewrite reports any error
			s.size = info.Size
			affected = append(affected, s)
		}
	}
	return affected, err
}

// retainedPairs returns the segments that are not trimmed, and the offset at which the log starts.
func (t *target) retainedPairs() (pairs []segment.Pair, start uint64, err error) {
	// A trim saves the start before it removes files, so this order never takes a trimmed segment for a missing one.
	pairs, err = t.segments().Pairs()
	if err != nil {
		return nil, 0, err
	}
	meta, err := t.readMeta()
	if meta != nil {
		start = meta.Start
	}
	return segment.Retained(pairs, start), start, err
}

// rewrite waits for the lock of a sealed segment, and then calls do. It does nothing if the segment is trimmed.
func (t *target) rewrite(ctx context.Context, pair segment.Pair, progress func(done int64), do func(*segment.Rewrite) error) error {
	check := func() error {
		_, err := checkRetained(t, pair)
		return err
	}
	err := t.retryWhileLocked(func() error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		r, err := t.segments().LockRewrite(pair)
		if err != nil {
			return err
		}
		r.Check = check
		r.Step = func(done int64) error {
			progress(done)
			return context.Cause(ctx)
		}
		return errors.Join(do(r), r.Close())
	})
	// A concurrent trim removes the segment's files one by one, which causes various errors.
	if err == nil || check() == errTrimmed {
		return nil
	}
	if _, damaged := errors.AsType[*CorruptError](err); damaged && !errors.Is(err, segment.ErrNoIndex) {
		return fmt.Errorf("cannot erase in segment %d: %w; first %s", pair.Base, err, segment.LossAdvice(t.local.Path))
	} else if vfs.IsDiskFull(err) {
		return fmt.Errorf("cannot erase in segment %d: %w; free enough space for a copy of its file, and repeat the erasure", pair.Base, err)
	}
	return fmt.Errorf("cannot erase in segment %d: %w", pair.Base, err)
}
