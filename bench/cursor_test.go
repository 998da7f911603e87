package bench

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// BenchmarkCursorPipe prints a log to a pipe, with a new cursor file and without one.
func BenchmarkCursorPipe(b *testing.B) {
	f := newFixtures(b)
	for _, s := range shapes {
		d := newDataset(f, s, *queryRecords)
		for _, c := range []command{
			jlqCommand("partition", exactOutput, "cat", "$partition"),
			jlqCommand("file", exactOutput, "cat", "$file"),
			jlqCommand("jq", exactOutput, "cat", "--jq", ".msg", "$partition"),
		} {
			for _, side := range []string{"cat", "jlq"} {
				b.Run(s.name+"/"+c.name+"/"+side, func(b *testing.B) {
					want := pipeTo(b, io.Discard, d.expand(b, c.args)...)
					require.Positive(b, want)
					var m Meter
					for b.Loop() {
						args := d.expand(b, c.args)
						if side == "jlq" {
							args = append(args, "--cursor-file", filepath.Join(b.TempDir(), "cursor"))
						}
						m.Measure(d.records, func() { require.Equal(b, want, pipeTo(b, io.Discard, args...)) })
					}
					m.Report(b)
				})
			}
		}
	}
}
