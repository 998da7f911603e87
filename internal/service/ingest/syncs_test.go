package ingest

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// TestTopicSyncs checks that idle partitions add no syncs to an append of the command or the server.
func TestTopicSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		syncs := func(partitions int, resident bool, r Routing) int {
			dir := t.TempDir()
			require.NoError(t, topic.Create(dir, partitions, &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
			fsys := vfstest.NewFault(nosync.FS, nil)
			d := NewDestination(store.Local(fsys, dir), Options{Log: partition.Options{FS: fsys}, Topic: true, Resident: resident})
			_, err := d.Append(t.Context(), &Batch{Routing: r, Records: [][]byte{[]byte(`{"k":1}`)}}, &Result{})
			require.NoError(t, err)
			require.NoError(t, d.Close())
			return fsys.Syncs()
		}
		for _, resident := range []bool{false, true} {
			for _, r := range []Routing{{}, {Key: "k"}, {Partition: new(0)}, {IdempotencyKey: "a"}, {Key: "k", IdempotencyKey: "a"}} {
				require.Equal(t, syncs(1, resident, r), syncs(3, resident, r), "resident %t, %+v", resident, r)
			}
		}
	})
}
