package integrity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// RepairOptions is documented as partition.RepairOptions.
type RepairOptions struct {
	Execute, Renumber, AddChecksums, Rewind bool
	Checkpoint                              string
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

	audited bool
	saved   []*merkle.Checkpoint // earlier checkpoints from the user, to one of which the audit log may be set back
	audit   auditPlan

	missing     []uint64 // the base offsets of the missing segments
	endLost     bool     // partition.json names a segment after all that exist, so the end of the log is lost
	plans       []*plan
	badMetaPath string // the path under which a damaged partition.json is kept
	begun       bool   // the repair has started to change files
	done, total int64  // the bytes done so far and their total, for progress reports
}

// Repair takes the writer's locks, plans the repair of the log and, with opts.Execute,
// applies it. It is safe to interrupt and to run again. If no damage remains in a
// partition, Repair then calls l.Repaired with the locks still held.
func (l *Log) Repair(ctx context.Context, opts RepairOptions) (report Report, err error) {
	r := &repairer{ctx: ctx, opts: opts, badMetaPath: l.metaPath() + filename.BadExt}
	defer func() { report.Begun, err = r.begun, errors.Join(err, r.locks.Release()) }()
	if opts.Checkpoint != "" {
		if !opts.Rewind {
			return report, fmt.Errorf("%w: saved checkpoints are used only to rewind a log", fs.ErrInvalid)
		}
		r.saved, err = merkle.SplitCheckpoints([]byte(opts.Checkpoint))
		if err != nil {
			return report, err
		}
	}
	if !l.Locked {
		if err := r.locks.Take(l.FS, l.Local.Path); err != nil {
			return report, err
		}
	}
	if l.Local.Plain {
		if err := r.locks.Take(l.FS, l.Pair(0).Index); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return report, err
		}
	}
	r.layout, err = l.readLayout()
	if err != nil {
		return report, err
	}
	if err := r.lockErasures(); err != nil {
		return report, err
	}
	// A log is audited if partition.json requires a checkpoint, or if it has one.
	r.audited = !l.Local.Plain
	if r.audited && (r.meta == nil || !r.meta.Audit) {
		if _, err := l.FS.Lstat(r.checkpointPath()); errors.Is(err, fs.ErrNotExist) {
			r.audited = false
		} else if err != nil {
			return report, err
		}
	}
	if opts.Rewind && !r.audited {
		return report, fmt.Errorf("%s: %w, so it has no checkpoint to rewind", l.Local.Path, merkle.ErrNotAudit)
	}
	if !l.Local.Plain {
		r.journal, err = batches.NewRepair(l.FS, l.Local.Path, l.Perm)
		if err != nil {
			return report, err
		}
	}
	if l.Bookmarks != nil && !l.Local.Plain {
		r.bookmarks, err = l.Bookmarks()
		if err != nil {
			return report, err
		}
	}
	if err := r.readSignedErasures(); err != nil {
		return report, err
	}
	if err := r.planLog(); err != nil {
		return report, err
	}
	if err := r.planErasures(); err != nil {
		return report, err
	}
	r.journal.Finish(r.knownEnd())
	report = r.report(false)
	apply := opts.Execute && (len(report.Shifts) == 0 || opts.Renumber)
	// The bookmarks come first, because after a crash the next repair may no longer see that records have moved.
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
	if n := len(r.plans); l.Repaired != nil && !l.Local.Plain && n > 0 && len(report.Left) == 0 {
		err = l.Repaired(r.plans[n-1].Base+r.plans[n-1].records, apply)
	}
	return report, err
}

// planLog finds the missing segments and plans the repair of the others.
func (r *repairer) planLog() error {
	// An empty segment of an unfinished roll counts only if it starts after the end of
	// the log, which proves that records are lost.
	for _, f := range r.unfinished {
		if !f.HasRecords || len(r.pairs) == 0 {
			continue
		}
		last := r.pairs[len(r.pairs)-1]
		if info, err := r.StatIndex(last); err == nil && f.Base > last.Base+index.Count(info.Size) {
			r.pairs = append(r.pairs, f.Pair)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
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
			var err error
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
	r.missing, r.total = slices.Compact(r.missing), r.bytes
	for i, pair := range r.pairs {
		next := uint64(0)
		if i+1 < len(r.pairs) {
			next = r.pairs[i+1].Base
		}
		if j, _ := slices.BinarySearch(r.missing, pair.Base); j < len(r.missing) && (next == 0 || r.missing[j] < next) {
			next = r.missing[j]
		}
		p, err := r.planSegment(pair, next)
		if err != nil {
			return err
		}
		if p.ambiguous != "" && p.unrepairable == "" {
			r.Warn(p.ambiguous)
		}
		r.plans, r.done = append(r.plans, p), r.done+p.info.Size
	}
	// Only a sealed segment is compressed, so a later one existed.
	if n := len(r.plans); n > 0 && len(r.unfinished) == 0 {
		if p := r.plans[n-1]; p.path != p.Records && p.unrepairable == "" && (len(r.missing) == 0 || slices.Max(r.missing) < p.Base) {
			r.missing = append(r.missing, p.Base+p.records)
		}
	}
	return nil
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
	// The keys come first. After a crash, a log that looks repaired may never be repaired again.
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
			// A wrong index or checksum may be the trace of an edit that the repair accepts.
			if p.changesRecords() || p.indexReason != "" || len(p.changed) > 0 {
				return segment.DiscardSearch(r.FS, p.Pair)
			}
			return nil
		}
		if err := discardSearch(); err != nil {
			return err
		}
		if err := r.apply(p); err != nil {
			return err
		}
		// The writer's lock does not stop another process from indexing the old records.
		if err := discardSearch(); err != nil {
			return err
		}
	}
	return r.writeMeta()
}

