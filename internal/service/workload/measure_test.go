package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBenchReportsMediansWithoutTheWarmUp(t *testing.T) {
	takes := func(seconds ...time.Duration) trial {
		return func() (took time.Duration, _ error) {
			took, seconds = seconds[0]*time.Second, seconds[1:]
			return took, nil
		}
	}
	b := &Bench{Rounds: 3}
	require.NoError(t, b.measure(t.Context(), Result{Records: 8, Bytes: 40}, takes(99, 9, 1, 4), takes(99, 2, 7, 1), takes(99, 8, 8, 8), takes(99, 16, 16, 16)))
	want := Result{Records: 8, Bytes: 40, Seconds: 4, RecordsPerSecond: 2, BytesPerSecond: 10, BaselineSeconds: 2, Ratio: 2,
		LinesSeconds: 8, LinesRatio: 0.5, ScannerSeconds: 16, ScannerRatio: 0.25,
		RatioRange: Spread{1.0 / 7, 4.5}, LinesRange: Spread{0.125, 1.125}, ScannerRange: Spread{0.0625, 0.5625}}
	require.Equal(t, []Result{want}, b.Results)
}
