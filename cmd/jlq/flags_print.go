package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// printFlags are the flags of cat, filter, head, tail, sample and grep.
type printFlags struct {
	selectFlags
	order  choice
	format formatFlags
	jq     jqFlags
	pager  string
	limit  countFlag

	// The remaining flags exist in only some of these commands. In the others they stay zero.
	context          contextFlags
	step             uint64
	sort             []query.SortKey
	reverse, vimgrep bool
	shortening       *shortening

	// printed, if not nil, is called after the results of q have been printed, while s is still open.
	printed func(ctx context.Context, s *source, q query.Query, stats query.Stats)
}

func (f *printFlags) add(cmd *cobra.Command, rangeUsage, numberUsage string) {
	f.selectFlags.add(cmd, rangeUsage)
	f.format.add(cmd)
	f.jq.add(cmd)
	addPager(cmd, &f.pager)
	f.order = newChoice("time", "partition")
	cmd.Flags().VarPF(&f.order, "order", "", orderUsage).DefValue = ""
	cmd.Flags().VarP(&f.limit, "number", "n", numberUsage)
}

func addPager(cmd *cobra.Command, pager *string) {
	*pager = "auto"
	cmd.Flags().Var(&parsedFlag{typ: "auto|never|CMD", text: *pager, offers: []string{"auto", "never", "less"}, set: func(text string) error {
		*pager = text
		if text == "" {
			return errors.New("want auto, never or a command")
		}
		return nil
	}}, "pager", "pager for long output on a terminal: auto ($PAGER or less), never, or a command")
}

func (f *printFlags) addStep(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("K", func(text string) (err error) {
		f.step, err = strconv.ParseUint(text, 10, 63)
		if err != nil || f.step == 0 {
			return errors.New("expected a positive number")
		}
		return nil
	}), "step", "print only the first of every K records")
}

func (f *printFlags) addSort(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("KEYS", func(text string) error {
		keys, err := query.ParseSort(text)
		f.sort = append(f.sort, keys...)
		return err
	}), "sort", "sort by `KEYS`, each FIELD or FIELD:desc, such as latency_ms:desc,user.id (repeatable; see 'jlq help cat')")
}

// addValueFlags registers the flags that select records by the values in other records.
func (f *selectFlags) addValueFlags(cmd *cobra.Command) {
	add := func(field *string, name, usage string) {
		cmd.Flags().Var(parsed("FIELD", func(text string) (err error) {
			*field, err = grammar.Field(text)
			return err
		}), name, usage+" (see 'jlq help cat')")
	}
	add(&f.latest, "latest", "keep only the last record for each value of `FIELD`, such as order_id, before filters and counts")
	add(&f.related, "related", "select all records that share the value of `FIELD`, such as trace_id, with a match")
}

// valueFlag returns one of those flags if it is set, or else "". They read all logs as one, twice.
func (f *selectFlags) valueFlag() string {
	switch {
	case f.latest != "":
		return "--latest"
	case f.related != "":
		return "--related"
	}
	return ""
}

const (
	orderUsage   = "merge partitions and logs by timestamp, or read one after another (default: merge only within a topic)"
	reverseUsage = "print the last record first"
	vimgrepUsage = "print FILE:LINE:COLUMN:TEXT, for the quickfix list of an editor"
	vimgrepHelp  = `--vimgrep prints FILE:LINE:COLUMN:TEXT for an editor's list of matches. FILE is the plain
file or the segment that holds the record. --fields and --jq shorten TEXT, and --format brief
summarizes a long record. In vim:
`
)

// contextFlags are -A, -B and -C.
type contextFlags struct{ after, before, both countFlag }

func (c *contextFlags) add(cmd *cobra.Command, of string) {
	*c = contextFlags{-1, -1, -1}
	cmd.Flags().VarP(&c.after, "after-context", "A", "also print N records after each "+of)
	cmd.Flags().VarP(&c.before, "before-context", "B", "also print N records before each "+of)
	cmd.Flags().VarP(&c.both, "context", "C", "also print N records before and after each "+of)
}

// largest returns the largest of the three values, or -1 if none is set.
func (c *contextFlags) largest() countFlag { return max(c.after, c.before, c.both) }

