package timesearch_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// Later searches of a log reuse the summary that the first one made, and read little more than the new records.
// The summary is discarded if a plain file was rewritten.
func TestSavedSummary(t *testing.T) {
	defer func(size int) { timesearch.ZoneBytes = size }(timesearch.ZoneBytes)
	timesearch.ZoneBytes = 500
	records, times := shifted(5010, 5005, 5006, -5000)
	d := newDisk(t)
	d.pair(t, 0, nil)
	log := d.open(t, "", reader.Options{})
	r := reader.TimeRange{Since: second(100)}
	stored := 0
	growAndSearch := func(n int) (bytesRead uint64) {
		d.append(t, recordsName, text(records[stored:n]...))
		d.append(t, indexName, entries(text(records[:n]...))[8*(stored+1):])
		stored = n
		before := log.Stats().Bytes
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times[:n], &r), flat(spans))
		return log.Stats().Bytes - before
	}
	first := growAndSearch(5000)
	require.Less(t, growAndSearch(5000), first/50)
	require.Less(t, growAndSearch(5005), first/50)
	require.Less(t, growAndSearch(5010), first/50)

	// A plain file is rewritten in place with the same number of records.
	d.write(t, "app.jsonl", text(records[:5000]...))
	log = d.open(t, "app.jsonl", reader.Options{})
	for _, from := range []int{0, 10} {
		d.write(t, "app.jsonl", text(records[from:][:5000]...))
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times[from:][:5000], &r), flat(spans))
	}

	// Then it is rewritten with more records, and finally it only grows.
	d.write(t, "app.jsonl", text(records[:5005]...))
	for _, n := range []int{5005, 5010} {
		d.append(t, "app.jsonl", text(records[5005:n]...))
		before := log.Stats().Bytes
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times[:n], &r), flat(spans))
		require.Equal(t, n == 5005, log.Stats().Bytes-before > first/2)
	}
}

// What an earlier search has saved is discarded once a segment is replaced or rewritten in place.
func TestSavedSearchSeesARestoredSegment(t *testing.T) {
	defer func(size int) { timesearch.ZoneBytes = size }(timesearch.ZoneBytes)
	timesearch.ZoneBytes = 500
	restored, times := shifted(3000, 100, 900, 5000)
	for _, inPlace := range []bool{false, true} {
		d := newDisk(t)
		stampedSegments(t, d, 3000, 0, 1000, 2000)
		require.NoError(t, os.Chtimes(d.path(recordsName), epoch, epoch))
		log, _ := d.openNoting(t, "", reader.Options{})
		r := reader.TimeRange{Since: second(2990)}
		_, err := log.Between(t.Context(), &r)
		require.NoError(t, err)

		if !inPlace {
			require.NoError(t, os.Remove(d.path(recordsName)))
		}
		require.NoError(t, os.WriteFile(d.path(recordsName), text(restored[:1000]...), 0o600))
		spans, err := log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Equal(t, inTimes(times, &r), flat(spans))
	}
}
