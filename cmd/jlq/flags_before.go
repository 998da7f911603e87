package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// beforeFlags select the oldest segments of a log, for trim and compress.
type beforeFlags struct {
	text  string
	field fieldFlag
	scan  bool
	bound query.Bound // set by parse
}

func (f *beforeFlags) add(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&f.text, "before", "", usage)
	f.field.add(cmd, "time-field", "timestamp `FIELD` for --before @TIME (default: detected; see 'jlq help loggers')")
	cmd.Flags().BoolVar(&f.scan, "scan", false, scanHelp)
	new(zoneFlag).add(cmd)
}

// parse checks the flags and returns the log that they apply to: path, or the
// partition that a record ID names.
func (f *beforeFlags) parse(cmd *cobra.Command, path string) (log string, err error) {
	var before query.Range
	if f.text != "" {
		now := zoneOf(cmd).now()
		if before, err = query.ParseRange(f.text, now); err != nil {
			for _, guess := range []string{"@" + f.text, "@-" + f.text} {
				if r, err := query.ParseRange(guess, now); err == nil && r.Single && r.From.Time.Before(now) {
					return "", badUsage(cmd, "--before: %q is not an OFFSET; for a time, write %s", f.text, human.ShellQuote(guess))
				}
			}
			return "", badUsage(cmd, "--before: %w", err)
		}
		if !before.Single {
			return "", badUsage(cmd, "--before: %q is a range; expected one OFFSET or @TIME", f.text)
		}
	}
	if f.bound = before.From; f.field != "" && f.bound.Kind != query.AtTime {
		err = fmt.Errorf("%s: --time-field requires --before @TIME", cmd.Name())
		if cmd.Flags().Lookup("max-age") != nil {
			err = fmt.Errorf("%w; --max-age uses the time of the last append to a segment", err)
		}
		return "", &usageError{err, fmt.Sprintf("for example: jlq %s --before @-24h --time-field %s LOG", cmd.Name(), human.ShellQuote(string(f.field)))}
	}
	log, whole, err := within(path, before.Partition)
	if err == nil && whole && f.bound.Kind == query.AtOffset {
		err = ambiguousOffset(log, f.text)
	}
	return log, err
}

// offset resolves --before in log. It returns 0 if the flag is not set.
func (f *beforeFlags) offset(ctx context.Context, log *reader.Log) (uint64, error) {
	switch {
	case f.text == "", f.bound.Kind == query.AtOffset:
		return f.bound.N, nil
	case f.bound.Kind == query.AtTime:
		return log.TrimOffset(ctx, reader.TimeRange{Since: f.bound.Time, Field: string(f.field), Scan: f.scan})
	}
	span, err := query.Range{From: f.bound}.Resolve(ctx, log, reader.TimeRange{})
	return span.From, err
}
