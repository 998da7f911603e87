package bench

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/query"
)

// A count allocates for batches of groups, from the scan to the output, and not for each group.
func TestManyGroupsAllocateLittle(t *testing.T) {
	testplan.From(t, testplan.CI)
	const records = 20_000
	dir := t.TempDir()
	guardedLog(t, dir, records)
	source, err := query.Open(dir, nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, source.Close()) }()
	allocs := testing.AllocsPerRun(1, func() {
		counts, err := source.CountBy(t.Context(), nil, &query.Grouping{By: []string{"trace"}})
		require.NoError(t, err)
		require.Len(t, counts.Groups, records)
		require.NoError(t, render.CountsTSV(io.Discard, counts))
	})
	if !testplan.Race {
		require.Less(t, allocs, float64(records/10))
	}
}
