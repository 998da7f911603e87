package query

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

func TestLatestKeepsTheLastOfEachValue(t *testing.T) {
	rng := testplan.Rand(t)
	for _, kind := range testplan.Sample(t, []string{"file", "gzip", "partition", "topic", "file+gzip"}, 1, testplan.All) {
		f := newFixture(t, rng, kind, 150, true)
		// A time range of an unordered stream merges in another order than that of its copy.
		spooled := must(f.Spool(t.Context(), nil))
		t.Cleanup(func() { require.NoError(t, spooled.Close()) })
		for range testplan.Count(5, 5, 12) {
			q := Query{Order: pick(rng, ByTime, BySource), Workers: 1 + rng.IntN(4), Positions: rng.IntN(6) == 0}
			q.Times.Until, q.Times.Scan = pick(rng, q.Times.Until, at(150)), rng.IntN(2) == 0
			field := pick(rng, "n", "ts")
			value := func(rec Record) string { raw, _ := jsonl.Field(rec.Data, field); return string(raw) }
			all, _ := resultsOf(t, spooled, q)
			last := map[string]Record{}
			for _, rec := range all {
				last[value(rec)] = rec
			}

			q.Filter, q.Grep, q.Reverse = pick(rng, validRecords, below40), pick(rng, nil, nil, endsIn7), rng.IntN(4) == 0
			matches, _ := resultsOf(t, spooled, q)
			want := slices.DeleteFunc(append([]Record{}, matches...), func(rec Record) bool {
				v := value(rec)
				return v != "" && v != "null" && (last[v].ID != rec.ID || last[v].Source != rec.Source)
			})
			q.Latest = field
			if !f.single() && q.Order == BySource {
				q.OnBad = Skip // The times of the logs overlap, so reading one after another is a gap.
			}
			requireResults(t, rng, f.Source, q, want)
		}
	}
}

func TestLatestValues(t *testing.T) {
	s := valuesLog(t, "order", `1|"A"|null|""|1.0|"1"|"\u0041"|null|""|"a"`)
	for want, q := range map[string]Query{
		"2356789": {},
		"23":      {Filter: must(CompileFilter(".i < 5", noon))},
		"1234":    {Range: must(ParseRange(":5", noon))},
		"5":       {Filter: must(CompileFilter(".i in [1, 5]", noon)), Related: "order"},
		"98":      {Sort: must(ParseSort("i:desc")), Take: First(2)},
	} {
		q.Latest = "order"
		got, warnings := resultsOf(t, s, q)
		require.Equal(t, want, offsetsOf(got))
		require.Empty(t, warnings)
	}

	got, warnings := resultsOf(t, s, Query{Latest: "orderr"})
	require.Len(t, got, 10)
	require.Contains(t, warnings, "did you mean .order?")

	_, err := s.Count(t.Context(), &Query{Latest: "i", MaxBytes: 400})
	require.ErrorIs(t, err, ErrMemoryLimit)
	for _, q := range []Query{{Latest: "i", Follow: true}, {Latest: "i", Cursor: &Cursor{}}, {Latest: "i", Context: &Context{}}, {Latest: ".["}} {
		_, err := s.Copy(t.Context(), &q, io.Discard)
		require.Regexp(t, "[Ll]atest", err)
	}
}

func TestLatestMemoryDependsOnlyOnTheValues(t *testing.T) {
	s := fileSource(t, strings.Repeat("{\"n\":1}\n{}\n", 50_000))
	require.EqualValues(t, 50_001, must(s.Count(t.Context(), &Query{Latest: "n", MaxBytes: 200})))
}

func TestLatestIgnoresAppendsBetweenItsPasses(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	appendTo(t, dir, 0, []byte(`{"n":1,"old":true}`))
	var out bytes.Buffer
	must(open(t, dir).Copy(t.Context(), &Query{Latest: "n", Explain: true, Notify: func(e Event) {
		if e.Kind == Explained {
			appendTo(t, dir, 0, []byte(`{"n":1}`))
		}
	}}, &out))
	require.Equal(t, `{"n":1,"old":true}`+"\n", out.String())
}

func TestLatestIsNeverAnInvalidLine(t *testing.T) {
	const text = "{}\n{\"n\":1}\n{\"n\":1,\n{\"n\":\ntext\n{}\n"
	for _, s := range []*Source{open(t, writeFile(t, text)), must(FromReader("pipe", strings.NewReader(text), &Options{Framing: Lines}))} {
		var out bytes.Buffer
		stats, err := s.Copy(t.Context(), &Query{Latest: "n"}, &out)
		require.ErrorIs(t, err, ErrSkipped)
		require.Equal(t, Stats{Matched: 3, Results: 3, Skipped: 3}, stats)
		require.Equal(t, "{}\n{\"n\":1}\n{}\n", out.String())
	}
}

func TestLatestNoticesAFileThatChangesBetweenItsPasses(t *testing.T) {
	for name, c := range map[string]struct {
		change func(path string) error
		want   error
	}{
		"truncated": {func(path string) error { return os.Truncate(path, 0) }, reader.ErrChanged},
		"rewritten": {func(path string) error { return os.WriteFile(path, []byte("{\"n\":3}\n"), 0o600) }, reader.ErrChanged},
		"rotated":   {func(path string) error { return os.Rename(path, path+".1") }, nil},
	} {
		later := writeFile(t, "{\"n\":2}\n")
		s := Union(fileSource(t, "{\"n\":1}\n{\"n\":2}\n"), open(t, later))
		_, err := s.Run(t.Context(), &Query{Latest: "n", Order: BySource}, func(rec *Record) error {
			if rec.Source == 0 {
				return c.change(later)
			}
			return nil
		})
		require.ErrorIs(t, err, c.want, name)
	}
}
