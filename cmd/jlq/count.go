package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

type countCommand struct {
	*app
	selectFlags
	groups     groupingFlags
	next, json bool
}

func (a *app) countCmd() *cobra.Command {
	c := &countCommand{app: a}
	cmd := &cobra.Command{
		Use:   "count LOG…",
		Short: "count records, in total or by field and time",
		Long: `count prints the number of records in a log or in a range. With an index it reads no
records. For a topic it counts all partitions that are visible to consumers. Several logs
are counted together.

Blank lines and erased records do not count. A file without an index is read completely, and
so is an indexed file that has blank lines. A last line without a newline counts, unless it
is unfinished JSON in a file that has not been rotated.

--where and --grep read the range and count the matches (see 'jlq help filter'). --on-bad also
reads the range, and so finds damage that the index does not show.

--by counts each combination of values, the most frequent first. Ties are ordered by value.
Fields are named as for --fields, and a missing field is null. Values are compared exactly,
whatever their spelling: 1 equals 1.0, but not "1". --by 'level()' counts by the detected
level, so that 40, "WARNING" and "warn" form one group (see 'jlq help loggers'). The only other
functions are pattern() and source(). Quote a key that looks like a call: '."duration(x)"'.

--by 'pattern()' counts the kinds of message. It is the detected message with its variable
parts replaced by <n>, <id>, <ip>, <email>, <time>, <duration>, <size>, <query> or, for a
quoted value, <str>. A pattern is cut after about 240 bytes.

--by 'items[].name' counts the elements of an array. A record whose array is missing or empty
adds nothing. Fields in the same array are paired by element, and other fields are repeated
for each element. --where and --share test the whole record. If only --stats or --distinct
has [], it takes the values of all elements, and the count is still of records. Arrays may be
nested, but two unrelated arrays are an error.

--every counts in time buckets, in time order. Buckets follow the clock in --zone, or else the
machine's: days start at midnight and weeks on Monday. A duration that does not divide a day is
counted from 1970-01-01. Records without a time come last, with the time null.

--top keeps the N largest groups. With --by and --every it keeps N in each bucket. With
--every alone it keeps the N busiest buckets.

--stats adds the sum, min, mean, max, p50, p95 and p99 of each field. With several fields, the
columns have names such as usage.in_sum. Strings such as "0.25" count as numbers. Null and
missing values are omitted, and values without digits, such as "-", are omitted with a warning.
Any other value, such as "12ms", is omitted too, and makes count exit with code 4. Functions
such as duration() do not apply here, so remove the unit first:

  jlq cat --jq '(.ms | strings) |= rtrimstr("ms")' LOG | jlq count --stats ms -

The sum, min and max are exact. p95 is the smallest value that 95% of the values do not exceed.
Percentiles are exact to 15 digits for up to 4,194,304 numbers in all groups and fields
together. Beyond that, the largest groups get estimates with three significant digits, an error
of at most 0.5%. They cause a warning, and have a ~ in a table and "percentiles_estimated":true
in JSON.

--distinct adds the number of different values of a field, apart from null and missing ones.
It is exact for up to 4,194,304 values in all groups together. Beyond that, the groups with
the most values get an estimate, which has a ~ in a table and "distinct_estimated":true in
JSON. A warning states its error.

--share adds the fraction of each group that matches an expression, from 0 to 1. A terminal
shows a percentage.

A terminal gets a table with bars, rounded statistics and marks for empty buckets. A pipe gets
tab-separated rows without a heading: time, fields, count, statistics, distinct, share. With
--json, each group is an object, such as {"user.country":"DE","count":12}. A field with the
name of another column gets a leading dot, as in ".count".

count fails if it finds more than 1,000,000 groups or if they need more than about 256 MiB,
even with --top.

--next prints the offset of the next append instead. After a trim or an erasure, this is
larger than the count. For a topic it prints a record ID for each partition, including hidden
ones.

` + logsHelp,
		Example: `  jlq count orders
  jlq count -o @2026-01-02:2026-01-03 app.jsonl
  jlq count --where 'level() == "error"' app.jsonl
  jlq count --by level,user.id --top 10 app.jsonl
  jlq count --every 5m --where 'level() == "error"' app.jsonl
  jlq count --every 1d --zone Europe/Berlin --stats amount --json orders
  jlq count --by level --grep '(?i)timed? out' app.jsonl
  jlq count --latest user.id --by level app.jsonl
  jlq count --by host --distinct user.id app.jsonl
  jlq count --every 1m --share 'level() >= "error"' app.jsonl
  jlq count --by 'pattern()' --top 20 app.jsonl
  jlq count --by 'items[].name' --stats 'items[].qty' orders
  jlq append --expect-offset $(jlq count --next orders) orders more.jsonl`,
		Args: a.wantLogs,
		RunE: c.run,
	}
	c.add(cmd, "the range to count")
	c.addMatch(cmd)
	c.addValueFlags(cmd)
	c.groups.add(cmd)
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per group")
	cmd.Flags().BoolVar(&c.next, "next", false, "print the offset of the next append")
	order := newChoice("time", "partition")
	cmd.Flags().VarPF(&order, "order", "", "how several LOGs are combined, as for cat; it affects only --latest").DefValue = ""
	return cmd
}

