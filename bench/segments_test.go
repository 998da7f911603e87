package bench

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// manyFiles is how many segments the log has that is opened.
const manyFiles = 10_000

// BenchmarkOpenSegments opens a log of 10,000 segments. The floor is what
// every way of opening must do: read the names in the directory.
func BenchmarkOpenSegments(b *testing.B) {
	dir := b.TempDir()
	manySegments(b, dir, JSON(manyFiles), manyFiles)
	b.Run("list", func(b *testing.B) {
		runOpens(b, func() (func() error, error) {
			names, err := vfs.OS.List(dir)
			return func() error { return nil }, firstError(err, mustBe(min(len(names), 2*manyFiles), 2*manyFiles))
		})
	})
	b.Run("jlq-read", func(b *testing.B) {
		runOpens(b, func() (func() error, error) {
			p, err := partition.OpenReader(dir, nil)
			if err != nil {
				return nil, err
			}
			_, next := p.Bounds()
			return p.Close, mustBe(int(next), manyFiles)
		})
	})
	b.Run("jlq-write", func(b *testing.B) {
		runOpens(b, func() (func() error, error) {
			p, err := partition.Open(dir, nil)
			if err != nil {
				return nil, err
			}
			return p.Close, nil
		})
	})
}

func runOpens(b *testing.B, open func() (end func() error, err error)) {
	b.Helper()
	var m Meter
	for b.Loop() {
		var end func() error
		var err error
		m.Measure(1, func() { end, err = open() })
		require.NoError(b, err)
		m.Beside("close-ms", func() { err = end() })
		require.NoError(b, err)
	}
	m.Report(b)
}

// BenchmarkRandomSegments reads single records in random order, once each segment has
// been read a few times. The peer is one pread of a known position in a single file.
func BenchmarkRandomSegments(b *testing.B) {
	set, offsets, f := JSON(ManyRecords), Shuffled(ManyRecords, RandomReads), newFixtures(b)
	for _, n := range []int{300, 3000} {
		b.Run(fmt.Sprint("segments=", n), func(b *testing.B) {
			b.Run("pread", func(b *testing.B) { RunRandom(b, set, offsets, onePread(b, set, f.log(b, set))) })
			b.Run("jlq", func(b *testing.B) {
				get := openReader(b, f.segments(b, set, n)).GetInto
				var first Meter
				first.Measure(len(offsets), func() {
					_, err := sumOf(offsets, get)
					require.NoError(b, err)
				})
				RunRandom(b, set, offsets, get)
				b.ReportMetric(first.parts["ns/rec"][0], "first-ns/rec")
			})
		})
	}
}

// BenchmarkFirstGet has a new reader get the middle record of each segment, with and without checksums.
func BenchmarkFirstGet(b *testing.B) {
	const segments = 300
	const step = ManyRecords / segments
	set := JSON(ManyRecords)
	dir := newFixtures(b).segments(b, set, segments)
	var middles []uint64
	for i := range uint64(segments) {
		middles = append(middles, i*step+step/2)
	}
	run := func(b *testing.B, policy reader.MismatchPolicy) {
		var m Meter
		for b.Loop() {
			p, err := partition.OpenReader(dir, &partition.Options{OnMismatch: policy})
			require.NoError(b, err)
			var got int64
			m.Measure(segments, func() { got, err = sumOf(middles, p.GetInto) })
			require.NoError(b, firstError(err, p.Close()))
			require.Equal(b, sizeOf(set, middles), got)
		}
		m.Report(b)
	}
	b.Run("jlq-unchecked", func(b *testing.B) { run(b, reader.MismatchIgnore) })
	b.Run("jlq", func(b *testing.B) { run(b, reader.MismatchDefault) })
}

func onePread(b *testing.B, set *Set, dir string) Getter {
	f, err := os.Open(RecordsPath(dir))
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, f.Close()) })
	positions := make([]int64, set.Len()+1)
	for i := range set.Len() {
		positions[i+1] = positions[i] + int64(len(set.Record(i))) + 1
	}
	return func(dst []byte, offset uint64) ([]byte, error) {
		dst = dst[:positions[offset+1]-positions[offset]-1]
		_, err := f.ReadAt(dst, positions[offset])
		return dst, err
	}
}

// manySegments writes a set as a log of n segments. It writes the files itself, because
// each roll would take several syncs.
func manySegments(t testing.TB, dir string, set *Set, n int) {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o700))
	for i := range int64(n) {
		from, to := int(i*int64(set.Len())/int64(n)), int((i+1)*int64(set.Len())/int64(n))
		entries, position := make([]byte, 8), int64(0)
		var ends []int64
		for _, record := range set.Batch(from, to) {
			position += int64(len(record)) + 1
			entries = binary.BigEndian.AppendUint64(entries, uint64(position))
			ends = append(ends, position)
		}
		var sums checksum.Blocks
		sums.Add(0, set.Lines(from, to), ends, true)
		require.NoError(t, os.WriteFile(segmentPath(dir, from, ".jsonl"), set.Lines(from, to), 0o600))
		require.NoError(t, os.WriteFile(segmentPath(dir, from, ".index"), entries, 0o600))
		require.NoError(t, os.WriteFile(segmentPath(dir, from, ".crc"), sums.Encode(), 0o600))
	}
}

// segmentFiles are the extensions of the files that a read needs.
var segmentFiles = []string{".jsonl", ".index", ".crc"}

func segmentPath(dir string, base int, ext string) string {
	return filepath.Join(dir, fmt.Sprintf("%020d%s", base, ext))
}
