package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

type indexCommand struct {
	*app
	check, drop, search, verify bool
	recursive                   bool
	timeField                   timeFieldFlag
}

func (a *app) indexCmd() *cobra.Command {
	c := &indexCommand{app: a}
	cmd := &cobra.Command{
		Use:   "index LOG…",
		Short: "index a file for access by offset, or a log for faster searches",
		Long: `index builds FILE.index for a JSON-lines file, or adds the new lines to it. It rebuilds
an index that does not match the file, and never changes the file itself. A last line is
indexed only once it has a newline. Partitions are indexed by their writer instead.
A file of another format, such as gzip, UTF-16 or indented JSON, is refused with exit code 2.

--search builds or extends the search index of a file, partition or topic instead. Queries
use it to skip the blocks that cannot contain a value, a word or a time. It is stored in
FILE.search, or beside each segment, and it can be built while a writer is running. To
have writers maintain it, run 'jlq config --search-index LOG' or pass --search-index to
append. Their index omits up to 2 MiB at the end, which queries read in full.

Without --search, the writer of a partition of 16 MiB or more keeps only the times of its
blocks, in the same files. --search adds the words, and --check counts only blocks with words.

--check compares the index with the records and changes nothing. The exit code is 0 if the
index is correct and complete, 1 if it is missing, outdated or lacks lines, and 5 if it
is wrong.

` + eachLogHelp,
		Example: `  jlq index app.jsonl
  jlq index --check app.jsonl && jlq get app.jsonl 900000000
  jlq index --search orders`,
		Args: wantArgs(1, -1, "a LOG"),
		RunE: c.run,
	}
	addRecursive(cmd, &c.recursive)
	cmd.Flags().BoolVar(&c.check, "check", false, "compare the index with the records without changing it")
	cmd.Flags().BoolVar(&c.drop, "drop", false, "remove the index; the records are then read sequentially")
	cmd.Flags().BoolVar(&c.search, "search", false, "act on the search index instead of the offset index")
	cmd.Flags().BoolVar(&c.verify, "verify", false, "with --search, also reread the indexed records, and rebuild the index if they have changed")
	c.timeField.add(cmd, "with --search, index the timestamp in `FIELD` (default: that of the existing index, or detected)")
	return cmd
}

func (c *indexCommand) run(cmd *cobra.Command, args []string) error {
	ctx := cmd.Context()
	if c.check && c.drop {
		return usagef("index: --check and --drop cannot be used together")
	}
	for _, flag := range []string{"time-field", "time-layout", "verify"} {
		if c.onCommandLine(cmd, flag) && (!c.search || c.check || c.drop) {
			return usagef("index: --%s requires --search, and cannot be used with --check or --drop", flag)
		}
	}
	return c.eachLog(ctx, args, c.recursive, c.unfit, func(path string) error { return c.runOne(ctx, store.Resolve(nil, path)) })
}

// unfit returns the reason why a log cannot have the index, if there is one.
func (c *indexCommand) unfit(found *discover.Search, path string) string {
	if info, err := os.Stat(path); err == nil && info.IsDir() && !c.search {
		return "its writer indexes it"
	}
	if found.InSet(path) && !c.search && !exists(index.Path(path)) {
		return "an index would separate it from its rotated set in 'jlq serve --discover'"
	}
	return c.notLines(found, path)
}

func (c *indexCommand) runOne(ctx context.Context, loc store.Location) error {
	path := loc.Given()
	if c.search {
		return c.runSearch(ctx, loc)
	}
	if dir, err := integrity.PartitionOf(path); err != nil {
		return err
	} else if dir != "" && discover.IsFolder(path) {
		return noLog(loc, &fs.PathError{Op: "index", Path: path, Err: partition.ErrNotLog})
	} else if dir != "" {
		return &usageError{
			err:  fmt.Errorf("index %s: not a plain file; a partition is indexed by its writer (for a search index, add --search)", path),
			hint: "run 'jlq verify " + human.ShellPath(dir) + "' to check the index, or 'jlq repair " + human.ShellPath(dir) + "' to rebuild it",
		}
	}
	switch name := index.Path(path); {
	case c.check:
		return c.compare(ctx, path, name)
	case c.drop:
		err := index.RemoveFile(path, name, nil)
		if errors.Is(err, fs.ErrNotExist) {
			return &codeError{exitMissing, err}
		}
		return err
	default:
		return c.build(ctx, path, name)
	}
}

func (c *indexCommand) build(ctx context.Context, path, name string) error {
	_, noIndex := os.Stat(name)
	begun := time.Now()
	bar := c.ui.Progress("index " + path)
	rep, err := index.BuildFile(ctx, path, name, &index.Options{Progress: bar.Set})
	bar.Finish()
	if noIndex == nil && errors.Is(err, fs.ErrPermission) {
		return &codeError{exitIndex, err} // a stale index remains
	} else if err != nil {
		return err
	}
	what := "up to date"
	switch {
	case rep.Rebuilt && noIndex == nil:
		what = "rebuilt: " + rep.Reason
	case rep.Rebuilt:
		what = "built"
	case rep.Extended:
		what = fmt.Sprintf("extended by %s", ui.Records(rep.Added))
	}
	c.report("%s: %s of %s, %s (%.2f s)", name, ui.Records(rep.Records), ui.Bytes(rep.End), what, time.Since(begun).Seconds())
	c.noteTail(path, rep)
	return nil
}

func (c *indexCommand) noteTail(path string, rep index.Report) {
	if rep.Tail > 0 {
		c.report("%s: the last line (%s) is not indexed because it has no newline", path, ui.Count(rep.Tail, "byte"))
	}
}

