package group

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// The window against a model that is a map of what is unfinished.
func TestWindowModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		next := rapid.Uint64Range(0, 1000).Draw(t, "next")
		w, open := newWindow(next), map[uint64]int64{}
		t.Repeat(map[string]func(*rapid.T){
			"deliver": func(t *rapid.T) {
				next += rapid.Uint64Range(0, 3).Draw(t, "gap")
				size := rapid.Int64Range(0, 100).Draw(t, "size")
				w.deliver(next, size)
				open[next] = size
				next++
			},
			"finish many": func(t *rapid.T) {
				for range rapid.IntRange(1, 80).Draw(t, "records") {
					w.deliver(next, 1)
					w.finish(next)
					next++
				}
			},
			"replace": func(t *rapid.T) {
				require.Equal(t, len(open) == 1 && len(w.slots[w.head:]) == 1, w.single())
				if !w.single() {
					t.Skip("there is not just one")
				}
				next += rapid.Uint64Range(0, 3).Draw(t, "gap")
				clear(open)
				open[next] = rapid.Int64Range(0, 100).Draw(t, "size")
				w.replace(next, open[next])
				next++
			},
			"pass": func(t *rapid.T) {
				next += rapid.Uint64Range(0, 5).Draw(t, "gap")
				w.pass(next)
			},
			"finish": func(t *rapid.T) {
				low := min(w.frontier(), next)
				offset := rapid.Uint64Range(low-min(low, 2), next+2).Draw(t, "offset")
				_, unfinished := open[offset]
				require.Equal(t, unfinished, w.finish(offset))
				delete(open, offset)
			},
			"": func(t *rapid.T) {
				frontier, bytes := next, int64(0)
				for offset, size := range open {
					frontier, bytes = min(frontier, offset), bytes+size
				}
				require.Equal(t, frontier, w.frontier())
				require.Equal(t, len(open), w.open)
				require.Equal(t, bytes, w.bytes)
				finished := w.finished()
				for offset := frontier; offset <= next; offset++ {
					_, unfinished := open[offset]
					require.Equal(t, !unfinished && offset < next, finished.has(offset))
				}
			},
		})
	})
}

func TestWindowBounds(t *testing.T) {
	w := newWindow(0)
	require.True(t, w.admits(1000, 2, 100), "a record larger than the bound passes alone")
	w.deliver(0, 60)
	require.True(t, w.admits(40, 2, 100))
	require.False(t, w.admits(41, 2, 100))
	w.deliver(1, 10)
	require.False(t, w.admits(0, 2, 100), "two records are in flight")
	w.finish(1)
	require.True(t, w.admits(0, 2, 100))
}

// A record that nobody finishes neither stops the others nor lets the window grow.
func TestWindowBehindAnUnfinishedRecord(t *testing.T) {
	const records = 1_000_000
	w := newWindow(0)
	w.deliver(0, 1)
	for n := uint64(1); n < records && w.admits(1, 4, 100); n++ {
		w.deliver(n, 1)
		w.finish(n)
	}
	require.Zero(t, w.frontier())
	require.Equal(t, ranges{{1, records}}, w.finished())
	require.Less(t, cap(w.slots), 200)
}

func TestDamagedRangeFinishesAsAWhole(t *testing.T) {
	w := newWindow(0)
	w.deliver(0, 1)
	w.deliverRange(1, 5)
	require.Empty(t, w.finished())
	w.finish(1)
	require.Equal(t, ranges{{1, 5}}, w.finished())
}
