package spool

import (
	"io"
	"os"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestBuffer(t *testing.T) {
	const memory = 8 << 10
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	r, want := testplan.Rand(t), make([]byte, memory*11/4)
	for i := range want {
		want[i] = byte(r.Uint32())
	}
	b := &Buffer{Memory: memory}
	for rest := want; len(rest) > 0; {
		n := min(len(rest), r.IntN(memory/8))
		_, err := b.Write(rest[:n])
		require.NoError(t, err)
		require.Less(t, len(b.tail), memory)
		rest = rest[n:]
	}
	require.EqualValues(t, len(want), b.Size())
	inFile := len(want) - len(b.tail)
	for _, span := range [][2]int{{0, len(want)}, {5, 500}, {inFile - 200, inFile}, {inFile - 200, inFile + 200}, {inFile, inFile + 200}, {len(want) - 200, len(want)}} {
		section := io.NewSectionReader(b, int64(span[0]), int64(span[1]-span[0]))
		require.NoError(t, iotest.TestReader(section, want[span[0]:span[1]]), span)
	}
	n, err := b.ReadAt(make([]byte, 2), b.Size()-1)
	require.Equal(t, 1, n)
	require.ErrorIs(t, err, io.EOF)

	require.NoError(t, b.Close())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
