package inspect

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// partRow is what matters of one line: the partition (-1: the total), its records,
// bytes and next offset.
type partRow struct{ part, records, bytes, next int64 }

// watchedTopic is watch for the topic "orders".
func watchedTopic(t *testing.T, fsys vfs.FS, intervals int, do func()) (rows []partRow, events []Event) {
	t.Helper()
	lines, events := watch(t, fsys, "orders", intervals, do)
	for _, g := range lines {
		r := partRow{part: -1, records: int64(*g.Records), bytes: g.Bytes, next: -1}
		if g.Partition != nil {
			r.part, r.next = int64(*g.Partition), int64(*g.Next)
		}
		rows = append(rows, r)
	}
	return rows, events
}

// TestWatchTopic: each partition that grew, and the total; also of partitions that
// are added and roll.
func TestWatchTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		opts := &topic.Options{Partition: partition.Options{FS: mem, SegmentRecords: 4}}
		require.NoError(t, topic.Create("orders", 2, opts))
		appendTo := func(i, n int) {
			tp, err := topic.Open("orders", opts)
			require.NoError(t, err)
			p, err := tp.Partition(i)
			require.NoError(t, err)
			appendRecords(t, p, n)
			require.NoError(t, tp.Close())
		}
		appendTo(0, 3)
		rows, events := watchedTopic(t, mem, 4, func() {
			time.Sleep(500 * time.Millisecond)
			appendTo(0, 6) // it rolls
			time.Sleep(time.Second)
			appendTo(0, 1)
			appendTo(1, 2)
			_, err := topic.AddPartitions("orders", 1, opts)
			require.NoError(t, err)
			time.Sleep(time.Second)
			appendTo(2, 5)
		})
		require.Empty(t, events)
		require.Equal(t, []partRow{
			{0, 6, 48, 9}, {-1, 6, 48, -1},
			{0, 1, 8, 10}, {1, 2, 16, 2}, {-1, 3, 24, -1},
			{2, 5, 40, 5}, {-1, 5, 40, -1},
			{-1, 0, 0, -1},
		}, rows)
	})
}
