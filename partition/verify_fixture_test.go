package partition

import (
	"context"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/integrity"
)

// verifyIdle verifies a log without waiting for a running writer.
func verifyIdle(p *Partition) (out []Problem, n Verified, err error) {
	log := p.checker()
	log.Grace = 0
	err = log.Verify(context.Background(), (*integrity.Totals)(&n), func(found integrity.Problem) bool {
		out = append(out, Problem(found.Public()))
		return true
	})
	return out, n, err
}

// files are the files of a log, by their names.
type files map[string]string

// openFiles opens a log that consists of these files, in memory.
func (fs files) open(t require.TestingT, log string) *Partition {
	p, err := fs.tryOpen(t, log)
	require.NoError(t, err)
	return p
}

func (fs files) tryOpen(t require.TestingT, log string) (*Partition, error) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("d", 0o700))
	for name, data := range fs {
		require.NoError(t, vfs.ReplaceFile(mem, "d/"+name, []byte(data), 0o600))
	}
	return OpenReader(log, &Options{FS: mem})
}

const (
	recordsName = "00000000000000000000.jsonl"
	entriesName = "00000000000000000000.index"
)

// lineEnds are the positions behind the newlines of text.
func lineEnds(text string) (ends []int64) {
	for i := range len(text) {
		if text[i] == '\n' {
			ends = append(ends, int64(i)+1)
		}
	}
	return ends
}
