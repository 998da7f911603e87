package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/segment"
)

// badSuffix marks a damaged file that was replaced. If the name is taken, "-n" is appended.
const badSuffix = ".bad"

// BadStart begins the Reason of an action that changes the start offset.
const BadStart = "no segment begins at the start offset"

// RepairOptions is documented as partition.RepairOptions, to which it converts.
type RepairOptions struct{ Execute, Renumber, AddChecksums bool }

// repairer is one run of Repair.
type repairer struct {
	*layout
	ctx   context.Context
	opts  RepairOptions
	locks segment.Locks

	missing     []uint64 // bases of the missing segments
	plans       []*plan
	badMetaPath string // new name of a damaged partition.json
	begun       bool
	done, total int64 // bytes, for Progress
}

// Repair takes the writer's locks, plans the repair of the log and, with opts.Execute,
// applies it. It is safe to interrupt and to run again.
func (l *Log) Repair(ctx context.Context, opts RepairOptions) (report Report, err error) {
	r := &repairer{ctx: ctx, opts: opts, badMetaPath: l.metaPath() + badSuffix}
	defer func() { report.Begun, err = r.begun, errors.Join(err, r.locks.Release()) }()
	if err := r.locks.Take(l.FS, l.Place.Path); err != nil {
		return report, err
	}
	if l.Place.Bare {
		if err := r.locks.Take(l.FS, l.Pair(0).Index); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return report, err
		}
	}
	if r.layout, err = l.readLayout(); err != nil {
		return report, err
	}
	if err := r.planLog(); err != nil {
		return report, err
	}
	report = r.report(false)
	if !opts.Execute || len(report.Shifts) > 0 && !opts.Renumber {
		return report, nil
	}
	if err := r.execute(); err != nil {
		return report, err
	}
	return r.report(true), nil // the names of the quarantine files are final only now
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
		if m.Synced.Position > 0 && !r.has(m.Synced.Base) {
			r.missing = append(r.missing, m.Synced.Base)
		}
	} else if len(r.pairs) == 0 && len(r.missing) == 0 && r.badMeta == nil {
		return &fs.PathError{Op: "repair", Path: r.Place.Path, Err: segment.ErrNotLog}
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
	return nil
}

// execute applies the plans. It writes partition.json last, because that file may
// describe only durable records.
func (r *repairer) execute() error {
	for i, p := range r.plans {
		mustSync := r.badMeta != nil && i == len(r.plans)-1
		if p.unrepairable != "" || !p.needed() && !mustSync {
			continue
		}
		if err := context.Cause(r.ctx); err != nil {
			return err
		}
		if !r.Place.Bare { // exclude a writer that opened the file under another name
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

// writeMeta replaces partition.json if it is damaged or no longer true.
func (r *repairer) writeMeta() (err error) {
	var m segment.Meta
	switch {
	case r.badMeta != nil:
		r.begun = true
		// A crash after this leaves a log without partition.json, which is valid.
		if r.badMetaPath, err = r.keepBad(r.metaPath(), r.badMetaPath); err != nil {
			return err
		}
		// The modes of the last writer are unknown, so the new file claims the weakest.
		m = segment.Meta{Sync: "os", Validate: "frame", Batch: int64(r.MaxLine) + 1}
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
	return segment.WriteMeta(r.FS, r.Place.Path, m, r.Perm)
}

// newMeta returns partition.json as it is after the repair, and what was wrong with it.
// A watermark that merely advances needs no reason.
func (r *repairer) newMeta() (m segment.Meta, reason string) {
	m = *r.meta
	if len(r.plans) == 0 || r.plans[len(r.plans)-1].unrepairable != "" {
		return m, ""
	}
	last, synced := r.plans[len(r.plans)-1], m.Synced
	switch {
	case synced.Base > last.Base && synced.Base != last.Base+last.records:
		reason = fmt.Sprintf("the last synced segment, %d, does not exist", synced.Base)
	case synced.Base == last.Base && synced.Position > last.end:
		reason = fmt.Sprintf("the records were synced up to position %d but now end at %d", synced.Position, last.end)
	case synced.Base == last.Base && synced.Position > 0 && !last.watermarkHit && !last.needed():
		reason = fmt.Sprintf("the synced position in partition.json (%d) is inside a line", synced.Position)
	}
	if reason != "" || last.needed() {
		m.Synced = segment.Mark{Base: last.Base, Position: last.end}
		m.Unchecked = m.Unchecked.UpTo(m.Synced)
	}
	if m.Start > last.Base && m.Start > synced.Base {
		reason = fmt.Sprintf("%s, %d", BadStart, m.Start)
		m.Start = r.plans[0].Base
	}
	return m, reason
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
		kept = fmt.Sprintf("%s-%d", to, i)
	}
	if err := r.FS.Rename(path, kept); err != nil {
		return "", err
	}
	return kept, r.FS.SyncDir(r.Place.Path)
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
