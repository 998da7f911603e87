package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const viewLong = `view opens the file that holds a record in $VISUAL, $EDITOR or less, at the record's line.
Without a position it opens the last record.

The position is N, -N (counted from the end), start, end, @TIME (the first record at or
after it) or a record ID such as orders-0@42. In a topic, records are ordered by time across the
partitions, and an offset must be written as a record ID.

The variables may hold arguments, such as "code --wait". vi, vim, neovim, nano, emacs,
micro, kakoune and Notepad++ open the file read-only. VS Code, Helix, Sublime Text, Zed and
emacsclient only go to the line: do not save the file there. An unrecognized editor gets
only the file name, and the line is reported on stderr.

Beyond the first 4 MiB of a file, less goes to the record's byte position and counts no lines.
Type -n there to turn line numbers on.

For a compressed segment, a compressed file or another stream, the editor gets a private
temporary copy of the decoded records. For a URL, the copy has up to 1000 records on each side.
It is removed when the editor's command exits. VS Code therefore gets --wait, and another
graphical editor needs its own such option. --print names the original instead, with a warning
if that may not lead an editor to the record.

The exit code is 1 if there is no such record, and 2 if the editor fails.`

type viewCommand struct {
	*app
	readFlags
	print bool
}

func (a *app) viewCmd() *cobra.Command {
	c := &viewCommand{app: a}
	cmd := &cobra.Command{
		Use:        "view LOG [OFFSET|@TIME|ID]",
		SuggestFor: []string{"open", "edit"},
		Short:      "open a record in your editor, at its line",
		Long:       viewLong,
		Example: `  jlq view orders 42
  jlq view app.jsonl @-3h
  jlq view --print orders orders-0@7`,
		Args: wantArgs(1, 2, "a LOG and at most one OFFSET, @TIME or ID"),
		RunE: c.run,
	}
	c.readFlags.add(cmd)
	c.addInput(cmd)
	addTimeFlags(cmd)
	cmd.Flags().BoolVar(&c.print, "print", false, "print FILE:LINE instead of starting the editor")
	return cmd
}

func (c *viewCommand) run(cmd *cobra.Command, args []string) error {
	position := "end"
	if len(args) == 2 {
		position = args[1]
	}
	at, err := query.ParseRange(position, zoneOf(cmd).now())
	switch {
	case err != nil:
		return &usageError{err: err}
	case !at.Single:
		return &usageError{fmt.Errorf("view: %s is a range; expected one record", position), "use 'jlq cat -o RANGE' to print a range"}
	case at.From.Kind == query.AtEnd:
		at.From = query.Bound{Kind: query.BeforeEnd, N: 1}
	}

	c.onMismatch.value = "warn" // A changed record is a reason to look at it.
	c.keepPrefixes = at.From.Kind != query.AtTime
	q := &query.Query{Range: at, Times: timeSearchOf(cmd), OptionalOffsets: !c.print}
	return c.queryLogs(args[:1], &selectFlags{readFlags: c.readFlags, offsets: rangeFlag{text: position, given: true}}, q, false, func(s *source) error {
		c.failsAtGaps = false // The result is one record.
		if c.print {
			return c.printLocation(cmd.Context(), s, q, position)
		}
		return c.edit(cmd.Context(), s, q, position)
	})
}

// printLocation prints FILE:LINE for the record that the user has called position.
func (c *viewCommand) printLocation(ctx context.Context, s *source, q *query.Query, position string) error {
	lines, warn := c.locate(ctx, s, render.Shown{File: true})
	defer warn()
	rec, found, logErr := c.find(ctx, s, q)
	if !found {
		return cmp.Or(logErr, missing("%s: no record at %s", s.path, position))
	}
	file, line := lines.Find(&rec)
	if !s.Streamed() && store.Resolve(nil, s.path).Can(store.Segments) && !exists(file) {
		return &usageError{fmt.Errorf("%s: the file is missing", file), "run 'jlq verify " + human.ShellPath(s.path) + "' for details"}
	}
	if c.out.Terminal {
		file = ui.Visible(file)
	}
	return cmp.Or(c.out.WriteLine(fmt.Appendf(nil, "%s:%d", file, line), "\n"), logErr)
}

// edit opens the editor at the record that the user has called position.
func (c *viewCommand) edit(ctx context.Context, s *source, q *query.Query, position string) error {
	release := s.close // so that jlq does not keep trimmed segments on disk
	if s.Streamed() {
		release = nil // the copy is removed with the source
	}
	if err := c.spool(ctx, s); err != nil {
		return err
	}
	rec, found, logErr := c.find(ctx, s, q)
	i := slices.IndexFunc(s.inputs, func(in query.Input) bool { return in.ID.Partition == rec.ID.Partition })
	if !found || i < 0 {
		return cmp.Or(logErr, missing("%s: no record at %s", s.path, position))
	}
	return cmp.Or(c.editRecord(ctx, c.ui, c.stdin, s.inputs[i], rec.ID.Offset, rec.Position, release), logErr)
}

// find identifies the record at q.Range.From. An incomplete index is an error even if the record is found.
func (c *viewCommand) find(ctx context.Context, s *source, q *query.Query) (rec query.Record, found bool, err error) {
	at := q.Range.From
	if s.Topic() != nil {
		nth := uint64(1)
		if at.Kind == query.BeforeEnd {
			q.Range, q.Reverse, nth = query.Range{}, true, at.N
		}
		q.Take = query.First(nth)
		stats, err := s.Run(ctx, q, func(next *query.Record) error { rec.ID = next.ID; return nil })
		return rec, nth > 0 && stats.Matched == nth, err
	}
	rec, err = s.Get(ctx, q, nil)
	unreadable := hasType[*partition.CorruptError](err) || errors.Is(err, partition.ErrTooLarge) || errors.Is(err, reader.ErrErased)
	switch {
	case hasType[*partition.RangeError](err) && at.Kind != query.AtOffset:
		return rec, false, nil
	case unreadable && q.OptionalOffsets && at.Kind == query.BeforeEnd:
		q.OptionalOffsets = false // only its offset can locate such a record
		return c.find(ctx, s, q)
	case unreadable && rec.ID.Offset != reader.UnknownOffset:
		c.complain(err) // a good reason to open an editor
		err = nil
	}
	return rec, err == nil, err
}

// editRecord opens the editor on console at a record of in.Log, and waits for it to exit. For a stream, in.Log
// must be the spooled copy. If offset is [reader.UnknownOffset], the record is at position in a plain file.
// release, if not nil, is called before the editor starts, and may close the log.
func (a *app) editRecord(ctx context.Context, console *ui.Console, stdin io.Reader, in query.Input, offset uint64, position int64, release func() error) (err error) {
	place, err := render.Place(ctx, console, in, offset, position)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, place.Close()) }()
	place.Spooled = filepath.Clean(in.Log.Path()) != filepath.Clean(in.Path) // a copy keeps the stream's name in in.Path
	if release != nil {
		if err := release(); err != nil {
			return err
		}
	}
	a.ui.ClearProgress()
	if err := console.Edit(stdin, place); err != nil {
		return &usageError{err, "set VISUAL or EDITOR to your editor, or use 'jlq view --print' to get the file and line"}
	}
	return nil
}
