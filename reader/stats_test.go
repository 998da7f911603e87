package reader

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

// manySegments writes a partition of n segments with ten records each.
func manySegments(t testing.TB, d disk, n int) (records []string) {
	records = numbered(0, 10*n)
	for i := range n {
		d.pair(t, uint64(10*i), text(records[10*i:10*i+10]...))
	}
	return records
}

// readAll reads every record of the log in order.
func readAll(t testing.TB, log *Log) (n int) {
	t.Helper()
	for _, err := range log.Records(0) {
		require.NoError(t, err)
		n++
	}
	return n
}

func TestStatsPerSegment(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		records := manySegments(t, d, 4)
		log := d.open(t, "", Options{})
		before := log.Stats()
		require.Equal(t, 4, before.SegmentCount)
		require.Len(t, before.Segments, 1) // the last one, which opening looks at

		require.Equal(t, 40, readAll(t, log))
		s := log.Stats()
		require.Len(t, s.Segments, 4)
		var sum Reads
		for i, seg := range s.Segments {
			size := int64(len(text(records[10*i : 10*i+10]...)))
			require.Equal(t, uint64(10*i), seg.Base)
			require.Equal(t, uint64(10), seg.Records)
			require.Equal(t, size, seg.Bytes)
			require.True(t, seg.Open)
			require.GreaterOrEqual(t, seg.Disk.Bytes, uint64(size))
			require.Zero(t, seg.Mapping)
			require.Zero(t, seg.Tail)
			sum.add(seg.Disk)
		}
		require.Equal(t, sum, s.Disk)
		require.Equal(t, uint64(len(text(records...))), s.Bytes)
		require.Equal(t, 4, s.OpenSegments)
		require.Equal(t, 8, s.OpenFiles)
	})
}

// Stats lists only the segments that were opened, and keeps their figures after their files are closed.
func TestStatsOfTouchedOnly(t *testing.T) {
	d := osDisk(t)
	manySegments(t, d, 60)
	log := d.open(t, "", Options{})
	for _, offset := range []uint64{7, 8, 301} {
		_, err := log.Get(offset)
		require.NoError(t, err)
	}
	s := log.Stats()
	require.Equal(t, 60, s.SegmentCount)
	require.Len(t, s.Segments, 3)
	require.Equal(t, uint64(0), s.Segments[0].Base)
	require.Equal(t, uint64(2), s.Segments[0].Disk.Reads)
	require.Equal(t, uint64(300), s.Segments[1].Base)
	require.Equal(t, uint64(3), s.Gets)

	// A segment keeps its figures after its files are closed.
	require.Equal(t, 600, readAll(t, log))
	s = log.Stats()
	require.Len(t, s.Segments, 60)
	require.LessOrEqual(t, s.OpenSegments, maxOpen)
	require.False(t, s.Segments[0].Open)
	require.Positive(t, s.Segments[0].Bytes)
	require.Equal(t, uint64(3), s.Segments[0].Disk.Reads)
}

// Concurrent reads from a mapping are counted exactly.
func TestStatsOfMapping(t *testing.T) {
	d := osDisk(t)
	records := manySegments(t, d, 2)
	// Checksums are compared again after some time, which would add the read of a block on a slow machine.
	log := d.open(t, "", Options{OnMismatch: MismatchIgnore})
	if !mappable(log) {
		t.Skip("this system does not map files")
	}
	warm(t, log, 0)
	before := log.Stats()
	require.Equal(t, 1, before.Mappings)
	require.Equal(t, before.Segments[0].MappedBytes, before.MappedBytes)
	require.Equal(t, int64(len(text(records[:10]...))+11*8), before.MappedBytes)

	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for i := range 10_000 {
				if _, err := log.Get(uint64(i % 10)); err != nil {
					panic(err)
				}
			}
		})
	}
	all.Wait()
	s := log.Stats()
	require.Equal(t, uint64(40_000), s.Mapping.Reads-before.Mapping.Reads)
	require.Equal(t, uint64(40_000), s.Gets-before.Gets)
	require.Equal(t, uint64(4000*(len(text(records[:10]...))-10)), s.Mapping.Bytes-before.Mapping.Bytes)
	require.Equal(t, before.Disk, s.Disk)
	require.Equal(t, s.Mapping, s.Segments[0].Mapping)
}

