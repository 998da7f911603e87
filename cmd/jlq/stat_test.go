package main

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// writeSegments creates a partition of n segments with ten 10-byte lines each.
func writeSegments(t testing.TB, dir string, n int) {
	t.Helper()
	p, err := partition.Open(dir, &partition.Options{Sync: partition.SyncOS, SegmentRecords: 10, FS: nosync.FS})
	require.NoError(t, err)
	for range 10 * n {
		_, err := p.Append([]byte("123456789"))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

func TestStatusText(t *testing.T) {
	dir := t.TempDir()
	writeSegments(t, dir, 14)
	s, err := inspect.Stat(t.Context(), store.Resolve(nil, dir), nil)
	require.NoError(t, err)

	all := statusText(s, false)
	require.Equal(t, 14, strings.Count(all, ".jsonl\n"))
	require.NotContains(t, all, "more")
	few := statusText(s, true)
	require.Equal(t, 10, strings.Count(few, ".jsonl\n"))
	require.Regexp(t, `(?m)^ +20 +10 +100 .*\n  … 4 more; --segments shows all\n +70 +10 +100 `, few)
	require.Regexp(t, `(?m)^  total +140 +1400 +1232$`, few)

	s.Partitions[0].Sizes.Sampled = true
	require.Contains(t, statusText(s, true), "about p50 9, p99 9, max 9 bytes (sampled)")
}

func TestUnknownAppendTime(t *testing.T) {
	require.Equal(t, "-", appendTimeText(time.Time{}))
}

// TestWatchText: units and headings are for a terminal, plain numbers for
// pipes, in the same columns.
func TestWatchText(t *testing.T) {
	base, records, next, rate := uint64(184467), uint64(10), uint64(184477), 12345.678
	g := inspect.Growth{
		Time: time.Date(2026, 3, 2, 8, 0, 1, 0, time.UTC), Segment: &base, Records: &records, Next: &next,
		Bytes: 100, Size: 1234567, RecordsPerSecond: &rate, BytesPerSecond: 2345678.9, AgeSeconds: 0.25,
	}
	require.Equal(t, "2026-03-02T08:00:01Z       184467      12345.7    2345678.9         184477      1234567      0.2\n", growthText(g, false))
	require.Regexp(t, `^..:..:01       184467      12345\.7       2\.3 MB         184477       1\.2 MB     0\.2s\n$`, growthText(g, true))
	require.Contains(t, growthText(inspect.Growth{AgeSeconds: 3661}, true), " 1h1m1s")
	require.Contains(t, growthText(inspect.Growth{}, false), "total            -")
}

func TestWatchRepeatsTheHeading(t *testing.T) {
	dir := t.TempDir()
	writeSegments(t, dir, 1)
	synctest.Test(t, func(t *testing.T) {
		var stdout bytes.Buffer
		c := &statCommand{app: newApp(nil, &stdout, io.Discard), watch: watchFlags{interval: time.Second, count: headingEvery + 1}}
		c.out.Terminal = true
		require.NoError(t, c.showRates(t.Context(), store.Local(nil, dir)))
		require.NoError(t, c.out.Flush())
		require.Regexp(t, `^time .*\n(\d.*\n){20}time .*\n\d.*\n$`, stdout.String())
	})
}

func TestStatusTextOfCluster(t *testing.T) {
	stream := &inspect.Stream{Name: "jlq~a~0", Leader: "n2", Replicas: 3, Current: 2}
	l := &inspect.Log{Path: "nats://h/a", Kind: inspect.KindPartition, Next: 5, Records: 5, Bytes: 300, Stream: stream}
	s := &inspect.Status{Path: l.Path, Kind: l.Kind, Name: "a", Streams: true, Records: 5, Bytes: 300, Partitions: []inspect.Partition{{Log: l}}}
	require.Equal(t, `log       nats://h/a (partition)
records   5, offsets 0 to 5 (next)
stored    300 (300 B) in one replica
appended  -
stream    jlq~a~0
leader    n2
replicas  2 of 3 current
`, statusText(s, false))
	s.Kind = inspect.KindTopic
	require.Regexp(t, `(?m)^ +0 +5 +0 +5 +300 +2/3 +- +jlq~a~0 +n2 +no$`, statusText(s, false))
}
