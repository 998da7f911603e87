package main

import (
	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// timeFieldFlag is --time-field. Once the flags are settled, it also has the format that --time-layout and --zone give.
type timeFieldFlag struct{ jsonl.TimeField }

func (f *timeFieldFlag) String() string        { return f.Name }
func (f *timeFieldFlag) Type() string          { return "FIELD" }
func (f *timeFieldFlag) Set(text string) error { return (*fieldFlag)(&f.Name).Set(text) }

// add registers f as --time-field, together with --time-layout.
func (f *timeFieldFlag) add(cmd *cobra.Command, usage string) {
	cmd.Flags().Var(f, "time-field", usage)
	cmd.Flags().String("time-layout", "", "the `LAYOUT` of the timestamp, such as '%d/%m/%Y %H:%M:%S' (default: detected; see 'jlq help time')")
}

// timeRange returns an unbounded range that reads the times in f.
func (f *timeFieldFlag) timeRange() reader.TimeRange {
	return reader.TimeRange{Field: f.Name, Format: f.Format}
}

// timeFieldOf returns the flag --time-field, which cmd must have.
func timeFieldOf(cmd *cobra.Command) *timeFieldFlag {
	return cmd.Flags().Lookup("time-field").Value.(*timeFieldFlag)
}

// settleLayout gives the layout of --time-layout to --time-field.
func settleLayout(cmd *cobra.Command) error {
	layout := cmd.Flags().Lookup("time-layout")
	if layout == nil || !layout.Changed {
		return nil
	}
	if layout.Value.String() == "" {
		return badUsage(cmd, "--time-layout: the value is empty")
	}
	field := timeFieldOf(cmd)
	both, err := jsonl.WithLayout(field.TimeField, layout.Value.String())
	if err != nil {
		return badUsage(cmd, "--time-layout: %w", err)
	}
	field.TimeField = both
	return nil
}
