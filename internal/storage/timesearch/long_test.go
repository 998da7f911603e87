package timesearch_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// lengthen adds a field of the given size to every step-th record.
func lengthen(records []string, step, size int) []string {
	for i := 0; i < len(records); i += step {
		records[i] = strings.TrimSuffix(records[i], "}") + `,"text":"` + strings.Repeat("x", size) + `"}`
	}
	return records
}

// A large log of few records is read once, because the probes of a binary search would read it many times.
func TestLongRecordsAreReadOnce(t *testing.T) {
	records, times := shifted(100, 0, 0, 0)
	data := text(lengthen(records, 1, 100<<10)...)
	d := newDisk(t)
	d.write(t, "app.jsonl", data)
	d.pair(t, 0, data)
	r := reader.TimeRange{Since: times[90]}
	requireOnePass := func(log *reader.Log) {
		t.Helper()
		stats := log.Stats()
		require.Less(t, stats.Disk.Bytes+stats.Mapping.Bytes, uint64(len(data))*3/2)
	}

	file := withWorkers(d.open(t, "app.jsonl", reader.Options{}))
	parts, err := file.BetweenPositions(t.Context(), &r)
	require.NoError(t, err)
	require.Equal(t, []reader.Stretch{{From: int64(len(text(records[:90]...))), To: int64(len(data))}}, parts)
	requireOnePass(file)

	partition := withWorkers(d.open(t, "", reader.Options{}))
	spans, err := partition.Between(t.Context(), &r)
	require.NoError(t, err)
	require.Equal(t, []reader.Span{{From: 90, To: 100}}, spans)
	requireOnePass(partition)
}

// withWorkers returns a view of log whose searches read the same on any number of cores.
func withWorkers(log *reader.Log) *reader.Log {
	return private.Of(log).WithTimeNotes(&timesearch.Notes{Workers: 2})
}

// That pass is exact, so it finds a misplaced record and assumes no order.
func TestLongRecordsInAnyOrder(t *testing.T) {
	records, times := shifted(200, 50, 51, 1000)
	d := newDisk(t)
	d.write(t, "app.jsonl", text(lengthen(records, 4, 64<<10)...))
	log, notes := d.openNoting(t, "app.jsonl", reader.Options{})
	requireModel(t, withoutScan(t, log), records, times, reader.TimeRange{Since: second(190), Slack: 5})
	requireModel(t, log, records, times, reader.TimeRange{Since: second(20), Until: second(100)})
	require.NotContains(t, notes.String(), "assumed")
}

// An oversized record that a binary search passes does not fail the search of a log of long records.
func TestLongRecordsWithOversizedOne(t *testing.T) {
	records, times := shifted(100, 0, 0, 0)
	lengthen(records, 1, 16<<10)
	lengthen(records[3:4], 1, 64<<10)
	d := newDisk(t)
	d.write(t, "app.jsonl", text(records...))
	skipsLarge := reader.Options{MaxRecordBytes: 32 << 10, SkipLarge: func(d reader.Damage) error { return d.Err }}
	requireModel(t, d.open(t, "app.jsonl", skipsLarge), records, times, reader.TimeRange{Since: second(90)})
	requireModel(t, d.open(t, "app.jsonl", reader.Options{MaxRecordBytes: 32 << 10}), records, times, reader.TimeRange{Since: second(90), Slack: 5})
}

// Long records at the start of a log do not cause a scan of its many short ones.
func TestLongRecordsOnlyAtTheStart(t *testing.T) {
	records, times := shifted(40_000, 0, 0, 0)
	lengthen(records[:64], 1, 16<<10)
	d := newDisk(t)
	d.write(t, "app.jsonl", text(records...))
	var notes timesearch.Notes
	log := private.Of(d.open(t, "app.jsonl", reader.Options{})).WithTimeNotes(&notes)
	_, err := log.BetweenPositions(t.Context(), &reader.TimeRange{Since: times[39_000]})
	require.NoError(t, err)
	require.True(t, notes.Assumed)
}
