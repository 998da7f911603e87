package query_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

func TestCountBy(t *testing.T) {
	const records = 20_000
	var data []byte
	for i := range records {
		data = fmt.Appendf(data, `{"ts":%d,"id":"%0200d","k":%d,"v":%v}`+"\n", 1772409600+i, i, i%3, float64(i)/7)
	}
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	src, err := query.Open(path, nil)
	require.NoError(t, err)
	defer src.Close()

	t.Run("any access path gives the same result", func(t *testing.T) {
		share, err := query.CompileFilter(".v > 100", time.Now())
		require.NoError(t, err)
		g := &query.Grouping{By: []string{"k"}, Every: 4 * time.Hour, Stats: "v", Distinct: "id", Share: share, MaxGroups: 6, MaxBytes: 1 << 20}
		want, err := src.CountBy(t.Context(), &query.Query{Workers: 1}, g)
		require.NoError(t, err)
		require.Len(t, want.Groups, 6)
		require.True(t, want.Groups[0].Estimated)
		require.EqualValues(t, records, want.Records)
		for _, q := range []*query.Query{{Workers: 7}, {Reverse: true}} {
			got, err := src.CountBy(t.Context(), q, g)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
	t.Run("limits stop the scan", func(t *testing.T) {
		for _, g := range []*query.Grouping{
			{By: []string{"k"}, MaxGroups: 2},
			{By: []string{"id"}, MaxGroups: 3000, Top: 1},
			{By: []string{"id"}, MaxBytes: 1 << 20},
			{Stats: "v", MaxBytes: 20_000},
		} {
			var scanned int64
			counts, err := src.CountBy(t.Context(), &query.Query{Notify: func(e query.Event) { scanned += e.Bytes }}, g)
			require.ErrorIs(t, err, query.ErrTooManyGroups)
			require.Nil(t, counts)
			require.Less(t, scanned, int64(len(data)/2))
		}
	})
	t.Run("invalid grouping", func(t *testing.T) {
		for want, g := range map[string]*query.Grouping{"negative": {Top: -1}, "field name": {By: []string{""}}, "two fields": {By: []string{"k", ".k"}}} {
			_, err := src.CountBy(t.Context(), nil, g)
			require.ErrorContains(t, err, want)
		}
	})
}
