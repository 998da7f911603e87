package reader

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

// TestFewSegmentsOpen reads at random over many segments: few stay open, and the
// directory is not read again.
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

// mappedSegments returns a log of one record in each segment, all of which are mapped.
func mappedSegments(t *testing.T) (d disk, log *Log, segments int) {
	if _, maps := vfs.OS.(vfs.Mapper); !maps || !keepMappings {
		t.Skip("this system keeps no mappings")
	}
	d, segments = osDisk(t), 4*maxOpen
	for base := range segments {
		d.pair(t, uint64(base), text(numbered(base, 1)...))
	}
	log = d.open(t, "", Options{})
	for range missesBeforeMap {
		getAll(t, log, segments)
	}
	require.Equal(t, segments, log.Stats().Mappings)
	return d, log, segments
}

func getAll(t *testing.T, log *Log, records int) {
	t.Helper()
	for offset, want := range numbered(0, records) {
		data, err := log.Get(uint64(offset))
		require.NoError(t, err)
		require.Equal(t, want, string(data))
	}
}

func TestMappingsOutlastOpenFiles(t *testing.T) {
	_, log, segments := mappedSegments(t)
	before := log.Stats()
	require.LessOrEqual(t, before.OpenSegments, maxOpen+1)
	getAll(t, log, segments)
	require.Equal(t, before.Opens, log.Stats().Opens)
	require.Equal(t, before.Disk, log.Stats().Disk)

	files := log.source.files()
	files.releaseIdle()
	files.releaseStale()
	require.Equal(t, segments, log.Stats().Mappings, "all were read since the last sweep")
	openFiles.evictIdle()
	files.releaseIdle()
	require.Zero(t, log.Stats().Mappings)
	getAll(t, log, segments)
}

func TestMappingOfAReplacedSegment(t *testing.T) {
	const edited = `{"n":"edited"}`
	for name, notice := range map[string]func(*testing.T, *Log){
		"sweep": func(_ *testing.T, log *Log) { log.source.files().releaseStale() },
		"scan":  func(t *testing.T, log *Log) { collect(t, log.Records(0)) },
		"time":  func(*testing.T, *Log) { time.Sleep(recheckAfter + 1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, log, _ := mappedSegments(t)
				openFiles.evictIdle()
				pair := segment.PairAt("", 3)
				d.rename(t, pair.Records, text(edited))
				d.rename(t, pair.Index, entries(text(edited)))
				notice(t, log)
				data, err := log.Get(3)
				require.NoError(t, err)
				require.Equal(t, edited, string(data))
			})
		})
	}
}

func TestMappingsAreLimited(t *testing.T) {
	d, _, segments := mappedSegments(t)
	liveMappings.Add(maxMappings)
	defer liveMappings.Add(-maxMappings)
	log := d.open(t, "", Options{})
	for range missesBeforeMap {
		getAll(t, log, segments)
	}
	require.Zero(t, log.Stats().Maps)
}
