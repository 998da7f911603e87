package integrity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// RepairOptions control [Log.Repair]. The fields are documented in partition.RepairOptions.
type RepairOptions struct {
	Execute, AcceptEdits, Renumber, AddChecksums, Rewind bool
	Checkpoint                                           string
}

// repairer is one run of Repair.
type repairer struct {
	*layout
	ctx   context.Context
	opts  RepairOptions
	locks segment.Locks

	journal     batches.Repair
	erasurePlan erasurePlan
	bookmarks   []*Bookmark

	audited bool                 // the log is an audit log
	saved   []*merkle.Checkpoint // earlier checkpoints from the user, to one of which the audit log may be set back
	audit   auditPlan

	signedEnd uint64 // the offset after the signed records; 0 if the log has no readable checkpoint

	missing     []uint64 // the base offsets of the missing segments
	endLost     bool     // partition.json names a segment after all that exist, so the end of the log is lost
	plans       []*plan  // one for each segment that exists, in order
	badMetaPath string   // the path under which a damaged partition.json is kept
	begun       bool     // the repair has started to change files
	done, total int64    // the bytes done so far and their total, for progress reports
}

// Repair takes the writer's locks, plans the repair of the log and, with opts.Execute,
// applies it. It is safe to interrupt and to run again. If no damage remains in a partition, apart from
// changed records that are in their places, Repair then calls l.Repaired with the locks still held.
func (l *Log) Repair(ctx context.Context, opts RepairOptions) (report Report, err error) {
	r := &repairer{ctx: ctx, opts: opts, badMetaPath: l.metaPath() + filename.BadExt}
	defer func() { report.Begun, err = r.begun, errors.Join(err, r.locks.Release()) }()
	if err := r.load(l, opts); err != nil {
		return report, err
	}

	if err := r.findMissing(); err != nil {
		return report, err
	}
	if err := r.planSegments(); err != nil {
		return report, err
	}
	if err := r.planErasures(); err != nil {
		return report, err
	}
	r.journal.Finish(r.knownEnd())
	report = r.report(false)

	apply := opts.Execute && (len(report.Shifts) == 0 || opts.Renumber)
	for _, p := range r.plans {
		if apply && p.unrepairable == "" && p.rewrites() {
			if err := r.RefuseAppendOnly("repair", p.Pair); err != nil {
				return report, err
			}
		}
	}
	// The bookmarks are saved first, because after a crash the next repair may no longer see that records have moved.
	if len(r.bookmarks) > 0 {
		if err := l.Placed(apply); err != nil {
			return report, err
		}
	}
	if apply {
		if err := r.execute(); err != nil {
			return report, err
		}
	}
	// The hashes of an audit log are planned only now, because they are computed from the repaired records.
	if r.audited {
		r.audit, err = r.planAudit(apply)
		if err == nil && apply {
			err = r.applyAudit(r.audit)
		}
		if err != nil {
			return report, err
		}
	}
	if apply {
		if err := r.finishErasures(); err != nil {
			return report, err
		}
	}

	report = r.report(apply) // the names of the quarantine files are final only now
	inPlace := 0             // how many entries of report.Left leave no offset in doubt
	for _, p := range r.plans {
		if len(p.keptSums) > 0 {
			inPlace++
		}
	}
	if n := len(r.plans); l.Repaired != nil && !l.Local.Plain && n > 0 && len(report.Left) == inPlace {
		err = l.Repaired(r.plans[n-1].next(), apply)
	}
	return report, err
}

