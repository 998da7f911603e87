package timesearch_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// lengthen adds a field of the given size to every step-th record.
func lengthen(records []string, step, size int) []string {
	for i := 0; i < len(records); i += step {
		records[i] = strings.TrimSuffix(records[i], "}") + `,"text":"` + strings.Repeat("x", size) + `"}`
	}
	return records
}

// Dividing a log of long records among the workers does not read it many times.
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

	segments := withWorkers(d.open(t, "", reader.Options{}))
	spans, err := segments.Between(t.Context(), &r)
	require.NoError(t, err)
	require.Equal(t, []reader.Span{{From: 90, To: 100}}, spans)
	requireOnePass(segments)
}

// withWorkers returns a view of log whose searches read the same on any number of cores.
func withWorkers(log *reader.Log) *reader.Log {
	return private.Of(log).WithTimeNotes(&timesearch.Notes{Workers: 2})
}

// A search finds a misplaced record among long ones, also if a line is longer than the piece of a worker.
func TestLongRecordsInAnyOrder(t *testing.T) {
	records, times := shifted(200, 50, 51, 1000)
	d := newDisk(t)
	lengthen(records[101:102], 1, 5<<20)
	d.write(t, "app.jsonl", text(lengthen(records, 4, 64<<10)...))
	log, _ := d.openNoting(t, "app.jsonl", reader.Options{})
	requireModel(t, log, records, times, reader.TimeRange{Since: second(190)})
	requireModel(t, log, records, times, reader.TimeRange{Since: second(20), Until: second(100)})
}

// An oversized record far from the range does not fail the search of a log of long records.
func TestLongRecordsWithOversizedOne(t *testing.T) {
	records, times := shifted(100, 0, 0, 0)
	lengthen(records, 1, 16<<10)
	lengthen(records[3:4], 1, 64<<10)
	d := newDisk(t)
	d.write(t, "app.jsonl", text(records...))
	skipsLarge := reader.ViewOptions{SkipLarge: func(d reader.Damage) error { return d.Err }}
	requireModel(t, d.open(t, "app.jsonl", reader.Options{MaxRecordBytes: 32 << 10}).View(t.Context(), skipsLarge), records, times, reader.TimeRange{Since: second(90)})
	requireModel(t, d.open(t, "app.jsonl", reader.Options{MaxRecordBytes: 32 << 10}), records, times, reader.TimeRange{Since: second(90), Slack: 5})
}

// longPartition appends 4,500 records of over 4 KiB to a new partition, and returns the path of its records file.
func longPartition(t *testing.T, d disk) string {
	records, _ := shifted(4500, 0, 0, 0)
	p, err := partition.Open(d.dir, &partition.Options{Sync: partition.SyncOS})
	require.NoError(t, err)
	for _, record := range lengthen(records, 1, 4<<10) {
		_, err = p.Append([]byte(record))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	return d.path(recordsName)
}

// Damage that a binary search does not read causes neither a warning nor an error, whatever the policy for mismatches.
func TestLongRecordsWithOldDamage(t *testing.T) {
	d := newDisk(t)
	path := longPartition(t, d)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	at := bytes.Index(data, []byte(`{"n":1240,`)) + 100
	r := reader.TimeRange{Since: second(4400), Slack: wideSlack}
	for _, damage := range []byte{'y', 0} {
		data[at] = damage
		d.write(t, recordsName, data)
		for _, policy := range []reader.MismatchPolicy{reader.MismatchWarn, reader.MismatchFail, reader.MismatchSalvage} {
			log, notes := d.openNoting(t, "", reader.Options{OnMismatch: policy})
			spans, err := log.Between(t.Context(), &r)
			require.NoError(t, err)
			require.Equal(t, []reader.Span{{From: 4400, To: 4500}}, spans)
			offset, err := log.OffsetSince(t.Context(), r)
			require.NoError(t, err)
			require.Equal(t, uint64(4400), offset)
			require.Empty(t, notes.String(), "byte %q, policy %d", damage, policy)
		}
	}

	log, notes := d.openNoting(t, "", reader.Options{OnMismatch: reader.MismatchWarn})
	_, err = log.OffsetSince(t.Context(), reader.TimeRange{Since: second(1240), Slack: wideSlack})
	require.NoError(t, err)
	require.Contains(t, notes.String(), "checksum", "damage at the bound of the range is still reported")
}

// A small slack makes a binary search cheaper than a pass over the log.
func TestLongRecordsWithSmallSlack(t *testing.T) {
	records, _ := shifted(4500, 0, 0, 0)
	data := text(lengthen(records, 1, 4<<10)...)
	d := newDisk(t)
	d.pair(t, 0, data)
	for _, r := range []reader.TimeRange{{Slack: 5}, {SlackTime: time.Second}} {
		r.Since = second(4400)
		log := d.open(t, "", reader.Options{})
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, []reader.Span{{From: 4400, To: 4500}}, spans)
		require.Less(t, log.Stats().Bytes, uint64(len(data))*3/4, "%+v", r)
	}
}
