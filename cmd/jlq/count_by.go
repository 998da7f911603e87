package main

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/query"
)

// groupingFlags are the flags that divide a count into groups.
type groupingFlags struct{ query.Grouping }

func (f *groupingFlags) add(cmd *cobra.Command) {
	split := func(list string) ([]string, error) {
		if list == "" {
			return nil, errors.New("expected the name of a field, such as level or user.id")
		}
		return recordfmt.SplitFields(list)
	}
	flags := cmd.Flags()
	flags.Var(parsed("FIELDS", func(text string) error {
		fields, err := split(text)
		f.By = append(f.By, fields...)
		return err
	}), "by", "count by the values of FIELDS, such as level,user.id (repeatable)")
	flags.Var(parsed("DURATION", func(text string) (err error) {
		if f.Every, err = jsonl.ParseAge(text); err != nil || f.Every <= 0 {
			return errors.New("expected a positive duration, such as 30s, 5m, 1h, 1d or 1w")
		}
		return nil
	}), "every", "count in time buckets of DURATION, such as 5m, 1d or 1w")
	flags.Var(parsed("N", func(text string) (err error) {
		if f.Top, err = strconv.Atoi(text); err != nil || f.Top <= 0 {
			return errors.New("expected a positive number of groups")
		}
		return nil
	}), "top", "print only the N largest groups")
	flags.Var(parsed("FIELD", func(text string) error {
		fields, err := split(text)
		if len(fields) != 1 || f.Stats != "" {
			return cmp.Or(err, errors.New("only one field can be summarized; run count once for each"))
		}
		f.Stats = fields[0]
		return nil
	}), "stats", "add the sum, min, mean, max, p50, p95 and p99 of FIELD")
}

// grouping returns the groups that the flags describe, or nil for a plain count.
func (c *countCommand) grouping(cmd *cobra.Command) (*query.Grouping, error) {
	g := c.groups.Grouping
	g.Zone = zoneOf(cmd).Location
	// These variables belong to 'group reset --by' and 'group watch --every'.
	if slices.Contains(c.fromEnv, envPrefix+"BY") {
		g.By = nil
	}
	if slices.Contains(c.fromEnv, envPrefix+"EVERY") {
		g.Every = 0
	}
	switch {
	case g.By != nil || g.Every > 0:
	case g.Top > 0:
		return nil, usagef("count: --top requires --by or --every")
	case g.Stats == "":
		return nil, nil
	}
	return &g, nil
}
