package query

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// A writer that syncs, rolls, trims and compresses must never look like a loss.
func TestNoLossOnLiveLog(t *testing.T) {
	testplan.Concurrent(t)
	for _, mode := range []partition.SyncMode{partition.SyncAlways, partition.SyncOS, partition.SyncBuffered} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			p, err := partition.Open(path, &partition.Options{Sync: mode, SegmentBytes: 200})
			require.NoError(t, err)
			log, err := reader.Open(path, nil)
			require.NoError(t, err)
			defer log.Close()

			done := make(chan error, 1)
			go func() {
				var err error
				for n := uint64(0); n < testplan.Count[uint64](100, 100, 1000) && err == nil; n++ {
					_, err = p.Append(fmt.Appendf(nil, `{"n":%d}`, n))
					switch {
					case err != nil:
					case n%50 == 49:
						err = p.Trim(n - 40)
					case n%30 == 29:
						_, err = partition.Compress(context.Background(), path, nil, partition.CompressOptions{})
					case n%3 == 0:
						err = p.Sync()
					}
				}
				done <- errors.Join(err, p.Close())
			}()
			var failed error
			for len(done) == 0 && failed == nil {
				_, err := FromLog(log).Count(t.Context(), nil)
				failed = errors.Join(err, log.CheckEnd())
			}
			require.NoError(t, errors.Join(<-done, failed))
		})
	}
}

func TestBlankLineInAPartitionIsReported(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	p := must(partition.Open(dir, &partition.Options{Validate: partition.Frame}))
	must(p.AppendBatch([][]byte{[]byte(`{"n":1}`), []byte(" "), []byte(`{"n":2}`)}))
	require.NoError(t, p.Close())
	got, warnings := resultsOf(t, open(t, dir), Query{Filter: below40})
	require.Equal(t, "02", offsetsOf(got))
	require.Contains(t, warnings, "ignored a blank line")
}
