package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/restore"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// repairFrom is Repair with how.From. It restores the records, and then runs an ordinary repair for the files that are
// derived from them. It holds the writer's lock throughout, and moves no consumer group.
func (t *target) repairFrom(ctx context.Context, from store.Location, how RepairOptions) (report RepairReport, err error) {
	if how.Renumber || how.AddChecksums || how.Rewind || how.Checkpoint != "" {
		return report, fmt.Errorf("%w: a repair from a copy cannot renumber records, add checksums or rewind", fs.ErrInvalid)
	} else if t.local.Plain {
		return report, &fs.PathError{Op: "repair from a copy", Path: t.local.Path, Err: ErrNoSegments}
	}
	var locks segment.Locks
	defer func() { err = errors.Join(err, locks.Release()) }()
	if err := locks.Take(t.opts.FS, t.local.Path); err != nil {
		return report, err
	}
	// A rewrite discards the segment's search index, which may be the only one that names the time field.
	timeField, searchable, err := t.searchSettings()
	if err != nil {
		return report, err
	}
	result, err := t.restoreRecords(ctx, from, how)
	report.Left, report.Begun = result.Left, result.Begun
	var changed []affectedSegment
	for _, c := range result.Changes {
		a := RepairAction{Action: ActionRestore, Path: c.Path, Offset: c.Offset, Records: c.Records, Kept: c.Records,
			Position: c.Position, Length: c.Length, Reason: c.Reason, Saved: c.Saved, Done: how.Execute && err == nil}
		if c.Index {
			a.Action, a.Kept = ActionIndex, 0
		} else if c.Unconfirmed {
			a.Action = ActionUnconfirmed
		}
		report.Actions = append(report.Actions, a)
		changed = append(changed, affectedSegment{Pair: t.segments().Pair(c.Segment)})
	}
	// A preview of the other files would describe them as they are without the restored records.
	if err == nil && len(result.Left) == 0 && (how.Execute || len(changed) == 0) {
		err = t.repairDerived(ctx, how.Execute, &report)
	}
	if err == nil && how.Execute && searchable && len(changed) > 0 && len(report.Left) == 0 {
		if err := t.indexAgain(ctx, changed, timeField); err != nil {
			t.warn(fmt.Sprintf("the records are restored, but the search index is not: %v; run 'jlq index --search %s'", err, human.ShellPath(t.local.Path)))
		}
	}
	report.Left, report.Done = append(report.Left, result.Gaps...), how.Execute && err == nil
	return report, err
}

// restoreRecords runs the restore. It excludes erasures, because it could write the old bytes after one has passed.
func (t *target) restoreRecords(ctx context.Context, from store.Location, how RepairOptions) (restore.Result, error) {
	if how.Execute {
		lock, err := t.lockErasures(ctx)
		if err != nil {
			return restore.Result{}, err
		}
		defer lock.Close() // The file is empty, and the lock ends even if this fails.
	}
	job := restore.Job{Set: t.segments(), From: from, Execute: how.Execute,
		MaxLine: t.lineLimit(nil), Perm: t.opts.Mode.Perm(), Progress: t.opts.Progress, Warn: t.warn}
	return job.Run(ctx)
}

// repairDerived runs an ordinary repair if that gives nothing up, and otherwise adds to report.Left what it would.
func (t *target) repairDerived(ctx context.Context, execute bool, report *RepairReport) error {
	checker := t.checker()
	checker.Locked = true
	r, err := checker.Repair(ctx, integrity.RepairOptions{})
	if err != nil {
		return err
	}
	left := slices.Concat(r.Left, r.Shifts)
	for _, a := range r.Actions {
		if givesUp(a) {
			left = append(left, fmt.Sprintf("%s: from offset %d on: %s", a.Path, a.Offset, a.Reason))
		}
	}
	if len(left) > 0 {
		report.Left = left
		return nil
	}
	if execute && len(r.Actions) > 0 {
		r, err = checker.Repair(ctx, integrity.RepairOptions{Execute: true})
		report.Left, report.Begun = r.Left, report.Begun || r.Begun
	}
	report.Actions = append(report.Actions, publicActions(r.Actions)...)
	if err != nil {
		return err
	}
	return repairSearch(ctx, t, execute, report)
}

// givesUp reports whether a accepts a loss or an edit, or forgets something.
func givesUp(a integrity.Action) bool {
	switch a.Action {
	case ActionNewline, ActionIndex, ActionMeta, ActionRemove, ActionCompress, ActionHashes, ActionErase:
		return false
	case ActionPromise:
		return a.Length > 0
	case ActionChecksum:
		return a.Cause != integrity.NoChecksum
	}
	return true
}

// restoreText describes an action that takes records from a copy.
func (a RepairAction) restoreText(tense func(planned, done string) string) string {
	text := fmt.Sprintf("%s, position %d: %s; ", human.RecordRange(a.Offset, max(a.Records, 1)), a.Position, a.Reason)
	if a.Saved != "" {
		text += fmt.Sprintf("%s %s in %s and ", tense("save", "saved"), human.Count(a.Length, "byte"), filepath.Base(a.Saved))
	}
	if a.Records == 0 && a.Length == 0 {
		return text + tense("create", "created") + " an empty file"
	}
	if a.Records == 0 {
		return text + tense("remove", "removed") + " the bytes"
	}
	return text + tense("restore", "restored") + " " + human.Count(a.Records, "record")
}
