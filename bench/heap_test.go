package bench

import (
	"errors"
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
			b.Run("jlq-unchecked", func(b *testing.B) { runHeap(b, "heap-unchecked", dir, n) })
			b.Run("jlq", func(b *testing.B) { runHeap(b, "heap", dir, n) })
		})
	}
}

// runHeap uses a new process each time, because what an earlier reader left would hide part of the heap.
func runHeap(b *testing.B, job, dir string, n int) {
	var m Meter
	for b.Loop() {
		out, err := child(b, job, n, dir).Output()
		require.NoError(b, err)
		var bytes float64
		_, err = fmt.Sscan(string(out), &bytes)
		require.NoError(b, err)
		m.add("KiB", bytes/(1<<10))
	}
	m.Report(b)
}

// childHeap returns a job that reads at random among n records, and prints how much its heap grew.
func childHeap(policy reader.MismatchPolicy) func(string, int) error {
	return func(dir string, n int) error {
		before := liveHeap()
		p, err := partition.OpenReader(dir, &partition.Options{OnMismatch: policy})
		if err != nil {
			return err
		}
		_, err = sumOf(Shuffled(n, n/25), p.GetInto) // about ten in each checksum block
		fmt.Println(liveHeap() - before)
		return errors.Join(err, p.Close())
	}
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its buffers for one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
