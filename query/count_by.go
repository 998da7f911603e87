package query

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/reader"
)

// ErrTooManyGroups is wrapped by the error of a [Source.CountBy] that exceeds
// Grouping.MaxGroups or Grouping.MaxBytes. Select fewer records or use coarser groups.
var ErrTooManyGroups = tally.ErrTooManyGroups

// Grouping describes the groups of [Source.CountBy]. The zero value and nil put all
// records in one group.
type Grouping struct {
	// By lists the fields to group by. A name such as user.id is a key or, in records
	// without that key, a nested field. With a leading dot, it is a path as in a filter.
	// Values are compared exactly, whatever their spelling: 1 equals 1.0, but not "1".
	// A missing field is null. The name level() stands for the detected level, such as "warn".
	By []string

	// Every, if positive, also groups by time, which is read from Query.Times.Field.
	// Buckets follow the wall clock of Zone, so a day may have 23 or 25 hours. They are
	// counted from midnight on 1970-01-01, except that whole weeks start on a Monday.
	Every time.Duration
	Zone  *time.Location // nil means UTC

	// Stats names a field to summarize in each group. Strings that hold a number count
	// as numbers. Other values, and numbers outside the range of float64, are left out.
	Stats string

	// Top, if positive, keeps that many of the largest groups, in each bucket if Every is
	// set. Without By it keeps the largest buckets, and the records without a time.
	Top int

	// MaxGroups and MaxBytes limit the number of groups, before Top applies, and their
	// estimated memory. 0 means 1,000,000 groups and 256 MiB. Each worker also holds
	// the groups of the few megabytes that it has read ahead.
	MaxGroups int
	MaxBytes  int64
}

// Counts is the result of [Source.CountBy]. It does not refer to the source.
type Counts struct {
	// Groups is ordered by time, then by descending count, then by value. Records without
	// a time come last. Empty groups are left out, unless neither By nor Every is set.
	Groups []Group

	// Columns names the parts of a group: "time" with Every, the fields of By, "count",
	// and with Stats "sum", "min", "mean", "max", "p50", "p95" and "p99". A field with the
	// name of another column gets a leading dot, as in ".count".
	Columns []string

	Records uint64 // records counted, including those of omitted groups
	Omitted int    // groups that Top removed

	bucketed bool
}

// Group is a set of records with the same values and time bucket.
type Group struct {
	Time    time.Time // the start of the bucket, in Grouping.Zone
	HasTime bool      // Grouping.Every is set and the records have a time
	Values  []string  // the JSON text of each field of Grouping.By
	Count   uint64
	Stats   *Summary // nil if the group has no number in Grouping.Stats
}

// Summary describes the numbers of a group. Sum, Min and Max are exact. The other results
// have the precision of a float64. The percentile p is the smallest number that at least
// p% of the numbers do not exceed. If Count is above 4096, percentiles are rounded to three
// significant digits, an error of at most 0.5%.
type Summary struct {
	Count                              uint64 // records that have a number
	Sum, Min, Mean, Max, P50, P95, P99 json.Number
}

