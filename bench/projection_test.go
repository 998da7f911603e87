package bench

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/projection"
)

// BenchmarkProjection rebuilds a state on two cores, from Open to Close, against the same sum with reader.Values.
func BenchmarkProjection(b *testing.B) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	d := dataset{newFixtures(b), eventShape, *queryRecords}
	// The projection registers a group, so it gets a log of its own.
	dir := filepath.Join(b.TempDir(), "log")
	require.NoError(b, linkFiles(d.partition(b), dir))
	loadIntoCache(b, dir)
	var values, projected Meter
	for b.Loop() {
		var want, got float64
		var err error
		values.Measure(d.records, func() { want, err = sumValues[eventValue](dir) })
		require.NoError(b, err)
		snapshot := filepath.Join(b.TempDir(), "sum.json")
		projected.Measure(d.records, func() { got, err = sumProjection(b.Context(), dir, snapshot) })
		require.NoError(b, err)
		require.Equal(b, want, got)
	}
	projected.Report(b)
	b.ReportMetric(median(projected.parts["ns/rec"])/median(values.parts["ns/rec"]), "x-values")
}

func sumProjection(ctx context.Context, dir, snapshot string) (sum float64, err error) {
	p, err := projection.Open(dir, snapshot, func(sum *float64, _ uint64, e eventValue) error {
		*sum += e.Amount
		return nil
	}, &projection.Options{Group: "sum"})
	if err != nil {
		return 0, err
	}
	if err = p.Wait(ctx, 0); err == nil {
		err = p.View(func(state *float64, _ uint64) { sum = *state })
	}
	return sum, errors.Join(err, p.Close())
}
