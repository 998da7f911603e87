// Jlq appends to, queries, follows and verifies logs that are stored as JSON lines.
//
// Usage:
//
//	jlq COMMAND [flags]
//
// Run "jlq help" for an overview of the commands, or see docs/reference/commands.md.
//
// Only data is written to stdout. Messages go to stderr with the prefix "jlq: ".
// On a terminal, control characters, bidirectional marks and invalid UTF-8 are
// escaped, so that the contents of a log cannot control the terminal.
//
// This package only turns flags into library calls and results into text. Each
// file is named for the command that it serves.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/cmd/jlq/internal/complete"
	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/cmd/jlq/internal/startup" // also postpones the first garbage collection
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/listed"
)

func main() {
	a := newApp(os.Stdin, os.Stdout, os.Stderr)
	a.expectFiles = startup.ExpectFiles
	slog.SetDefault(a.logger()) // A library that was given no logger warns of damage through the default one.
	os.Exit(a.run(os.Args[1:]))
}

// run executes a command line and returns the exit code.
func (a *app) run(args []string) int {
	ctx, stop := a.handleSignals()
	defer stop()
	defer a.ui.FlushReports()
	a.cluster.args = args
	root := a.rootFor(args)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		root.InitDefaultHelpCmd()
		for _, cmd := range help.Commands(root) {
			complete.Register(cmd, completeTime, func(value pflag.Value) []string {
				if enum, ok := value.(interface{ offered() []string }); ok {
					return enum.offered()
				}
				return nil
			})
		}
	} else {
		args = rewriteArgs(root, args)
	}
	a.args = args
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if a.pendingTimes != nil && exitCode(err) < exitSignal {
		a.remarkOnTimes(a.pendingTimes)
	}
	if quiet(err) && exitCode(err) == exitMissing && a.out.Terminal {
		commandLine{a, cmd, cmd.Flags().Args()}.remarkOnPair()
	}
	err = a.settleWarnings(cmd, err)
	err = cmp.Or(err, a.files.Close(), a.cluster.close(), a.buckets.close())
	if closed := a.out.Close(); closed != nil && !errors.Is(err, closed) {
		// Incomplete output takes precedence over any other failure.
		a.complain(err)
		err = closed
	}
	if a.out.Paged() && brokenPipe(err) {
		return exitOK // the user quit the pager
	}
	a.complain(err)
	code := exitCode(err)
	// A drain is still an interruption. A failure takes precedence, because a service
	// manager may count the signal's code as a success.
	if received := a.shutdown.interrupted(); received != nil && !slices.Contains([]int{exitUsage, exitInvalid, exitIndex, exitLocked}, code) {
		return exitCode(received)
	}
	if len(a.fromEnv) > 0 && (code == exitUsage || code == exitFilter) && !quiet(err) {
		a.hint("flags came from the environment: " + strings.Join(a.fromEnv, ", "))
	}
	return code
}

// app is one run of the program.
type app struct {
	stdin        io.Reader
	out          *ui.Output       // stdout, buffered
	ui           *ui.Console      // stderr: messages and progress bars
	output       *discover.Output // keeps the file that is stdout from being read; nil if there is no need
	files        *listed.Files    // the plain files that were opened to select them; nil unless the command reads them once
	expectFiles  func()           // prepares the process for a listing of many files; nil if the process is not the command's own
	cleanCopies  []string         // the files that hints have proposed for clean copies
	lastReported error
	reported     atomic.Bool // report has printed a message
	failsAtGaps  bool        // the command fails at its end if a notice says that its result has a gap
	unreadable   sync.Map    // the set of paths that leaveOut has reported

	args     []string // the command line, after shorthands such as 'head -5' have been expanded
	shutdown shutdown
	cluster  clusterFlags
	buckets  bucketFlags

	exclusion        *discover.Exclusion // the patterns of --exclude; nil if there are none
	excludeAdvice    string              // how this command leaves out lines, for a user who has tried --exclude; may be empty
	hintedAtPatterns bool                // the patterns that match no file have been reported

	listsLogs bool // a wildcard or --recursive has supplied the logs, so source() is the path of each

	pendingTimes *timeCheck // a check of the TIME arguments that waits until the command has read its streams, or nil

	fromEnv []string // the environment variables that set flags
	// variablesApply has a function for each flag that is valid only with certain arguments. An environment variable sets
	// such a flag only if the function returns true for the command's arguments.
	variablesApply map[*pflag.Flag]func(args []string) bool
}

func newApp(stdin io.Reader, stdout, stderr io.Writer) *app {
	console := ui.New(stdout, stderr)
	return &app{stdin: stdin, out: console.Out, ui: console, output: discover.NewOutput(stdout, console.Warn), variablesApply: map[*pflag.Flag]func([]string) bool{}}
}

// report prints a message to stderr.
func (a *app) report(format string, args ...any) {
	a.reported.Store(true)
	a.ui.Report("%s", redact(a.cluster.redact(fmt.Sprintf(format, args...))))
}

// warn reports a problem of a log that does not stop its read.
func (a *app) warn(code notice.Code, log, format string, args ...any) {
	text := log + ": " + fmt.Sprintf(format, args...)
	a.ui.Warn(notice.New(code, log, errors.New(redact(a.cluster.redact(text)))))
}

// hint suggests an action, unless text is empty.
func (a *app) hint(text string) { a.ui.Hint(redact(a.cluster.redact(text))) }

// logger reports what the library does on its own, such as crash recovery.
func (a *app) logger() *slog.Logger { return a.ui.Logger(slog.LevelInfo) }

// warner reports only warnings, each once. Consumers use it because they claim
// partitions and reread files repeatedly.
func (a *app) warner() *slog.Logger { return a.ui.Logger(slog.LevelWarn) }
