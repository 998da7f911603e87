package query

import (
	"bytes"
	"math/rand/v2"
	"sync/atomic"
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

// TestPrint checks that declined results and those beyond maxTaskText keep their order,
// and that checksums prove the records of a partition valid.
func TestPrint(t *testing.T) {
	f := newFixture(t, rand.New(rand.NewPCG(1, 1)), "partition", 300, false)
	padding := bytes.Repeat([]byte{' '}, maxTaskText/50)
	text := func(dst []byte, rec *Record) []byte { return append(describe(dst, rec), padding...) }
	var want, got bytes.Buffer
	must(f.Copy(t.Context(), &Query{Format: text, Take: First(300)}, &want))

	var formatted, unproven atomic.Int64
	fork := func() Formatter {
		return func(dst []byte, rec *Record, valid bool) ([]byte, bool) {
			if !valid {
				unproven.Add(1)
			}
			if rec.ID.Offset%7 == 0 {
				return append(dst, "discarded"...), false
			}
			formatted.Add(1)
			return text(dst, rec), true
		}
	}
	stats := must(f.Print(t.Context(), nil, &got, fork, func(rec *Record, valid bool) error {
		require.True(t, valid)
		_, err := got.Write(text(nil, rec))
		return err
	}))
	require.True(t, bytes.Equal(want.Bytes(), got.Bytes()))
	require.EqualValues(t, 300, stats.Results)
	require.InDelta(t, 3*50, formatted.Load(), 3, "each of the three segments is one task")
	require.Zero(t, unproven.Load())
}
