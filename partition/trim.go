package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// Trim drops every segment whose records are all below offset before, so the log
// may still start below that offset. The remaining records keep their offsets. If
// before is the next offset, Trim seals and drops the active segment too. If it is
// greater, Trim drops nothing and returns a [*RangeError]. A log on a cluster has
// no segments, so there Trim drops exactly the records below before.
//
// The log needs no segment limit. Once an eighth of the active segment is below
// before, Trim seals it, so that a later call can drop it. It waits until that segment
// has 64 KiB or is an hour old.
//
// Trim keeps held records: by default, those that a registered consumer group has
// not consumed. See [Retention.Hold]. Its errors are those of [Partition.ApplyTrim].
func (p *Partition) Trim(before uint64) error {
	_, err := p.ApplyTrim(TrimPolicy{Before: before, brief: true})
	return err
}

// PlanTrim reports what [Partition.ApplyTrim] would do, and why. It changes
// nothing, and also works on a read-only partition.
func (p *Partition) PlanTrim(policy TrimPolicy) (TrimPlan, error) {
	return p.trimmer.preview(&policy)
}

// ApplyTrim drops the oldest segments, up to the first that policy keeps, and
// reports what it did. If that includes the active segment, it seals it first.
// It also seals an active segment of which an eighth exceeds policy, so that a later
// trim can drop it.
//
// The error matches [ErrNoSegments] for a plain file, and is a [*RangeError] if
// policy.Before is past the end of the log. Even after an error, [TrimPlan.Done]
// reports whether segments were dropped. If a file cannot be removed, the next trim
// or [Open] tries again.
func (p *Partition) ApplyTrim(policy TrimPolicy) (TrimPlan, error) {
	if err := p.trimmer.checkTrimmable(); err != nil {
		return TrimPlan{}, err
	}
	if err := p.needWriter("trim", store.Retention); err != nil {
		return TrimPlan{}, err
	}
	if err := policy.check(); err != nil {
		return TrimPlan{}, err
	}
	if policy.Sign && p.audit.signing == nil {
		return TrimPlan{}, fmt.Errorf("%s: %w", p.loc, ErrNoKey)
	}
	return p.trimmer.trim(&policy, true)
}

// TrimPolicy selects the segments that [Partition.ApplyTrim] drops: those below
// Before, and those that exceed a limit of Retention.
type TrimPolicy struct {
	policyKey //lint:ignore U1000 private.Of uses it

	// Before drops the segments whose records are all below this offset. 0 drops
	// nothing, and math.MaxUint64 drops everything.
	Before uint64
	// Retention sets further limits. If its Hold is nil, the holds of
	// [Options.Retention] apply, which default to the consumer groups.
	Retention
	// Force ignores holds, and proceeds even if they cannot be read.
	Force bool
	// Sign records in the history of an audit log that the key holder authorizes this trim.
	// ApplyTrim then fails with [ErrNoKey] unless the partition has [Options.SigningKey].
	// Do not sign limits that others can edit, such as those of [ReadConfig].
	Sign bool

	// beforeReason is why the segments that are not below Before are kept, if the caller derived Before from something else.
	beforeReason string

	// routine marks a writer's own retention, or a trim by the stored limits. It must stay within the signed policy of an
	// audit log.
	routine bool
	reread  Setting // the limits that the trim replaces with the stored ones, once it holds the locks
	// brief makes the TrimPlan omit its reasons for keeping the segments that exceed no limit.
	brief      bool
	background bool            // this is background retention on a cluster, which may drop less to save reads
	ctx        context.Context // interrupts the trim of a log without segments; nil means never

	waived []string // the consumer groups whose holds this pass ignores
}

// binding returns the holds that are not waived.
func (p *TrimPolicy) binding(holds []Hold) []Hold {
	return slices.DeleteFunc(slices.Clone(holds), func(h Hold) bool { return slices.Contains(p.waived, h.Name) })
}

// WaiveHolds lets trims drop the records that the groups returned by waived have not consumed. Each trim calls it after
// it has read the offsets of the groups.
func (o *privateOptions) WaiveHolds(waived func(offsets.Paths) ([]string, error)) { o.waived = waived }

