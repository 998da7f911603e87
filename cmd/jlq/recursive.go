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

	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

const eachLogHelp = `With several LOGs, the command continues after a failure, and exits with the highest code.
--recursive skips and reports the logs to which it does not apply, such as compressed files.
If it skips them all, or warns that it has left out a possible log, the exit code is at least 2.`

// addRecursive registers --recursive and --exclude.
func addRecursive(cmd *cobra.Command, recursive *bool) {
	cmd.Flags().BoolVar(recursive, "recursive", false, "include the logs beneath each LOG that is a directory (see 'jlq help input')")
	addExclude(cmd)
}

// findLogs applies --recursive to paths. Only a follower can do without any log.
func (a *app) findLogs(paths []string, f readFlags, follow bool) (*discover.Search, error) {
	if follow && slices.ContainsFunc(paths, a.isPipe) {
		return nil, &usageError{errors.New("tail: -f --recursive cannot read a pipe"), "name a directory, or remove --recursive"}
	}
	found, err := discover.NewSearch(paths, frame.Kind(f.options().Framing), follow, a.files, a.output, a.exclusion, a.ui.Warn)
	if err != nil {
		return nil, err
	}
	a.listsLogs = true
	a.reportOthers(found)
	switch {
	case len(found.Paths) > 0:
	case follow:
		a.report("%s: there are no logs yet; waiting for them", strings.Join(paths, ", "))
	default:
		return nil, a.foundNoLogs(paths)
	}
	return found, nil
}

// foundNoLogs is the error for a search without a result.
func (a *app) foundNoLogs(paths []string) error {
	return fmt.Errorf("%s: found no logs%s", strings.Join(paths, ", "), textIf(a.exclusion.Applied(), ", apart from what --exclude leaves out"))
}

func (a *app) reportOthers(found *discover.Search) {
	if n := len(found.Others); n > 0 {
		const shown = 5
		names := strings.Join(found.Others[:min(n, shown)], ", ") + textIf(n > shown, ", ...")
		a.report("left out %s without JSON log records (%s); to read a file, name it as an argument", ui.Count(n, "file"), names)
	}
}

// isPipe reports whether a LOG is stdin or a FIFO.
func (a *app) isPipe(path string) bool {
	info, err := os.Stat(path)
	return a.isStdin(path) || err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// directoryFeed supplies the new records of 'tail -f --recursive'.
type directoryFeed struct {
	*discover.Search
	source *source
	opts   *query.Options
}

func (f directoryFeed) Follow(ctx context.Context, rest map[string]query.Query, all query.Query, emit func(string, *query.Source, *query.Record) error) error {
	if err := f.source.close(); err != nil { // open files would keep their disk space after a deletion
		return err
	}
	return f.Search.Follow(ctx, f.opts, rest, all, emit)
}

func (f directoryFeed) Joined(path string, log *query.Source) {
	f.source.names, f.source.opened = append(f.source.names, path), append(f.source.opened, log)
}

// eachLog calls do for each LOG. Of several, it reports failures and continues. Of the logs
// that --recursive finds, it passes over those for which unfit gives a reason.
func (a *app) eachLog(ctx context.Context, args []string, recursive bool, unfit func(*discover.Search, string) string, do func(path string) error) error {
	args, err := a.selectLogs(args)
	if err != nil {
		return err
	}
	incomplete := a.ui.Notices.Gaps.Cause() != nil // A wildcard has met a directory that it cannot read.
	if len(args) == 1 && !recursive && !incomplete {
		a.hintAtUnmatchedPatterns()
		return do(args[0])
	}
	logs, worst := a.withoutNonLogs(args), exitOK
	var skipped []string
	if recursive {
		found, err := a.findLogs(logs, readFlags{}, false)
		if err != nil {
			return err
		}
		logs = nil
		skipped = slices.DeleteFunc(found.Copies, func(path string) bool { return slices.Contains(args, path) })
		for _, path := range found.Paths {
			if slices.Contains(args, path) {
				logs = append(logs, path)
			} else if reason := unfit(found, path); reason == "" {
				logs = append(logs, path)
			} else {
				a.report("%s: skipped, because %s", path, reason)
				skipped = append(skipped, path)
			}
		}
		if len(logs) == 0 {
			return fmt.Errorf("%s: every log was skipped", strings.Join(args, ", "))
		}
		incomplete = incomplete || found.Incomplete
	}
	if incomplete {
		worst = exitUsage
	}
	a.hintAtUnmatchedPatterns()
	for _, path := range logs {
		err := do(path)
		if ctx.Err() != nil || exitCode(err) >= exitSignal {
			return err
		}
		a.complain(err)
		worst = max(worst, exitCode(err))
	}
	// This comes last, so that the results of the other logs do not pass for those of the whole directory.
	compressed := slices.DeleteFunc(skipped, func(path string) bool { return !compress.IsExt(filepath.Ext(path)) })
	if len(compressed) > 0 {
		a.report("skipped %s, such as %s", ui.Count(len(compressed), "compressed file"), compressed[0])
	}
	return silent(worst)
}

// notLines is the reason for eachLog to pass over a file that has to be decoded.
func (a *app) notLines(_ *discover.Search, path string) string {
	if a.isStream(path, readFlags{}) {
		return "it is compressed or is not one JSON value per line"
	}
	return ""
}
