package bench

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// BenchmarkAppendFile stores a file durably in a new log. The peer copies it and syncs once.
func BenchmarkAppendFile(b *testing.B) {
	f := newFixtures(b)
	for _, s := range shapes {
		d := newDataset(f, s, *queryRecords)
		b.Run(s.name+"/dd", func(b *testing.B) {
			if err := exec.Command("dd", "--version").Run(); err != nil {
				b.Skip("GNU dd is not installed")
			}
			runAppendFile(b, d, "dd", func(dir string) []string {
				return []string{"if=" + d.file(b), "of=" + RecordsPath(dir), "bs=1M", "conv=fsync", "status=none"}
			})
		})
		b.Run(s.name+"/jlq", func(b *testing.B) {
			runAppendFile(b, d, f.jlq(b), func(dir string) []string { return []string{"append", dir, d.file(b)} })
		})
		b.Run(s.name+"/jlq-keyed", func(b *testing.B) {
			runAppendFile(b, d, f.jlq(b), func(dir string) []string { return []string{"append", "--idempotency-key", "k", dir, d.file(b)} })
		})
	}
}

// runAppendFile runs a command that copies the file of d to the records file in dir.
func runAppendFile(b *testing.B, d dataset, program string, args func(dir string) []string) {
	input, err := os.Stat(d.file(b))
	require.NoError(b, err)
	var m Meter
	for b.Loop() {
		dir, remove := scratch(b)
		took, peak := runMeasured(b, program, args(dir))
		m.add("ms/run", millis(took))
		m.add("ns/rec", float64(took.Nanoseconds())/float64(d.records))
		m.add("MiB", float64(peak)/(1<<20))
		stored, err := os.Stat(RecordsPath(dir))
		require.NoError(b, err)
		require.Equal(b, input.Size(), stored.Size())
		remove()
	}
	m.Report(b)
}
