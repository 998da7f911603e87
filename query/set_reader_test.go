package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/partition"
)

// setWithPartition returns a new source of a wildcard that matches one partition, for each query. Record n is {"n":n}.
func setWithPartition(t *testing.T, records int) func() *Source {
	dir := t.TempDir()
	p, err := partition.Open(filepath.Join(dir, "orders"), &partition.Options{Sync: partition.SyncOS})
	require.NoError(t, err)
	for n := range records {
		_, err = p.Append(fmt.Appendf(nil, `{"n":%d}`, n))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	return func() *Source {
		var logs Source
		private.Of(&logs).SetLogs(dir, wildcard(filepath.Join(dir, "*")), new(Options))
		return &logs
	}
}

// writeCounter counts the writes and the lines that it gets.
type writeCounter struct{ writes, lines int }

func (w *writeCounter) Write(p []byte) (int, error) {
	w.writes, w.lines = w.writes+1, w.lines+bytes.Count(p, newline)
	return len(p), nil
}

func TestPartitionOfSetIsReadInBlocks(t *testing.T) {
	var out writeCounter
	_, err := setWithPartition(t, 2000)().Copy(context.Background(), &Query{}, &out)
	require.NoError(t, err)
	require.Equal(t, 2000, out.lines)
	require.Less(t, out.writes, 10)
}

// Each run stops within the one block of the partition, at its limit or because its caller fails.
func TestSetSavesPlaceWithinBlock(t *testing.T) {
	open := setWithPartition(t, 100)
	filter, err := CompileFilter(".n >= 10 && .n != 12", time.Time{})
	require.NoError(t, err)
	failed := errors.New("the caller fails")
	var places *rotation.Places
	var got []uint64
	for _, failAt := range []uint64{0, 15, 0} {
		q := &Query{Filter: filter, Take: First(3)}
		private.Of(q).SetPlaces(places)
		q.frontEnd.checkpoint = func(Cursor) error { return nil }
		stats, err := open().Run(context.Background(), q, func(rec *Record) error {
			if rec.ID.Offset == failAt {
				return failed
			}
			got = append(got, rec.ID.Offset)
			return nil
		})
		require.Equal(t, failAt > 0, errors.Is(err, failed), err)
		places, err = rotation.ParsePlaces([]byte(stats.Cursor.String()))
		require.NoError(t, err)
	}
	require.Equal(t, []uint64{10, 11, 13, 14, 15, 16, 17}, got)
}
