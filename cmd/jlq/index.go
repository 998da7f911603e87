package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/index"
	"example.com/jlq/internal/check"
	"example.com/jlq/internal/ui"
)

type indexCommand struct {
	*app
	check, drop bool
}

func (a *app) indexCmd() *cobra.Command {
	c := &indexCommand{app: a}
	cmd := &cobra.Command{
		Use:   "index FILE",
		Short: "index a JSON-lines file for access by offset",
		Long: `index builds FILE.index for a JSON-lines file, or adds the new lines to it. It rebuilds
an index that does not match the file, and never changes the file itself. A last line is
indexed only once it has a newline. Partitions are indexed by their writer instead.
A file of another format, such as gzip, UTF-16 or indented JSON, is refused with exit code 2.

--check compares the index with the file and changes nothing. The exit code is 0 if the
index is correct and complete, 1 if it is missing or lacks lines, and 5 if it is wrong.`,
		Example: `  jlq index app.jsonl
  jlq index --check app.jsonl && jlq get app.jsonl 900000000`,
		Args: wantArgs(1, 1, "one FILE"),
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd.Context(), args[0]) },
	}
	cmd.Flags().BoolVar(&c.check, "check", false, "compare the index with the file without changing it")
	cmd.Flags().BoolVar(&c.drop, "drop", false, "remove the index; the file is then read sequentially")
	return cmd
}

func (c *indexCommand) run(ctx context.Context, path string) error {
	if c.check && c.drop {
		return usagef("index: --check and --drop cannot be used together")
	}
	if dir, err := check.PartitionOf(path); err != nil {
		return err
	} else if dir != "" {
		return &usageError{
			err:  fmt.Errorf("index %s: not a plain file; a partition is indexed by its writer", path),
			hint: "run 'jlq verify " + dir + "' to check the index, or 'jlq repair " + dir + "' to rebuild it",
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
		c.report("%s: the index does not match %s; run 'jlq repair %s' to preview a repair", name, path, path)
		return silent(exitIndex)
	case rep.Behind > 0:
		c.report("%s: the index is correct but lacks %s; run 'jlq index %s' to update it", name, ui.Count(rep.Behind, "line"), path)
		return silent(exitMissing)
	}
	c.report("%s: the index is correct, %s", name, ui.Records(rep.Records))
	return nil
}
