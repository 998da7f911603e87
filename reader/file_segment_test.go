package reader

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// Random reads of many segments keep few files open, and do not list the directory again.
func TestFewSegmentsOpen(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("/log", 0o700))
	d := disk{mem, "/log"}
	const n = 2000
	for base := range n {
		d.checkedPair(t, uint64(base), text(numbered(base, 1)...))
	}
	d.write(t, filename.Partition, meta(0, n-1))
	counted := vfstest.NewFault(mem, nil)
	log, err := Open("/log", &Options{FS: counted})
	require.NoError(t, err)
	opened := len(counted.Ops())
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		at := random.IntN(n)
		data, err := log.Get(uint64(at))
		require.NoError(t, err)
		require.Equal(t, numbered(at, 1)[0], string(data))
	}
	open, most := 0, 0
	for _, op := range counted.Ops()[opened:] {
		switch op.Kind {
		case vfstest.OpOpen:
			open++
		case vfstest.OpClose:
			open--
		case vfstest.OpList:
			require.Fail(t, "the directory was read again", fmt.Sprint(op))
		}
		most = max(most, open)
	}
	require.LessOrEqual(t, most, 2*(maxOpen+1))
	require.NoError(t, log.Close())
}

// fewOpen limits the number of segments that all logs together keep open, until the test ends.
func fewOpen(t *testing.T, segments int) {
	was := openFiles.limit
	openFiles.limit = int(openFiles.count.Load()) + segments
	t.Cleanup(func() { openFiles.limit = was })
}

// manyLogs opens count logs of n records each, on a file system that records its operations.
func manyLogs(t *testing.T, count, n int, inject func(vfstest.Op) error) ([]*Log, *vfstest.Fault) {
	mem := vfstest.NewMem()
	fsys := vfstest.NewFault(mem, inject)
	logs := make([]*Log, count)
	for i := range logs {
		dir := fmt.Sprintf("/log%d", i)
		require.NoError(t, mem.Mkdir(dir, 0o700))
		d := disk{mem, dir}
		d.checkedPair(t, 0, text(numbered(0, n)...))
		d.write(t, filename.Partition, meta(0, 0))
		log, err := Open(dir, &Options{FS: fsys})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, log.Close()) })
		logs[i] = log
	}
	return logs, fsys
}

// mostHandles returns the greatest number of files that were open at once.
func mostHandles(ops []vfstest.Op) (most int) {
	open := 0
	for _, op := range ops {
		switch op.Kind {
		case vfstest.OpOpen:
			open++
		case vfstest.OpClose:
			open--
		}
		most = max(most, open)
	}
	return most
}

// Interleaved reads of many logs return every record in both directions, and keep few files open at any time.
func TestFewFilesOfManyLogs(t *testing.T) {
	const logs, n, segments = 200, 3, 8
	for _, back := range []bool{false, true} {
		t.Run(fmt.Sprint("back ", back), func(t *testing.T) {
			fewOpen(t, segments)
			all, fsys := manyLogs(t, logs, n, nil)
			pulls := make([]*Pull, logs)
			for i, log := range all {
				pulls[i] = log.Pull(0, n)
				if back {
					pulls[i] = log.PullBackward(n)
				}
				defer pulls[i].Close()
			}
			for k := range n {
				for i, p := range pulls {
					rec, err := p.Next()
					require.NoError(t, err)
					want := k
					if back {
						want = n - 1 - k
					}
					require.Equal(t, numbered(want, 1)[0], string(rec.Data), "log %d", i)
				}
			}
			for _, p := range pulls {
				_, err := p.Next()
				require.ErrorIs(t, err, io.EOF)
			}
			require.Less(t, mostHandles(fsys.Ops()), 2*4*segments)
		})
	}
}

// Readers that wait at the end of many logs do not hold more files than the limit, and stay usable.
func TestReaderWaitsWithoutFiles(t *testing.T) {
	fewOpen(t, 2)
	all, _ := manyLogs(t, 50, 1, nil)
	readers := make([]*Reader, len(all))
	for i, log := range all {
		readers[i] = log.Reader(0)
		_, err := readers[i].Next()
		require.NoError(t, err)
		_, err = readers[i].Next()
		require.ErrorIs(t, err, io.EOF)
	}
	require.LessOrEqual(t, int(openFiles.count.Load()), openFiles.limit+2)
	for i, r := range readers {
		_, err := r.Next()
		require.ErrorIs(t, err, io.EOF, "log %d", i)
	}
}

// A segment that is in use is not evicted.
func TestInUseNotEvicted(t *testing.T) {
	logs, _ := manyLogs(t, 1, 3, nil)
	r := logs[0].Reader(0)
	_, err := r.Next()
	require.NoError(t, err)
	seg := r.cursor.current()
	require.NotNil(t, seg)
	openFiles.evictIdle()
	require.Same(t, seg, seg.slot.seg.Load())
	r.cursor.releaseSegment()
	openFiles.evictIdle()
	require.Nil(t, seg.slot.seg.Load())
}

// If the process runs out of file descriptors, idle segments are closed and the read succeeds.
func TestTooManyOpenFiles(t *testing.T) {
	handles, most := 0, 1<<30
	logs, _ := manyLogs(t, 20, 1, func(op vfstest.Op) error {
		switch op.Kind {
		case vfstest.OpOpen:
			if handles+1 > most {
				return syscall.EMFILE
			}
			handles++
		case vfstest.OpClose:
			handles--
		}
		return nil
	})
	require.Equal(t, 40, handles)
	openFiles.evictIdle()
	require.Zero(t, handles)
	most = 10
	for _, log := range logs {
		data, err := log.Get(0)
		require.NoError(t, err)
		require.Equal(t, numbered(0, 1)[0], string(data))
	}
}

// Open segments, with two files each, take a quarter of the process's file descriptors, within fixed bounds.
func TestLimitFitsSystem(t *testing.T) {
	require.Equal(t, 128, cacheLimit(0))
	require.Equal(t, 4, cacheLimit(20))
	require.Equal(t, 8, cacheLimit(64), "a quarter of the handles, also where there are few")
	require.Equal(t, 128, cacheLimit(1024))
	require.Equal(t, 4096, cacheLimit(1<<30))
}

// The garbage collector releases the segment of a Reader that was abandoned without being closed.
func TestReaderAbandoned(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text("a"))
	log := d.open(t, "", Options{})
	for range 10 {
		_, err := log.Reader(0).Next()
		require.NoError(t, err)
	}
	seg := log.source.files().layout.Load().last().seg.Load()
	require.Eventually(t, func() bool {
		runtime.GC()
		return seg.refs.Load() == 1
	}, patience, 5*time.Millisecond)
}

// A file that was replaced stays open until its last reader is done, and is then closed.
func TestReplacedIsReleased(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("old 0", "old 1"))
	log := d.open(t, "app.jsonl", Options{})
	for rec, err := range log.Records(0) {
		require.NoError(t, err)
		require.Equal(t, []string{"old 0", "old 1"}[rec.Offset], string(rec.Data))
		if rec.Offset == 0 {
			d.rename(t, "app.jsonl", text("new"))
			require.Equal(t, "new", collect(t, log.Records(0))[0].data)
			require.Len(t, openFiles.appendSegments(nil, log.source.files().fileSet), 2)
		}
	}
	require.Len(t, openFiles.appendSegments(nil, log.source.files().fileSet), 1)
}
