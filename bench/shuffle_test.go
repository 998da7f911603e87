package bench

import (
	"os/exec"
	"strconv"
	"testing"
)

// BenchmarkShuffle prints a tenth of a plain file without an index in random order, against shuf.
func BenchmarkShuffle(b *testing.B) {
	if _, err := exec.LookPath("shuf"); err != nil {
		b.Skip("shuf is not installed")
	}
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	n := strconv.Itoa(max(*queryRecords/10, 1))
	compareCommands(b, []string{d.jlq(b), "sample", "--shuffle", "-n", n, d.file(b)}, "shuf", []string{"shuf", "-n", n, d.file(b)})
}
