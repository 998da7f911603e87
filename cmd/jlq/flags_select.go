package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const offsetsHelp = "for example 100:200, -10 or @-1h (see 'jlq help offsets')"

// readFlags are the flags of every command that reads records.
type readFlags struct {
	max        sizeFlag
	onBad      choice // --on-bad; empty in commands without that flag
	onMismatch choice // --on-mismatch; empty in commands without that flag
	input      choice // --input; empty in commands without that flag

	command *cobra.Command // the command that has the flags, and perhaps --zone; may be nil

	partial      bool                       // of several logs, those that may not be opened are reported and left out
	keepPrefixes bool                       // keep the Compose or CRI prefix of each line, so that a text search covers it
	counting     func(position, size int64) // reports progress while a file's lines are counted; nil selects a progress bar
	selected     bool                       // the LOGs are listed files, which need no expansion or selection
}

// addInput registers --input, for a command that reads other programs' logs.
func (f *readFlags) addInput(cmd *cobra.Command) {
	f.input = newChoice(frame.Kinds...)
	cmd.Flags().Var(&f.input, "input", "how a file or stream separates its records (see 'jlq help input')")
}

func (f *readFlags) addOnBad(cmd *cobra.Command) {
	f.onBad = newChoice("fail", "skip")
	cmd.Flags().VarPF(&f.onBad, "on-bad", "", "fail at the first bad record, or skip bad records and blank lines and accept gaps (default: fail at damage; report invalid JSON and gaps, and fail at the end)").DefValue = ""
	f.addOnMismatch(cmd)
}

func (f *readFlags) addOnMismatch(cmd *cobra.Command) {
	f.onMismatch = newChoice("fail", "warn")
	cmd.Flags().Var(&f.onMismatch, "on-mismatch", "treat records that do not match their checksum as damaged, or warn and read them")
}

// mismatchPolicy returns the policy that --on-mismatch selects. The default leaves the decision to --on-bad.
func (f *readFlags) mismatchPolicy() reader.MismatchPolicy {
	if f.onMismatch.value == "warn" {
		return reader.MismatchWarn
	}
	return reader.MismatchDefault
}

// badPolicy returns the policy that --on-bad selects.
func (f *readFlags) badPolicy(cmd *cobra.Command) query.BadPolicy {
	switch {
	case f.onBad.value == "skip":
		return query.Skip
	case cmd.Flags().Changed("on-bad"):
		return query.Fail
	}
	return query.Report
}

func (f *readFlags) add(cmd *cobra.Command) {
	f.command = cmd
	cmd.Flags().VarPF(&f.max, "max-record", "", "the maximum size of a record to read (default 16M, or the writer's limit if that is larger)").DefValue = ""
}

func (f *readFlags) options() *query.Options {
	opts := &query.Options{MaxRecordBytes: int(f.max), KeepPrefixes: f.keepPrefixes, Counting: f.counting, OnMismatch: f.mismatchPolicy()}
	if f.command != nil {
		opts.Zone = zoneOf(f.command).named
	}
	if f.input.value != "auto" {
		opts.Framing = query.Framing(f.input.value)
	}
	return opts
}

// refuseSmall rejects a --max-record that would make stored records look damaged.
// A value from the environment is meant for other commands.
func (f *readFlags) refuseSmall(a *app, cmd *cobra.Command) error {
	if f.max == 0 || f.max >= jsonl.DefaultMaxBytes || slices.Contains(a.fromEnv, envPrefix+"MAX_RECORD") {
		return nil
	}
	return &usageError{
		err:  fmt.Errorf("%s: --max-record %s: must be at least %s, because records of that size are valid", cmd.Name(), f.max.String(), human.Size(jsonl.DefaultMaxBytes)),
		hint: `to list the largest records, run: jlq cat LOG -F '%S %o\n' | sort -n | tail`,
	}
}

// selectFlags select records by range, time and filter.
type selectFlags struct {
	readFlags
	offsets      rangeFlag
	since, until momentFlag
	field        timeFieldFlag
	slack        reader.TimeRange // --slack and --scan; only the fields Slack, SlackTime and Scan are set
	where        whereFlag        // --where and --level, or the EXPR argument of 'jlq filter'
	patterns     []string         // --grep

	latest, related        string // the fields that --latest and --related name, or ""
	explain, noSearchIndex bool
	recursive              bool

	cursorFile string // --cursor-file, or ""
	awaited    bool   // some of the LOGs do not exist yet, and --retry waits for them
}

func (f *selectFlags) add(cmd *cobra.Command, rangeUsage string) {
	f.addRange(cmd, rangeUsage)
	f.addOnBad(cmd)
	addFailOnWarning(cmd)
	cmd.Flags().BoolVar(&f.explain, "explain", false, "print the plan, and the blocks that the search index skips, on stderr")
}

// addRange registers the flags for the input and for the part of it to read.
func (f *selectFlags) addRange(cmd *cobra.Command, rangeUsage string) {
	f.addTimeSearch(cmd)
	f.addInput(cmd)
	f.offsets.add(cmd, rangeUsage+", "+offsetsHelp)
	addRecursive(cmd, &f.recursive)
	flags := cmd.Flags()
	flags.Var(&f.since, "since", "select records at or after TIME (see 'jlq help time')")
	flags.Var(&f.until, "until", "select records before TIME")
	flags.BoolVar(&f.noSearchIndex, "no-search-index", false, "read the log as if it had no search index")
}

