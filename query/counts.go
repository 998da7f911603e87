package query

import (
	"encoding/json"
	"strconv"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/tally"
)

// Counts is the result of [Source.CountBy]. It remains valid after the source is closed.
type Counts struct {
	countsKey //lint:ignore U1000 private.Of uses it

	// Groups is ordered by time, then by descending count, then by value. Records without
	// a time come last. Empty groups are left out, unless neither By nor Every is set.
	Groups []Group

	// Columns names the parts of a group: "time" with Every, the fields of By, "count",
	// with Stats "sum", "min", "mean", "max", "p50", "p95" and "p99", and then "distinct" and
	// "share" if they were requested. A field with the name of another column gets a leading
	// dot, as in ".count".
	Columns []string

	Records  uint64 // records selected, including those of omitted groups and those without elements
	Elements uint64 // if By has [], the elements counted, including those of omitted groups
	Omitted  int    // groups that Top removed

	bucketed, stats, distinct, share bool // which columns are present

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
	Stats   *Summary // nil if the group has no number in Grouping.Stats

	Distinct  uint64 // the number of values of Grouping.Distinct
	Estimated bool   // Distinct is an estimate
	Matches   uint64 // the part of Count that matches Grouping.Share
}

// estimatedKey is the JSON key that flags an estimated distinct count. It is not a column, so that all
// rows have the same columns.
const estimatedKey = "distinct_estimated"

// Summary describes the numbers of a group. Sum, Min and Max are exact. The other results
// have the precision of a float64. The percentile p is the smallest number that at least
// p% of the numbers do not exceed. If Count is above 4096, percentiles are rounded to three
// significant digits, an error of at most 0.5%.
type Summary struct {
	Count                              uint64 // records or elements that have a number
	Sum, Min, Mean, Max, P50, P95, P99 json.Number
}

// describe fills dst with consecutive elements of groups, beginning at the index start. It reuses the Values slices in
// dst.
func (c *Counts) describe(dst []Group, groups tally.Sorted, start int) {
	var space []string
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
		if from.Stats != nil {
			group.Stats = (*Summary)(from.Stats.Summary())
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
	if s := g.Stats; s != nil {
		row = append(row, string(s.Sum), string(s.Min), string(s.Mean), string(s.Max), string(s.P50), string(s.P95), string(s.P99))
	} else if c.stats {
		row = append(row, "null", "null", "null", "null", "null", "null", "null")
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
// If Distinct is an estimate, the object ends with "distinct_estimated":true.
func (c *Counts) AppendJSON(dst []byte, i int) []byte {
	separator := byte('{')
	for column, value := range c.Row(i) {
		dst = jsonl.AppendQuoted(append(dst, separator), c.Columns[column])
		dst, separator = append(append(dst, ':'), value...), ','
	}
	if c.Groups[i].Estimated {
		dst = append(dst, `,"`+estimatedKey+`":true`...)
	}
	return append(dst, '}')
}
