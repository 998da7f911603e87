package power

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/partition"
	"example.com/jlq/queue"
)

// TestQueueDrainsFullDisk fills an ext4 with a queue that has never had a consumer. Another file takes each block that
// becomes free, until the queue has been consumed and its segments are dropped.
func TestQueueDrainsFullDisk(t *testing.T) {
	needVolumes(t, "ext4")
	image := filepath.Join(t.TempDir(), "image")
	run(t, "mkfs.ext4", "-q", "-F", "-b", "4096", "-m", "0", image, "10M")
	v := mountImage(t, "ext4", "", image)
	filler, err := os.Create(filepath.Join(v.dir, "filler"))
	require.NoError(t, err)
	defer filler.Close()
	takeFreeBlocks := func() {
		var err error
		for err == nil {
			_, err = filler.Write(make([]byte, 4096))
		}
		require.ErrorIs(t, err, unix.ENOSPC)
	}

	path, job := filepath.Join(v.dir, "jobs"), strings.Repeat("x", 200_000)
	opts := &queue.Options[string]{DropConsumed: true, Log: partition.Options{SegmentBytes: 1 << 20}}
	q, err := queue.Open(path, opts)
	require.NoError(t, err)
	stored := -1
	for ; err == nil; stored++ {
		_, err = q.Enqueue(job)
	}
	require.ErrorIs(t, err, unix.ENOSPC)
	takeFreeBlocks()
	require.NoError(t, q.Close())

	q, err = queue.Open(path, opts)
	require.NoError(t, err)
	for range stored {
		takeFreeBlocks()
		item, err := q.TryDequeue()
		require.NoError(t, err)
		item.Ack()
		takeFreeBlocks()
		require.NoError(t, q.Sync())
	}
	require.NoError(t, q.Close())

	q, err = queue.Open(path, opts)
	require.NoError(t, err)
	start, _ := q.Log().Bounds()
	require.Positive(t, start)
	_, err = q.TryDequeue()
	require.ErrorIs(t, err, queue.ErrEmpty)
	require.NoError(t, q.Close())
}
