package index_test

import (
	"bytes"
	"io"
	"math"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
)

// readCounter counts reads, and fails them while err is set.
type readCounter struct {
	data  []byte
	reads int
	err   error
}

func (r *readCounter) ReadAt(p []byte, off int64) (int, error) {
	r.reads++
	if r.err != nil {
		return 0, r.err
	}
	return bytes.NewReader(r.data).ReadAt(p, off)
}

func TestCursorReadsPairsInBothDirections(t *testing.T) {
	const n = 20_000
	var data []byte
	for i := range int64(n + 1) {
		data = index.AppendEntry(data, -i) // values are not validated
	}
	for _, backwards := range []bool{false, true} {
		r := &readCounter{data: data}
		c := index.NewCursor(r)
		for k := range uint64(n) {
			if backwards {
				k = n - 1 - k
			}
			for _, i := range []uint64{k, k + 1} {
				if got, err := c.At(i); err != nil || got != -i {
					t.Fatalf("At(%d) = %d, %v", i, got, err)
				}
			}
		}
		require.Less(t, r.reads, 20)
	}
}

func TestCursorAtTheEndOfAGrowingIndex(t *testing.T) {
	whole := index.AppendEntry(index.AppendEntry(nil, 0), 7)
	r := &readCounter{data: whole[:11]}
	c := index.NewCursor(r)
	for _, i := range []uint64{math.MaxUint64, 1000, 1} {
		_, err := c.At(i)
		require.ErrorIs(t, err, io.EOF)
	}
	r.data, r.err = whole, syscall.EIO
	_, err := c.At(1)
	require.ErrorIs(t, err, syscall.EIO)
	r.err = nil
	got, err := c.At(1)
	require.NoError(t, err)
	require.EqualValues(t, 7, got)
}
