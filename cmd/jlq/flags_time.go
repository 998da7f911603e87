package main

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/reader"
)

// momentFlag is a TIME. The @ of the offset syntax is optional.
type momentFlag struct {
	text string
	time time.Time // zero if the flag is not set
}

func (f *momentFlag) String() string { return f.text }
func (f *momentFlag) Type() string   { return "TIME" }

func (f *momentFlag) Set(text string) error {
	f.text = text
	return f.inZone(time.Now().UTC())
}

func (f *momentFlag) inZone(now time.Time) (err error) {
	f.time, err = grammar.Time(f.text, now)
	return err
}

// zoneFlag is --zone. A nil Location means UTC.
type zoneFlag struct {
	*time.Location
	text string
}

func (f *zoneFlag) String() string { return f.text }
func (f *zoneFlag) Type() string   { return "ZONE" }

func (f *zoneFlag) Set(text string) (err error) {
	f.text = text
	f.Location, err = grammar.Zone(text)
	return err
}

func (f *zoneFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(f, "zone", "the time zone for TIME arguments and printed times: UTC, local, Europe/Berlin, +02:00 (default UTC)")
}

func (f *zoneFlag) now() time.Time { return time.Now().In(cmp.Or(f.Location, time.UTC)) }

func zoneOf(cmd *cobra.Command) *zoneFlag {
	if f := cmd.Flags().Lookup("zone"); f != nil {
		return f.Value.(*zoneFlag)
	}
	return &zoneFlag{}
}

// settleZone parses the time flags again, because --zone may come after them.
func settleZone(cmd *cobra.Command) (err error) {
	now := zoneOf(cmd).now()
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if value, ok := f.Value.(interface{ inZone(time.Time) error }); ok && err == nil {
			if err = value.inZone(now); err != nil {
				err = flagError(cmd, fmt.Errorf("invalid argument %q for %q flag: %w", f.Value, "--"+f.Name, err))
			}
		}
	})
	return err
}

// addTimeFlags registers the flags of a command whose argument may be @TIME.
func addTimeFlags(cmd *cobra.Command) {
	new(fieldFlag).add(cmd, "time-field", timeFieldHelp)
	new(zoneFlag).add(cmd)
	cmd.Flags().Bool("scan", false, scanHelp)
}

// timeSearchOf returns the settings of the flags that addTimeFlags registers.
func timeSearchOf(cmd *cobra.Command) reader.TimeRange {
	return reader.TimeRange{Field: timeFieldOf(cmd), Scan: cmd.Flags().Lookup("scan").Value.String() == "true"}
}

func timeFieldOf(cmd *cobra.Command) string { return cmd.Flags().Lookup("time-field").Value.String() }

// stamp formats a time for a message.
func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// addTimeSearch registers the flags that a search by time needs.
func (f *selectFlags) addTimeSearch(cmd *cobra.Command) {
	f.readFlags.add(cmd)
	f.field.add(cmd, "time-field", timeFieldHelp)
	new(zoneFlag).add(cmd)
	cmd.Flags().Var(parsed("N|DURATION", func(text string) error {
		if n, err := strconv.ParseUint(text, 10, 32); err == nil && n > 0 {
			f.slack.Slack, f.slack.SlackTime = n, 0
		} else if d, err := jsonl.ParseAge(text); err == nil && d > 0 {
			f.slack.Slack, f.slack.SlackTime = 0, d
		} else {
			return fmt.Errorf("%q is neither a number of records nor a duration, such as 10000 or 5m", text)
		}
		return nil
	}), "slack", "how far records may be out of time order, in records or time; see 'jlq seek --check' (default 2048)")
	cmd.Flags().BoolVar(&f.slack.Scan, "scan", false, scanHelp)
}

const (
	timeFieldHelp = "the `FIELD` that holds the timestamp (default: detected; see 'jlq help time')"
	scanHelp      = "find times by reading every record, which is exact in any order (see 'jlq help time')"
)
