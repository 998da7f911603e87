package timesearch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// After the peaks are thinned, a distance may be overestimated but never underestimated.
func TestOrderThinsPeaks(t *testing.T) {
	second := func(i int) time.Time { return time.Unix(int64(i), 0) }
	var o Order
	n := 3 * maxPeaks
	for i := range n {
		o.Add(uint64(i), second(i))
	}
	require.LessOrEqual(t, len(o.peaks), maxPeaks)
	for _, at := range []int{0, 1, 2, 1000, 1001, n / 2, n/2 + 1, n - 5, n - 2} {
		real := uint64(n - at - 1)
		got := uint64(n) - o.firstAfter(second(at)).offset
		require.GreaterOrEqual(t, got, real, at)
		require.LessOrEqual(t, got, real+real/100+8, at)
	}
}
