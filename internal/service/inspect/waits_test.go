package inspect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/testplan"
)

func TestWaits(t *testing.T) {
	var w Waits
	for second, step := range []struct {
		name string
		group.PartitionLag
		own, want float64
	}{
		{"first sight", group.PartitionLag{Next: 2, Lag: 2}, 10, 10},
		{"an append renews the estimate", group.PartitionLag{Next: 3, Lag: 3}, 0, 11},
		{"the second record was seen", group.PartitionLag{Committed: 1, Next: 4, Lag: 3}, 0, 2},
		{"rotation", group.PartitionLag{RotatedOffset: 1, Next: 1, Lag: 4}, 0, 3},
		{"still in the old file", group.PartitionLag{RotatedOffset: 1, Next: 9, Lag: 12}, 0, 4},
		{"in the new file", group.PartitionLag{Committed: 1, Next: 9, Lag: 8}, 0, 0},
		{"a trim", group.PartitionLag{Committed: 1, Start: 5, Lost: 4, Next: 12, Lag: 7}, 0, 1},
		{"a shorter log", group.PartitionLag{Committed: 5, Next: 6, Lag: 1}, 0, 0},
		{"a seek back", group.PartitionLag{Next: 6, Lag: 6}, 0, 0},
		{"caught up", group.PartitionLag{Committed: 6, Next: 6}, 0, 0},
	} {
		rows := []GroupLag{{Group: "g", PartitionLag: step.PartitionLag, AgeSeconds: step.own}}
		w = w.Observe(time.Unix(int64(1000+second), 0), rows)
		require.InDelta(t, step.want, rows[0].AgeSeconds, 0.01, step.name)
	}
	require.Empty(t, w)
}

// A slow consumer's age is never overstated and stays close, in bounded memory.
func TestWaitsFollowArrivals(t *testing.T) {
	random := testplan.Rand(t)
	var w Waits
	var arrived []int
	var committed uint64
	for second := range 3000 {
		for range random.IntN(4) {
			arrived = append(arrived, second)
		}
		next := uint64(len(arrived))
		committed = min(next, committed+uint64(random.IntN(2)))
		rows := []GroupLag{{PartitionLag: group.PartitionLag{Committed: committed, Next: next, Lag: next - committed}}}
		if w = w.Observe(time.Unix(int64(second), 0), rows); committed < next {
			age := float64(second - arrived[committed])
			require.LessOrEqual(t, rows[0].AgeSeconds, age)
			require.GreaterOrEqual(t, rows[0].AgeSeconds, age*0.9-0.01)
			require.Less(t, len(w["/0"].Seen), 200)
		}
	}
}
