package main

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// restoreDeadLetters restores the dead letters of the partition at loc from those of its copy.
func (c *repairCommand) restoreDeadLetters(ctx context.Context, source, loc store.Location) (result error) {
	dirs, err := inspect.DeadLetterLogs(loc)
	if err != nil {
		return err
	}
	var copies []string
	if !source.Can(store.Archival) {
		copies, err = inspect.DeadLetterLogs(source)
		if err != nil {
			return err
		}
	}
	groupOf := func(dir string) string { return filepath.Base(filepath.Dir(dir)) }
	changed := false
	for _, dir := range dirs {
		var report restoreReport
		err := fs.ErrNotExist
		if i := slices.IndexFunc(copies, func(other string) bool { return groupOf(other) == groupOf(dir) }); i >= 0 {
			report, err = c.restoreLog(ctx, copies[i], dir)
			if !errors.Is(err, partition.ErrNotLog) {
				copies = slices.Delete(copies, i, i+1)
			}
		}
		changed = changed || report.Begun
		switch {
		case errors.Is(err, partition.ErrLocked):
			c.report("%s: these dead letters were not checked, because a consumer is using them", dir)
			continue
		case !report.Begun && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, partition.ErrNotLog)):
			// The copy lacks these dead letters, which matters only if they are damaged.
			err = c.repair(ctx, dir, partition.RepairOptions{}, true)
			if err != nil {
				c.report("cannot be restored: %s: %s has no copy of these dead letters", dir, source)
			}
		case err == nil && len(report.Actions)+len(report.Left) > 0:
			err = c.summarizeRestore(report, dir, source, loc.Given())
		}
		result = c.lastError(result, err)
	}
	// Removing the directory is how a user deletes dead letters, so it is no sign of damage.
	for _, other := range copies {
		c.report("%s: the dead letters in %s are not restored; the log has none of their files, so they may have been deleted on purpose",
			loc.Given(), store.Resolve(nil, other))
	}
	if changed || len(dirs) > 0 && result == nil && c.how.Execute {
		result = c.lastError(result, c.eraseDeadLetters(ctx, loc, changed))
	}
	return result
}

// eraseDeadLetters applies the erasures of the partition at loc to restored dead letters, which have missed any erasure
// that ran while they were lost. If none were restored, it only checks them, because an earlier restore may have been
// interrupted before this step.
func (c *repairCommand) eraseDeadLetters(ctx context.Context, loc store.Location, restored bool) error {
	path := loc.Given()
	list, err := erasure.Load(loc)
	if list == nil {
		return err
	}
	count, err := deadletter.Erase(ctx, loc, deadletter.Erasure{Source: list, Execute: restored, Logger: c.logger()})
	n := count.Erased + count.Masked
	if err != nil || n == 0 {
		return err
	}
	if restored {
		c.report("%s: applied its erasures to %s", path, ui.Count(n, "dead letter"))
		return nil
	}
	c.report("%s: erased data remains in %s; repeat 'jlq erase' on %s", path, ui.Count(n, "dead letter"), human.ShellPath(path))
	return silent(exitInvalid)
}

// lastError returns the later of two errors, either of which may be nil. It prints the one that it drops.
func (c *repairCommand) lastError(earlier, later error) error {
	if later == nil {
		return earlier
	}
	c.complain(earlier)
	return later
}
