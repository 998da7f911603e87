package browse

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

func TestHistogramStaysBoundedAndEven(t *testing.T) {
	const records, width = 3 * maxBuckets, 64
	total, part := newHistogram(jsonl.TimeField{}), newHistogram(jsonl.TimeField{})
	part.Add([]byte("no time"))
	for n := range records {
		part.Add([]byte(logLine(n)))
		if n%1024 == 1023 {
			total.Merge(part)
			part.Reset()
		}
	}
	require.Equal(t, bandCounts{errorBand: records/50 + 1, allBand: records + 1}, total.total)
	require.LessOrEqual(t, len(total.buckets), maxBuckets)
	for _, cell := range total.cells(width) {
		require.InEpsilon(t, records/width, cell[allBand], 0.02)
	}
}
