package workload

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

const coldRecords, coldRecordBytes = 200, 8 << 10

// coldLog writes a partition beneath dir, and returns all its records as a range that is never mapped.
func coldLog(t *testing.T, dir string) []Range {
	p, err := partition.Open(filepath.Join(dir, "log"), &partition.Options{Sync: partition.SyncOS, Validate: partition.Frame})
	require.NoError(t, err)
	_, err = p.AppendBatch(slices.Repeat([][]byte{bytes.Repeat([]byte("1"), coldRecordBytes)}, coldRecords))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	log, err := reader.Open(filepath.Join(dir, "log"), nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, log.Close()) })
	view := log.View(t.Context(), reader.ViewOptions{})
	private.Of(view).KeepUnmapped()
	return []Range{{Log: view, To: coldRecords}}
}

// diskDir returns a temporary directory, or skips the test if evicted files there are not read from a disk.
func diskDir(t *testing.T) string {
	dir := t.TempDir()
	path := filepath.Join(dir, "probe")
	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("1"), 1<<20), 0o600))
	require.NoError(t, Evict(path))
	before := vfs.DiskBytesRead()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	if vfs.DiskBytesRead()-before < int64(len(data)) {
		t.Skip("TMPDIR is in memory or compressed")
	}
	return dir
}

func TestColdRunsReadFromTheDisk(t *testing.T) {
	ranges := coldLog(t, diskDir(t))
	b := &Bench{Rounds: 2, Cold: true}
	before := vfs.DiskBytesRead()
	require.NoError(t, b.Scan(t.Context(), "sequential", ranges, 1, nil))
	const sides = 4 // jlq and three baselines
	require.GreaterOrEqual(t, vfs.DiskBytesRead()-before, int64(b.Rounds*sides*coldRecords*coldRecordBytes))

	require.NoError(t, b.Random(t.Context(), ranges))
	require.Len(t, b.Results, 2)
	require.Zero(t, ranges[0].Log.Stats().Maps, "mapped pages cannot be evicted")
}

func TestColdRunsFailWhileAnotherProgramMapsTheRecords(t *testing.T) {
	ranges := coldLog(t, diskDir(t))
	f, err := os.Open(private.Of(ranges[0].Log).Files()[0].Records)
	require.NoError(t, err)
	mapped, err := unix.Mmap(int(f.Fd()), 0, coldRecords*coldRecordBytes, unix.PROT_READ, unix.MAP_SHARED|unix.MAP_POPULATE)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	t.Cleanup(func() { require.NoError(t, unix.Munmap(mapped)) })

	b := &Bench{Rounds: 1, Cold: true}
	require.ErrorIs(t, b.Scan(t.Context(), "sequential", ranges, 1, nil), ErrStillCached)
	require.ErrorIs(t, b.Random(t.Context(), ranges), ErrStillCached)
}

func TestColdRunsFailInMemory(t *testing.T) {
	var fs unix.Statfs_t
	if err := unix.Statfs("/dev/shm", &fs); err != nil || fs.Type != unix.TMPFS_MAGIC {
		t.Skip("/dev/shm is not a tmpfs")
	}
	dir, err := os.MkdirTemp("/dev/shm", "jlq-test-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	b := &Bench{Rounds: 1, Cold: true}
	require.ErrorIs(t, b.Scan(t.Context(), "sequential", coldLog(t, dir), 1, nil), ErrStillCached)
	require.Empty(t, b.Results)
}
