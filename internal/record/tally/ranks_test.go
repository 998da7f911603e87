package tally

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestRankerAgreesWithSort(t *testing.T) {
	r := testplan.Rand(t)
	extremes := []float64{-math.MaxFloat64, -5e-324, math.Copysign(0, -1), 0, 5e-324, math.MaxFloat64}
	for name, draw := range map[string]func(i int) float64{
		"equal":         func(int) float64 { return 19.99 },
		"zeros":         func(int) float64 { return extremes[2+r.IntN(2)] },
		"extremes":      func(int) float64 { return extremes[r.IntN(len(extremes))] },
		"normal":        func(int) float64 { return r.NormFloat64() },
		"timestamps":    func(int) float64 { return 1772409600 + r.Float64() },
		"rise and fall": func(i int) float64 { return float64(min(i, 500-i)) },
	} {
		values := make([]float64, 500)
		for i := range values {
			values[i] = draw(i)
		}
		sorted := slices.Sorted(slices.Values(values))
		ranks := newRanker(slices.Collect(slices.Chunk(values, 64)), uint64(len(values)), sorted[0], sorted[len(sorted)-1])
		for n, want := range sorted {
			require.Zero(t, math.Abs(want-ranks.nthSmallest(n)), "%s: rank %d", name, n)
		}
	}
}