// load takes the locks of l, and reads everything that the plan depends on, apart from the segments.
func (r *repairer) load(l *Log, opts RepairOptions) (err error) {
	if opts.Checkpoint != "" {
		if !opts.Rewind {
			return fmt.Errorf("%w: saved checkpoints are used only to rewind a log", fs.ErrInvalid)
		}
		r.saved, err = merkle.SplitCheckpoints([]byte(opts.Checkpoint))
		if err != nil {
			return err
		}
	}
	if !l.Locked {
		if err := r.locks.Take(l.FS, l.Local.Path); err != nil {
			return err
		}
	}
	if l.Local.Plain {
		if err := r.locks.Take(l.FS, l.Pair(0).Index); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	r.layout, err = l.readLayout()
	if err != nil {
		return err
	}
	if err := r.lockErasures(); err != nil {
		return err
	}

	// A log is audited if partition.json requires a checkpoint, or if it has one.
	r.audited = r.meta != nil && r.meta.Audit
	if !r.audited && !l.Local.Plain {
		_, err := l.FS.Lstat(r.checkpointPath())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		r.audited = err == nil
	}
	if opts.Rewind && !r.audited {
		return fmt.Errorf("%s: %w, so it has no checkpoint to rewind", l.Local.Path, merkle.ErrNotAudit)
	}
	if l.Local.Plain {
		return nil
	}
	if r.audited {
		head, err := merkle.ReadCheckpoint(l.FS, l.Local.Path)
		if err == nil {
			r.signedEnd = head.Next()
		} else if !errors.Is(err, merkle.ErrMismatch) { // The check of the audit files reports that damage.
			return err
		}
	}
	r.journal, err = batches.NewRepair(l.FS, l.Local.Path, l.Perm)
	if err != nil {
		return err
	}
	if l.Bookmarks != nil {
		r.bookmarks, err = l.Bookmarks()
		if err != nil {
			return err
		}
	}
	return r.readSignedErasures()
}

// findMissing finds the segments that the directory listing and partition.json show to be missing.
func (r *repairer) findMissing() (err error) {
	// An unfinished roll leaves an empty segment, which is normally ignored. If that starts after the
	// end of the log, it proves that records are lost, so it counts as a segment.
	for _, f := range r.unfinished {
		if !f.HasRecords || len(r.pairs) == 0 {
			continue
		}
		last := r.pairs[len(r.pairs)-1]
		info, err := r.StatIndex(last)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err == nil && f.Base > last.Base+index.Count(info.Size) {
			r.pairs = append(r.pairs, f.Pair)
		}
	}
	for _, o := range r.orphans {
		r.missing = append(r.missing, o.base)
	}
	if m := r.meta; m != nil {
		if len(r.pairs) > 0 && r.pairs[0].Base > m.Start {
			r.missing = append(r.missing, m.Start)
		}
		if m.Synced != (segment.Boundary{}) && !r.has(m.Synced.Base) {
			r.endLost, err = r.endsBeforeSynced()
			if err != nil {
				return err
			}
			if !r.endLost {
				r.missing = append(r.missing, m.Synced.Base)
			}
		}
	} else if len(r.pairs) == 0 && len(r.missing) == 0 && r.badMeta == nil {
		return &fs.PathError{Op: "repair", Path: r.Local.Path, Err: segment.ErrNotLog}
	}
	slices.Sort(r.missing)
	r.missing = slices.Compact(r.missing)
	return nil
}

// planSegments plans the repair of each segment that exists.
func (r *repairer) planSegments() error {
	r.total = r.bytes
	for i, pair := range r.pairs {
		// The segment ends where the next one starts, even if that one is missing.
		next := uint64(0)
		if i+1 < len(r.pairs) {
			next = r.pairs[i+1].Base
		}
		j, _ := slices.BinarySearch(r.missing, pair.Base)
		if j < len(r.missing) && (next == 0 || r.missing[j] < next) {
			next = r.missing[j]
		}
		p, err := r.planSegment(pair, next)
		if err != nil {
			return err
		}
		if p.ambiguous != "" && p.unrepairable == "" {
			r.Warn(p.ambiguous)
		}
		r.plans = append(r.plans, p)
		r.done += p.info.Size
	}
	// Only a sealed segment is compressed. If the last one is, a later one must have existed.
	if last := r.finalPlan(); last != nil && last.path != last.Records && len(r.unfinished) == 0 {
		r.missing = append(r.missing, last.next())
	}
	// An empty segment that starts after the repaired log shows a loss too. The index did not reveal that beforehand if it
	// was missing, or listed the lost records.
	if last, n := r.finalPlan(), len(r.unfinished); last != nil && n > 0 && r.unfinished[n-1].HasRecords && r.unfinished[n-1].Base > last.next() {
		r.missing = append(r.missing, last.next())
	}
	return nil
}

// finalPlan returns the plan of the segment with which the repaired log ends. It returns nil if that end is unknown,
// because the last segment is missing or cannot be repaired.
func (r *repairer) finalPlan() *plan {
	if len(r.plans) == 0 {
		return nil
	}
	last := r.plans[len(r.plans)-1]
	if last.unrepairable != "" || len(r.missing) > 0 && slices.Max(r.missing) > last.Base {
		return nil
	}
	return last
}

// knownEnd returns the offset after the repaired log, or math.MaxUint64 if later records may yet be restored.
func (r *repairer) knownEnd() uint64 {
	if last := r.finalPlan(); last != nil {
		return last.next()
	}
	return math.MaxUint64
}

// endsBeforeSynced reports whether the segment that partition.json names lies after all others, and
// no later segment has left a file. This happens in a copy whose files were listed before a roll,
// and whose partition.json was read after it. It is indistinguishable from the deletion of the last
// segments, so the repair reports the records as lost.
func (r *repairer) endsBeforeSynced() (bool, error) {
	if len(r.pairs) == 0 {
		return false, nil
	}
	last, synced := r.pairs[len(r.pairs)-1], r.Pair(r.meta.Synced.Base)
	if i, _ := segment.FindBase(r.files, last.Base); last.Base > synced.Base || !r.files[i].HasPlain {
		return false, nil
	}
	names, err := r.FS.List(r.Local.Path)
	return !slices.ContainsFunc(names, func(name string) bool {
		file := filename.Classify(name)
		return file.HasBase && file.Base > last.Base
	}), err
}

// execute applies the plans. It writes partition.json last, because that file may
// describe only durable records.
func (r *repairer) execute() error {
	if err := r.removeTemps(); err != nil {
		return err
	}
	// The idempotency keys of lost records are forgotten first. A crash could otherwise leave a log that looks
	// repaired, and whose keys make a repeated append skip those records.
	if r.journal.Needed() {
		r.begun = true
		if err := r.journal.Apply(); err != nil {
			return err
		}
	}
	if err := r.saveErasures(); err != nil {
		return err
	}
	for i, p := range r.plans {
		// A new partition.json declares the whole last segment durable.
		mustSync := r.replacesMeta() && i == len(r.plans)-1
		if p.unrepairable != "" || !p.needed() && !mustSync {
			continue
		}
		if err := context.Cause(r.ctx); err != nil {
			return err
		}
		if !r.Local.Plain { // exclude a writer that opened the file under another name
			if err := r.locks.Take(r.FS, p.path); err != nil {
				return err
			}
		}
		r.done, r.total, r.begun = 0, p.info.Size, true
		discardSearch := func() error {
			// A wrong index or checksum may be the trace of an edit, after which the search index is wrong too.
			if p.changesRecords() || p.indexReason != "" || len(p.changed) > 0 {
				return segment.DiscardSearch(r.FS, p.Pair)
			}
			return nil
		}
		if err := discardSearch(); err != nil {
			return err
		}
		if err := r.saveEvidence(p); err != nil {
			return err
		}
		if err := r.apply(p); err != nil {
			return err
		}
		// The writer's lock does not stop another process from building a search index of the old records meanwhile.
		if err := discardSearch(); err != nil {
			return err
		}
	}
	return r.writeMeta()
}

// removeTemps removes the temporary files of an interrupted repair, restore or conversion. It keeps those of a segment
// that is missing or cannot be repaired, because they may hold the only copy of some records.
func (r *repairer) removeTemps() error {
	err := r.RemoveTemps(func(base uint64) bool {
		i := slices.IndexFunc(r.plans, func(p *plan) bool { return p.Base == base })
		if i < 0 {
			return r.meta != nil && base < r.meta.Start
		}
		return r.plans[i].unrepairable == ""
	})
	if errors.Is(err, vfs.ErrLocked) {
		return nil // A compression is running, and the next repair removes what remains.
	}
	return err
}

// keepBad durably renames the damaged file at path, and returns its new path. That is to, or a numbered variant if to exists.
func (r *repairer) keepBad(path, to string) (string, error) {
	kept := to
	for i := 1; ; i++ {
		if _, err := r.FS.Lstat(kept); errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return "", err
		}
		kept = filename.Numbered(to, i)
	}
	if err := r.FS.Rename(path, kept); err != nil {
		return "", err
	}
	return kept, r.FS.SyncDir(r.Local.Path)
}

// step reports that a read of the records has reached position. Its error stops the read if the repair was canceled.
func (r *repairer) step(position int64) error {
	r.progress(position)
	return context.Cause(r.ctx)
}

func (r *repairer) progress(position int64) {
	if r.Progress != nil {
		r.Progress(min(r.done+position, r.total), r.total)
	}
}
