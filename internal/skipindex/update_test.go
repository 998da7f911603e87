package skipindex

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/words"
	"example.com/jlq/reader"
)

const testBlockBytes = 240 // ten of the lines below

func lines(from, to int) (data []byte) {
	for i := from; i < to; i++ {
		data = fmt.Appendf(data, `{"id":"r%04d","k":"ab"}`+"\n", i)
	}
	return data
}

func openLog(t testing.TB, path string) *reader.Log {
	log, err := reader.Open(path, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, log.Close()) })
	return log
}

func update(t testing.TB, path string, opts Options) Report {
	opts.BlockBytes = testBlockBytes
	report, err := Update(context.Background(), openLog(t, path), &opts)
	require.NoError(t, err)
	return report
}

// indexedFile returns a file of n lines that has a search index.
func indexedFile(t testing.TB, n int) string {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, lines(0, n), 0o644))
	update(t, path, Options{})
	return path
}

func appendTo(t testing.TB, path string, data []byte) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.Write(data)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func lookUp(t testing.TB, path, word string) *Index {
	return Load(context.Background(), openLog(t, path), reader.Span{To: noNext}, "", words.Template(word))
}

// candidates returns the first offsets of the blocks that may have a word.
func candidates(x *Index) (offsets []uint64) {
	for _, b := range x.Blocks {
		if !b.Lacks {
			offsets = append(offsets, b.From)
		}
	}
	return offsets
}

func TestUpdateExtends(t *testing.T) {
	path := indexedFile(t, 25)
	require.Equal(t, []uint64{10}, candidates(lookUp(t, path, "R0017")))
	require.Zero(t, update(t, path, Options{}).Added)

	appendTo(t, path, bytes.TrimSuffix(lines(25, 40), []byte("\n")))
	require.EqualValues(t, 10, update(t, path, Options{WholeBlocks: true}).Added)
	report := update(t, path, Options{})
	info, err := os.Stat(path + Suffix)
	require.NoError(t, err)
	require.Equal(t, Report{Blocks: 5, Records: 39, Added: 4, Bytes: info.Size(), Covered: 39 * 24}, report, "the unterminated line is left out")
	require.Equal(t, []uint64{35}, candidates(lookUp(t, path, "r0038")))

	require.NoError(t, Remove(openLog(t, path)))
	require.False(t, Exists(openLog(t, path)))
}
