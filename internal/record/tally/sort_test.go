package tally

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestSortAgreesWithComparisons(t *testing.T) {
	rng := testplan.Rand(t)
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	kinds := []func() string{
		func() string {
			return pick("null", "true", "false", "[]", "{}", "[1]", "[1,2]", "[[1]]", "[[1],2]", `{"a":1}`, `""`, "0")
		},
		func() string { return fmt.Sprint(rng.IntN(300) - 150) },
		func() string { return fmt.Sprint(pick("", "-"), "900719925474099300", rng.IntN(100)) },
		func() string {
			return fmt.Sprint(pick("", "-"), 1+rng.IntN(20), pick(".5", "e-999", "e999", "e40", "e-3"))
		},
		func() string {
			return `"` + strings.Repeat("a", rng.IntN(30)) + pick("", " ", "b", "é", `\"`, `\\`, `\n`) + `"`
		},
		func() string { return fmt.Sprintf(`"https://example.com/%x"`, rng.IntN(500)) },
	}
	for range testplan.Count(40, 200, 1000) {
		opts := &Options{By: []string{"a", "b"}[:rng.IntN(3)], MaxGroups: 1 << 20, MaxBytes: 1 << 30, Abort: func(err error) { t.Fatal(err) }}
		if rng.IntN(2) == 0 {
			opts.Clock = NewClock(700*time.Millisecond, time.UTC)
		}
		from := rng.IntN(len(kinds))
		used, table := kinds[from:from+1+rng.IntN(len(kinds)-from)], New(opts)
		for range rng.IntN(2000) {
			ts := pick("null", `"1960-01-01T00:00:00Z"`, `"2026-01-01T00:00:00.1Z"`, `"2026-01-01T00:00:00.9Z"`, `"2026-01-01T00:00:01.6Z"`)
			table.Add(fmt.Appendf(nil, `{"ts":%s,"a":%s,"b":%s}`, ts, used[rng.IntN(len(used))](), used[rng.IntN(len(used))]()))
		}
		got, _ := table.Finish(0)
		var want []uint32
		for group := range table.n {
			want = append(want, group)
		}
		slices.SortFunc(want, func(a, b uint32) int {
			return cmp.Or(strings.Compare(bucketOf(table.key(a)), bucketOf(table.key(b))), table.byRank(a, b))
		})
		require.Equal(t, len(want), got.Len())
		for i, g := range got.Range(0, got.Len()) {
			if g.key != table.key(want[i]) {
				t.Fatalf("group %d is %q, not %q", i, g.key, table.key(want[i]))
			}
		}
	}
}