// Each shard of a mappedCount packs two counters into one word. It is emptied into the totals before either overflows.
func TestMappedCountNeverRunsOver(t *testing.T) {
	var m mappedCount
	m.shards[0].n.Store(math.MaxUint64 >> 1 &^ (1 << (shardBits - 1))) // Both counters are about to overflow.
	want := m.load()
	for range 3 {
		m.count(16, 1<<30)
		want.add(Reads{1, 1 << 30})
		require.Equal(t, want, m.load())
	}
	for range 100 {
		m.count(1, 1<<30)
		want.add(Reads{1, 1 << 30})
	}
	require.Equal(t, want, m.load())
	require.Less(t, m.shards[1].n.Load()&(1<<shardBits-1), uint64(1<<shardBits-1))
}

// The totals of Stats still include the reads of trimmed segments, so they never decrease.
func TestStatsOfTrimmed(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		manySegments(t, d, 4)
		log := d.open(t, "", Options{})
		readAll(t, log)
		before := log.Stats()
		for _, base := range []uint64{0, 10} {
			p := segment.PairAt(d.dir, base)
			require.NoError(t, d.fs.Remove(p.Records))
			require.NoError(t, d.fs.Remove(p.Index))
		}
		require.NoError(t, log.Refresh())
		after := log.Stats()
		require.Len(t, after.Segments, 2)
		require.Equal(t, 2, after.SegmentCount)
		require.Equal(t, before.Disk, after.Disk)
		require.Equal(t, 2, after.OpenSegments)
	})
}

// Reads of records that the writer still buffers count as reads of the tail cache.
func TestStatsOfTail(t *testing.T) {
	d := osDisk(t)
	w := newFakeWriter(t, d, 0, 10)
	log := w.attach(Options{})
	w.add(5, buffered)
	require.Equal(t, 15, readAll(t, log))
	s := log.Stats()
	require.Equal(t, uint64(len(text(numbered(10, 5)...))), s.Tail.Bytes)
	require.Positive(t, s.Tail.Reads)
	require.Equal(t, s.Tail, s.Segments[0].Tail)
	require.Equal(t, uint64(15), s.Segments[0].Records)
}

// Stats reads no file. It only makes one stat call for each open segment.
func TestStatsCostsNoReading(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("/log", 0o700))
	counted := vfstest.NewFault(mem, nil)
	d := disk{counted, "/log"}
	manySegments(t, d, 4)
	log := d.open(t, "", Options{})
	readAll(t, log)
	before := len(counted.Ops())
	log.Stats()
	asked := counted.Ops()[before:]
	require.Len(t, asked, 4)
	for _, op := range asked {
		require.Equal(t, vfstest.OpStat, op.Kind)
	}
}

// The JSON keys of Stats must not change, because scripts depend on them.
func TestStatsNames(t *testing.T) {
	text, err := json.Marshal(Stats{Segments: []SegmentStats{{}}})
	require.NoError(t, err)
	const none = `{"reads":0,"bytes":0}`
	require.Equal(t, `{"blocks":0,"bytes":0,"gets":0,"disk":`+none+`,"mapping":`+none+`,"tail":`+none+
		`,"tail_held":0,"tail_bound":0,"maps":0,"opens":0,"retries":0,"restarts":0,"scan_bytes":0,"open_segments":0,"open_files":0,"mappings":0,"mapped_bytes":0`+
		`,"segment_count":0,"segments":[{"base":0,"records":0,"bytes":0,"open":false,"mapped_bytes":0,"disk":`+none+
		`,"mapping":`+none+`,"tail":`+none+`}]}`, string(text))
}

