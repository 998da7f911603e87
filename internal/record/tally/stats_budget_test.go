package tally

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// The fields of all groups share the budget. The largest give way, however the records are ordered and divided.
func TestPercentilesShareBudget(t *testing.T) {
	const budget = 32_768
	r := testplan.Rand(t)
	for _, c := range []struct{ sizes, estimated []int }{
		{sizes: []int{10_000, 6000, 384}},
		{sizes: []int{10_000, 6000, 385}, estimated: []int{10_000}},
		{sizes: []int{40_000, 5000, 1}, estimated: []int{40_000}},
		{sizes: []int{4097, 4096, 4095, 4094, 4093}, estimated: []int{4097}},
	} {
		var records [][]byte
		for _, size := range c.sizes {
			for i := range size {
				records = append(records, fmt.Appendf(nil, "[%d,%d.25,-%[2]d.25]", size, i+1))
			}
		}
		for _, chunkSize := range []int{len(records), 1 + r.IntN(5000)} {
			opts := &Options{By: []string{".[0]"}, Stats: []string{".[1]", ".[2]"}, MaxGroups: 5, MaxBytes: budget * 2 * valueCost, Abort: func(err error) { t.Fatal(err) }}
			total, part := New(opts), New(opts)
			for chunk := range slices.Chunk(records, chunkSize) {
				part.Reset()
				for _, record := range chunk {
					part.Add(record)
				}
				total.Merge(part)
			}
			groups, _ := total.Finish(0)
			require.Equal(t, len(c.sizes), groups.Len())
			for i, g := range groups.Range(0, groups.Len()) {
				size := c.sizes[i]
				rank := (size*95 + 99) / 100
				for field, want := range []float64{float64(rank) + 0.25, -float64(size+1-rank) - 0.25} {
					got := groups.Stats(&g, field).Summary()
					require.Equal(t, slices.Contains(c.estimated, size), got.Estimated, "%d of %v", size, c.sizes)
					if got.Estimated {
						want = round(want)
					}
					require.EqualValues(t, fmt.Sprint(want), got.P95, "%d of %v", size, c.sizes)
				}
			}
			r.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
		}
	}
}