func (c *indexCommand) compare(ctx context.Context, path, name string) error {
	if err := refuseForeign(path); err != nil {
		return err
	}
	bar := c.ui.Progress("check " + name)
	rep, problems, err := index.CheckFile(ctx, path, name, &index.Options{Progress: bar.Set})
	bar.Finish()
	if errors.Is(err, fs.ErrNotExist) {
		return &codeError{exitMissing, err}
	}
	if err != nil {
		return err
	}
	for _, p := range problems {
		if err := c.out.WriteText(fmt.Sprintf("%s: %v\n", name, p)); err != nil {
			return err
		}
	}
	c.noteTail(path, rep)
	switch {
	case len(problems) > 0:
		c.report("%s: the index does not match %s; run 'jlq repair %s' to preview a repair", name, path, human.ShellPath(path))
		return silent(exitIndex)
	case rep.Behind > 0:
		c.report("%s: the index is correct but lacks %s; run 'jlq index %s' to update it", name, ui.Count(rep.Behind, "line"), human.ShellPath(path))
		return silent(exitMissing)
	}
	c.report("%s: the index is correct, %s", name, ui.Records(rep.Records))
	return nil
}

// runSearch builds, checks or removes the search index of a file, partition or topic.
func (c *indexCommand) runSearch(ctx context.Context, loc store.Location) error {
	path := loc.Given()
	// Dropping must work even if the file has been compressed in place since.
	if c.isStdin(path) || !c.drop && c.isStream(path, readFlags{}) {
		return &usageError{
			err:  fmt.Errorf("index %s: a pipe, a compressed file or a file of another format cannot have a search index", path),
			hint: "store the records in a log and index that: jlq cat " + human.ShellPath(path) + " | jlq append --search-index LOG",
		}
	}
	return c.eachPartition(ctx, loc, false, func(ctx context.Context, loc store.Location) (err error) {
		path := loc.Given()
		if dir, err := integrity.PartitionOf(path); err != nil {
			return noLog(loc, err)
		} else if dir != "" && dir != path {
			return &usageError{fmt.Errorf("index %s: the file is part of a partition", path), "run 'jlq index --search " + human.ShellPath(dir) + "'"}
		}
		stored := &reader.Options{Logger: c.logger()}
		private.Of(stored).AsStored()
		log, err := reader.Open(path, stored)
		if err != nil {
			return noLog(loc, err)
		}
		defer func() { err = cmp.Or(err, log.Close()) }()
		switch {
		case c.drop:
			return skipindex.Remove(log)
		case c.check:
			return c.checkSearch(ctx, log)
		default:
			return c.buildSearch(ctx, log)
		}
	})
}

func (c *indexCommand) buildSearch(ctx context.Context, log *reader.Log) error {
	begun := time.Now()
	bar := c.ui.Progress("index " + log.Path())
	r, err := skipindex.Update(ctx, log, &skipindex.Options{
		Progress: bar.Set, TimeField: cmp.Or(c.timeField.TimeField, skipindex.TimeField(nil, log)), Verify: c.verify,
	})
	bar.Finish()
	if err != nil {
		return err
	}
	if err := skipindex.RequireIndexes(log); err != nil {
		return err
	}
	what := "up to date"
	switch {
	case r.Rebuilt != "":
		what = "rebuilt because " + r.Rebuilt
	case r.Added == r.Records && r.Added > 0:
		what = "built"
	case r.Added > 0:
		what = "extended by " + ui.Records(r.Added)
	}
	c.report("%s: search index %s: %s (%.2f s)", log.Path(), what, searchSummary(r), time.Since(begun).Seconds())
	return nil
}

func (c *indexCommand) checkSearch(ctx context.Context, log *reader.Log) error {
	path := log.Path()
	if err := skipindex.RequireIndexes(log); err != nil {
		return err
	}
	status, err := skipindex.Check(ctx, log)
	if err != nil {
		return err
	}
	for _, p := range status.Wrong {
		if err := c.out.WriteText(p.Error() + "\n"); err != nil {
			return err
		}
	}
	switch quoted := human.ShellPath(path); {
	case len(status.Wrong) > 0:
		c.report("%s: the search index does not match the records; run 'jlq index --search --verify %s' to correct it", path, quoted)
		return silent(exitIndex)
	case status.Behind > 0 && status.Bytes == 0:
		c.report("%s: there is no search index; run 'jlq index --search %s' to build it", path, quoted)
		return silent(exitMissing)
	case status.OldTimes:
		c.report("%s: the search index is correct, but time ranges cannot use it because an earlier release built it; run 'jlq index --search %s' to rebuild it", path, quoted)
		return silent(exitMissing)
	case status.Behind > 0:
		c.report("%s: the search index is correct but lacks %s of records; run 'jlq index --search %s' to extend it", path, ui.Bytes(status.Behind), quoted)
		return silent(exitMissing)
	}
	c.report("%s: the search index is correct: %s", path, searchSummary(status.Report))
	return nil
}

// searchSummary reports what a search index covers and how much space it takes.
func searchSummary(r skipindex.Report) string {
	text := fmt.Sprintf("%s in %s, %s", ui.Records(r.Records), ui.Count(r.Blocks, "block"), ui.Bytes(r.Bytes))
	if r.Covered > 0 {
		text += fmt.Sprintf(", %.1f%% of %s", 100*float64(r.Bytes)/float64(r.Covered), ui.Bytes(r.Covered))
	}
	return text
}