func (c *countCommand) run(cmd *cobra.Command, args []string) error {
	g := &c.groups.Grouping
	g.Zone = zoneOf(cmd).location()
	divided := g.By != nil || g.Every > 0
	grouped := divided || g.Stats != "" || g.Distinct != "" || c.groups.share.Given()
	if !grouped && slices.Contains(c.fromEnv, envPrefix+"JSON") {
		c.json = false // the variable asks for reports as JSON, which a bare number already is
	}
	switch {
	case g.Top > 0 && !divided:
		return usagef("count: --top requires --by or --every")
	case c.next && (len(c.expandWildcards(args)) > 1 || c.recursive):
		return usagef("count: --next takes one LOG")
	case c.next && (grouped || c.json):
		return usagef("count: --next cannot be combined with --by, --every, --stats, --distinct, --share or --json")
	case c.next && (c.ranged() || c.matches() || c.latest != ""):
		return usagef("count: --next cannot be combined with -o, --since, --until, --where, --level, --grep or --latest")
	case c.next && cmd.Flags().Changed("on-bad"):
		return usagef("count: --next cannot be combined with --on-bad")
	}
	q, err := c.query(cmd)
	if err != nil {
		return err
	}
	q.Order = orderOf(cmd)
	private.Of(q).ReportKeptLines()
	if q.OnBad == query.Fail && c.mismatchPolicy() != reader.MismatchWarn {
		private.Of(q).SetOnMismatch(reader.MismatchFail) // the index alone would show no bad record
	}
	if c.groups.share.Given() {
		g.Share, err = c.groups.share.compile(cmd)
		if err != nil {
			return err
		}
	}
	// As in grep -c, a search covers the prefixes of Compose and CRI unless another flag needs the JSON after them.
	timed := c.ranged() && !c.offsets.HasOffset()
	searchesText := q.Grep != nil && q.Filter == nil && c.valueFlag() == "" && !grouped && !timed
	c.keepPrefixes = c.next || searchesText
	return c.queryLogs(args, &c.selectFlags, q, false, func(s *source) error {
		if c.next {
			return c.printNext(cmd.Context(), s)
		}
		if grouped {
			if c.json || !c.out.Terminal {
				private.Of(q).DeferGroups()
			}
			counts, err := s.CountBy(cmd.Context(), q, g)
			switch {
			case errors.Is(err, query.ErrTooManyGroups):
				hint := "use fewer --by fields or a longer --every, or select fewer records with --where or --since"
				if g.Distinct == "" && !strings.Contains(strings.Join(g.By, ","), "[]") {
					hint += "; to count on disk instead, run: jlq cat --fields FIELDS LOG | sort | uniq -c"
				}
				return &usageError{fmt.Errorf("%s: %w", s.path, err), hint}
			case counts == nil:
				return err
			case c.json:
				return cmp.Or(render.CountsJSON(c.out, counts), err)
			case c.out.Terminal:
				return cmp.Or(render.CountsTable(c.out, counts, g, ui.Columns(c.out.Raw)), err)
			}
			return cmp.Or(render.CountsTSV(c.out, counts), err)
		}
		n, err := s.Count(cmd.Context(), q)
		if err != nil && !errors.Is(err, query.ErrSkipped) {
			return err
		}
		if c.json {
			return cmp.Or(c.out.WriteJSON(map[string]uint64{"count": n}), err)
		}
		return cmp.Or(c.out.WriteText(ui.Int(n)), err)
	})
}

