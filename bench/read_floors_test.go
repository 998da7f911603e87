package bench

import (
	"bufio"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/partition"
)

// This file compares three reads with the least work that they could take.

// BenchmarkMergeTopic prints a topic in time order. Its peer, sort -m, merges the same files by their bytes, which
// works because each record starts with its time.
func BenchmarkMergeTopic(b *testing.B) {
	if _, err := exec.LookPath("sort"); err != nil {
		b.Skip("missing: sort")
	}
	d := dataset{newFixtures(b), eventShape, *queryRecords}
	for _, name := range []string{"topic4", "topic64"} {
		b.Run(name, func(b *testing.B) {
			dir := d.variable(b, name)
			files, err := filepath.Glob(filepath.Join(dir, "*", "*.jsonl"))
			require.NoError(b, err)
			own := []string{d.jlq(b), "cat", dir}
			peer := append([]string{"env", "LC_ALL=C", "sort", "-m", "--batch-size=1024"}, files...)
			// The two break ties differently, so only the times must be in the same order.
			require.True(b, slices.Equal(printedTimes(b, own), printedTimes(b, peer)), "the orders differ")
			b.Run("sort", func(b *testing.B) { measureCommand(b, peer) })
			b.Run("jlq", func(b *testing.B) { measureCommand(b, own) })
		})
	}
}

// printedTimes returns the first field of each record that a command prints.
func printedTimes(tb testing.TB, args []string) (times []string) {
	var out strings.Builder
	pipeTo(tb, &out, args...)
	for line := range strings.Lines(out.String()) {
		first, _, _ := strings.Cut(line, ",")
		times = append(times, first)
	}
	require.NotEmpty(tb, times)
	return times
}

func measureCommand(b *testing.B, args []string) {
	var m Meter
	for b.Loop() {
		m.addCommand(runToStatus(b, 0, args))
	}
	m.Report(b)
}

// BenchmarkFilterGzip filters a gzip file. Its peer only decodes the file with the same library, and needs no start-up.
func BenchmarkFilterGzip(b *testing.B) {
	d := dataset{newFixtures(b), eventShape, *queryRecords}
	path := d.get(b, d.name("file.jsonl.gz"), func(path string) {
		f, err := os.Create(path)
		require.NoError(b, err)
		z := gzip.NewWriter(f)
		require.NoError(b, errors.Join(d.shape.write(z, d.records), z.Close(), f.Sync(), f.Close()))
	})
	count := []string{d.jlq(b), "count", "--where", ".amount > 990"}
	var want, got strings.Builder
	pipeTo(b, &want, append(count, d.file(b))...)
	pipeTo(b, &got, append(count, path)...)
	require.Equal(b, want.String(), got.String())

	b.Run("decode", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			f, err := os.Open(path)
			require.NoError(b, err)
			var size int64
			m.Measure(d.records, func() { size, err = gunzip(f) })
			require.NoError(b, errors.Join(err, f.Close()))
			require.EqualValues(b, d.records*d.shape.bytes, size)
		}
		m.Report(b)
	})
	b.Run("jlq", func(b *testing.B) { measureCommand(b, append(count, path)) })
}

// gunzip decodes r, and returns the size of the result.
func gunzip(r io.Reader) (int64, error) {
	z, err := gzip.NewReader(bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return 0, err
	}
	return io.Copy(io.Discard, z)
}

// BenchmarkFirstGets reads 2,500 random records of one large segment through a newly opened log. Its peer reads and
// checks each checksum block that they touch once, and knows the positions of the records in advance.
func BenchmarkFirstGets(b *testing.B) {
	set := JSON(ManyRecords)
	dir := newFixtures(b).log(b, set)
	offsets := Shuffled(set.Len(), min(2500, set.Len()))
	starts := make([]int64, set.Len()+1)
	for i := range set.Len() {
		starts[i+1] = starts[i] + int64(len(set.Record(i))) + 1
	}
	var want int64
	for _, offset := range offsets {
		want += int64(len(set.Record(int(offset))))
	}
	// open returns the way to read, and what to close afterwards.
	measure := func(b *testing.B, open func() (Getter, io.Closer)) {
		var m Meter
		for b.Loop() {
			get, closer := open()
			var got int64
			var err error
			m.Measure(len(offsets), func() { got, err = sumOf(offsets, get) })
			require.Equal(b, want, got, err)
			check(b, set, offsets, get)
			require.NoError(b, errors.Join(err, closer.Close()))
		}
		m.Report(b)
	}
	b.Run("blocks", func(b *testing.B) {
		measure(b, func() (Getter, io.Closer) {
			f, err := os.Open(RecordsPath(dir))
			require.NoError(b, err)
			return checkingGetter(f, starts), f
		})
	})
	b.Run("jlq", func(b *testing.B) {
		measure(b, func() (Getter, io.Closer) {
			log, err := partition.OpenReader(dir, nil)
			require.NoError(b, err)
			return log.GetInto, log
		})
	})
}

// checkingGetter reads the lines of f, which begin at starts. It computes the checksum of a block at its first use.
func checkingGetter(f *os.File, starts []int64) Getter {
	block, table := make([]byte, checksum.BlockBytes), crc32.MakeTable(crc32.Castagnoli)
	sums := map[int64]uint32{}
	return func(dst []byte, offset uint64) ([]byte, error) {
		start, end := starts[offset], starts[offset+1]-1
		first := start - start%checksum.BlockBytes
		if _, known := sums[first]; !known {
			n, err := f.ReadAt(block, first)
			if err != nil && err != io.EOF {
				return nil, err
			}
			sums[first] = crc32.Checksum(block[:n], table)
		}
		n, err := f.ReadAt(dst[:end-start], start)
		return dst[:n], err
	}
}
