package ingest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// numbered returns n distinct lines, whose padding has size(i) bytes.
func numbered(n int, size func(i int) int) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf("[%d,\"%s\"]\n", i, strings.Repeat("x", size(i))))
	}
	return lines
}

// TestFileBatches: in a large file, a batch stays intact while the next one is scanned, and
// short records do not make it hold more items.
func TestFileBatches(t *testing.T) {
	testplan.Concurrent(t)
	random := testplan.Rand(t)
	text := strings.Join(numbered(120_000, func(i int) int {
		switch {
		case i == 20:
			return 2 * fileBatchBytes
		case i < 2000:
			return random.IntN(5000)
		}
		return random.IntN(40)
	}), "")
	for _, values := range []bool{false, true} {
		s := newScanner(t.Context(), strings.NewReader(text), jsonl.Splitter{Values: values}, 0)
		s.readsFile(1 << 40)
		var got []byte
		var previous []item
		for batches := 0; ; batches++ {
			items, err := s.next(t.Context())
			for _, it := range previous {
				got = append(append(got, it.data...), '\n')
			}
			if err == io.EOF {
				require.LessOrEqual(t, batches, 8)
				break
			}
			require.NoError(t, err)
			require.LessOrEqual(t, len(items), batchItems)
			previous = items
		}
		require.True(t, text == string(got))
	}
}

// appendFile appends lines from a regular file to a new log in fsys, and returns what it holds.
func appendFile(t *testing.T, a *Appender, fsys *vfstest.Fault, lines []string) (stored string, err error) {
	path := filepath.Join(t.TempDir(), "in.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(lines, "")), 0o600))
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	a.To = NewDestination(store.Resolve(fsys, "log"), Options{Log: partition.Options{FS: fsys}})
	err = a.Append(t.Context(), "in", f, nil)
	logs, openErr := a.To.Partitions()
	require.NoError(t, openErr)
	var text bytes.Buffer
	_, readErr := logs[0].Log().Reader(0).WriteTo(&text)
	require.NoError(t, errors.Join(readErr, a.To.Close()))
	return text.String(), err
}

// TestFileStopsAtFailure: a batch that was prepared ahead is not stored after an invalid record or
// a failed write, and no record is acknowledged before it is durable.
func TestFileStopsAtFailure(t *testing.T) {
	lines := numbered(4000, func(int) int { return 1000 })
	t.Run("invalid record", func(t *testing.T) {
		const bad = 1500
		lines := append(append(lines[:bad:bad], "[1,]\n"), lines[bad:]...)
		stored, err := appendFile(t, &Appender{}, vfstest.NewFault(vfstest.NewMem(), nil), lines)
		require.ErrorContains(t, err, fmt.Sprintf("in:%d:", bad+1))
		require.True(t, stored == strings.Join(lines[:bad], ""))
	})
	t.Run("full disk", func(t *testing.T) {
		writes, acked := 0, 0
		fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && strings.HasSuffix(op.Path, filename.RecordsExt) {
				writes++
				if writes == 2 {
					return syscall.ENOSPC
				}
			}
			return nil
		})
		a := &Appender{}
		a.Ack = func(ids []topic.ID) error {
			logs, err := a.To.Partitions()
			acked += len(ids)
			require.Equal(t, uint64(acked), logs[0].Durable())
			return err
		}
		stored, err := appendFile(t, a, fsys, lines)
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Positive(t, acked)
		require.True(t, stored == strings.Join(lines[:acked], ""))
	})
}

func TestTrailingBlankLinesSpanBatches(t *testing.T) {
	stored, err := appendFile(t, &Appender{}, vfstest.NewFault(vfstest.NewMem(), nil), []string{"1\n", strings.Repeat("\n", 4*batchItems)})
	require.NoError(t, err)
	require.Equal(t, "1\n", stored)
}
