package topic

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

// TestRetentionOfUnusedPartition runs short-lived writers, of which only the first appends to partition 0.
func TestRetentionOfUnusedPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{Partition: partition.Options{FS: vfstest.NewMem()}}
		require.NoError(t, Create("t", 2, opts))
		require.NoError(t, partition.WriteConfig("t", &opts.Partition, partition.Config{MaxAge: time.Hour}))
		startAfter := func(appendTo ...int) uint64 {
			time.Sleep(2 * time.Hour)
			whole, err := Open("t", opts)
			require.NoError(t, err)
			for _, i := range appendTo {
				p, err := whole.Partition(i)
				require.NoError(t, err)
				_, err = p.Append([]byte("1"))
				require.NoError(t, err)
			}
			synctest.Wait()
			require.NoError(t, whole.Close())
			p, err := partition.OpenReader(PartitionPath("t", 0), &opts.Partition)
			require.NoError(t, err)
			start, _ := p.Bounds()
			require.NoError(t, p.Close())
			return start
		}
		require.Zero(t, startAfter(0))
		require.Zero(t, startAfter(), "a writer that stores nothing drops nothing")
		require.EqualValues(t, 1, startAfter(1))
	})
}
