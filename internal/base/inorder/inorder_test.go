package inorder

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func upTo(n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range n {
			if !yield(i) {
				return
			}
		}
	}
}

func square(_ context.Context, i int, r *[]int) { *r = append((*r)[:0], i*i) }

// TestEach: results come in the order of the items, whoever is ready first.
func TestEach(t *testing.T) {
	defer goleak.VerifyNone(t)
	var got, want []int
	for r := range EachN(t.Context(), 0, upTo(1000), square) {
		got = append(got, *r...)
	}
	for i := range 1000 {
		want = append(want, i*i)
	}
	require.Equal(t, want, got)
}

// TestEachBounded: no more items are taken than there are results for.
func TestEachBounded(t *testing.T) {
	defer goleak.VerifyNone(t)
	var taken atomic.Int64
	items := func(yield func(int) bool) {
		for i := range upTo(1 << 30) {
			taken.Add(1)
			if !yield(i) {
				return
			}
		}
	}
	for range EachN(t.Context(), 0, items, square) {
		break
	}
	require.Less(t, taken.Load(), int64(10_000))
}

// TestEachCanceled: the end of the context ends it, with nothing left running.
func TestEachCanceled(t *testing.T) {
	defer goleak.VerifyNone(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n := 0
	for range EachN(ctx, 0, upTo(1<<30), square) {
		n++
		if n == 5 {
			cancel()
		}
	}
	require.Less(t, n, 1<<20)
	require.ErrorIs(t, ctx.Err(), context.Canceled)
}

func TestAheadYieldsFinishedIndexesInOrder(t *testing.T) {
	defer goleak.VerifyNone(t)
	for _, workers := range []int{1, 3} {
		for _, n := range []int{0, 1, aheadBatch, aheadBatch + 1, 1000} {
			calls, next := make([]int, n), 0
			for i := range Ahead(workers, n, func(i int) { calls[i]++ }) {
				require.Equal(t, next, i)
				require.Equal(t, 1, calls[i])
				next++
			}
			require.Equal(t, n, next)
		}
	}
}

// TestAheadStopsEarly: the work beyond the last index that was yielded is bounded, and one worker does none.
func TestAheadStopsEarly(t *testing.T) {
	defer goleak.VerifyNone(t)
	for workers, most := range map[int]int64{1: 1, 3: 32 * 4} {
		var calls atomic.Int64
		for range Ahead(workers, 1<<20, func(int) { calls.Add(1) }) {
			break
		}
		require.LessOrEqual(t, calls.Load(), most)
	}
}
