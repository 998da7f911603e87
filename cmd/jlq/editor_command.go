package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/format"
	"example.com/jlq/internal/jsonl"
	"example.com/jlq/internal/segment"
)

const viewLong = `view opens the file that holds a record in $VISUAL, $EDITOR or less, at the record's line.
Without a position it opens the last record.

The position is N, -N (counted from the end), start, end, @TIME (the first record at or
after it) or an id such as orders-0@42. In a topic, records are ordered by time across the
partitions, and an offset must be written as an id.

The variables may hold arguments, such as "code --wait". vi, vim, neovim, nano, emacs,
micro, kakoune and Notepad++ open the file read-only. VS Code, Helix, Sublime Text, Zed and
emacsclient only go to the line: do not save the file there. An unrecognized editor gets
only the file name, and the line is reported on stderr.

The exit code is 1 if there is no such record, and 2 if the editor fails.`

// editorCommand is "jlq view".
type editorCommand struct {
	*app
	pickFlags
	print bool

	file string // holds the record; empty until it is found
	line uint64
}

func (a *app) viewCmd() *cobra.Command {
	c := &editorCommand{app: a}
	cmd := &cobra.Command{
		Use:        "view LOG [OFFSET|@TIME|ID]",
		SuggestFor: []string{"open", "edit", "less"},
		Short:      "open a record in your editor, at its line",
		Long:       viewLong,
		Example: `  jlq view orders 42
  jlq view app.jsonl @-3h
  jlq view --print orders orders-0@7`,
		Args: wantArgs(1, 2, "a LOG and at most one OFFSET, @TIME or ID"),
		RunE: c.run,
	}
	c.readFlags.add(cmd)
	c.order.field.add(cmd, "time-field", timeFieldHelp)
	c.times.zone.add(cmd)
	cmd.Flags().BoolVar(&c.print, "print", false, "print FILE:LINE instead of starting the editor")
	return cmd
}

func (c *editorCommand) run(cmd *cobra.Command, args []string) error {
	path, position := args[0], "end"
	if err := turned(cmd, "OFFSET", path, args[1:]); err != nil {
		return err
	}
	if len(args) == 2 {
		position = args[1]
	}
	at, err := parseLocation(position, c.times.zone.now())
	if err != nil {
		return &usageError{err: err}
	}
	if !at.single {
		return &usageError{fmt.Errorf("view: %s is a range; want one record", position), "jlq cat -o RANGE prints a range"}
	}
	if at.from.kind == atEnd {
		at.from = bound{kind: atLast, n: 1}
	}
	c.offsets.offsets = at

	// The log is closed before the editor starts, so that jlq does not keep trimmed
	// segments on disk. An incomplete index is an error even if the record is found.
	logErr := c.pick(cmd, &c.pickFlags, path, func(string) {}, c.findInTopic, c.findInLog)
	if c.file == "" {
		return cmp.Or(logErr, missing("%s: no record at %s", path, position))
	}
	if _, err := os.Stat(c.file); err != nil {
		return &usageError{err, "run 'jlq verify " + path + "' for details"}
	}
	if c.print {
		location := fmt.Appendf(nil, "%s:%d", c.file, c.line)
		if c.out.Terminal {
			location = format.AppendVisible(nil, location)
		}
		err = c.out.WriteLine(location, "\n")
	} else {
		err = c.openEditor(c.file, c.line)
	}
	return cmp.Or(err, logErr)
}

func (c *editorCommand) findInLog(r *resolver) error {
	start, next, err := r.bounds()
	if err != nil {
		return err
	}
	if start == next {
		return missing("%s: the log holds no complete record", r.log.Path())
	}
	offset, err := r.exactly(c.offsets.offsets)
	if err != nil || offset >= next && c.offsets.from.kind == atTime {
		return err
	}
	// A damaged or oversized record is a good reason to open an editor.
	_, _, _, err = r.log.Locate(offset)
	if _, damaged := errors.AsType[*segment.CorruptError](err); damaged || errors.Is(err, jsonl.ErrTooLarge) {
		c.complain(err)
	} else if err != nil {
		return err
	}
	c.file, c.line = newLineFinder(r.ctx, r.log).find(offset)
	return nil
}

func (c *editorCommand) findInTopic(t *topicView) error {
	finders, err := t.lineFinders()
	if err != nil {
		return err
	}
	opts, nth := t.opts, uint64(1)
	if from := c.offsets.from; from.kind == atLast {
		opts.Backward, nth = true, from.n
	} else if opts.Spans, err = t.spans(c.offsets.offsets); err != nil {
		return err
	}
	for rec, err := range t.t.Records(&opts) {
		if err = cmp.Or(err, context.Cause(t.ctx)); err != nil || nth == 0 {
			return err
		}
		if nth--; nth == 0 {
			c.file, c.line = finders[rec.ID.Partition].find(rec.Offset)
			break
		}
	}
	return nil
}
