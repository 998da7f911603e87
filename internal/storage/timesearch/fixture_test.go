package timesearch_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// The tests of a search run it through package reader, which implements [timesearch.Log] for real files.

// TestMain fails if a search leaves a goroutine running.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	recordsName = "00000000000000000000.jsonl"
	indexName   = "00000000000000000000.index"
)

// disk is a temporary directory that holds a partition, plain files, or both.
type disk struct{ dir string }

func newDisk(t *testing.T) disk { return disk{dir: t.TempDir()} }

func (d disk) path(name string) string { return filepath.Join(d.dir, name) }

// write creates a file, or rewrites it in place.
func (d disk) write(t testing.TB, name string, data []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(d.path(name), data, 0o600))
}

func (d disk) append(t testing.TB, name string, data []byte) {
	t.Helper()
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.Write(data)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// pair writes the records file and the index of the segment that begins at the offset base.
func (d disk) pair(t testing.TB, base uint64, data []byte) {
	t.Helper()
	p := segment.PairAt("", base)
	d.write(t, p.Records, data)
	d.write(t, p.Index, entries(data))
}

// open opens the named plain file, or the partition if name is empty.
func (d disk) open(t testing.TB, name string, opts reader.Options) *reader.Log {
	t.Helper()
	log, err := reader.Open(d.path(name), &opts)
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	return log
}

// openNoting opens a log and collects its warnings.
func (d disk) openNoting(t *testing.T, name string, opts reader.Options) (*reader.Log, *strings.Builder) {
	notes := new(strings.Builder)
	opts.Logger = slog.New(slog.NewTextHandler(notes, nil))
	return d.open(t, name, opts), notes
}

// text returns the records as lines.
func text(records ...string) (lines []byte) {
	for _, r := range records {
		lines = append(append(lines, r...), '\n')
	}
	return lines
}

// entries returns the index of the lines in data.
func entries(data []byte) []byte {
	idx := index.AppendEntry(nil, 0)
	for i, c := range data {
		if c == '\n' {
			idx = index.AppendEntry(idx, int64(i)+1)
		}
	}
	return idx
}

// meta returns a partition.json with the first offset start, whose durable watermark is at the start of the segment base.
func meta(start, base uint64) []byte {
	return fmt.Appendf(nil, `{"format":1,"sync":"os","validate":"strict","batch":16777217,"start":%d,"synced":{"base":%d,"position":0}}`, start, base)
}

// untimedRecords returns n records of varied length that have no timestamp.
func untimedRecords(n int) []string {
	records := make([]string, n)
	for i := range records {
		records[i] = fmt.Sprintf(`{"n":%d,"pad":"%s"}`, i, strings.Repeat("x", i*7%61))
	}
	return records
}

var epoch = time.Date(2024, 5, 1, 0, 0, 0, 0, time.UTC)

// wideSlack is enough for a binary search if every record is within 1,024 places of where it belongs.
const wideSlack = 2048

func second(n int) time.Time { return epoch.Add(time.Duration(n) * time.Second) }

// stampedRecords returns n records and their times. Record i has the time epoch + i seconds, moved by the shift that f
// returns for it. If f returns false, the record has no timestamp, and its time is zero.
func stampedRecords(n int, f func(i int) (shift int, ok bool)) ([]string, []time.Time) {
	records, times := make([]string, n), make([]time.Time, n)
	for i := range records {
		shift, ok := f(i)
		if !ok {
			records[i] = fmt.Sprintf(`{"n":%d}`, i)
			continue
		}
		times[i] = epoch.Add(time.Duration(i+shift) * time.Second)
		records[i] = fmt.Sprintf(`{"n":%d,"ts":%q}`, i, times[i].Format(time.RFC3339))
	}
	return records, times
}

// shifted returns n records, one per second, with those of [from, to) moved in time.
func shifted(n, from, to, seconds int) ([]string, []time.Time) {
	return stampedRecords(n, func(i int) (int, bool) {
		if i < from || i >= to {
			return 0, true
		}
		return seconds, true
	})
}

// stampedSegments writes n records, one per second, in segments that begin at the given offsets.
func stampedSegments(t testing.TB, d disk, n int, bases ...int) {
	t.Helper()
	records, _ := stampedRecords(n, func(int) (int, bool) { return 0, true })
	for i, base := range bases {
		end := n
		if i+1 < len(bases) {
			end = bases[i+1]
		}
		d.pair(t, uint64(base), text(records[base:end]...))
	}
}

// firstAt returns the offset of the first record whose time is at or later, or else the number of records.
func firstAt(times []time.Time, at time.Time) uint64 {
	for i, t := range times {
		if !t.IsZero() && !t.Before(at) {
			return uint64(i)
		}
	}
	return uint64(len(times))
}

// inTimes returns the offsets in r by testing every time. A record without a time belongs with its predecessor.
func inTimes(times []time.Time, r *reader.TimeRange) (offsets []uint64) {
	in := r.Since.IsZero()
	for i, t := range times {
		if !t.IsZero() {
			in = r.Holds(t)
		}
		if in {
			offsets = append(offsets, uint64(i))
		}
	}
	return offsets
}

// flat returns every offset of the spans.
func flat(spans []reader.Span) (offsets []uint64) {
	for _, s := range spans {
		for i := s.From; i < s.To; i++ {
			offsets = append(offsets, i)
		}
	}
	return offsets
}

// requireLines checks that the byte ranges in parts hold exactly the records at the offsets in want, whether they are
// read as records, blocks or pieces.
func requireLines(t *testing.T, log *reader.Log, records []string, want []uint64, parts []reader.Stretch) {
	t.Helper()
	var lines, blocks, pieces []string
	for _, s := range parts {
		for rec, err := range log.RecordsAt(s) {
			require.NoError(t, err)
			require.Equal(t, uint64(reader.UnknownOffset), rec.Offset)
			lines = append(lines, string(rec.Data))
		}
		for b, err := range log.BlocksAt(s) {
			require.NoError(t, err)
			blocks = append(blocks, string(b.Data))
		}
		for piece := range log.PiecesAt(s) {
			for b, err := range piece {
				require.NoError(t, err)
				pieces = append(pieces, string(b.Data))
			}
		}
	}
	var expected []string
	for _, offset := range want {
		expected = append(expected, records[offset])
	}
	require.Equal(t, expected, lines)
	require.Equal(t, string(text(expected...)), strings.Join(blocks, ""))
	require.Equal(t, string(text(expected...)), strings.Join(pieces, ""))
}

// requireModel compares the three searches of a plain file with a test of every record.
func requireModel(t *testing.T, log *reader.Log, records []string, times []time.Time, r reader.TimeRange) {
	t.Helper()
	spans, err := log.Between(t.Context(), &r)
	require.NoError(t, err)
	require.True(t, slices.Equal(inTimes(times, &r), flat(spans)), "%+v: %v", r, spans)

	positions := make([]int64, len(records)+1)
	for i, rec := range records {
		positions[i+1] = positions[i] + int64(len(rec)) + 1
	}
	var want []reader.Stretch
	for _, s := range spans {
		want = append(want, reader.Stretch{From: positions[s.From], To: positions[s.To]})
	}
	parts, err := log.BetweenPositions(t.Context(), &r)
	require.NoError(t, err)
	require.Equal(t, want, parts, "%+v", r)

	if !r.Since.IsZero() {
		offset, err := log.OffsetSince(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, firstAt(times, r.Since), offset, "%+v", r)
	}
}
