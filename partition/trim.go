package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
	"time"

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
	policy.warnOfUnits(p.opts.Logger, p.loc.String())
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
	policy.warnOfUnits(p.opts.Logger, p.loc.String())
	return p.trimmer.trim(&policy, true)
}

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
// of dropped records that proofs of the remaining ones need.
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
				return t.raiseStart(turn, policy, holds, seal)
			})
			_, removeErr := t.removeDropped()
			return errors.Join(err, removeErr)
		})
		return plan, err
	}
	plan, err := pass()
	if seal && plan.Done && vfs.IsDiskFull(err) {
		// The disk was too full to seal the active segment. The segments that were dropped have
		// made room, so try again.
		var rest TrimPlan
		rest, err = pass()
		if rest.Done {
			rest.prepend(&plan)
			plan = rest
		}
		plan.Seals = plan.Seals || rest.Seals
	}
	t.stats.countTrim(&plan, err)
	return plan, err
}

// withHolds calls do with the current holds, which are the offsets from which records must be kept, as for consumer
// groups. If lock is set, consumer groups cannot commit or reset meanwhile: a group that rewound during a trim would
// lose the records it rewound to.
func (t *trimmer) withHolds(policy *TrimPolicy, lock bool, do func([]Hold) (TrimPlan, error)) (TrimPlan, error) {
	holds, release, holdErr := t.readHolds(policy.Hold, lock)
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
			sealErr = fmt.Errorf("cannot seal the active segment to drop it: %w; free a few kilobytes on this file system and trim again", sealErr)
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

// planTrim returns the plan for trimming a local log with policy and holds. The plan may include
// the active segment only if seal is set.
func (t *trimmer) planTrim(policy *TrimPolicy, holds []Hold, seal bool) (TrimPlan, error) {
	for {
		log, err := t.snapshot()
		if err != nil {
			return TrimPlan{}, err
		}
		if policy.Before > log.next && policy.Before != math.MaxUint64 {
			return TrimPlan{}, &RangeError{Offset: policy.Before, Start: log.start, Next: log.next}
		}
		d := trimPlanner{policy: policy, log: log, holds: holds, now: time.Now(), seal: seal}
		c, err := t.audit.checkpoint()
		if err != nil {
			return TrimPlan{}, err
		}
		d.authority, err = t.trimAuthority(c, policy)
		if err != nil {
			return TrimPlan{}, err
		}
		if t.audit.signing == nil {
			// Without the signing key, unsigned records must be kept. A writer with the key needs no such
			// limit, because it signs each segment when it seals it.
			d.signed = c
			if d.signed == nil && t.opts.mirror.audit {
				// This log copies an audit log, and has no checkpoint yet. An empty one keeps every record, because
				// each must be hashed before it is dropped.
				d.signed = &merkle.Checkpoint{}
			}
		}
		plan := d.plan()
		if seal && plan.dropped() == len(log.segs)-1 {
			// Only the active segment is kept, so its age matters. A dry run also works if partition.json is damaged,
			// which the reader has reported.
			meta, _, err := segment.ReadMeta(t.opts.FS, t.local.Path)
			if _, damaged := errors.AsType[*segment.CorruptError](err); err != nil && !damaged {
				return TrimPlan{}, err
			}
			d.activeSince = t.activeSince(meta)
			plan = d.plan()
		}

		// A user may have touched or replaced a sealed segment since its size and time were cached.
		// Check the dropped segments and the first one that is kept, and plan again if any has
		// changed.
		stale := false
		for _, old := range log.segs[:min(plan.dropped()+1, len(log.segs))] {
			if !old.cached {
				continue
			}
			s := old
			if err := t.statSegment(&s); err != nil {
				return plan, err
			}
			stale = stale || s.missing || s.indexed != old.indexed || s.bytes != old.bytes || !s.last.Equal(old.last)
		}
		if !stale {
			return plan, nil
		}
	}
}
