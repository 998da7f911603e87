package bench

import (
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// BenchmarkReaderHeap measures the heap that an open reader keeps after random reads. The
// difference between the two readers is what the remembered checks take.
func BenchmarkReaderHeap(b *testing.B) {
	one := fixture(b, JSON(ManyRecords))
	for _, n := range []int{ManyRecords, 10 * ManyRecords} {
		b.Run(fmt.Sprint("n=", n), func(b *testing.B) {
			// The segments are hard links to one, which saves gigabytes. A reader cannot tell.
			dir := b.TempDir()
			for base := 0; base < n; base += ManyRecords {
				for _, ext := range segmentFiles {
					require.NoError(b, os.Link(segmentPath(one, 0, ext), segmentPath(dir, base, ext)))
				}
			}
			offsets := Shuffled(n, n/25) // about ten in each checksum block
			b.Run("jlq-unchecked", func(b *testing.B) { runHeap(b, dir, offsets, reader.MismatchIgnore) })
			b.Run("jlq", func(b *testing.B) { runHeap(b, dir, offsets, reader.MismatchDefault) })
		})
	}
}

func runHeap(b *testing.B, dir string, offsets []uint64, policy reader.MismatchPolicy) {
	var m Meter
	for b.Loop() {
		before := liveHeap()
		p, err := partition.OpenReader(dir, &partition.Options{OnMismatch: policy})
		require.NoError(b, err)
		_, err = sumOf(offsets, p.GetInto)
		require.NoError(b, err)
		m.add("KiB", max(liveHeap()-before, 0)/(1<<10))
		require.NoError(b, p.Close())
	}
	m.Report(b)
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its buffers for one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