// check rejects limits that are negative or lack a unit. A stored limit applies however small it is.
func (p *TrimPolicy) check() error {
	if err := p.Retention.check(); err != nil || p.routine {
		return err
	}
	return p.values().CheckAges()
}

type (
	policyKey     = private.Key[*privatePolicy]
	privatePolicy TrimPolicy
)

func (*privatePolicy) Bind(p *TrimPolicy) *privatePolicy { return (*privatePolicy)(p) }

// SetContext lets ctx interrupt the trim of a log without segments, such as one on a cluster. Such a trim may read many
// records.
func (p *privatePolicy) SetContext(ctx context.Context) { p.ctx = ctx }

// SetBeforeReason sets the reason that a plan gives for a segment that Before keeps, such as "has newer records".
func (p *privatePolicy) SetBeforeReason(reason string) { p.beforeReason = reason }

// SetRoutine makes the trim drop only what the signed policy of an audit log allows, as background retention does.
func (p *privatePolicy) SetRoutine() { p.routine = true }

// trimmer plans and applies the trims of one log, both explicit ones and those of background
// retention. It is safe for concurrent use.
type trimmer struct {
	*target
	audit *auditor
	stats *jobStats

	// These fields are still nil while Open recovers the log, which may include finishing an interrupted trim.
	log      *reader.Log
	appender appender
	writer   *writer.Writer // nil if the partition is read-only or on a cluster
	live     *segment.Live  // names the active segment; nil if writer is nil

	// These fields are nil unless the log is a partition directory that is open for writing.
	meta    *metaWriter
	journal *batchJournal

	postponed *postponedSyncs // must run before a trim; nil unless local files are open for writing

	mu sync.Mutex // is held during a trim, and by callers that must not overlap one
	// A trim of an audit log saves those hashes of dropped records that later proofs need. savedEdge is the new start
	// offset for which the running trim has done so. It is 0 between trims.
	savedEdge uint64
	// statCache maps the base offset of a sealed segment to its trimSeg. Without it,
	// a stat of every segment after each roll would dominate the cost of retention.
	statCache sync.Map

	loggedMu sync.Mutex  // guards logged
	logged   trimNotices // what the last background trim had to report

	warnedUnsigned atomic.Bool // a background trim has reported that no signed policy allowed it
}

// checkTrimmable returns an error unless the log can be trimmed.
func (t *trimmer) checkTrimmable() error {
	if t.local.Plain {
		return &fs.PathError{Op: "trim", Path: t.local.Path, Err: ErrNoSegments}
	}
	return t.loc.Need("trim", store.Retention)
}

// preview returns the plan of a trim without applying it.
func (t *trimmer) preview(policy *TrimPolicy) (TrimPlan, error) {
	if t.loc.Can(store.Archival) {
		return t.planArchive(policy)
	}
	if err := t.checkTrimmable(); err != nil {
		return TrimPlan{}, err
	}
	if err := policy.check(); err != nil {
		return TrimPlan{}, err
	}
	makePlan := func(holds []Hold) (TrimPlan, error) {
		if !t.loc.Can(store.Segments) {
			return t.planStore(policy, holds, false)
		}
		return t.planTrim(policy, holds, true)
	}
	if t.writer == nil {
		return t.withHolds(policy, false, makePlan)
	}
	// Lock the log before reading the holds. A trim locks in that order too, and two processes that
	// used different orders could deadlock.
	var plan TrimPlan
	err := t.writer.Alone(func(writer.Turn) (err error) {
		plan, err = t.withHolds(policy, false, makePlan)
		return err
	})
	return plan, err
}