func (f *selectFlags) ranged() bool {
	return f.offsets.given || f.since.text != "" || f.until.text != ""
}

func (f *selectFlags) times() reader.TimeRange {
	times := f.slack
	times.Since, times.Until = f.since.time, f.until.time
	times.Field, times.Format = f.field.Name, f.field.Format
	return times
}

func (f *selectFlags) query(cmd *cobra.Command) (q *query.Query, err error) {
	q = &query.Query{Range: f.offsets.Range, Times: f.times(), Explain: f.explain, NoSearchIndex: f.noSearchIndex}
	private.Of(q).SelectByTime()
	q.OnBad = f.badPolicy(cmd)
	private.Of(q).SetOnMismatch(f.mismatchPolicy())
	if q.OnBad != query.Fail {
		private.Of(q).PassOverBlankLines()
	}
	q.Latest = f.latest
	q.Related = f.related
	if f.related != "" && !f.matches() && cmd.Name() != "grep" {
		return nil, &usageError{fmt.Errorf("%s: --related requires --where, --level or --grep", cmd.Name()), "select the records to start from, as in: --level error --related " + human.ShellQuote(f.related)}
	}
	if f.where.Given() {
		q.Filter, err = f.where.compile(cmd)
	}
	if err == nil && f.patterns != nil {
		q.Grep, err = compileGrep(f.patterns, &query.GrepOptions{}, `put literal text between \Q and \E`)
	}
	if err == nil && f.until.text != "" && f.until.time.Before(f.since.time) {
		zone := zoneOf(cmd)
		err = &usageError{fmt.Errorf("%s: --until (%s) is before --since (%s)", cmd.Name(), zone.stamp(f.until.time), zone.stamp(f.since.time)), seeHelp(cmd)}
	}
	return q, err
}

// rangeFlag is -o.
type rangeFlag struct {
	query.Range
	text  string
	given bool
}

func (f *rangeFlag) String() string { return f.text }
func (f *rangeFlag) Type() string   { return "RANGE" }

func (f *rangeFlag) Set(text string) error {
	f.text, f.given = text, true
	if err := f.inZone(time.Now()); !hasType[*jsonl.EndsError](err) { // settleZone judges the ends, once --zone is known.
		return err
	}
	return nil
}

func (f *rangeFlag) inZone(now time.Time) (err error) {
	f.Range, err = query.ParseRange(f.text, now)
	return err
}

func (f *rangeFlag) add(cmd *cobra.Command, usage string) {
	f.From.Kind, f.To.Kind = query.AtStart, query.AtEnd
	cmd.Flags().VarP(f, "offset", "o", usage)
}

// fieldFlag names a field, such as user.id. A leading dot, as in filters, is optional.
type fieldFlag string

func (f *fieldFlag) String() string { return string(*f) }
func (f *fieldFlag) Type() string   { return "FIELD" }

func (f *fieldFlag) Set(text string) error {
	*f = fieldFlag(strings.TrimPrefix(text, "."))
	if *f == "" {
		return errors.New("expected the name of a field, such as customer or user.id")
	}
	return nil
}

func (f *fieldFlag) add(cmd *cobra.Command, name, usage string) { cmd.Flags().Var(f, name, usage) }

// momentFlag is a flag that takes a time, such as --since. A leading @ is optional.
type momentFlag struct {
	text string
	time time.Time // zero if the flag is not set
}

func (f *momentFlag) String() string { return f.text }
func (f *momentFlag) Type() string   { return "TIME" }

func (f *momentFlag) Set(text string) error {
	f.text = text
	return f.inZone(time.Now())
}

func (f *momentFlag) inZone(now time.Time) (err error) {
	f.time, err = grammar.Time(f.text, now)
	return err
}

// addTimeFlags registers the flags of a command whose argument may be @TIME.
func addTimeFlags(cmd *cobra.Command) {
	new(timeFieldFlag).add(cmd, timeFieldHelp)
	new(zoneFlag).add(cmd)
	cmd.Flags().Bool("scan", false, scanHelp)
}

// timeSearchOf returns the settings of the flags that addTimeFlags registers.
func timeSearchOf(cmd *cobra.Command) reader.TimeRange {
	times := timeFieldOf(cmd).timeRange()
	times.Scan = cmd.Flags().Lookup("scan").Value.String() == "true"
	return times
}

// addTimeSearch registers the flags that a search by time needs.
func (f *selectFlags) addTimeSearch(cmd *cobra.Command) {
	f.readFlags.add(cmd)
	f.field.add(cmd, timeFieldHelp)
	new(zoneFlag).add(cmd)
	cmd.Flags().Var(parsed("N|DURATION", func(text string) error {
		if n, err := strconv.ParseUint(text, 10, 32); err == nil && n > 0 {
			f.slack.Slack, f.slack.SlackTime = n, 0
		} else if d, err := human.ParseAge(text); err == nil && d > 0 {
			f.slack.Slack, f.slack.SlackTime = 0, d
		} else {
			return fmt.Errorf("%q is neither a number of records nor a duration, such as 10000 or 5m", text)
		}
		return nil
	}), "slack", "use binary search, given how far records are out of time order; see 'jlq seek --check'")
	cmd.Flags().BoolVar(&f.slack.Scan, "scan", false, scanHelp)
}

const (
	timeFieldHelp = "the `FIELD` that holds the timestamp (default: detected; see 'jlq help time')"
	scanHelp      = "ignore stored times, and read every record (see 'jlq help time')"
)
