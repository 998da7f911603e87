package bench

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
	"example.com/jlq/reader"
)

func jqGuards() []guard {
	return []guard{{"select and project 10,000 records with jq", 320, 32, 3, projecting(10_000)}}
}

func projecting(records int) func(*testing.T, string, *countingFS) func() error {
	return func(t *testing.T, dir string, fs *countingFS) func() error {
		guardedLog(t, dir, records)
		log, err := reader.Open(dir, &reader.Options{FS: fs})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, log.Close()) })
		jq, err := query.CompileJQ(`select(.amount > 500) | {ts, level, amount}`, nil)
		require.NoError(t, err)
		return func() error {
			stats, err := query.FromLog(log).Copy(t.Context(), &query.Query{JQ: jq, Workers: 2}, io.Discard)
			return firstError(err, mustBe(int(stats.Matched), records))
		}
	}
}