// trim drops the segments that policy selects, and adds the result to the statistics. It may seal
// and drop the active segment only if seal is set. In an audit log, it keeps the edge: the hashes
// of dropped records that proofs of the remaining ones need. If seal is set and the disk is full, it may spend
// the disk space that the consumer groups keep in reserve.
//
// The effect of a power loss before each step:
//
//	seal the active segment     nothing has changed; within this step, as in any roll
//	sync the retained records   nothing has changed
//	check the idempotency keys  nothing has changed
//	sign the trim, if asked to  nothing has changed
//	save an audit log's edge    the records are present; if the trim was signed, anyone may drop them
//	write the new start offset  the same, and the edge file repeats hashes that still exist
//	each unlink                 readers ignore segments below the start, and Open
//	                            removes those that partition.json lists as dropped
func (t *trimmer) trim(policy *TrimPolicy, seal bool) (TrimPlan, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.loc.Can(store.Segments) {
		plan, err := t.trimStore(policy)
		t.stats.countTrim(&plan, err)
		return plan, err
	}
	if err := t.writer.Err(); err != nil {
		return TrimPlan{}, err
	}
	pass := func() (plan TrimPlan, err error) {
		err = t.writer.Alone(func(turn writer.Turn) (err error) {
			plan, err = t.withHolds(policy, true, func(holds []Hold) (TrimPlan, error) {
				// The wait for the locks can be long, and a user may have raised a limit during it.
				if err := t.rereadLimits(&policy.Retention, policy.reread); err != nil {
					return TrimPlan{}, err
				}
				return t.raiseStart(turn, policy, holds, seal)
			})
			_, removeErr := t.removeDropped()
			return errors.Join(err, removeErr)
		})
		return plan, err
	}
	plan, err := pass()
	again := func() error {
		rest, err := pass()
		sealed := plan.Seals || rest.Seals
		if rest.Done && plan.Done {
			rest.prepend(&plan)
		}
		if rest.Done || !plan.Done {
			plan = rest
		}
		plan.Seals = sealed
		return err
	}
	if seal && plan.Done && vfs.IsDiskFull(err) {
		// The disk was too full to seal the active segment. The segments that were dropped have
		// made room, so try again.
		err = again()
	}
	if lacksSpace := seal && vfs.IsDiskFull(err); lacksSpace || plan.Done {
		// The reserve is among the files of the consumer groups. A log whose groups cannot be located is trimmed without it.
		if groups, locateErr := offsets.Locate(t.loc); locateErr == nil {
			if lacksSpace {
				err = offsets.SpendReserve(groups, err, again)
			}
			offsets.RefillReserve(groups) // Producers may fill the disk again before the next commit.
		}
	}
	err = offsets.AdviseTrim(err)
	t.stats.countTrim(&plan, err)
	return plan, err
}

// withHolds calls do with the current holds, which are the offsets from which records must be kept, as for consumer
// groups. If lock is set, consumer groups cannot commit or reset meanwhile: a group that rewound during a trim would
// lose the records it rewound to.
func (t *trimmer) withHolds(policy *TrimPolicy, lock bool, do func([]Hold) (TrimPlan, error)) (TrimPlan, error) {
	holds, release, holdErr := t.readHolds(policy.Hold, lock)
	if holdErr == nil && len(holds) > 0 && t.opts.waived != nil {
		var groups offsets.Paths
		if groups, holdErr = offsets.Locate(t.loc); holdErr == nil {
			policy.waived, holdErr = t.opts.waived(groups)
		}
	}
	if holdErr != nil && !policy.Force {
		return TrimPlan{}, errors.Join(fmt.Errorf("nothing was dropped, because the holds cannot be read: %w", holdErr), release())
	}
	plan, err := do(holds)
	plan.HoldsUnknown = errorText(holdErr)
	return plan, errors.Join(err, release())
}

// readHolds returns the holds, which are the offsets from which records must be kept. They come from the parameter
// hold, or else from Options.Retention.Hold, or else from the consumer groups. If lock is set, the groups cannot commit
// or reset until release is called. release is never nil.
func (t *trimmer) readHolds(hold HoldFunc, lock bool) (holds []Hold, release func() error, err error) {
	release = func() error { return nil }
	if hold == nil {
		hold = t.opts.Retention.Hold
	}
	if hold != nil {
		holds, done, err := hold()
		if done != nil {
			release = func() error { done(); return nil }
		}
		return holds, release, err
	}
	// The groups are located each time, because the log may have joined a topic since it was
	// opened.
	groupStore, err := offsets.Locate(t.loc)
	if err != nil {
		return nil, release, err
	}
	var groups []offsets.Hold
	if lock {
		groups, release, err = offsets.Holds(groupStore, groupStore.Partition)
	} else {
		groups, err = offsets.Peek(groupStore, groupStore.Partition)
	}
	for _, g := range groups {
		from, err := g.From(private.Of(t.log).Resume)
		if err != nil {
			return nil, release, err
		}
		holds = append(holds, Hold{Name: g.Group, Offset: from})
	}
	return holds, release, err
}

