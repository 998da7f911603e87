package query

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/topic"
)

func TestSortIsAStableSortOfTheMatches(t *testing.T) {
	defer func(n int64) { sortSlack = n }(sortSlack)
	sortSlack = 0
	rng := testplan.Rand(t)
	for _, kind := range testplan.Sample(t, []string{"file", "gzip", "partition", "topic", "file+gzip"}, 1, testplan.All) {
		f := newFixture(t, rng, kind, 150, true)
		for range testplan.Count(12, 12, 60) {
			q := Query{Order: pick(rng, ByTime, ByPartition), Filter: pick(rng, nil, below40), Workers: 1 + rng.IntN(4), Positions: rng.IntN(6) == 0}
			q.Times.Since = pick(rng, q.Times.Since, at(150))
			want, _ := resultsOf(t, f.Source, q)

			q.Sort, q.Reverse = must(ParseSort(pick(rng, "n", "n:desc", "ts:desc,n", "ts,n:desc", "nothing"))), rng.IntN(3) == 0
			if q.Reverse {
				slices.Reverse(want)
			}
			slices.SortStableFunc(want, func(a, b Record) (order int) {
				for _, key := range q.Sort {
					x, _ := jsonl.Field(a.Data, key.Field)
					y, _ := jsonl.Field(b.Data, key.Field)
					c := cmp.Or(len(x)-len(y), bytes.Compare(x, y))
					if null := string(x) == "null" || string(y) == "null"; null || key.Descending != q.Reverse {
						c = -c // null is shorter than a time
					}
					order = cmp.Or(order, c)
				}
				return order
			})
			if n := pick(rng, 1, 7, 1000, -1); n > 0 {
				q.Take, want = First(uint64(n)), want[:min(n, len(want))]
			}
			got, _ := resultsOf(t, f.Source, q)
			require.Equal(t, want, got, "%s: %+v", kind, q)
		}
	}
}

func TestSortKeysAndHints(t *testing.T) {
	const zones = `"2026-01-02T12:00:00+02:00"|"2026-01-02T11:00:00+00:00"|"2026-01-02T10:30:00+00:00"`
	for _, c := range []struct{ field, values, key, want, warning string }{
		{"v", `9007199254740993|1e3|null|9007199254740992|999.5|1000`, "v", "415302", ""},
		{"v", `null|"\u0062"|"a"|"c"`, "v:desc", "3120", ""},
		{"v", `"900"|"1000"|"-"`, "v:desc", "102", ""},
		{"v", `"900"|"1000"|"-"`, "v", "201", "--sort 'number(.v)'"},
		{"v", `"900"|"1000"|"timeout"`, "v:desc", "210", "--sort 'number(.v):desc'"},
		{"v", `"900"|"1000"|"-"`, "number(.v):desc", "102", ""},
		{"v", `"502"|"200"|"404.5"`, "v", "120", ""},
		{"v", `"-1"|"-2"`, "v", "10", ""},
		{"v", `5|7|"timeout"`, "v:desc", "210", "number(.v):desc"},
		{"v", `5|"1"`, "v", "10", ""},
		{"v", `"ab12"|"1234"|"ffe"|"12"|"c"`, "v", "31042", ""},
		{"v", `"1.5s"|"20ms"`, "v", "01", "duration(.v)"},
		{"v", `"1.5s"|"20ms"|"soon"|"900\u00b5s"`, "duration(v)", "3102", `1 of 4 records have no usable duration, and were sorted last (example: v is "soon")`},
		{"v", `"1d"|"2 h"|"-1s"|0`, "duration(v)", "2103", "v is 0"},
		{"v", `"10MB"|"9kB"`, "v", "01", "size(.v)"},
		{"v", `"10MB"|"9kB"|"1KiB"`, "size(.v)", "210", ""},
		{"v", `"1.10.0"|"1.9.2"`, "v", "01", "version(.v)"},
		{"v", `"1.10.0"|"1.9.2"|"v1.10.0-rc1"`, "version(.v)", "120", ""},
		{"v", `"12-ab"|"9-c"`, "v", "01", ""},
		{"v", `"ERROR"|"odd"|"info"`, "level(.v)", "201", `.v is "odd"`},
		{"ts", zones, "ts", "021", ""},
		{"ts", zones + `|"never"`, "ts:desc", "3120", "time(.ts):desc"},
		{"ts", zones, "time(.ts)", "021", ""},
		{"ts", zones + "|null|1700000000", "time():desc", "12043", "1 of 5 records have no usable time"},
		{"ts", `"03/28/2026 08:00"|1700000000`, "time():desc", "10", "--time-layout"},
		{"ts", `"2026-01-02T12:00:00Z"|"2026-01-02T12:00:00.5Z"`, "ts", "01", ""},
		{"ts", `"2026-01-02T12:00:01+02:00"|"2026-01-02T12:00:00+02:00"`, "ts", "10", ""},
		{"v", `"03/02/2026"|"12/31/2025"|"01/15/2026"`, "v:desc", "102", `v has dates, such as "01/15/2026", that were sorted as text; to sort by time, use --sort 'time():desc' --time-field v --time-layout `},
		{"v", `"12/31/2025"|"01/15/2026"`, "time(.v)", "01", "--time-field v --time-layout "},
		{"date", `"31.12.25"|"01.01.26"`, "date", "10", "%d.%m.%y"},
		{"v", `"24.04.11"|"20.10.17"`, "v", "10", ""},
		{"level", `"warn"|"ERROR"|"info"`, "level:desc", "021", "--sort 'level():desc'"},
		{"level", `"warn"|"ERROR"|"odd"|30`, "level():desc", "1032", "1 of 4 records have no usable level"},
		{"latency_ms", `2|1`, "latencyms", "01", "did you mean .latency_ms?"},
		{"v", `"b"|"a"`, "number(v)", "01", "2 of 2 records have no usable number"},
		{"v", `[1]|[0]`, "v[]", "01", "[] works only in filters, counts and printed fields"},
		{"v", `2|1`, "time()", "01", "--time-field"},
	} {
		got, warnings := resultsOf(t, valuesLog(t, c.field, c.values), Query{Sort: must(ParseSort(c.key)), OnBad: Skip})
		require.Equal(t, c.want, offsetsOf(got), "%+v", c)
		require.Contains(t, warnings, c.warning, "%+v", c)
		require.Equal(t, c.warning == "", warnings == "", "%+v: %s", c, warnings)
	}
}

