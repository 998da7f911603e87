package power

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/partition"
	"example.com/jlq/queue"
)

// smallVolume mounts a file system that has about 10 MiB free. takeFreeBlocks gives all free blocks to the file filler.
func smallVolume(t *testing.T, kind string) (v *volume, filler *os.File, takeFreeBlocks func()) {
	needVolumes(t, kind)
	// ext4 gets as large an image as XFS, because a much smaller volume has only the least reserve.
	v = mountImage(t, kind, "", newImageOfSize(t, kind, map[string]string{"ext4": "-b 4096 -m 0"}[kind], xfsImageBytes))
	filler, err := os.OpenFile(filepath.Join(v.dir, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, filler.Close()) })
	var space unix.Statfs_t
	require.NoError(t, unix.Statfs(v.dir, &space))
	require.NoError(t, unix.Fallocate(int(filler.Fd()), 0, 0, int64(space.Bavail)*int64(space.Bsize)-10<<20))
	return v, filler, func() {
		var err error
		for err == nil {
			_, err = filler.Write(make([]byte, 4096))
		}
		require.ErrorIs(t, err, unix.ENOSPC)
	}
}

// TestReserveServesTopic: each of four partitions gets its first dead letter on a full volume, and is then trimmed. Another
// file takes each free block before every command. Without a reserve, freeing the advised space is enough.
func TestReserveServesTopic(t *testing.T) {
	for _, c := range []struct {
		kind       string
		hasReserve bool
	}{{"xfs", true}, {"xfs", false}, {"ext4", true}} {
		t.Run(fmt.Sprintf("%s/reserve=%v", c.kind, c.hasReserve), func(t *testing.T) {
			v, filler, takeFreeBlocks := smallVolume(t, c.kind)
			path, input := filepath.Join(v.dir, "jobs"), filepath.Join(t.TempDir(), "input")
			require.NoError(t, os.WriteFile(input, []byte("1\n2\n3\n4\n"), 0o600))
			run(t, jlq(t), "topic", "create", "--partitions", "4", path)
			run(t, jlq(t), "consume", "-g", "w", path)
			for n := range 4 {
				run(t, jlq(t), "append", filepath.Join(path, strconv.Itoa(n)), input)
			}
			if !c.hasReserve {
				require.NoError(t, os.Remove(filepath.Join(path, "groups/jlq-spare/0/reserve")))
			}
			for _, args := range [][]string{
				{"consume", "-g", "w", "--max-attempts", "1", "--exec", "test $JLQ_OFFSET != 1", path},
				{"trim", "--keep-records", "0", "--execute", path},
			} {
				takeFreeBlocks()
				out, err := exec.Command(jlq(t), args...).CombinedOutput()
				if advice := advisedKiB.FindSubmatch(out); err != nil && advice != nil && !c.hasReserve {
					kib, _ := strconv.ParseInt(string(advice[1]), 10, 64) // The pattern matches only digits.
					size, seekErr := filler.Seek(0, io.SeekEnd)
					require.NoError(t, errors.Join(seekErr, filler.Truncate(size-kib<<10)))
					out, err = exec.Command(jlq(t), args...).CombinedOutput()
				}
				if exit, ok := errors.AsType[*exec.ExitError](err); ok && args[0] == "consume" && exit.ExitCode() == 4 {
					continue // It has made dead letters, which are counted below.
				}
				require.NoError(t, err, "%v: %s", args, out)
			}
			require.Equal(t, "0\n", run(t, jlq(t), "count", path))
			require.Equal(t, 4, strings.Count(run(t, jlq(t), "dead", "list", "--json", "-g", "w", path), "\n"))
		})
	}
}

var advisedKiB = regexp.MustCompile(`free (\d+) KiB`)

// TestQueueDrainsFullDisk fills a volume with a queue that has never had a consumer. Another file takes each block that
// becomes free, until the queue has been consumed and its segments are dropped.
func TestQueueDrainsFullDisk(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) { drainQueue(t, kind) })
	}
}

func drainQueue(t *testing.T, kind string) {
	v, _, takeFreeBlocks := smallVolume(t, kind)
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
