package query

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func TestRelatedIsASemiJoin(t *testing.T) {
	rng := testplan.Rand(t)
	padded := must(CompileGrep([]string{"xx"}, nil))
	for _, kind := range testplan.Sample(t, []string{"file", "gzip", "partition", "topic", "file+gzip"}, 1, testplan.All) {
		f := newFixture(t, rng, kind, 150, true)
		for range testplan.Count(5, 5, 20) {
			q := Query{Order: pick(rng, ByTime, ByPartition), Workers: 1 + rng.IntN(4), Positions: rng.IntN(6) == 0, Reverse: rng.IntN(4) == 0}
			q.Times.Since, q.Times.Scan = pick(rng, q.Times.Since, at(150)), rng.IntN(2) == 0
			all, _ := resultsOf(t, f.Source, q)
			q.Filter, q.Grep = pick(rng, nil, below40), pick(rng, padded, endsIn7)
			matches, _ := resultsOf(t, f.Source, q)

			q.Related = pick(rng, "n", "ts")
			value := func(rec Record) string { raw, _ := jsonl.Field(rec.Data, q.Related); return string(raw) }
			values := map[string]bool{}
			for _, rec := range matches {
				values[value(rec)] = value(rec) != "null"
			}
			want := slices.DeleteFunc(all, func(rec Record) bool { return !values[value(rec)] })
			requireResults(t, rng, f.Source, q, want)
		}
	}
}

// requireResults checks each form of the results of q, and sometimes adds a limit.
func requireResults(t *testing.T, rng *rand.Rand, s *Source, q Query, want []Record) {
	require.EqualValues(t, len(want), must(s.Count(t.Context(), &q)), "%+v", q)
	require.EqualValues(t, len(want), must(s.CountBy(t.Context(), &q, &Grouping{By: []string{"n"}})).Records, "%+v", q)
	require.EqualValues(t, len(want), must(s.Copy(t.Context(), &q, io.Discard)).Results, "%+v", q)
	if n := min(5, len(want)); rng.IntN(3) == 0 {
		q.Take, want = First(5), want[:n]
	} else if s.single() && !q.Reverse && rng.IntN(2) == 0 {
		q.Take, want = Last(5), want[len(want)-n:]
	}
	got, _ := resultsOf(t, s, q)
	require.Equal(t, want, append([]Record{}, got...), "%+v", q)
}

func TestRelatedValues(t *testing.T) {
	s := valuesLog(t, "trace", `1|"A"|null|""|1.0|"1"|"\u0041"|null|""|"a"`)
	q := Query{Filter: must(CompileFilter(".i < 4", noon)), Related: "trace"}
	got, warnings := resultsOf(t, s, q)
	require.Equal(t, "01456", offsetsOf(got))
	require.Contains(t, warnings, "left out 2 of 4 selected records")

	q.Sort, q.Take = must(ParseSort("i:desc")), First(2)
	got, _ = resultsOf(t, s, q)
	require.Equal(t, "65", offsetsOf(got))

	got, warnings = resultsOf(t, s, Query{Filter: q.Filter, Related: "tracee"})
	require.Empty(t, got)
	require.Contains(t, warnings, "did you mean .trace?")

	_, err := s.Count(t.Context(), &Query{Filter: q.Filter, Related: "i", MaxBytes: 100})
	require.ErrorIs(t, err, ErrMemoryLimit)
}

// The earlier pass takes over the grep, so First and Last count the records that have a jq result.
func TestRelatedGrepWithJQAndLimit(t *testing.T) {
	s := open(t, writeFile(t, `{"id":"a","x":1}
{"id":"a","x":2,"msg":"boom"}
{"id":"a","x":3}
{"id":"a"}
`))
	for want, take := range map[string]Take{"1\n2\n": First(2), "2\n3\n": Last(2)} {
		q := Query{Grep: must(CompileGrep([]string{"boom"}, nil)), Related: "id", JQ: must(CompileJQ(".x // empty", nil)), Take: take}
		var out bytes.Buffer
		must(s.Copy(t.Context(), &q, &out))
		require.Equal(t, want, out.String())
	}
}

func TestRelatedPassesShareTheEnd(t *testing.T) {
	line := []byte(`{"ts":"2030-01-01T00:00:00Z","n":1}`)
	dir, file := filepath.Join(t.TempDir(), "log"), writeFile(t, string(line)+"\n")
	appendTo(t, dir, 0, line)
	for path, grow := range map[string]func(){
		dir: func() { appendTo(t, dir, 0, line) },
		file: func() {
			f := must(os.OpenFile(file, os.O_APPEND|os.O_WRONLY, 0))
			_, err := fmt.Fprintf(f, "%s\n", line)
			require.NoError(t, errors.Join(err, f.Close()))
		},
	} {
		for _, timed := range []bool{false, true} {
			s := open(t, path)
			want := must(s.Count(t.Context(), nil))
			q := Query{Filter: below40, Related: "n", Explain: true, Notify: func(e Event) {
				if e.Kind == Explained && strings.Contains(e.Err.Error(), "plan:") { // once for each pass
					grow()
				}
			}}
			if timed {
				q.Times.Since, q.Times.Scan = noon, true
			}
			require.Equal(t, want, must(s.Count(t.Context(), &q)), path)
			require.Equal(t, want+2, must(s.Count(t.Context(), nil)), path)
		}
	}
}

func TestRelatedReportsBadLinesOnce(t *testing.T) {
	const text = "{\"n\":1}\n{\"n\":50}\ntext\n\n{\"n\":1}\n\x00\n{\"n\":1}\n"
	for _, s := range []*Source{open(t, writeFile(t, text)), must(FromReader("pipe", strings.NewReader(text), &Options{Framing: Lines}))} {
		var skipped []uint64
		q := Query{Filter: below40, Related: "n", OnBad: Skip, Notify: func(e Event) {
			if e.Records > 0 {
				skipped = append(skipped, e.ID.Offset)
			}
		}}
		var out bytes.Buffer
		require.Equal(t, Stats{Matched: 3, Results: 3, Skipped: 3}, must(s.Copy(t.Context(), &q, &out)))
		require.Equal(t, []uint64{2, 3, 5}, skipped)
		require.Equal(t, strings.Repeat("{\"n\":1}\n", 3), out.String())
	}
}

func TestRelatedUsesTheSearchIndex(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := testplan.Rand(t)
	for _, kind := range []string{"file", "partition", "topic"} {
		s, skipping := searchSource(t, rng, kind, 5), false
		for _, value := range testplan.Sample(t, spellings, 12, 12) {
			q := Query{Filter: must(CompileFilter(".v == "+value, noon)), Related: pick(rng, "v", "v", "other"), Order: pick(rng, ByTime, ByPartition), OnBad: pick(rng, Report, Skip)}
			got, plan := outcome(t, s, q)
			q.NoSearchIndex = true
			want, _ := outcome(t, s, q)
			require.Equal(t, want, got, "%s: %s\n%s", kind, value, plan)
			skipping = skipping || strings.Contains(plan, "\nsearch index: skipped") && !strings.Contains(plan, "\nsearch index: skipped 0 ")
		}
		require.True(t, skipping, kind)
	}
}

func TestRelatedWarnsOfRemovedPrefixes(t *testing.T) {
	mixed := fileSource(t, `api | {"level":"error","trace_id":"a"}`+"\n"+`db  | {"level":"info","traceId":"a"}`+"\n")
	_, warnings := resultsOf(t, mixed, Query{Grep: must(CompileGrep([]string{"db"}, nil)), Related: "level"})
	require.Contains(t, warnings, "line prefixes were removed")
}
