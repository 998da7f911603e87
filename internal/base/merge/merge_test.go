package merge

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// The times include ties, both signs of Unix time, the zero time, and a time far in the future.
func TestByTimeAgreesWithALinearSearch(t *testing.T) {
	rng := testplan.Rand(t)
	seconds := []int64{time.Time{}.Unix(), -1, 0, 1, 1772400000, 1 << 60}
	for range testplan.Count(200, 2000, 20_000) {
		reverse := rng.IntN(2) == 0
		inputs := make([][]time.Time, rng.IntN(20))
		for i := range inputs {
			for range rng.IntN(6) {
				inputs[i] = append(inputs[i], time.Unix(seconds[rng.IntN(len(seconds))], rng.Int64N(2)*999_999_999))
			}
		}
		var got []int
		read := make([]int, len(inputs))
		err := ByTime(len(inputs), reverse, func(i int, at *time.Time) error {
			if read[i] == len(inputs[i]) {
				return io.EOF
			}
			if at != nil {
				*at = inputs[i][read[i]]
			}
			read[i]++
			return nil
		}, func(i int) error {
			got = append(got, i)
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, linearMerge(inputs, reverse), got, "reverse: %v", reverse)
	}
}

// linearMerge consumes inputs, and returns the number of the input of each record.
func linearMerge(inputs [][]time.Time, reverse bool) (order []int) {
	for {
		best := -1
		for i, times := range inputs {
			if len(times) > 0 && (best < 0 || times[0].Before(inputs[best][0]) != reverse) {
				best = i
			}
		}
		if best < 0 {
			return order
		}
		order, inputs[best] = append(order, best), inputs[best][1:]
	}
}
