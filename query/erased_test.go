package query_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// TestErasedRecords compares queries on a log with erasures, and on one that never had those records.
func TestErasedRecords(t *testing.T) {
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	gone := []uint64{0, 7, 8, 10, 16, 37, 39}
	opts := &partition.Options{Sync: partition.SyncOS}
	create := func(without []uint64) (string, *query.Source) {
		dir := filepath.Join(t.TempDir(), "log")
		p, err := partition.Open(dir, opts)
		require.NoError(t, err)
		for n := range uint64(40) {
			if !slices.Contains(without, n) {
				_, err := p.Append(fmt.Appendf(nil, `{"ts":"2026-01-01T00:00:%02dZ","n":%d,"k":%d}`, n, n, n%3))
				require.NoError(t, err)
			}
		}
		require.NoError(t, p.Close())
		s, err := query.Open(dir, nil)
		require.NoError(t, err)
		t.Cleanup(func() { s.Close() })
		return dir, s
	}
	dir, erased := create(nil)
	_, clean := create(gone)
	var entry erasure.Entry
	for _, offset := range gone {
		entry.Add(offset)
	}
	_, err := private.Of(opts).Erase(t.Context(), dir, entry)
	require.NoError(t, err)

	all, err := query.CompileFilter("true", begin)
	require.NoError(t, err)
	nine, err := query.CompileGrep([]string{`"n":9,`}, nil)
	require.NoError(t, err)
	others, err := query.CompileGrep([]string{`"n":9,`}, &query.GrepOptions{Invert: true})
	require.NoError(t, err)
	times := reader.TimeRange{Since: begin.Add(5 * time.Second)}
	for name, q := range map[string]query.Query{
		"filter":        {Filter: all},
		"fail":          {Filter: all, OnBad: query.Fail},
		"skip":          {OnBad: query.Skip},
		"reverse":       {Filter: all, OnBad: query.Fail, Reverse: true},
		"last matches":  {Filter: all, Take: query.Last(3)},
		"last records":  {TrimBlankLines: true, Take: query.Last(3)},
		"first records": {TrimBlankLines: true, Take: query.First(9)},
		"step":          {TrimBlankLines: true, Step: 16},
		"latest":        {Latest: "k"},
		"inverted grep": {Grep: others},
		"context":       {Grep: nine, Context: &query.Context{Before: 2, After: 2}},
		"times":         {Times: times},
		"scanned times": {Times: reader.TimeRange{Since: times.Since, Scan: true}},
		"sample":        {Take: query.Sample(33, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			q.Notify = func(e query.Event) {
				if e.Err != nil {
					t.Errorf("event: %v", e.Err)
				}
			}
			run := func(s *query.Source) string {
				var out strings.Builder
				_, err := s.Copy(t.Context(), &q, &out)
				require.NoError(t, err)
				n, err := s.Count(t.Context(), &q)
				require.NoError(t, err)
				return fmt.Sprint(out.String(), n)
			}
			require.Equal(t, run(clean), run(erased))
		})
	}

	n, err := erased.Count(t.Context(), &query.Query{Notify: func(e query.Event) { t.Errorf("event: %v", e.Err) }})
	require.NoError(t, err)
	require.Equal(t, uint64(33), n)

	stats, err := erased.Run(t.Context(), nil, func(*query.Record) error { return nil })
	require.NoError(t, err)
	require.Equal(t, uint64(40), stats.Results)
}
