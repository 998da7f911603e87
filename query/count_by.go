package query

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/storage/timesearch"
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
	// A missing field is null. The name level() stands for the detected level, such as "warn",
	// and pattern() for the message with its numbers, IDs, addresses and quoted values masked.
	// A call of another function than these and source() is an error, also in Stats and Distinct.
	// A key that looks like one is written as a path: ."duration(x)".
	//
	// In a name such as items[].name, [] stands for each element of an array. The groups then
	// count elements, and a record whose array is missing or empty is in no group. Fields in
	// the same array are paired by element. Fields outside it, the time and the result of
	// Share are repeated for each element. Arrays may be nested, but By, Stats and Distinct
	// must not name two unrelated arrays. If only Stats or Distinct has [], it takes the values
	// of all elements, and the groups still count records.
	By []string

	// Every, if positive, also groups by time, which is read from Query.Times.Field.
	// Buckets follow the wall clock of Zone, so a day may have 23 or 25 hours. They are
	// counted from midnight on 1970-01-01, except that whole weeks start on a Monday.
	Every time.Duration
	Zone  *time.Location // nil means time.Local

	// Stats names the fields to summarize in each group, separated by commas, as in "usage.in,usage.out".
	// A key that contains a comma is written as a path: ."a,b". Strings that hold a number count as numbers.
	// Other values, and numbers outside the range of float64, are left out and reported. The code of that
	// notice is values_omitted if the values have digits, as "12ms" has.
	//
	// Percentiles are exact while all groups and fields together have at most MaxBytes/64 numbers, which
	// is 4,194,304 by default. Beyond that, the largest groups get estimates, and a [Warning] event says so.
	Stats string

	// Distinct names a field whose distinct values are counted in each group. They compare as
	// for By, but null and missing values do not count. The numbers are exact while their sum
	// is at most MaxBytes/64, which is 4,194,304 by default. Beyond that, the groups with the
	// most values get a reproducible estimate, and a [Warning] event states its error.
	Distinct string

	// Share, if not nil, is a filter whose matches are counted in each group. It causes the
	// same warnings as Query.Filter, at the end of the query.
	Share *Filter

	// Top, if positive, keeps that many of the largest groups, in each bucket if Every is
	// set. Without By it keeps the largest buckets, and the records without a time.
	Top int

	// MaxGroups and MaxBytes limit the number of groups, before Top applies, and their
	// estimated memory. 0 means 1,000,000 groups and 256 MiB. Each worker also holds
	// the groups of the few megabytes that it has read ahead.
	MaxGroups int
	MaxBytes  int64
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
	summarized, err := recordfmt.SplitElementFields(g.Stats)
	if err != nil {
		return nil, err
	}
	if err := refuseCalls(slices.Concat(g.By, summarized, []string{g.Distinct})...); err != nil {
		return nil, err
	}
	scan := *cmp.Or(q, &Query{})
	scan.JQ, scan.Context = nil, nil
	scan.frontEnd.reads = slices.Concat(g.By, summarized, []string{g.Distinct})
	if g.Every > 0 {
		scan.frontEnd.reads = append(scan.frontEnd.reads, timeKey)
	}
	if g.Share != nil {
		scan.frontEnd.reads = append(scan.frontEnd.reads, g.Share.compiled.FirstKeys()...)
	}
	var gaps notice.Gaps
	warnOf := func(code notice.Code, path, layout string, args ...any) {
		n := notice.Newf(code, path, layout, args...)
		gaps.Add(n)
		if scan.Notify != nil {
			scan.Notify(warning(n))
		}
	}
	warn := func(code notice.Code, layout string, args ...any) { warnOf(code, s.path, layout, args...) }
	prefixes, err := statsPrefixes(summarized)
	if err != nil {
		return nil, err
	}
	columns, err := g.columns(prefixes, warn)
	if err != nil {
		return nil, err
	}
	scan.Filter = cmp.Or(scan.Filter, validRecords)

	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	opts := &tally.Options{
		By: g.By, Stats: summarized, Distinct: g.Distinct, TimeField: scan.timeField(), Clock: tally.NewClock(g.Every, cmp.Or(g.Zone, time.Local)),
		MaxGroups: cmp.Or(g.MaxGroups, 1_000_000), MaxBytes: cmp.Or(g.MaxBytes, 256<<20), Abort: abort,
		Workers: cmp.Or(max(0, scan.Workers), runtime.GOMAXPROCS(0)),
	}
	if g.Share != nil {
		scope := ""
		if q != nil && (q.matches() || q.Latest != "" || q.timed() || !q.wholeRange() || q.Take.kind != takeAll || q.Step > 1) {
			scope = "among the selected records, "
		}
		opts.Share = g.Share.compiled.Watch(false, func(err error) { warn(filter.Code(err), "share: %s%v", scope, err) })
		opts.Share.WarnLog = func(member int, err error) { warnOf(filter.Code(err), s.sources()[member].path, "share: %v", err) }
		if scope != "" {
			opts.Share.Logs = func() []iter.Seq[[]byte] { return s.newestRecords(ctx) }
		}
	}
	scan.parent.histogram = newHistogram(&scan, opts)
	table, stats, err := Aggregate(ctx, s, &scan, func() *tally.Table { return tally.New(opts) })
	table.Flush() // This cancels ctx if the last records exceed the limits on groups.
	if err = cmp.Or(context.Cause(ctx), err); err != nil && !errors.Is(err, ErrSkipped) {
		return nil, err
	}

	if counted := stats.Matched - table.Empty; table.Untimed > 0 {
		if table.Untimed == counted {
			return nil, notice.Errorf("%s: %w: %w", s.path, reader.ErrNoTime, jsonl.ExplainNoTime(table.Timeless, scan.timeField()).Err())
		}
		warn(notice.TimeUncertain, "no time was found in %d of %d records; they are counted last, with the time null; %w", table.Untimed, counted, timesearch.Explain(table.Timeless, scan.timeField()))
	}
	if table.Rivaled > 0 && !scan.timed() { // A query with a time range has already warned of these records.
		warn(notice.TimeUncertain, "%w", timesearch.Doubt{Kind: timesearch.Rivaled, Rivaled: table.Rivaled, Of: stats.Matched, Example: table.Rival}.Describe(scan.timeField()))
	}
	for _, field := range table.Missing() {
		if field == filter.LevelField && !slices.Contains(summarized, field) {
			warn(notice.FieldAbsent, "no counted record has a recognized level; name the field itself, or run 'jlq help loggers' for the known formats")
			continue
		}
		if field == filter.PatternField {
			warn(notice.FieldAbsent, "no counted record has a recognized message; name the field itself, or run 'jlq help loggers' for the known formats")
			continue
		}
		advice := ""
		if similar := filter.Suggest(field, table.Samples); similar != "" {
			advice = human.DidYouMean(human.ShellQuote(similar))
		}
		warn(notice.FieldAbsent, "no counted record has the field %s%s", field, advice)
	}
	if table.Whole && table.Empty > 0 {
		warn(notice.ValuesOmitted, `some records have a key with [] in its name, and %d that have neither the key nor an element are left out; to count them as null, quote the key, as in '."tags[]"'`, table.Empty)
	}
	if m := table.RivalLevels; m.Count > 0 {
		warn(notice.LevelUnusable, "%s, as in %s", describeRivalLevels(m.Count, stats.Matched, m.Example), notice.Option("by", "level"))
	}
	if m := table.NotArrays; m.Count > 0 {
		warn(notice.ValuesOmitted, "the value before [] is not an array in %d of %d records (for example %s); the result omits those values", m.Count, stats.Matched, m.Example)
	}
	for i, field := range summarized {
		among := fmt.Sprintf("%d records", stats.Matched)
		if table.Expanded || strings.Contains(field, "[]") {
			among = "the elements"
		}
		if m := table.Unusable[i].WithDigits; m.Count > 0 {
			warn(notice.ValuesOmitted, "%s is not a usable number in %d of %s (for example %s); the statistics omit those values; convert them with --jq and pipe the records in", field, m.Count, among, m.Example)
		}
		if m := table.Unusable[i].Others; m.Count > 0 {
			warn(notice.TypesMixed, "%s has no digits in %d of %s (for example %s); the statistics treat those values as missing", field, m.Count, among, m.Example)
		}
	}

	const mixed = "%s has %v, and a value counts separately in each type; give it one type with --jq and pipe the records in"
	if types := table.DistinctTypes; types.Respelled() || types.Wrapped() {
		warn(notice.TypesMixed, mixed, g.Distinct, types)
	}
	if g.Top > 0 { // Top can drop the group that shows a value in its second type, such as "1" beside 1.
		for i, types := range table.GroupTypes() {
			if types.Respelled() {
				warn(notice.TypesMixed, mixed, g.By[i], types)
			}
		}
	}

	groups, omitted := table.Finish(g.Top)
	if g.Share != nil {
		opts.Share.Finish(true)
		if table.Expanded && strings.Contains(g.Share.compiled.String(), "[]") {
			warn(notice.FilterDoubtful, "share: the expression tests the whole record, so its [] stands for any element, not for the counted one")
		}
	}
	counts := &Counts{
		Columns: columns, Records: stats.Matched, Omitted: omitted, fields: len(g.By), zone: opts.Clock.Zone,
		bucketed: g.Every > 0, statsPrefixes: prefixes, distinct: g.Distinct != "", share: g.Share != nil,
	}
	if table.Expanded {
		counts.Elements = table.Total
	}
	estimates, worst := 0, 0.0
	if g.Distinct != "" {
		for group := range groups.Unordered() {
			if _, standardError := groups.Distinct(&group); standardError > 0 {
				estimates, worst = estimates+1, max(worst, standardError)
			}
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if estimates > 0 {
		warn(notice.CountEstimated, "distinct is an estimate in %d of %d groups, with a standard error of up to %.2g%%; for exact numbers, select records with at most %d values of %s in all groups together",
			estimates, groups.Len(), min(100*worst, 99), opts.Budget(), g.Distinct)
	}
	for i, field := range summarized {
		rounded := 0
		for group := range groups.Unordered() {
			if numbers := groups.Stats(&group, i); numbers != nil && numbers.Estimated() {
				rounded++
			}
		}
		if rounded > 0 {
			warn(notice.CountEstimated, "the percentiles of %s are estimates in %d of %d groups, with an error of up to 0.5%%; for exact ones, select at most %d numbers in all groups and fields together",
				field, rounded, groups.Len(), opts.Budget())
		}
	}
	switch {
	case groups.Len() == 0 && len(g.By) == 0 && g.Every == 0:
		counts.Groups = []Group{{Summaries: make([]*Summary, len(summarized))}}
	case scan.frontEnd.defersGroups:
		counts.deferred = &groups
	default:
		// Building many groups, or their percentiles, is slow, so it is done in parallel.
		const parts = 64
		size := groups.Len()/parts + 1
		counts.Groups = make([]Group, groups.Len())
		for range inorder.EachN(ctx, scan.Workers, inorder.Starts(groups.Len(), size), func(_ context.Context, start int, _ *struct{}) {
			counts.describe(counts.Groups[start:min(start+size, groups.Len())], groups, start)
		}) {
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
	return counts, scan.failAtGap(&gaps, err)
}

// statsPrefixes returns, for each summarized field, the text that precedes "sum" and the other statistics in the
// names of its columns. A single field has none.
func statsPrefixes(fields []string) (prefixes []string, _ error) {
	if len(fields) == 1 {
		return []string{""}, nil
	}
	for _, field := range fields {
		name := recordfmt.ColumnName(field)
		if slices.Contains(prefixes, name+"_") {
			return nil, fmt.Errorf("cannot summarize two fields named %s; remove one of them", name)
		}
		prefixes = append(prefixes, name+"_")
	}
	return prefixes, nil
}

// columns returns Counts.Columns. It calls warn for each field that it renames to avoid a clash.
func (g *Grouping) columns(statsPrefixes []string, warn func(notice.Code, string, ...any)) ([]string, error) {
	var bucket, fields, marks []string
	if g.Every > 0 {
		bucket = []string{"time"}
	}
	results := []string{"count"}
	for _, prefix := range statsPrefixes {
		for _, statistic := range tally.Statistics {
			results = append(results, prefix+statistic)
		}
		marks = append(marks, prefix+percentilesEstimatedKey)
	}
	if g.Distinct != "" {
		results = append(results, "distinct")
		marks = append(marks, distinctEstimatedKey)
	}
	if g.Share != nil {
		results = append(results, "share")
	}
	for _, field := range g.By {
		name := recordfmt.ColumnName(field)
		if slices.Contains(bucket, name) || slices.Contains(results, name) || slices.Contains(marks, name) {
			name = "." + name
			if name != field {
				warn(notice.ColumnRenamed, "the field %s is shown as %s, because the result has a column of that name", field, name)
			}
		}
		if slices.Contains(fields, name) {
			return nil, fmt.Errorf("cannot group by two fields named %s; remove one of them", name)
		}
		fields = append(fields, name)
	}
	return slices.Concat(bucket, fields, results), nil
}

// Counts is the result of [Source.CountBy]. It remains valid after the source is closed.
type Counts struct {
	countsKey //lint:ignore U1000 private.Of uses it

	// Groups is ordered by time, then by descending count, then by value. Records without
	// a time come last. Empty groups are left out, unless neither By nor Every is set.
	Groups []Group

	// Columns names the parts of a group: "time" with Every, the fields of By, "count",
	// with Stats "sum", "min", "mean", "max", "p50", "p95" and "p99", and then "distinct" and
	// "share" if they were requested. If Stats has several fields, each has its own statistics,
	// with names such as "usage.in_sum". A field of By with the name of another column gets a
	// leading dot, as in ".count".
	Columns []string

	Records  uint64 // records selected, including those of omitted groups and those without elements
	Elements uint64 // if By has [], the elements counted, including those of omitted groups
	Omitted  int    // groups that Top removed

	bucketed, distinct, share bool     // which columns are present
	statsPrefixes             []string // for each field of Grouping.Stats, the start of the names of its columns

	fields   int // the number of fields in Grouping.By
	zone     *time.Location
	deferred *tally.Sorted // if not nil, holds the groups in compact form, and Groups is empty
}

// Group is a set of records with the same values and time bucket.
type Group struct {
	Time    time.Time // the start of the bucket, in Grouping.Zone
	HasTime bool      // Grouping.Every is set and the records have a time
	Values  []string  // the JSON text of each field of Grouping.By
	Count   uint64

	// Summaries has an element for each field of Grouping.Stats, which is nil if the group has no number there.
	Summaries []*Summary

	Distinct  uint64 // the number of values of Grouping.Distinct
	Estimated bool   // Distinct is an estimate
	Matches   uint64 // the part of Count that matches Grouping.Share
}

// These JSON keys mark estimates. They are not columns, so that all rows have the same columns.
const (
	distinctEstimatedKey    = "distinct_estimated"
	percentilesEstimatedKey = "percentiles_estimated"
)

// Summary describes the numbers of a group. Sum, Min and Max are exact. The other results
// have the precision of a float64. The percentile p is the smallest number that at least
// p% of the numbers do not exceed.
type Summary struct {
	Count                              uint64 // records or elements that have a number
	Sum, Min, Mean, Max, P50, P95, P99 json.Number

	// Estimated is set if the numbers exceeded the limit that Grouping.Stats describes. The percentiles
	// are then rounded to three significant digits, an error of at most 0.5%.
	Estimated bool
}

// describe fills dst with consecutive elements of groups, beginning at the index start. It reuses the Values slices in
// dst.
func (c *Counts) describe(dst []Group, groups tally.Sorted, start int) {
	var space []string
	summarized := len(c.statsPrefixes)
	summaries := make([]*Summary, len(dst)*summarized)
	for i, from := range groups.Range(start, start+len(dst)) {
		group := &dst[i-start]
		values := group.Values
		if len(values) < c.fields {
			if space == nil {
				space = make([]string, len(dst)*c.fields)
			}
			values, space = space[:c.fields:c.fields], space[c.fields:]
		}
		*group = Group{Values: from.AppendValues(values[:0]), Count: from.Count, Matches: from.Matches}
		if c.distinct {
			n, standardError := groups.Distinct(&from)
			group.Distinct, group.Estimated = n, standardError > 0
		}
		if at, ok := from.Time(); ok {
			group.Time, group.HasTime = at.In(c.zone), true
		}
		group.Summaries, summaries = summaries[:summarized:summarized], summaries[summarized:]
		for field := range summarized {
			if numbers := groups.Stats(&from, field); numbers != nil {
				group.Summaries[field] = (*Summary)(numbers.Summary())
			}
		}
	}
}

// Row returns the JSON text of each column of Groups[i]. A time is an RFC 3339 string.
// A share is a number from 0 to 1. A missing time, missing statistics and the share of no
// records are null.
func (c *Counts) Row(i int) []string { return c.appendRow(make([]string, 0, len(c.Columns)), i) }

// appendRow appends the columns of Groups[i] to row. It is separate from Row so that Row is inlined,
// which keeps a short row on the caller's stack.
func (c *Counts) appendRow(row []string, i int) []string {
	g := &c.Groups[i]
	if g.HasTime {
		row = append(row, `"`+tally.Stamp(g.Time)+`"`)
	} else if c.bucketed {
		row = append(row, "null")
	}
	row = append(append(row, g.Values...), strconv.FormatUint(g.Count, 10))
	for _, s := range g.Summaries {
		if s != nil {
			row = append(row, string(s.Sum), string(s.Min), string(s.Mean), string(s.Max), string(s.P50), string(s.P95), string(s.P99))
		} else {
			row = append(row, "null", "null", "null", "null", "null", "null", "null")
		}
	}
	if c.distinct {
		row = append(row, strconv.FormatUint(g.Distinct, 10))
	}
	if c.share && g.Count > 0 {
		row = append(row, strconv.FormatFloat(float64(g.Matches)/float64(g.Count), 'f', -1, 64))
	}
	for len(row) < len(c.Columns) {
		row = append(row, "null")
	}
	return row
}

// AppendJSON appends Groups[i] to dst as one object, such as {"level":"info","count":12}.
// Estimates are marked at its end, by "percentiles_estimated":true and "distinct_estimated":true. If
// Grouping.Stats has several fields, the first key names its field, as in "ms_percentiles_estimated".
func (c *Counts) AppendJSON(dst []byte, i int) []byte {
	separator := byte('{')
	for column, value := range c.Row(i) {
		dst = jsonl.AppendQuoted(append(dst, separator), c.Columns[column])
		dst, separator = append(append(dst, ':'), value...), ','
	}
	for field, s := range c.Groups[i].Summaries {
		if s != nil && s.Estimated {
			dst = jsonl.AppendQuoted(append(dst, ','), c.statsPrefixes[field]+percentilesEstimatedKey)
			dst = append(dst, ":true"...)
		}
	}
	if c.Groups[i].Estimated {
		dst = append(dst, `,"`+distinctEstimatedKey+`":true`...)
	}
	return append(dst, '}')
}

// privateCounts lets other packages of this module read the groups of a result, whether they are in
// Counts.Groups or are built on demand.
type (
	privateCounts Counts
	countsKey     = private.Key[*privateCounts]
)

func (*privateCounts) Bind(c *Counts) *privateCounts { return (*privateCounts)(c) }

// Len returns the number of groups of records that were counted, including those that are built only on demand.
func (c *privateCounts) Len() int {
	if c.deferred == nil {
		return len(c.Groups)
	}
	return c.deferred.Len()
}

// Slice sets part to a copy of c that has only the groups [from, to). If part holds an earlier slice
// of c, its memory is reused. Calls for disjoint ranges may be concurrent.
func (c *privateCounts) Slice(part *Counts, from, to int) {
	groups := part.Groups
	*part = Counts(*c)
	if c.deferred == nil {
		part.Groups = c.Groups[from:to]
		return
	}
	part.Groups, part.deferred = slices.Grow(groups[:0], to-from)[:to-from], nil
	part.describe(part.Groups, *c.deferred, from)
}

// EachValues passes the Values of each group to visit, in any order. visit must not keep the slice.
func (c *privateCounts) EachValues(visit func([]string)) {
	for i := range c.Groups {
		visit(c.Groups[i].Values)
	}
	if c.deferred != nil {
		var values []string
		for group := range c.deferred.Unordered() {
			values = group.AppendValues(values[:0])
			visit(values)
		}
	}
}
