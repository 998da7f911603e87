package cluster_test

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/projection"
)

// testProjection views a projection while another host appends atomic batches, and then restarts it from its snapshot.
func testProjection(t *testing.T, host newHost) {
	const batch = 700
	total := batch * testplan.Count(3, 20, 100)
	w := open(t, host(), nil)
	applied := 0
	count := func(n *int, _ uint64, _ struct{}) error {
		*n++
		applied++
		return nil
	}
	snapshot := filepath.Join(t.TempDir(), "count.json")
	opts := &projection.Options{Group: "billing", FS: nosync.BelowCI()}
	p, err := projection.Open(host(), snapshot, count, opts)
	require.NoError(t, err)
	defer p.Close()

	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for n := 0; n < total; n += batch {
			if _, err := w.AppendAtomic(records(n, n+batch), nil); err != nil {
				t.Error(err)
			}
		}
	})
	ctx := deadline(t)
	for seen := 0; seen < total; {
		require.NoError(t, p.Wait(ctx, 0))
		require.NoError(t, p.View(func(n *int, next uint64) {
			require.EqualValues(t, next, *n)
			require.Zero(t, *n%batch)
			seen = *n
		}))
	}
	require.NoError(t, p.Close())
	writing.Wait()

	fill(t, w, total, total+2)
	lags, err := openGroup(t, host(), nil).Lag(ctx)
	require.NoError(t, err)
	require.NoError(t, lags[0].Err)
	require.EqualValues(t, 2, lags[0].Lag)

	p, err = projection.Open(host(), snapshot, count, opts)
	require.NoError(t, err)
	require.NoError(t, p.Wait(ctx, uint64(total+2)))
	require.NoError(t, p.Close())
	require.Equal(t, total+2, applied)

	past, err := projection.At(ctx, host(), 5, count)
	require.NoError(t, err)
	require.Equal(t, 5, *past)
	_, err = projection.At(ctx, host(), uint64(total+3), count)
	require.ErrorAs(t, err, new(*partition.RangeError))
}