// replacesMeta reports whether partition.json is written from scratch. The file is optional for an
// ordinary log, but an audit log does not verify without it.
func (r *repairer) replacesMeta() bool { return r.badMeta != nil || r.meta == nil && r.audited }

// writeMeta replaces partition.json if it is damaged or out of date.
func (r *repairer) writeMeta() (err error) {
	var m segment.Meta
	switch {
	case r.replacesMeta():
		r.begun = true
		if r.badMeta != nil {
			// A crash after this leaves a log without partition.json, which is valid.
			r.badMetaPath, err = r.keepBad(r.metaPath(), r.badMetaPath)
			if err != nil {
				return err
			}
		}
		// The modes of the last writer are unknown, so the new file claims the weakest.
		m = segment.Meta{Sync: "os", Validate: "frame", Batch: int64(r.MaxLine) + 1, Audit: r.audited}
		for _, p := range r.plans {
			m.Batch = min(max(m.Batch, p.longest), segment.MaxBatch) // every line must stay readable
			m.Start, m.Synced.Base = r.plans[0].Base, p.Base
			if p.unrepairable == "" {
				m.Synced.Position = p.end
			}
		}
	case r.meta == nil:
		return nil
	default:
		if m, _ = r.newMeta(); m == *r.meta {
			return nil
		}
		r.begun = true
	}
	return segment.WriteMeta(r.FS, r.Local.Path, m, r.Perm)
}

// newMeta returns partition.json as it is after the repair, and what was wrong with it.
// A watermark that merely advances needs no reason.
func (r *repairer) newMeta() (m segment.Meta, fix Action) {
	m = *r.meta
	if len(r.plans) == 0 || r.plans[len(r.plans)-1].unrepairable != "" {
		return m, fix
	}
	last, synced := r.plans[len(r.plans)-1], m.Synced
	if len(r.missing) > 0 && slices.Max(r.missing) > last.Base {
		return m, fix // keep the watermark, from which readers and writers detect the missing end
	}
	switch {
	case !r.has(synced.Base):
		fix.Reason, fix.Cause = fmt.Sprintf("%s, %d, does not exist", LostEndText, synced.Base), LostEnd
	case synced.Base == last.Base && synced.Position > last.end:
		fix.Reason = fmt.Sprintf("the records were synced up to position %d but now end at %d", synced.Position, last.end)
	case synced.Base == last.Base && synced.Position > 0 && !last.watermarkHit && !last.needed():
		fix.Reason = fmt.Sprintf("the synced position in partition.json (%d) is inside a line", synced.Position)
	}
	if fix.Reason != "" || last.needed() {
		m.Synced = segment.Boundary{Base: last.Base, Position: last.end}
		m.Unchecked = m.Unchecked.UpTo(m.Synced)
		if m.Unchecked.Base > last.Base {
			m.Unchecked = m.Synced
		}
	}
	if m.Start > last.Base {
		fix = Action{Reason: fmt.Sprintf("%s, %d", BadStartText, m.Start)}
		m.Start = r.plans[0].Base
	}
	fix.Action, fix.Path = "promise", r.metaPath()
	fix.Offset, fix.Position, fix.Length = m.Start, m.Synced.Position, max(synced.Position-m.Synced.Position, 0)
	return m, fix
}

// keepBad durably renames a damaged file without replacing another, and returns its new path.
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

// step precedes each read of the records.
func (r *repairer) step(position int64) error {
	r.progress(position)
	return context.Cause(r.ctx)
}

func (r *repairer) progress(position int64) {
	if r.Progress != nil {
		r.Progress(min(r.done+position, r.total), r.total)
	}
}
