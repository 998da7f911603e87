package bench

import (
	"bytes"
	"encoding/binary"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
)

// BenchmarkCompress compresses one sealed segment with jlq and with zstd.
func BenchmarkCompress(b *testing.B) {
	sample, err := os.ReadFile("../testdata/sample/shop.jsonl")
	require.NoError(b, err)
	var ends []int64
	var end int64
	for line := range bytes.Lines(sample) {
		end += int64(len(line))
		ends = append(ends, end)
	}
	jlq := jlqtest.Binary(b)
	for name, set := range map[string]*Set{"sample": newSet(sample, ends), "json": JSON(ShortAppend)} {
		run := func(b *testing.B, program string, args func(dir string) []string) {
			if _, err := exec.LookPath(program); err != nil {
				b.Skip(err)
			}
			var m Meter
			for b.Loop() {
				dir := sealedLog(b, set, nil)
				cmd := exec.Command(program, args(dir)...)
				m.Beside("ms/run", func() { must(b, cmd.Run()) })
				info, err := os.Stat(RecordsPath(dir) + ".zst")
				require.NoError(b, err)
				m.add("B/rec", float64(info.Size())/float64(set.Len()))
				m.add("times-smaller", float64(set.Size())/float64(info.Size()))
				require.NoError(b, os.RemoveAll(dir))
			}
			m.Report(b)
		}
		b.Run(name+"/jlq", func(b *testing.B) {
			run(b, jlq, func(dir string) []string { return []string{"compress", dir} })
		})
		b.Run(name+"/zstd", func(b *testing.B) {
			run(b, "zstd", func(dir string) []string { return []string{"-q", RecordsPath(dir)} })
		})
	}
}

// BenchmarkCompressed reads a compressed segment of a million records.
func BenchmarkCompressed(b *testing.B) {
	const reads = 1000
	set, jlq := JSON(ManyRecords), jlqtest.Binary(b)
	dir := sealedLog(b, set, nil)
	require.NoError(b, exec.Command(jlq, "compress", dir).Run())
	require.NoFileExists(b, RecordsPath(dir))
	file := RecordsPath(dir) + ".zst"

	b.Run("get/frame", func(b *testing.B) {
		decoder, err := zstd.NewReader(nil)
		require.NoError(b, err)
		defer decoder.Close()
		frames := zstdFrames(b, file)
		order := Shuffled(len(frames), reads)
		var m Meter
		buf := make([]byte, 1<<20) // spare capacity lets the decoder use its faster copy
		for b.Loop() {
			m.Measure(reads, func() {
				for _, i := range order {
					buf, err = decoder.DecodeAll(frames[i], buf[:0])
					must(b, err)
				}
			})
		}
		m.Report(b)
	})
	b.Run("get/jlq", func(b *testing.B) { RunRandom(b, set, Shuffled(set.Len(), reads), openReader(b, dir).GetInto) })
	b.Run("scan/zstdcat", func(b *testing.B) { runPipeline(b, set, set.Len(), `"$0" "$1"`, "zstdcat", file) })
	b.Run("scan/jlq", func(b *testing.B) { runPipeline(b, set, set.Len(), `"$0" cat "$1"`, jlq, dir) })
	b.Run("scan/jlq-one", func(b *testing.B) { runPipeline(b, set, set.Len(), `GOMAXPROCS=1 "$0" cat "$1"`, jlq, dir) })
}

// zstdFrames splits a compressed segment by its seek table; see docs/reference/format.md.
func zstdFrames(b *testing.B, path string) (frames [][]byte) {
	const headerSize, entrySize, footerSize = 8, 12, 9
	data, err := os.ReadFile(path)
	require.NoError(b, err)
	footer := len(data) - footerSize
	table := data[footer-entrySize*int(binary.LittleEndian.Uint32(data[footer:])) : footer]
	for entry := range slices.Chunk(table, entrySize) {
		size := binary.LittleEndian.Uint32(entry)
		frames, data = append(frames, data[:size]), data[size:]
	}
	require.Equal(b, headerSize+len(table)+footerSize, len(data))
	return frames
}
