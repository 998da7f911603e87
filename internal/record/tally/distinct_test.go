package tally

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestDistinct(t *testing.T) {
	r := testplan.Rand(t)
	const budget = 2048
	for name, c := range map[string]struct {
		sizes     []int // the distinct values of each group
		estimates int
	}{
		"one group at the budget":  {[]int{budget}, 0},
		"one group above it":       {[]int{budget + 1}, 1},
		"groups at the budget":     {[]int{budget - 500, 499, 1}, 0},
		"groups above it":          {[]int{budget - 500, 500, 1}, 1},
		"small groups stay exact":  {append(slices.Repeat([]int{5}, 100), 9000, 3000, 100), 2},
		"all groups are too large": {slices.Repeat([]int{200}, 30), 30},
	} {
		var records [][]byte
		for group, size := range c.sizes {
			for i := range size + size/2 {
				records = append(records, fmt.Appendf(nil, "[%d,%d]", group, i%size))
			}
		}
		opts := &Options{By: []string{".[0]"}, Distinct: ".[1]", MaxGroups: 1000, MaxBytes: budget * 2 * valueCost, Abort: func(err error) { t.Fatal(name, err) }}
		var first []string
		for _, chunk := range []int{len(records), len(records) * 2 / 3, 1 + r.IntN(500)} {
			r.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
			total, part := New(opts), New(opts)
			for records := range slices.Chunk(records, chunk) {
				part.Reset()
				for _, record := range records {
					part.Add(record)
				}
				if chunk > 500 {
					part.Flush()
					part.addPendingValues() // as a worker does when it has many
				}
				total.Merge(part)
			}
			groups, _ := total.Finish(0)
			var results []string
			estimates, slots := 0, 0
			for _, g := range groups.Range(0, groups.Len()) {
				var group int
				_, err := fmt.Sscan(g.AppendValues(nil)[0], &group)
				require.NoError(t, err)
				n, standardError := groups.Distinct(&g)
				require.InDelta(t, c.sizes[group], n, 4*standardError*float64(c.sizes[group]), name)
				slots += len(g.values.slots)
				if standardError > 0 {
					estimates++
				}
				results = append(results, fmt.Sprint(group, n, standardError))
			}
			require.Equal(t, c.estimates, estimates, name)
			require.LessOrEqual(t, 12*slots, budget*valueCost, name)
			if first == nil {
				first = results
			}
			require.Equal(t, first, results, "%s: order and division must not matter", name)
		}
	}
}
