package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/compress"
	"example.com/jlq/internal/jsonl"
	"example.com/jlq/internal/segment"
	"example.com/jlq/internal/ui"
	"example.com/jlq/internal/vfs"
	"example.com/jlq/reader"
)

// readFlags are those of every command that reads records.
type readFlags struct {
	max     sizeFlag
	onBad   skipFlag // of the commands that add it
	lenient *where   // nil: what is larger than max is an error; else it takes it, and reading goes on
}

func (f *readFlags) add(cmd *cobra.Command) {
	cmd.Flags().Var(&f.max, "max-record", "the largest record that is read; a longer one is an error (default 16M, or more where the log's writer was allowed more)")
	cmd.Flags().Lookup("max-record").DefValue = ""
}

// refuseSmall refuses a --max-record below the default: a record that was stored
// is no damage because it is long. One that is set for all commands is about others.
func (f *readFlags) refuseSmall(a *app, cmd *cobra.Command) error {
	if f.max == 0 || f.max >= jsonl.DefaultMaxBytes || slices.Contains(a.fromEnv, envPrefix+"MAX_RECORD") {
		return nil
	}
	return &usageError{
		err:  fmt.Errorf("%s: --max-record %s: records of up to %s may have been stored, and are looked into; it takes larger ones than that", cmd.Name(), f.max.String(), sizeText(jsonl.DefaultMaxBytes)),
		hint: `jlq cat LOG -F '%S %o\n' | sort -n | tail shows the largest records`,
	}
}

// withLog opens a log for reading, without lock and writing nothing, for as
// long as do takes. When ctx ends, the log is closed under it: that stops what
// looks for a line in a large file without an index.
func (a *app) withLog(ctx context.Context, path string, flags readFlags, do func(*reader.Log) error) error {
	if err := checkPlain(path); err != nil {
		return err
	}
	opts := &reader.Options{MaxRecordBytes: int(flags.max), Logger: a.logger(), RejectNUL: true, Checksums: flags.lenient != nil}
	if flags.onBad.value == "skip" {
		a.skip = &skipper{app: a, name: path}
		opts.Skip = a.skip.damage
		defer a.skip.tell()
	} else if flags.lenient.goesOn() {
		opts.SkipLarge = flags.lenient.tooLarge
	}
	count := a.ui.Counting(path)
	opts.Counting = count.Set
	log, err := reader.Open(path, opts)
	if err != nil {
		return noLog(path, err)
	}
	if a.skip != nil {
		a.skip.bare = log.Place().Bare
	}
	incomplete := a.checkIndexEnd(log, path)
	stop := context.AfterFunc(ctx, func() { _ = log.Close() }) // it was only read
	err = hintTime(do(log), func() string { return timeHint(log) })
	if !stop() && errors.Is(err, reader.ErrClosed) {
		return context.Cause(ctx)
	}
	if closed := log.Close(); err == nil && ctx.Err() == nil {
		err = closed
	}
	if err == nil {
		count.Hint()
	}
	if code := exitCode(err); incomplete != exitOK && (code == exitOK || code == exitMissing) {
		err = &codeError{incomplete, err}
	}
	return flags.advise(log, named(path, err))
}

// noLog says of a path that there is nothing, rather than how that was found
// out.
func noLog(path string, err error) error {
	if errors.Is(err, vfs.ErrNotRegular) && strings.HasPrefix(path, "/dev/") {
		return &usageError{err: err, hint: throughPipe}
	}
	if in := logIn(path); in != "" && errors.Is(err, segment.ErrNotLog) {
		return &usageError{err: err, hint: "did you mean " + in + "?"}
	}
	e, ok := errors.AsType[*fs.PathError](err)
	if !ok || e.Path != path || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err = fmt.Errorf("%s: no such log: %w", path, e.Err)
	if path == "-" {
		return &usageError{err: err, hint: throughPipe}
	}
	if near := nearLog(path); near != "" {
		return &usageError{err: err, hint: "did you mean " + near + "?"}
	}
	return err
}

