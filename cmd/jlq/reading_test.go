package main

import (
	"io"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/filter"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// TestReading: the bar moves with what is read, block by block or record by
// record.
func TestReading(t *testing.T) {
	r := &reading{total: 4 << 20}
	half := filter.Block{Data: make([]byte, 2<<20)}
	for range r.pieces(sequenceOf(pieceOf(half))) {
		require.Zero(t, r.done.Load(), "nothing was read of the piece")
	}
	for piece := range r.pieces(sequenceOf(pieceOf(half))) {
		for range piece {
		}
	}
	require.Equal(t, int64(2<<20), r.done.Load())
	row := topic.Record{Record: reader.Record{Data: half.Data[1:]}}
	for range r.rows(func(yield func(topic.Record, error) bool) { yield(row, nil) }) {
	}
	require.Equal(t, int64(4<<20), r.done.Load())
}

func sequenceOf[T any](one T) iter.Seq[T] {
	return func(yield func(T) bool) { yield(one) }
}

func pieceOf(block filter.Block) iter.Seq2[filter.Block, error] {
	return func(yield func(filter.Block, error) bool) { yield(block, nil) }
}

// TestReadingNowhere: without a bar nothing stands between.
func TestReadingNowhere(t *testing.T) {
	var r *reading
	r.add(1)
	require.Nil(t, r.pieces(nil))
	require.Nil(t, r.rows(nil))
}

// TestReadingUnseen: where nobody looks on, no file is looked at to find out how
// much there is to read.
func TestReadingUnseen(t *testing.T) {
	a := newApp(nil, nil, io.Discard)
	end := a.showReading("log", new(pickFlags), func() int64 {
		t.Error("asked for the size")
		return 0
	}, true)
	defer end()
	require.Nil(t, a.reading)
}
