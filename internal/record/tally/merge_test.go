package tally

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// The tables are large enough to be merged and sorted in parallel, and some arrays span batches.
func TestLargeTablesAgreeWithMap(t *testing.T) {
	r := testplan.Rand(t)
	var records [][]byte
	counts, sums := map[string]int{}, map[string]int{}
	for i := range 16 * minParallel {
		key, n, repeats := fmt.Sprintf(`"%d/shared/%x"`, r.IntN(3), r.IntN(4*minParallel)), r.IntN(2000)-1000, 1
		if i%1000 == 0 {
			repeats = r.IntN(3 * batchSize)
		}
		counts[key]++
		sums[key] += n * repeats
		records = append(records, fmt.Appendf(nil, `{"k":%s,"v":[%s0]}`, key, strings.Repeat(fmt.Sprint(n, ","), repeats)))
	}
	want := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[b]-counts[a], strings.Compare(a, b)) })
	for _, workers := range []int{1, 3} {
		opts := &Options{By: []string{"k"}, Stats: []string{"v[]"}, MaxGroups: len(want), MaxBytes: 1 << 30, Workers: workers, Abort: func(err error) { t.Fatal(err) }}
		total, part := New(opts), New(opts)
		for chunk := range slices.Chunk(records, 4*minParallel+r.IntN(minParallel)) {
			total.Add(chunk[0])
			part.Reset()
			for _, record := range chunk[1:] {
				part.Add(record)
			}
			total.Merge(part)
		}
		groups, _ := total.Finish(0)
		require.Equal(t, len(want), groups.Len())
		for i, g := range groups.Range(0, groups.Len()) {
			key := want[i]
			require.Equal(t, fmt.Sprintln(key, counts[key], sums[key]), fmt.Sprintln(g.AppendValues(nil)[0], g.Count, groups.Stats(&g, 0).Summary().Sum))
		}
	}
}
