package main

import (
	"context"
	"errors"
	"io"
	"os"

	"example.com/jlq/internal/ui"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run is the program: it executes args and returns the exit code.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := untilSignal(context.Background())
	defer stop()
	a := newApp(stdin, stdout, stderr)
	a.args = args
	root := a.root()
	root.SetArgs(guardNegatives(root, args))
	err := root.ExecuteContext(ctx)
	if closed := a.out.Close(); closed != nil && !errors.Is(err, closed) {
		// What could not be written outranks what else went wrong: the
		// reader of stdout does not have all of it.
		a.complain(err)
		err = closed
	}
	a.complain(err)
	a.blameEnvironment(err)
	a.ui.FlushReports()
	if a.out.Paged() && brokenPipe(err) {
		return exitOK // the pager was left
	}
	return exitCode(err)
}

// app is one run of the program.
type app struct {
	stdin   io.Reader
	out     *ui.Output  // stdout, buffered
	ui      *ui.Console // stderr: messages and progress bars
	reading *reading    // how far a log is read, where that is shown
	told    error       // the last one that was reported
	skip    *skipper    // of --on-bad skip; nil without

	args    []string // the command line
	fromEnv []string // the variables that flags were taken from
}

func newApp(stdin io.Reader, stdout, stderr io.Writer) *app {
	console := ui.New(stdout, stderr)
	return &app{stdin: stdin, out: console.Out, ui: console}
}
