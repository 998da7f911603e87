package linesearch

import (
	"bytes"
	"io"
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
		m, _, _ := table.around(want)
		require.LessOrEqual(t, m.Offset, want)
		require.EqualValues(t, m.Offset*initialStride, m.Position)
		require.Less(t, min(want, lines)-m.Offset, uint64(8))
	}
}

// memory is a file and its caller. It counts the bytes that searches scan.
type memory struct {
	text    []byte
	scanned int
}

func (m *memory) ReadUpTo(p []byte, at int64) (int, error) {
	return copy(p, m.text[min(at, int64(len(m.text))):]), nil
}
func (m *memory) ShrunkError(int64) error { return io.ErrUnexpectedEOF }
func (m *memory) Alive() error            { return nil }
func (m *memory) CountScanned(n int)      { m.scanned += n }

// Random searches find the right lines, and each soon scans little of the file.
func TestSeekAtRandom(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	data := new(memory)
	var starts []int64
	for i := range 20_000 {
		size := rng.IntN(200)
		if i%5000 == 2500 {
			size = blockBytes + initialStride
		}
		starts = append(starts, int64(len(data.text)))
		data.text = append(append(data.text, bytes.Repeat([]byte("x"), size)...), '\n')
	}
	f := File{Data: data, Table: new(Table), Caller: data}
	f.Table.Reset(Line{})
	_, err := f.Survey(t.Context(), int64(len(data.text)), true)
	require.NoError(t, err)
	const searches = 2000
	for range 2 {
		data.scanned = 0
		for range searches {
			offset := rng.IntN(len(starts))
			line, err := f.Seek(t.Context(), uint64(offset), int64(len(data.text)))
			require.NoError(t, err)
			require.Equal(t, Line{uint64(offset), starts[offset]}, line)
		}
	}
	require.Less(t, data.scanned/searches, 2*initialStride)
	require.Less(t, len(f.Table.saved), 2*len(data.text)/initialStride)
}

// Lines that a search has passed are not saved once the table has changed around them.
func TestInsertIntoChangedTable(t *testing.T) {
	var table Table
	from, between, next := Line{}, Line{1, initialStride}, Line{2, 2 * initialStride}
	table.Reset(from)
	table.Add(next, nil)
	for range 2 {
		table.insert(from, next, []Line{between})
		require.Equal(t, []Line{between, next}, table.saved)
	}
	table.Reset(from)
	table.insert(from, next, []Line{between})
	require.Empty(t, table.saved)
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
