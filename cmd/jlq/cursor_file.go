package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const cursorHelp = `--cursor-file FILE continues after the last record that an earlier run wrote out, and saves
the new place in FILE. It works on a partition, a topic, or the current file of a rotated set,
and needs no write access to the log. -o, --since and tail's -n apply only if FILE is missing
or empty. If the log was replaced, truncated or restored to an earlier state, the command prints
nothing and exits with code 4. Trimmed records and expired files give a warning. The last line
of a file waits for its newline. A run without a match exits with code 1, as any filter does,
and each run of -F csv prints its own table.

A record counts as written once a pipe has accepted it; to confirm each one, use 'jlq consume'.
After a kill or a failed write, the next run repeats up to 250 ms of output, and the last line
of the failed run may be incomplete.`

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
		{f.related != "", "--related"},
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

// cursorFile is the file of --cursor-file, locked against other runs.
type cursorFile struct {
	path  string
	out   *ui.Output
	lock  vfs.Lock
	saved query.Cursor
}

// maxCursorBytes is enough for the largest topic.
const maxCursorBytes = 1 << 20

// openCursorFile locks and reads the file at path, and makes q start at its cursor.
func (a *app) openCursorFile(path string, q *query.Query) (_ *cursorFile, err error) {
	c := &cursorFile{path: path, out: a.out}
	if target, err := filepath.EvalSymlinks(path); err == nil { // saving would replace a link
		c.path = target
	}
	// The first read keeps a lock file from appearing beside a file that was named by mistake.
	if err := c.read(); err != nil {
		return nil, err
	}
	if c.lock, err = offsets.TryLock(vfs.OS, c.path+filename.LockExt, 0o644); err != nil {
		return nil, fmt.Errorf("--cursor-file: %w", err)
	}
	if err := c.read(); err != nil {
		return nil, errors.Join(err, c.lock.Close())
	}
	a.out.KeepLinesWhole()
	q.Cursor = new(c.saved)
	private.Of(q).SetCheckpoint(c.save)
	return c, nil
}

func (c *cursorFile) read() error {
	info, err := os.Stat(c.path)
	var text []byte
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && !info.Mode().IsRegular():
		err = vfs.ErrNotRegular
	case err == nil:
		text, err = vfs.ReadFile(vfs.OS, c.path, maxCursorBytes)
	}
	if err == nil {
		err = c.saved.UnmarshalText(bytes.TrimSpace(text))
	}
	if err != nil {
		return &usageError{fmt.Errorf("--cursor-file %s: %w", c.path, err), "name a new file, or one that --cursor-file wrote"}
	}
	return nil
}

// isCursorFile reports whether --cursor-file has written the file at path.
func isCursorFile(path string) bool {
	c := cursorFile{path: path}
	return exists(path+filename.LockExt) && c.read() == nil && c.saved != query.Cursor{}
}

// save stores a cursor after the output that precedes it, so that a crash can only repeat records.
func (c *cursorFile) save(at query.Cursor) error {
	if at == c.saved || at == (query.Cursor{}) {
		return nil
	}
	if err := c.out.Sync(); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(vfs.OS, c.path, []byte(at.String()+"\n"), 0o600); err != nil {
		return fmt.Errorf("cannot save the cursor, so the next run repeats these records: %w", err)
	}
	c.saved = at
	return nil
}

// finish saves the cursor of a query that ended with err, releases the file, and returns the result.
func (c *cursorFile) finish(at query.Cursor, err error) error {
	if failed := errors.Join(c.save(at), c.lock.Close()); failed != nil {
		if quiet(err) || errors.Is(failed, err) {
			return failed
		}
		return errors.Join(err, failed)
	}
	if errors.Is(err, reader.ErrDiverged) {
		return &codeError{exitInvalid, &usageError{err, fmt.Sprintf(
			"put the earlier log back, or run 'rm %s' to start again; -o or --since then selects the start", human.ShellQuote(c.path))}}
	}
	return err
}