func (c *countCommand) printNext(ctx context.Context, s *source) error {
	if s.Streamed() {
		return usagef("count: --next requires a log that can be appended to, but %s is read as a stream", s.path)
	}
	printEnd := func(prefix string, log *reader.Log) error {
		next, err := private.Of(log).NextAppend(ctx)
		if err = cmp.Or(err, log.CheckEnd()); err != nil {
			return err
		}
		return c.out.WriteText(prefix + ui.Int(next))
	}
	if s.Topic() == nil {
		return printEnd("", s.inputs[0].Log)
	}
	meta := s.Topic().Meta()
	for _, i := range meta.All() {
		p, err := s.Topic().Partition(i)
		if err == nil {
			err = printEnd(fmt.Sprintf("%s-%d@", meta.Name, i), p.Log())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// groupingFlags are the flags that divide a count into groups.
type groupingFlags struct {
	query.Grouping
	share whereFlag
}

func (f *groupingFlags) add(cmd *cobra.Command) {
	split := func(list string) ([]string, error) {
		if list == "" {
			return nil, errors.New("expected the name of a field, such as level or user.id")
		}
		return recordfmt.SplitElementFields(list)
	}
	flags := cmd.Flags()
	flags.Var(parsed("FIELDS", func(text string) error {
		fields, err := split(text)
		f.By = append(f.By, fields...)
		return err
	}), "by", "count by the values of FIELDS, such as level,user.id (repeatable)")
	flags.Var(parsed("DURATION", func(text string) (err error) {
		f.Every, err = human.ParseAge(text)
		if err != nil || f.Every <= 0 {
			return errors.New("expected a positive duration, such as 30s, 5m, 1h, 1d or 1w")
		}
		return nil
	}), "every", "count in time buckets of DURATION, such as 5m, 1d or 1w")
	flags.Var(parsed("N", func(text string) (err error) {
		f.Top, err = strconv.Atoi(text)
		if err != nil || f.Top <= 0 {
			return errors.New("expected a positive number of groups")
		}
		return nil
	}), "top", "print only the N largest groups")
	flags.Var(parsed("FIELDS", func(text string) error {
		if _, err := split(text); err != nil {
			return err
		}
		if f.Stats != "" {
			f.Stats += ","
		}
		f.Stats += text
		return nil
	}), "stats", "add the sum, min, mean, max, p50, p95 and p99 of each of FIELDS (repeatable)")
	flags.Var(parsed("FIELD", func(text string) error {
		fields, err := split(text)
		if len(fields) != 1 || f.Distinct != "" {
			return cmp.Or(err, errors.New("the distinct values of only one field can be counted; run count once for each"))
		}
		f.Distinct = fields[0]
		return nil
	}), "distinct", "add the number of distinct values of FIELD")
	flags.Var(parsed("EXPR", func(text string) error {
		switch {
		case text == "":
			return errors.New("expected an expression")
		case f.share.Given():
			return errors.New("only one share can be computed; run count once for each, or join conditions with &&")
		}
		f.share.Exprs = []string{text}
		return nil
	}), "share", `add the fraction of records that match EXPR, such as 'level() >= "error"'`)
}
