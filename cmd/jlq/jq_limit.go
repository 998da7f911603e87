package main

import (
	"fmt"
	"os"
	"time"

	"example.com/jlq/internal/program"
	"example.com/jlq/internal/ui"
)

// jqLimitError ends a command whose program exceeded a limit on the log name.
// Continuing would usually fill the memory again for every record.
func jqLimitError(name string, limit *program.LimitError) error {
	record := limit.Record.ID
	if limit.Record.Offset == program.UnknownOffset {
		record = "offset unknown"
	} else if record == fmt.Sprintf("%d@%d", limit.Record.Partition, limit.Record.Offset) {
		record = "offset " + ui.Int(limit.Record.Offset) // the log is not in a topic
	}
	return &codeError{exitInvalid, &usageError{
		fmt.Errorf("%s: %s: jq: %w", name, record, limit),
		"check the program for endless recursion or huge values; --jq-memory raises the memory limit",
	}}
}

// jqAbort returns the [program.Runner.Abort] for the log name. It exits the
// process, because Go cannot stop a goroutine from outside.
func (a *app) jqAbort(name string) func(*program.LimitError) {
	return func(limit *program.LimitError) {
		// Memory keeps growing, so do not wait long for a blocked stdout.
		flushed := make(chan error, 1)
		go func() { flushed <- a.out.Show() }()
		direct := newApp(nil, nil, a.ui.Stderr) // a.report may wait for stdout or the pager
		select {
		case err := <-flushed:
			direct.complain(err)
		case <-time.After(200 * time.Millisecond):
		}
		direct.complain(jqLimitError(name, limit))
		os.Exit(exitInvalid)
	}
}
