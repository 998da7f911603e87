package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/query"
)

const (
	stdinArg  = "-"
	stdinName = "stdin"

	logsHelp = `LOG may be compressed, a FIFO, or - for stdin, which is the default if stdin is piped.
Several LOGs are read as one log, in the order given or merged with --order time. See
'jlq help input' for the formats.`
)

// piped reports whether stdin supplies data, unlike a terminal or /dev/null.
func (a *app) piped() bool {
	if file, ok := a.stdin.(*os.File); ok {
		info, err := file.Stat()
		return err == nil && info.Mode()&fs.ModeCharDevice == 0
	}
	return a.stdin != nil
}

// isStdin reports whether a LOG stands for stdin rather than for a log named "-".
func (a *app) isStdin(path string) bool { return path == stdinArg && (a.piped() || !exists(path)) }

// wantLogs accepts any number of logs, or none if stdin is piped.
func (a *app) wantLogs(cmd *cobra.Command, args []string) error {
	if len(args) == 2 && args[0] != stdinArg && args[1] != stdinArg && !(exists(args[0]) && exists(args[1])) {
		// As in 'jlq head 5 LOG'.
		if hint := argsHint(cmd, args); hint != seeHelp(cmd) {
			absent := args[0]
			if exists(absent) {
				absent = args[1]
			}
			return &usageError{fmt.Errorf("%s: no such log", absent), hint}
		}
	}
	return wantArgs(1, -1, "a LOG or piped input")(cmd, a.orStdin(args))
}

// orStdin supplies a missing LOG if stdin is piped.
func (a *app) orStdin(logs []string) []string {
	if len(logs) == 0 && a.piped() {
		return []string{stdinArg}
	}
	return logs
}

// withoutIndexes drops the index files that a pattern such as app.jsonl* matches.
func withoutIndexes(logs []string) []string {
	return slices.DeleteFunc(slices.Clone(logs), func(path string) bool {
		ext := filepath.Ext(path)
		return (ext == filename.IndexExt || skipindex.IsSidecar(path)) && slices.Contains(logs, strings.TrimSuffix(path, ext))
	})
}

// stdinFirst makes LOG optional in a command that takes "LOG POSITION…".
func (a *app) stdinFirst(cmd *cobra.Command) {
	complete := func(args []string) []string {
		for _, arg := range args {
			if _, err := query.ParseRange(arg, time.Now()); err != nil || exists(arg) {
				return args
			}
		}
		return append(a.orStdin(nil), args...)
	}
	check, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, complete(args)) }
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, complete(args)) }
}
