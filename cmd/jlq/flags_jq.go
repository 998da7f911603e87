package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/topic"
)

// jqFlags are --jq and its options.
type jqFlags struct {
	text   string
	raw    bool
	memory int64
}

func (f *jqFlags) add(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("PROGRAM", func(text string) error {
		if f.text = text; text == "" {
			return errors.New("expected a program; . is the whole record")
		}
		return nil
	}), "jq", "transform each record with a jq PROGRAM, such as '{ts, msg}' (see 'jlq help jq')")
	f.memory = jq.DefaultMemory
	cmd.Flags().Var(&parsedFlag{typ: "BYTES", text: human.Size(f.memory), set: func(text string) (err error) {
		f.memory, err = human.ParseSize(text, 1, 1<<60)
		return err
	}}, "jq-memory", "with --jq, the memory that the program may use for one record")
	cmd.Flags().BoolVar(&f.raw, "raw-output", false, "with --jq, print string results without quotes and escapes")
}

// check validates the flags. --raw-output selects the raw format, even on a terminal.
func (f *jqFlags) check(cmd *cobra.Command, out *formatFlags) error {
	const minMemory = 16 << 20 // well above what the rest of the process allocates
	switch {
	case f.text == "" && f.raw:
		return &usageError{errors.New("--raw-output requires --jq"), seeHelp(cmd)}
	case f.text != "" && f.memory < minMemory:
		return &usageError{errors.New("--jq-memory must be at least " + human.Size(minMemory)), seeHelp(cmd)}
	case f.raw && cmp.Or(out.format, "raw") != "raw":
		return &usageError{errors.New("--raw-output requires -F raw, because other formats print JSON"), seeHelp(cmd)}
	case f.raw:
		out.format = "raw"
	}
	return nil
}

// jqRunner compiles --jq for a command that fetches single records from the log at path.
// It returns nil without --jq.
func (a *app) jqRunner(cmd *cobra.Command, path string, f *jqFlags, out *formatFlags) (*jq.Runner, error) {
	if err := f.check(cmd, out); err != nil || f.text == "" {
		return nil, err
	}
	p, err := jq.Compile(f.text, f.memory)
	if err != nil {
		return nil, jqCompileError(err)
	}
	runner := p.Runner()
	runner.Raw = f.raw
	runner.Abort = func(e *jq.LimitError) {
		a.abort(jqError(path, topic.ID{Offset: e.Record.Offset}, e))
	}
	return runner, nil
}

func jqCompileError(err error) error {
	if e, ok := errors.AsType[*jq.Error](err); ok {
		return &codeError{exitFilter, &usageError{errors.New(e.String()), "run 'jlq help jq' for the supported language"}}
	}
	return err
}

// jqError returns the error that ends a command whose jq program halted or ran out of
// memory at the record id. It returns nil for any other err.
func jqError(path string, id topic.ID, err error) error {
	if limit, ok := errors.AsType[*jq.LimitError](err); ok {
		return &codeError{exitInvalid, &usageError{
			fmt.Errorf("%s: %s: jq: %w", path, render.RecordName(id), limit),
			"check the program for endless recursion or huge values; --jq-memory raises the memory limit",
		}}
	}
	halt, ok := errors.AsType[*jq.Halt](err)
	if !ok {
		return nil
	}
	exit := &codeError{code: halt.Code & 0xff}
	if halt.Code == exitIndex {
		exit.code = exitInvalid // the default of halt_error means something else in jlq
	}
	if halt.Text != "" {
		exit.err = fmt.Errorf("%s: %s: jq: %w", path, render.RecordName(id), halt)
	}
	return exit
}

// abort exits the process, because Go cannot stop a runaway jq built-in from outside.
func (a *app) abort(err error) {
	// Memory keeps growing, so do not wait long for a blocked stdout.
	flushed := make(chan error, 1)
	go func() { flushed <- a.out.Show() }()
	direct := newApp(nil, nil, a.ui.Stderr) // a.report may wait for stdout or the pager
	select {
	case err := <-flushed:
		direct.complain(err)
	case <-time.After(200 * time.Millisecond):
	}
	direct.complain(err)
	os.Exit(exitInvalid)
}