// BenchmarkStatsShare reports the cost of the statistics as a percentage of a scan and of a Get.
func BenchmarkStatsShare(b *testing.B) {
	d := disk{vfs.OS, b.TempDir()}
	records := numbered(0, 10_000)
	d.pair(b, 0, text(records...))
	log := d.open(b, "", Options{})
	size := len(text(records...))
	share := func(b *testing.B, per float64, count func(i int)) {
		const rounds = 1_000_000
		start := time.Now()
		for i := range rounds {
			count(i)
		}
		counting := float64(time.Since(start)) / rounds
		b.ReportMetric(100*counting/(float64(b.Elapsed())/float64(b.N)*per), "%-counting")
	}
	b.Run("scan", func(b *testing.B) {
		for b.Loop() {
			for _, err := range log.Records(0) {
				if err != nil {
					b.Fatal(err)
				}
			}
		}
		var c segmentCounts
		var all counters
		share(b, float64(blockBytes)/float64(size), func(int) { // a block
			c.disk.count(blockBytes)
			all.blocks.Add(1)
			all.bytes.Add(blockBytes)
		})
	})
	b.Run("get", func(b *testing.B) {
		var buf []byte
		warm(b, log, 0)
		i := 0
		for b.Loop() {
			data, err := log.GetInto(buf, uint64(i%len(records)))
			if err != nil {
				b.Fatal(err)
			}
			buf, i = data, i+7
		}
		var c mappedCount
		share(b, 1, func(i int) { c.count(uint64(i*7), 40) })
	})
}

// BenchmarkStatsOfManySegments measures Stats for a log of 10,000 segments that have all been read.
func BenchmarkStatsOfManySegments(b *testing.B) {
	mem := vfstest.NewMem()
	require.NoError(b, mem.Mkdir("/log", 0o700))
	d := disk{mem, "/log"}
	manySegments(b, d, 10_000)
	log := d.open(b, "", Options{})
	readAll(b, log)
	for b.Loop() {
		if s := log.Stats(); len(s.Segments) != 10_000 {
			b.Fatal(len(s.Segments))
		}
	}
}

func TestInfo(t *testing.T) {
	d := osDisk(t)
	hundreds(t, d, 100, 200)
	info := d.open(t, "", Options{}).Info()
	size := int64(len(text(numbered(200, 100)...)))
	require.Equal(t, []string{d.path("00000000000000000100.jsonl"), d.path("00000000000000000200.jsonl")}, info.Paths)
	require.WithinDuration(t, time.Now(), info.Segments[1].LastAppend, time.Minute)
	info.Segments[1].LastAppend = time.Time{}
	require.Equal(t, SegmentInfo{
		Base: 200, Records: info.Paths[1], Index: d.path("00000000000000000200.index"), Bytes: size, IndexBytes: 8 * 101, Count: 100,
	}, info.Segments[1])
	require.EqualValues(t, 100, info.Start)
	require.True(t, info.HasIndex)
	require.False(t, info.Plain || info.BOM)

	d.write(t, "app.jsonl", text("\xef\xbb\xbf{}"))
	d.write(t, "app.jsonl.index", []byte("foreign index\n bytes that fit nothing"))
	info = d.open(t, "app.jsonl", Options{}).Info()
	require.True(t, info.Plain && info.BOM)
	require.False(t, info.HasIndex)
	require.Zero(t, info.Segments[0].Count)
	require.Equal(t, "app.jsonl", filepath.Base(info.Segments[0].Records))
}

// If any stat call fails, Info reports the error instead of describing the file as absent.
func TestInfoTellsErrors(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.jsonl")
	require.NoError(t, os.WriteFile(path, []byte("1\n2\n"), 0o600))
	failing := false
	var at, seen int
	fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if !failing {
			return nil
		}
		seen++
		if seen == at && op.Kind == vfstest.OpStat {
			return syscall.EIO
		}
		return nil
	})
	log, err := Open(path, &Options{FS: fsys})
	require.NoError(t, err)
	whole := log.Info()
	require.NoError(t, whole.Err, "a missing index is no failure")
	told := 0
	failing = true
	for at = 1; seen >= at-1; at++ {
		seen = 0
		info := log.Info()
		if info.Err != nil {
			require.ErrorIs(t, info.Err, syscall.EIO)
			told++
			continue
		}
		require.Equal(t, whole, info, "operation %d", at)
	}
	require.Positive(t, told)
	require.NoError(t, log.Close())
}