func TestSortFailsIfTextOrderDoesNotFit(t *testing.T) {
	for _, c := range []struct{ values, advice string }{
		{`"2026-03-01 10:00:00"|"2026-03-01T09:00:00"`, "time(.v)"},
		{`"2026-03-01 10:00:00"|"2026-03-01 9:30:00"`, "time(.v)"},
		{`"2026-03-01T10:00:00"|"2026-03-01T09:30:00Z"`, "time(.v)"},
		{`"2026-03-01T10:00:00+0100"|"2026-03-01T09:30:00+0000"`, "time(.v)"},
		{`"2026-03-01T10:00:00"|"2026-03-01T10:30:00+0100"`, "time(.v)"},
		{`"2026-03-01"|"2026-03-01 10:00:00"|"2026-03-01T09:00:00"`, "time(.v)"},
		{`"Mar 1 2026 10:00:00"|"Apr 1 2026 10:00:00"`, "time(.v)"},
		{`"10:00:00"|"9:30:00"`, "duration(.v)"},
		{`"900ms"|"1s"`, "duration(.v)"},
		{`"10MB"|"9kB"`, "size(.v)"},

		// Text order is right for these values, or it may be meant.
		{`"2026-03-01 10:00:00.5"|"2026-03-01 10:00:00"|"2026-03-01"|"2026-03-01 10:00"|"-"`, ""},
		{`"2026-03-01 10:00:00.5 +0100 CET"|"2026-03-01 10:00:00 +0100 CET"`, ""},
		{`"2026-03-01 10:00:00.5 GMT"|"2026-03-01 10:00:00 GMT"`, ""},
		{`"2026/03/01 10:00:00"|"2026/03/01 09:00:00"`, ""},
		{`"2026-03-01"|"2026-03-01T09:30:00Z"`, ""},
		{`"2026-03-01 10:00:00"|"never"|"2026-03-01 09:00:00"`, ""},
		{`"10:00:00"|"09:30:00.25"`, ""},
		{`"2026-03-01 10:00:00 MST"|"2026-03-01 09:00:00 MST"`, ""},
		{`"2026-03-01 10:00:00.12 +0000 UTC m=+0.024"|"2026-03-01 10:00:00.1 +0000 UTC m=+0.001"`, ""},
		{`"02/Mar/2026:09:00:00 +0000"|"02/Mar/2026:08:00:00 +0000"`, ""},
		{`"1/1/11"|"1/1/10"|"1/2/12"`, ""},
		{`"20ms"|"10ms"`, ""},
		{`"Mar 1 2026 10:00:00"`, ""},
		{`"12/31/2025"|"ann"|"bob"`, ""},
		{`"10.0.0.1"|"9.0.0.1"`, ""},
	} {
		s := valuesLog(t, "v", c.values)
		stats, err := s.Copy(t.Context(), &Query{Sort: []SortKey{{Field: "v"}}}, io.Discard)
		require.EqualValues(t, strings.Count(c.values, "|")+1, stats.Results, c.values)
		if c.advice == "" {
			require.NoError(t, err, c.values)
		} else {
			require.ErrorContains(t, err, c.advice, c.values)
			require.Equal(t, notice.OrderWrong, gapOf(t, err))
		}
	}

	got, warnings := resultsOf(t, valuesLog(t, "v", `"100:00:00"|"10:00:00"|"9:30:00.5"|"9:30:00"|"1h"`), Query{Sort: must(ParseSort("duration(.v)"))})
	require.Equal(t, "43210", offsetsOf(got))
	require.Empty(t, warnings)

	// Django writes the days before the hours. They must not become further digits of the hours.
	_, warnings = resultsOf(t, valuesLog(t, "v", `"1 10:00:00"|"40:00:00"`), Query{Sort: must(ParseSort("duration(.v)"))})
	require.Contains(t, fmt.Sprint(warnings), "1 of 2 records have no usable duration")
}