func (c *contextFlags) size() *query.Context {
	side := func(n countFlag) uint64 {
		if n < 0 {
			n = max(0, c.both)
		}
		return uint64(n)
	}
	return &query.Context{Before: side(c.before), After: side(c.after)}
}

// formatFlags choose the output format of records.
type formatFlags struct {
	format, fields         string
	ids, offsets, rawCells bool
	color                  choice
	oneLine                bool // a summary takes one line even on a terminal, because an editor lists it
}

func (f *formatFlags) add(cmd *cobra.Command) {
	f.color = newChoice("auto", "always", "never")
	flags := cmd.Flags()
	flags.VarP(&parsedFlag{typ: "FORMAT", offers: recordfmt.Names, set: f.setFormat}, "format", "F", "the output format: raw, json, pretty, log, brief, csv, tsv, or a template such as '%o %{user.id}\\n' (see 'jlq help formats')")
	flags.Var(parsed("FIELDS", func(text string) error {
		if f.fields != "" && text == "" {
			return errors.New("want a field")
		}
		if f.fields != "" {
			f.fields += ","
		}
		f.fields += text
		return nil
	}), "fields", "print only these `FIELDS`, such as ts,user.id; they are also the columns of csv and tsv (repeatable)")
	flags.BoolVar(&f.rawCells, "raw-cells", false, "with csv and tsv, keep strings exact, even those that a spreadsheet would run as formulas")
	flags.BoolVar(&f.offsets, "offsets", false, "print the offset before each record")
	flags.BoolVar(&f.ids, "ids", false, "print the record ID, such as orders-0@42, before each record")
	flags.Var(&f.color, "color", "when to use color; auto means on a terminal, unless NO_COLOR is set; --color alone means auto")
}

func (f *formatFlags) setFormat(text string) error {
	f.format = text
	if text == "" {
		return errors.New("expected a format")
	}
	_, err := recordfmt.New(recordfmt.Options{Format: text})
	if e, ok := errors.AsType[*recordfmt.SpotError](err); ok {
		return errors.New(e.String() + "\n" + recordfmt.Tokens)
	} else if err != nil {
		return errors.New(err.Error() + human.DidYouMean(human.Nearest(text, recordfmt.Names)))
	}
	return nil
}

// needsJSON reports whether the format parses records.
func (f *formatFlags) needsJSON() bool {
	return f.fields != "" || strings.Contains(f.format, "%{") || f.format != "raw" && slices.Contains(recordfmt.Names, f.format)
}

// newPrinter returns a printer for the log at path. The flags complete opts.
func (a *app) newPrinter(path string, f *formatFlags, opts recordfmt.Options) (p *render.Printer, err error) {
	switch {
	case f.ids && f.offsets:
		return nil, usagef("--ids and --offsets cannot be combined; an ID includes the offset")
	case f.ids:
		opts.Prefix = recordfmt.IDPrefix
	case f.offsets:
		opts.Prefix = recordfmt.OffsetPrefix
	}
	p = &render.Printer{Console: a.ui, Path: path}
	opts.Format, opts.Fields, opts.RawCells = f.format, f.fields, f.rawCells
	opts.Human = opts.Human && a.out.Terminal
	opts.Visible = a.out.Terminal || f.color.value == "always"
	opts.Terminal = a.out.Terminal
	if a.out.Terminal && !f.oneLine {
		opts.Width = ui.Columns(a.out.Raw)
	}
	if a.useColor(f.color.value) {
		opts.Palette = recordfmt.Colors
	}
	p.Layout, err = recordfmt.New(opts)
	if err == nil {
		return p, nil
	}
	if e, ok := errors.AsType[*recordfmt.SpotError](err); ok {
		err = errors.New(e.String())
	}
	return nil, &usageError{err, "run 'jlq help formats' for the syntax"}
}

// useColor interprets --color. The environment cannot force color into a pipe.
func (a *app) useColor(when string) bool {
	disabled := os.Getenv("NO_COLOR") != "" || os.Getenv("CLICOLOR") == "0" || os.Getenv("TERM") == "dumb" || runtime.GOOS == "windows"
	return when == "always" || when != "never" && a.out.Terminal && !disabled
}

// jqFlags are --jq and its options.
type jqFlags struct {
	text   string
	raw    bool
	memory int64
}

func (f *jqFlags) add(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("PROGRAM", func(text string) error {
		f.text = text
		if text == "" {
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