// advise adds to an error about damage what can be done about it.
func (f readFlags) advise(log *reader.Log, err error) error {
	path := log.Place().Path
	if away, ok := errors.AsType[*segment.SegmentAwayError](err); ok {
		hint := awayHint(path, away.Base)
		if _, more := behindAway(path, away.Base); more && f.onBad.value == "fail" {
			hint = "--on-bad skip leaves it out; " + hint
		}
		return &usageError{err: err, hint: hint}
	}
	if errors.Is(err, jsonl.ErrTooLarge) && f.onBad.value == "fail" {
		return &usageError{err: err, hint: "--on-bad skip reads on behind it"}
	}
	if _, damaged := errors.AsType[*segment.CorruptError](err); !damaged {
		return err
	}
	hint := fmt.Sprintf("jlq verify %s says what is wrong, jlq repair %s shows how to mend it", path, path)
	if f.onBad.value != "" && f.onBad.value != "skip" {
		hint = "--on-bad skip reads on behind it; " + hint
	}
	return &usageError{err: err, hint: hint}
}

// named adds the name of the log to an error that does not say it.
func named(path string, err error) error {
	if _, ok := errors.AsType[*segment.RangeError](err); ok {
		return fmt.Errorf("%s: %w", path, err)
	}
	return err
}

// namedFull adds the name of the log to any error that does not begin with it.
func namedFull(path string, err error) error {
	if err == nil || strings.HasPrefix(err.Error(), path) {
		return err
	}
	return fmt.Errorf("%s: %w", path, err)
}

// checkIndexEnd reports a partition whose index and records end at different
// places. It returns the exit code for a command that otherwise succeeds, which is
// not exitOK if the output may lack records.
func (a *app) checkIndexEnd(log *reader.Log, path string) (code int) {
	lines, size, err := log.Behind()
	unindexed := false
	if err == nil && lines > 0 {
		unindexed, err = log.Unindexed()
	}
	ahead, aheadErr := log.Ahead()
	// Damage and missing files are reported by the read that reaches them.
	for _, err := range []error{err, aheadErr} {
		if _, system := errors.AsType[*fs.PathError](err); system && !errors.Is(err, fs.ErrNotExist) {
			a.report("%s: cannot check that the index covers all records: %v", path, err)
			return exitUsage
		}
	}
	least := ""
	if size >= reader.BehindLimit {
		least = "at least "
	}
	switch {
	case unindexed:
		code = exitIndex
		a.report("%s: the index is not whole: %s%s (%s) behind it not shown; opening the log for appending, or jlq repair %s, derives it from the records",
			path, least, ui.Count(lines, "record"), ui.Count(size, "byte"), path)
	case lines > 0 && ahead == 0:
		a.report("%s: %s%s (%s) behind the index not shown; opening the log for appending makes records of those that are valid", path, least, ui.Count(lines, "whole line"), ui.Count(size, "byte"))
	}
	if ahead > 0 {
		a.report("%s: at the end of its index, %s no record, which is not counted; run 'jlq repair %s' to preview a repair", path, entriesText(ahead), path)
	}
	return code
}

// checkPlain refuses what cannot be a log although it may hold records.
func checkPlain(path string) error {
	packing := compress.FileFormat(path)
	if packing == "" && missingPacked(path) {
		packing = "a compressed file by its name"
	}
	if packing == "" {
		return nil
	}
	return &usageError{
		err:  fmt.Errorf("%s: is compressed (%s); a log has positions and must be plain", path, packing),
		hint: fmt.Sprintf("jlq append NEW %s stores what is in it", path),
	}
}

// missingPacked reports whether path, which does not exist, would become a
// log with the name of a compressed file.
func missingPacked(path string) bool {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".gz", ".zst":
		_, err := os.Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	return false
}