func TestSortMemory(t *testing.T) {
	testplan.From(t, testplan.CI)
	s := open(t, writeFile(t, string(bytes.Join(numbered(60_000), newline))+"\n{\"n\":\"none\"}\n"))
	q := Query{Sort: []SortKey{{Field: "n"}}, MaxBytes: 10_000}
	stats, err := s.Copy(t.Context(), &q, io.Discard)
	require.ErrorIs(t, err, ErrMemoryLimit)
	require.Zero(t, stats.Results)

	q.Take, q.Step = First(3), 2
	got, warnings := resultsOf(t, s, q)
	require.Equal(t, "024", offsetsOf(got))
	require.Contains(t, warnings, "(1 of 60001 values)", "a dropped record is profiled too")

	// As without Sort, a record that jq omits does not count.
	q.Step, q.JQ = 0, must(CompileJQ("select(.n > 6)", nil))
	got, _ = resultsOf(t, s, q)
	require.Equal(t, "789", offsetsOf(got))

	ctx, cancel := context.WithCancel(t.Context())
	stats, err = s.Run(ctx, &Query{Sort: q.Sort, Take: First(9)}, func(*Record) error { cancel(); return nil })
	require.ErrorIs(t, err, context.Canceled)
	require.EqualValues(t, 1, stats.Results)
}

func TestSortAndRelatedRefuse(t *testing.T) {
	s, keys := valuesLog(t, "n", "1"), []SortKey{{Field: "n"}}
	for _, q := range []Query{
		{Sort: keys, Follow: true}, {Sort: keys, Take: Last(1)}, {Sort: keys, Take: Sample(1, 1)}, {Sort: keys, Context: &Context{}},
		{Sort: []SortKey{{}}}, {Sort: []SortKey{{Field: ".a..b"}}}, {Sort: keys, MaxBytes: -1},
		{Related: "n"}, {Related: "n", Filter: below40, Follow: true}, {Related: "n", Filter: below40, Context: &Context{}}, {Related: ".[", Filter: below40},
	} {
		_, err := s.Copy(t.Context(), &q, io.Discard)
		require.Error(t, err, "%+v", q)
	}
}

func TestParseSort(t *testing.T) {
	rng := testplan.Rand(t)
	for range 200 {
		var want []SortKey
		var texts []string
		for range 1 + rng.IntN(3) {
			field, suffix := pick(rng, "a", "a.b", "aws:region", `."x,y:desc"`, `."\","`, "level()", "number(.a)", "time()", "desc"), pick(rng, "", ":asc", ":desc", ":DESC ")
			want, texts = append(want, SortKey{field, len(suffix) > 4}), append(texts, field+suffix)
		}
		require.Equal(t, want, must(ParseSort(strings.Join(texts, pick(rng, ",", ", ")))))
	}
	for _, text := range []string{"", "a,", ",a", ":desc", "number()", ".a:dsc", ".a[]"} {
		_, err := ParseSort(text)
		require.Error(t, err, text)
	}
}

func FuzzParseSort(f *testing.F) {
	f.Add(`level():desc, ."a,b":asc,time(.t),duration(d)`)
	f.Fuzz(func(t *testing.T, text string) {
		if keys, err := ParseSort(text); err == nil {
			require.NotEmpty(t, keys)
			require.NoError(t, must(newKeyReader(keys, jsonl.TimeField{})).read(&Record{Data: []byte(`{"level":"info","t":1,"d":"1s"}`)}, true))
		}
	})
}

func TestPileSortsAndKeepsRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := testplan.Rand(t)
	// The common prefixes end before, at and after a head, and beyond the deepest pass.
	for _, prefix := range []int{0, 11, 15, 16, 40, 300} {
		type held struct {
			Record
			key    []byte
			number uint64
		}
		var p pile
		want, reversed := make([]held, 3*minParallelSort), rng.IntN(2) == 0
		for i := range want {
			h := held{key: fmt.Appendf(nil, "%s%d\x00", strings.Repeat("k", prefix), rng.IntN(1+rng.IntN(3000))), number: uint64(i + 1)}
			if reversed {
				h.number = -h.number
			}
			h.Record = Record{Data: fmt.Append(nil, i), ID: topic.ID{Topic: "t", Partition: i % 3, Offset: uint64(i)}, Position: int64(i%5 - 1), Source: i % 2}
			h.Origin = Origin{pick(rng, "a", "b"), pick(rng, time.Time{}, time.Unix(int64(i), 7).UTC())}
			p.add(&h.Record, h.key, h.number)
			want[i] = h
		}
		slices.SortFunc(want, func(a, b held) int { return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(a.number, b.number)) })
		p.sort(3)
		for i, r := range p.ranks {
			var got Record
			p.get(&got, r)
			if got.ID != want[i].ID || i%100 == 0 {
				require.Equal(t, want[i].Record, got, "prefix %d, rank %d", prefix, i)
			}
		}
	}
}
