package linesearch

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTableThins keeps the table of a very large file small, and right.
func TestTableThins(t *testing.T) {
	var table Table
	table.Reset(Line{})
	const lines = 3 * maxSaved
	for i := 1; i <= lines; i++ {
		table.Add(Line{uint64(i), int64(i) * initialStride}, []byte("\n"))
	}
	require.LessOrEqual(t, len(table.saved), maxSaved)
	rng := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		want := rng.Uint64N(lines + 100)
		m := table.before(want)
		require.LessOrEqual(t, m.Offset, want)
		require.EqualValues(t, m.Offset*initialStride, m.Position)
		require.Less(t, min(want, lines)-m.Offset, uint64(8))
	}
}

// TestNthNewline compares with counting one by one.
func TestNthNewline(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	p := make([]byte, 30_000)
	for i := range p {
		p[i] = "abc\n"[rng.IntN(4)]
	}
	n := uint64(0)
	for i, c := range p {
		if c == '\n' {
			n++
			if got := NthNewline(p, n); got != i {
				t.Fatalf("newline %d is at %d, not at %d", n, i, got)
			}
		}
	}
}

func TestLastNewline(t *testing.T) {
	text := bytes.Repeat([]byte("x"), 3000)
	require.Equal(t, -1, LastNewline(text))
	for i := range text {
		text[i] = '\n'
		require.Equal(t, i, LastNewline(text))
	}
}