// CountBy counts the records that q selects, in groups. It works in parallel, and the
// result does not depend on the number of workers. It ignores JQ and Context.
//
// Invalid records follow q.OnBad. With [ErrSkipped], the result covers all other records;
// with any other error it is nil. [Warning] events report fields that no record has,
// values that are not numbers, records without a time, and renamed columns. If Every is
// set and none of the records has a time, the error wraps [reader.ErrNoTime].
func (s *Source) CountBy(ctx context.Context, q *Query, g *Grouping) (*Counts, error) {
	g = cmp.Or(g, &Grouping{})
	if g.Every < 0 || g.Top < 0 || g.MaxGroups < 0 || g.MaxBytes < 0 {
		return nil, errors.New("query: Every, Top, MaxGroups and MaxBytes must not be negative")
	}
	scan := *cmp.Or(q, &Query{})
	scan.JQ, scan.Context = nil, nil
	scan.Reads = slices.Concat(g.By, []string{g.Stats})
	warn := func(layout string, args ...any) {
		if scan.Notify != nil {
			scan.Notify(Event{Kind: Warning, Path: s.path, Err: fmt.Errorf("%s: %s", s.path, fmt.Sprintf(layout, args...))})
		}
	}
	columns, err := g.columns(warn)
	if err == nil && scan.Filter == nil {
		scan.Filter, err = CompileFilter(anyValidRecord, time.Time{})
	}
	if err != nil {
		return nil, err
	}

	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	opts := &tally.Options{
		By: g.By, Stats: g.Stats, TimeField: scan.Times.Field, Clock: tally.NewClock(g.Every, cmp.Or(g.Zone, time.UTC)),
		MaxGroups: cmp.Or(g.MaxGroups, 1_000_000), MaxBytes: cmp.Or(g.MaxBytes, 256<<20), Abort: abort,
	}
	table, stats, err := Aggregate(ctx, s, &scan, func() *tally.Table { return tally.New(opts) })
	if err = cmp.Or(context.Cause(ctx), err); err != nil && err != ErrSkipped {
		return nil, err
	}

	if table.Untimed > 0 {
		if table.Untimed == stats.Matched {
			return nil, fmt.Errorf("%s: %w: %s", s.path, reader.ErrNoTime, jsonl.ExplainNoTime(table.Samples[0], scan.Times.Field))
		}
		warn("no time was found in %d of %d records; they are counted last, with the time null", table.Untimed, stats.Matched)
	}
	for _, field := range table.Missing() {
		if field == filter.LevelField && field != g.Stats {
			warn("no counted record has a recognized level; name the field itself, or run 'jlq help loggers' for the known formats")
			continue
		}
		advice, similar := "", filter.Suggest(field, table.Samples)
		if _, err := filter.ParsePath(similar); err == nil {
			advice = "; did you mean " + human.ShellQuote(similar) + "?"
		} else if i := strings.LastIndex(similar, "[]"); i >= 0 {
			elements, rest, flag := similar[:i]+"[]?", "."+strings.TrimPrefix(similar[i+2:], "."), "--by"
			if field == g.Stats {
				flag = "--stats"
			}
			advice = fmt.Sprintf("; to count the elements of the array, run: jlq cat --jq %s LOG | jlq count %s %s", human.ShellQuote(elements), flag, human.ShellQuote(rest))
		}
		warn("no counted record has the field %s%s", field, advice)
	}
	if table.Ignored > 0 {
		warn("%s is not a usable number in %d of %d records (for example %s); the statistics omit those values", g.Stats, table.Ignored, stats.Matched, table.Example)
	}

	groups, omitted := table.Finish(g.Top)
	counts := &Counts{Groups: make([]Group, len(groups)), Columns: columns, Records: stats.Matched, Omitted: omitted, bucketed: g.Every > 0}
	for i, from := range groups {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		group := Group{Values: from.Values(), Count: from.Count}
		if at, ok := from.Time(); ok {
			group.Time, group.HasTime = at.In(opts.Clock.Zone), true
		}
		if from.Stats != nil {
			group.Stats = (*Summary)(from.Stats.Summary())
		}
		counts.Groups[i] = group
	}
	if len(groups) == 0 && len(g.By) == 0 && g.Every == 0 {
		counts.Groups = []Group{{}}
	}
	return counts, err
}

func (g *Grouping) columns(warn func(string, ...any)) ([]string, error) {
	var bucket, fields []string
	if g.Every > 0 {
		bucket = []string{"time"}
	}
	results := []string{"count"}
	if g.Stats != "" {
		results = append(results, "sum", "min", "mean", "max", "p50", "p95", "p99")
	}
	for _, field := range g.By {
		name := recordfmt.ColumnName(field)
		if slices.Contains(bucket, name) || slices.Contains(results, name) {
			if name = "." + name; name != field {
				warn("the field %s is shown as %s, because the result has a column of that name", field, name)
			}
		}
		if slices.Contains(fields, name) {
			return nil, fmt.Errorf("cannot group by two fields named %s; remove one of them", name)
		}
		fields = append(fields, name)
	}
	return slices.Concat(bucket, fields, results), nil
}

// Row returns the JSON text of each column of Groups[i]. A time is an RFC 3339 string.
// A missing time and missing statistics are null.
func (c *Counts) Row(i int) []string {
	g, row := &c.Groups[i], make([]string, 0, len(c.Columns))
	if g.HasTime {
		row = append(row, `"`+tally.Stamp(g.Time)+`"`)
	} else if c.bucketed {
		row = append(row, "null")
	}
	row = append(append(row, g.Values...), strconv.FormatUint(g.Count, 10))
	if s := g.Stats; s != nil {
		row = append(row, string(s.Sum), string(s.Min), string(s.Mean), string(s.Max), string(s.P50), string(s.P95), string(s.P99))
	}
	for len(row) < len(c.Columns) {
		row = append(row, "null")
	}
	return row
}

// AppendJSON appends Groups[i] to dst as one object, such as {"level":"info","count":12}.
func (c *Counts) AppendJSON(dst []byte, i int) []byte {
	separator := byte('{')
	for column, value := range c.Row(i) {
		dst = jsonl.AppendQuoted(append(dst, separator), c.Columns[column])
		dst, separator = append(append(dst, ':'), value...), ','
	}
	return append(dst, '}')
}