// raiseStart plans a trim and makes the new start offset durable. From then on,
// the segments below it are not part of the log.
func (t *trimmer) raiseStart(turn writer.Turn, policy *TrimPolicy, holds []Hold, seal bool) (TrimPlan, error) {
	plan, err := t.planTrim(policy, holds, seal)
	if err != nil {
		return plan, err
	}
	// A file that cannot be removed would stay behind the new start, where no reader sees its records.
	var pairs []segment.Pair
	for _, s := range plan.Segments[:plan.dropped()] {
		pairs = append(pairs, t.segments().Pair(s.Base))
	}
	if err := t.segments().RefuseAppendOnly("remove", pairs...); err != nil {
		return plan, fmt.Errorf("nothing was dropped from %s: %w", t.loc, err)
	}
	var sealErr error
	if plan.Seals {
		sealErr = turn.Roll()
		if errors.Is(sealErr, ErrEmptySegment) {
			sealErr = nil // another roll sealed it first
		}
		// Plan again: records appended before the roll may have to be kept.
		plan, err = t.planTrim(policy, holds, false)
		if err != nil {
			return plan, errors.Join(sealErr, err)
		}
		plan.Seals = sealErr == nil
	}
	if plan.NewStart == plan.Start {
		if vfs.IsDiskFull(sealErr) {
			sealErr = fmt.Errorf("cannot seal the active segment to drop it: %w", sealErr)
		}
		return plan, sealErr
	}
	// A retention limit drops old records because newer ones exist. Sync the newer ones first, or a power loss could leave
	// neither. Only the active segment needs a sync, because sealed ones are durable already.
	if t.writer.Durable() < plan.Next {
		if err := turn.SyncRecords(); err != nil {
			return plan, errors.Join(sealErr, err)
		}
	}
	// The directory may have been renamed or replaced since Open, and another log's files must not
	// be removed.
	if err := turn.CheckNames(); err != nil {
		return plan, errors.Join(sealErr, err)
	}
	if err := t.journal.releaseKeys(t.writer, &plan); err != nil {
		return plan, errors.Join(sealErr, fmt.Errorf("nothing was dropped: %w", err))
	}
	if policy.Sign {
		if err := t.audit.signing.signWith(func(s *merkle.Signer) error { return s.AuthorizeTrim(plan.Start, plan.NewStart) }); err != nil {
			return plan, errors.Join(sealErr, fmt.Errorf("nothing was dropped: %w", err))
		}
	}
	if err := t.commitTrim(&plan); err != nil {
		return plan, errors.Join(sealErr, err)
	}
	plan.Done = true
	for _, s := range plan.Segments[:plan.dropped()] {
		t.statCache.Delete(s.Base)
	}
	return plan, errors.Join(sealErr, t.audit.signing.observeStart(plan.NewStart), t.log.Refresh())
}

