package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// restore runs 'jlq repair --from' for a partition, or for each partition of a topic.
func (c *repairCommand) restore(cmd *cobra.Command, loc store.Location) (err error) {
	path := loc.Given()
	from := c.how.From
	if from == "" {
		return &usageError{errors.New("--from: the name of the copy is empty"), "check the variable that should hold it"}
	} else if c.how.AcceptEdits || c.how.Renumber || c.how.AddChecksums || c.how.Rewind || len(c.checkpoints) > 0 {
		return &usageError{errors.New("--from cannot be combined with --accept-edits, --renumber, --add-checksums, --rewind or --checkpoint"), "restore first, and then repair what is left"}
	}
	from, err = c.connectIfURL(from)
	if err != nil {
		return err
	}
	source := store.Resolve(nil, from)
	isTopic, err := topicfile.Exists(loc)
	if err != nil {
		return err
	} else if !isTopic {
		return c.restorePartition(cmd.Context(), source, loc)
	}
	if ok, err := topicfile.Exists(source); err != nil {
		return err
	} else if !ok {
		return &usageError{
			fmt.Errorf("%s is a topic, but there is none at %s", path, source),
			"name the copy of the topic, or one partition of each, as in 'jlq repair --from COPY/0 " + human.ShellPath(filepath.Join(path, "0")) + "'",
		}
	}
	return c.eachPartition(cmd.Context(), loc, false, func(ctx context.Context, part store.Location) error {
		return c.restorePartition(ctx, source.Join(filepath.Base(part.Given())), part)
	})
}

// restorePartition restores one partition, and then its dead letters.
func (c *repairCommand) restorePartition(ctx context.Context, source, loc store.Location) error {
	path := loc.Given()
	r, err := c.restoreLog(ctx, source.Path(), path)
	if err != nil {
		e, ok := errors.AsType[*fs.PathError](err)
		if ok && filepath.Clean(e.Path) == filepath.Clean(path) && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNotLog)) {
			return &usageError{err, "if it was lost, run 'jlq mirror " + human.ShellPath(source.String()) + " " + human.ShellPath(path) + "', and repeat any erasure that the copy lacks"}
		}
		return err
	}
	result := c.summarizeRestore(r, path, source, path)
	if result != nil && exitCode(result) != exitInvalid {
		return result
	}
	result = c.lastError(result, c.restoreDeadLetters(ctx, source, loc))

	// The partition may itself hold dead letters, which the erasures of their log apply to.
	if owner := inspect.DeadLetterOwner(loc); owner != "" && (r.Begun || result == nil && c.how.Execute) {
		erase := func(ctx context.Context, part store.Location) error { return c.eraseDeadLetters(ctx, part, r.Begun) }
		result = c.lastError(result, c.eachPartition(ctx, store.Resolve(nil, owner), false, erase))
	}
	return result
}

// restoreReport is the outcome of the restore of one log.
type restoreReport struct {
	partition.RepairReport
	copyHoldsMore bool // the copy can supply further records after an ordinary repair
	onlyGapsLeft  bool // the loss of all records that are left was accepted earlier
}

// restoreLog restores the records of a partition, or the dead letters of one group.
func (c *repairCommand) restoreLog(ctx context.Context, from, path string) (restoreReport, error) {
	bar := c.ui.Progress("repair " + path)
	opts := &partition.Options{MaxRecordBytes: int(c.max), Logger: c.logger(), Progress: bar.Set}
	r, details, err := private.Of(opts).Repair(ctx, path, partition.RepairOptions{From: from, Execute: c.how.Execute})
	bar.Finish()
	if err != nil && r.Begun {
		c.report("%s: the repair was interrupted, which loses no records; run it again to finish", path)
	}
	return restoreReport{r, details.CopyHoldsMore, details.OnlyGapsLeft}, err
}

// summarizeRestore prints the outcome for the log at path, and the next step. That log is the partition at owner, whose
// copy is source, or holds dead letters of it.
func (c *repairCommand) summarizeRestore(r restoreReport, path string, source store.Location, owner string) error {
	if err := c.print(r.RepairReport); err != nil {
		return err
	}
	var records, unconfirmed uint64
	for _, a := range r.Actions {
		switch a.Action {
		case partition.ActionUnconfirmed:
			unconfirmed += a.Records
			fallthrough
		case partition.ActionRestore:
			records += a.Records
		}
	}
	for _, text := range r.Left {
		c.report("cannot be restored: %s", text)
	}
	n, log := len(r.Actions), human.ShellPath(owner)
	note := textIf(unconfirmed > 0, fmt.Sprintf(" (%d unconfirmed)", unconfirmed))
	switch {
	case n > 0 && r.Done:
		c.report("%s: %s done, %s restored%s", path, ui.Count(n, "repair"), ui.Records(records), note)
	case n > 0:
		c.report("%s: %s planned, %s to restore%s; nothing was changed; run 'jlq repair --from %s --execute %s' to apply the plan",
			path, ui.Count(n, "repair"), ui.Records(records), note, human.ShellPath(source.String()), log)
	case len(r.Left) == 0:
		c.report("%s: nothing to repair", path)
	}
	if len(r.Left) > 0 {
		accept := textIf(!r.onlyGapsLeft, ", or run 'jlq repair "+log+"' to preview accepting the loss")
		c.hint("what cannot be restored is unchanged; try --from with another copy" + accept)
	}
	if r.copyHoldsMore {
		c.hint(fmt.Sprintf("the copy has some of those records; after you accept the loss, run 'jlq repair --from %s --execute %s' again to restore them",
			human.ShellPath(source.String()), log))
	}
	if len(r.Left) > 0 || n > 0 && !r.Done {
		return silent(exitInvalid)
	}
	return nil
}
