package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/cursorfile"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const cursorHelp = `--cursor-file FILE continues after the last record that an earlier run wrote out, and saves
the new place in FILE. It needs no write access to the logs. -o, --since and tail's -n apply
only if FILE is missing or empty. With a wildcard, several LOGs or --recursive, FILE has a place
for each file, partition and topic, so each line comes once, whenever its file arrives. If a log
was replaced, truncated or restored to an earlier state, the command reads only the others, and
exits with code 4. If retention or a rotation has removed unread records, the command prints the
rest, saves its place and exits with code 4. A deleted file that may have had no new lines only
gives a warning.

With a cursor, the last line of a file waits for its newline. However, with a wildcard, several
LOGs or --recursive, it is printed at once if it is a whole JSON object. A run without a match
exits with code 1, as any filter does, and each run of -F csv prints its own table. The cursor
also passes the records that a filter rejects, so a warning about the filter comes with the
command that takes the cursor back.

A record counts as written once a pipe has accepted it; to confirm each one, use 'jlq consume'.
After a kill or a failed write, the next run repeats up to 250 ms of output, or about 1 MB if
the pipe is read slowly. The last line of the failed run may be incomplete.`

func (f *printFlags) addCursor(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("FILE", func(text string) error {
		if text == "" || text == stdinArg {
			return errors.New("expected the path of a file")
		}
		f.cursorFile = text
		return nil
	}), "cursor-file", "continue after the place that is saved in `FILE`, and save the new one (see 'jlq help cat')")
}

// checkCursor rejects the flags with which the output is not a run of consecutive matches.
func (f *printFlags) checkCursor(cmd *cobra.Command) error {
	for _, conflict := range []struct {
		given bool
		name  string
	}{
		{f.reverse, "-r"},
		{f.sort != nil, "--sort"},
		{f.valueFlag() != "", f.valueFlag()},
		{f.step > 1, "--step"},
		{f.context.largest() > 0, "-A, -B or -C"},
		{f.vimgrep, "--vimgrep"},
		{f.until.text != "" || f.offsets.To.Kind != query.AtEnd, "--until or a range that has an end"},
		{f.since.text != "" && f.offsets.From.Kind != query.AtStart, "both -o and --since"},
	} {
		if conflict.given {
			return badUsage(cmd, "--cursor-file cannot be combined with %s", conflict.name)
		}
	}
	return nil
}

// printFromCursor is like print for the records after the cursor in the file at path.
func (s *source) printFromCursor(ctx context.Context, path string, q *query.Query, p *render.Printer) (query.Stats, error) {
	file, err := cursorfile.Open(path, p.Console.Out.Sync)
	if err != nil {
		return query.Stats{}, fmt.Errorf("--cursor-file: %w", err)
	}
	if file.Places != nil && !s.isSet {
		return query.Stats{}, errors.Join(fmt.Errorf("--cursor-file: %s has a place in each of several logs, and cannot be used here", file.Path), file.Close())
	}
	p.Console.Out.KeepLinesWhole()
	q.Cursor = new(file.Cursor)
	private.Of(q).SetPlaces(file.Places)
	private.Of(q).SetCheckpoint(file.Save)
	notify, started := q.Notify, file.Text
	q.Notify = func(e query.Event) {
		notify(e)
		if n := e.Notice(); n == nil || n.Code != notice.RecordsPassed {
			return
		}
		if command, err := file.GoBack(started); err != nil {
			p.Console.Report("cannot keep the earlier cursor: %v", err)
		} else {
			p.Console.Hint("to go back once this command has ended, run: " + command)
		}
	}

	stats, err := s.print(ctx, q, p)
	switch failed := errors.Join(file.Save(stats.Cursor), file.Close()); {
	case failed != nil && (quiet(err) || errors.Is(failed, err)):
		err = failed
	case failed != nil:
		err = errors.Join(err, failed)
	case errors.Is(err, reader.ErrDiverged) && file.HasPlaces():
		err = &codeError{exitInvalid, &usageError{err, fmt.Sprintf(
			"put the earlier log back or, if it was rotated, name its old files too; or delete its line in %s to read it from its start", human.ShellPath(file.Path))}}
	case errors.Is(err, fs.ErrNotExist):
		err = noLog(store.Resolve(nil, s.path), err)
	case errors.Is(err, reader.ErrDiverged):
		err = &codeError{exitInvalid, &usageError{err, fmt.Sprintf(
			"put the earlier log back or, if it was rotated, quote a wildcard that also matches its old files; "+
				"or run 'rm %s' to start again, which skips any unread records of the earlier log; -o or --since then selects the start", human.ShellPath(file.Path))}}
	}
	return stats, err
}
