package query

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// noon is now in the tests of times.
var noon = time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)

func at(second int) time.Time { return noon.Add(time.Duration(second) * time.Second) }

func numbered(n int) (lines [][]byte) {
	for i := range n {
		lines = append(lines, fmt.Appendf(nil, `{"n":%d}`, i))
	}
	return lines
}

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func appendTo(t *testing.T, dir string, segmentRecords uint64, lines ...[]byte) {
	p, err := partition.Open(dir, &partition.Options{Sync: partition.SyncOS, SegmentRecords: segmentRecords, FS: nosync.FS})
	require.NoError(t, err)
	for batch := range slices.Chunk(lines, 10) {
		_, err = p.AppendBatch(batch)
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

func open(t *testing.T, path string) *Source {
	s, err := Open(path, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func gzipped(t *testing.T, text string) []byte {
	var b bytes.Buffer
	w := must(gzip.NewWriterLevel(&b, gzip.BestSpeed))
	must(io.WriteString(w, text))
	require.NoError(t, w.Close())
	return b.Bytes()
}

func fileSource[T string | []byte](t *testing.T, content T) *Source {
	path := filepath.Join(t.TempDir(), "app.log")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return open(t, path)
}

func textSource(text string) *Source { return must(FromReader("text", strings.NewReader(text), nil)) }

func copyText(t *testing.T, s *Source, q *Query) (string, error) {
	var b strings.Builder
	_, err := s.Copy(t.Context(), q, &b)
	return b.String(), err
}

// expecter starts a query and returns a function that waits for its next results.
func expecter(t *testing.T, s *Source, q *Query) func(want ...string) {
	next, stop := iter.Pull2(s.Records(t.Context(), q))
	t.Cleanup(stop)
	return func(want ...string) {
		t.Helper()
		for _, line := range want {
			rec, err, _ := next()
			require.NoError(t, err)
			require.Equal(t, line, string(rec.Data))
		}
	}
}

func extendFile(t *testing.T, path, text string) {
	file := must(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
	must(file.WriteString(text))
	require.NoError(t, file.Close())
}

// resultsOf returns copies of the results of q, and its warnings.
func resultsOf(t *testing.T, s *Source, q Query) (all []Record, warnings string) {
	q.Notify = func(e Event) {
		if e.Kind == Warning {
			warnings += e.Err.Error() + "\n"
		}
	}
	for rec, err := range s.Records(t.Context(), &q) {
		require.NoError(t, err)
		rec.Position = -1
		all = append(all, rec.clone())
	}
	return all, warnings
}

// valuesLog returns a log with one record for each value, which is in the given field.
func valuesLog(t *testing.T, field, values string) *Source {
	var text strings.Builder
	for i, value := range strings.Split(values, "|") {
		fmt.Fprintf(&text, `{"i":%d,%q:%s}`+"\n", i, field, value)
	}
	return open(t, writeFile(t, text.String()))
}

func offsetsOf(records []Record) (text string) {
	for _, rec := range records {
		text += fmt.Sprint(rec.ID.Offset)
	}
	return text
}