// commitTrim records the new start offset and the dropped segments in partition.json. In an audit
// log, it first saves the edge: the hashes of dropped records that later proofs need. On a full
// disk, it postpones saving the edge until the segments are removed, and frees space by deleting their checksums,
// their search indexes and finally one index. If commitTrim still fails for lack of space, every record can still be
// read and verified.
//
// The effect of a power loss on a full disk, after each step:
//
//	removing checksums, search indexes  the log is complete without them
//	overwriting one index               reading that segment fails until the next trim or repair
//	renaming it to partition.json       the trim is committed; the hash files stand in for the edge
func (t *trimmer) commitTrim(plan *TrimPlan) error {
	// Otherwise a power loss could keep the trim, but undo the checkpoint that allows it.
	if err := t.postponed.run(); err != nil {
		return err
	}
	// Check the stored hashes of an audit log, because they cannot be rebuilt once their records
	// are gone. Skip the check if a segment is missing: its hashes cannot be rebuilt anyway, and a trim is how the
	// user gets rid of it.
	if !slices.ContainsFunc(plan.Segments, func(s TrimSegment) bool { return s.Away }) {
		if err := t.audit.withTree(func(tree *merkle.Tree) error { return tree.CheckTrim(plan.Start, plan.NewStart) }); err != nil {
			return fmt.Errorf("nothing was dropped: %w", err)
		}
	}
	if err := t.saveEdge(plan.NewStart); err == nil {
		t.savedEdge = plan.NewStart
	} else if !vfs.IsDiskFull(err) {
		return err
	}
	// The list of dropped segments starts at m.Start if that is lower than the plan's start. This happens if an
	// earlier trim replaced partition.json and then failed, and its segments still have to be removed.
	drop := func(m *segment.Meta) { *m = m.WithTrim(min(m.Start, plan.Segments[0].Base), plan.NewStart) }
	set, dropped := t.segments(), plan.Segments[:plan.dropped()]
	err := t.meta.change(drop)
	for i := 0; i < len(dropped) && vfs.IsDiskFull(err); i++ {
		if removeErr := set.RemoveOptional(set.Pair(dropped[i].Base)); removeErr != nil {
			return errors.Join(err, removeErr)
		}
		err = t.meta.change(drop)
	}
	if !vfs.IsDiskFull(err) {
		return err
	}
	// As a last resort, overwrite the index of a dropped segment with the new partition.json.
	// Removing the index instead might gain nothing, because freed space can go to another process
	// or to the blocks that are reserved for root, and the segment would then be unreadable.
	for _, s := range dropped {
		index := set.Pair(s.Base).Index
		info, statErr := t.opts.FS.Lstat(index)
		if ignoreMissing(statErr) != nil {
			return errors.Join(err, statErr)
		}
		// A file with a second hard link is not overwritten, because that link may belong to a backup.
		if statErr == nil && info.Mode.IsRegular() && info.Size > 0 && info.Links == 1 {
			err = t.meta.changeOver(index, drop)
			break
		}
	}
	if vfs.IsDiskFull(err) {
		err = fmt.Errorf("nothing was dropped: %w", err)
	}
	return err
}

// saveEdge durably saves the hashes of the records below offset start that proofs of later records
// need. It does nothing unless the log is an audit log.
func (t *trimmer) saveEdge(start uint64) error {
	return t.audit.withTree(func(tree *merkle.Tree) error { return tree.SaveEdge(start, t.opts.Mode.Perm()) })
}

// removeDropped removes the segments that partition.json lists as dropped, oldest
// first. It then clears the list, so that segments which a user restores later are
// not mistaken for leftovers. Quarantine files (BASE.torn-POSITION) are kept.
// The caller holds the writer's lock.
//
// The effect of a power loss before each step:
//
//	an unlink           the next Open removes the file
//	saving edge hashes  the hash files still exist; the next Open saves them
//	the directory sync  any unlink may be undone; the next Open repeats it
//	clearing the list   the next Open finds nothing to remove
func (t *trimmer) removeDropped() (removed int, err error) {
	meta := t.meta.current()
	hasEdge := t.savedEdge == meta.Start
	t.savedEdge = 0 // another shared writer may replace the saved hashes before the next call
	if meta.Dropping == (segment.Span{}) {
		return 0, nil
	}
	found, err := t.segments().List()
	if err != nil {
		return 0, err
	}
	var errs []error // one busy file must not block the others
	for _, f := range meta.Dropped(found) {
		if err := t.segments().Remove(f); err != nil {
			errs = append(errs, err)
		} else {
			removed++
		}
	}
	if len(errs) > 0 {
		return removed, errors.Join(errs...)
	}
	// Remove the hash files of an audit log last. Those hashes that later proofs need must be saved
	// first, and a full disk may have room for that only now.
	if !hasEdge {
		if err := t.saveEdge(meta.Start); err != nil {
			return removed, err
		}
	}
	err = t.audit.withTree(func(tree *merkle.Tree) error { return tree.RemoveEdges(meta.Start) })
	if err := errors.Join(err, t.segments().RemoveRemains(meta.Dropping)); err != nil {
		return removed, err
	}
	if err := t.opts.FS.SyncDir(t.local.Path); err != nil {
		return removed, err
	}
	return removed, t.meta.change(func(m *segment.Meta) { m.Dropping = segment.Span{} })
}
