package query

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAggregateOfStreamStopsAtError(t *testing.T) {
	const selected, older = `{"ts":1772409600}` + "\n", `{"ts":1672409600}` + "\n"
	q := &Query{Filter: must(CompileFilter("true", time.Time{})), OnBad: Fail}
	q.Times.Since = time.Unix(1772409600, 0)
	sum, _, err := Aggregate(t.Context(), textSource(selected+selected+"bad\n"+older+selected), q, func() *byteCount { return new(byteCount) })
	require.ErrorContains(t, err, "not valid JSON")
	require.EqualValues(t, 2*len(selected), *sum)
}
