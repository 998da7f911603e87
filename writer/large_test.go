package writer

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// largeBatch returns 3 MB of lines, and their records as slices of them.
func largeBatch() (text []byte, records [][]byte) {
	for n := range 30 {
		text = fmt.Appendf(text, "\"%100000d\"\n", n)
	}
	for line := range bytes.Lines(text) {
		start := len(records) * len(line)
		records = append(records, text[start:start+len(line)-1])
	}
	return text, records
}

// A large batch takes several writes. If any of them fails, the earlier ones are undone too.
func TestLargeBatchFailsAsOne(t *testing.T) {
	text, records := largeBatch()
	first := string(rec(0)) + "\n"
	for failAt := 1; ; failAt++ {
		w, s, mem := openFaulty(t, Options{})
		writes := 0
		s.set(func(op vfstest.Op) error {
			if op.Kind != vfstest.OpWrite || op.Path != pair.Records {
				return nil
			}
			require.True(t, strings.HasSuffix(readFile(t, mem, pair.Records), "\n"), "a write ends with a line")
			writes++
			if writes == failAt {
				return vfstest.ShortWrite{N: 5, Err: syscall.ENOSPC}
			}
			return nil
		})
		_, err := w.AppendBatch(records)
		require.NoError(t, w.Close())
		if err == nil {
			require.Greater(t, writes, 1)
			require.True(t, first+string(text) == readFile(t, mem, pair.Records))
			return
		}
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, lines(0, 1), stored(t, mem))
	}
}

func TestPowerLossWithinLargeBatch(t *testing.T) {
	text, records := largeBatch()
	first := string(rec(0)) + "\n"
	for _, loss := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataTorn, vfstest.DataSubset, vfstest.DataKept} {
		for crashAt := 2; crashAt <= 4; crashAt++ {
			w, s, mem := openFaulty(t, Options{})
			var after *vfstest.Mem
			writes := 0
			s.set(func(op vfstest.Op) error {
				if op.Kind == vfstest.OpWrite && op.Path == pair.Records {
					writes++
					if writes == crashAt {
						after = mem.Crash(vfstest.CrashConfig{Data: loss, Names: vfstest.NamesKept})
					}
				}
				return nil
			})
			require.Error(t, second(w.AppendBatch(records)))
			require.Error(t, w.Close())
			w, _ = mustOpen(t, after, Options{})
			require.NoError(t, w.Close())
			kept := readFile(t, after, pair.Records)
			require.True(t, strings.HasSuffix(kept, "\n") && strings.HasPrefix(first+string(text), kept), "whole records remain, in order")
		}
	}
}

func TestJoinedLines(t *testing.T) {
	text := []byte("1\n22\n3 4\n5")[:10:10]
	require.Equal(t, "1\n22\n", string(joinedLines([][]byte{text[:1], text[2:4]})))
	for name, records := range map[string][][]byte{
		"none":         nil,
		"empty":        {text[:1], nil},
		"gap":          {text[:1], text[7:8]},
		"elsewhere":    {text[:1], []byte("33")},
		"no newline":   {text[5:6], text[7:8]},
		"unterminated": {text[7:8], text[9:]},
	} {
		require.Nil(t, joinedLines(records), name)
	}
}

func TestCallersLinesAreNotReused(t *testing.T) {
	w, _, mem := openFaulty(t, Options{})
	text := []byte("1\n2\nrest")
	records := [][]byte{text[:1], text[2:3]}
	require.NoError(t, second(private.Of(w).AppendValid(records)))
	require.NoError(t, second(w.Append([]byte("3"))))
	require.NoError(t, w.Close())
	require.Equal(t, []string{"1", "2", "3"}, stored(t, mem)[1:])

	// A caller that joins the group must not write past those lines either.
	var g group
	g.borrow(records, joinedLines(records))
	g.add([][]byte{[]byte("3")})
	require.Equal(t, "1\n2\n3\n", string(g.buf))
	require.Equal(t, []int64{2, 4, 6}, g.ends)
	require.Equal(t, "1\n2\nrest", string(text))
}

func second[T any](_ T, err error) error { return err }
