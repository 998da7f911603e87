package inspect

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// writeSegments makes a partition of n segments with ten records of one size
// each.
func writeSegments(t testing.TB, dir string, n int) {
	t.Helper()
	end := int64(0)
	for i := range n {
		pair := segment.PairAt(dir, uint64(10*i))
		var records, entries []byte
		entries = index.AppendEntry(entries, 0)
		for j := range 10 {
			records = fmt.Appendf(records, "%09d\n", 1e8+10*i+j)
			entries = index.AppendEntry(entries, int64(len(records)))
		}
		end = int64(len(records))
		require.NoError(t, os.WriteFile(pair.Records, records, 0o600))
		require.NoError(t, os.WriteFile(pair.Index, entries, 0o600))
	}
	meta := segment.Meta{Format: 1, Sync: "always", Validate: "strict", Batch: 1 << 20}
	meta.Synced = segment.Boundary{Base: uint64(10 * (n - 1)), Position: end}
	text, err := json.Marshal(meta)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "partition.json"), text, 0o600))
}

func mustStat(t testing.TB, dir string) *Log {
	t.Helper()
	s, err := Stat(t.Context(), store.Resolve(nil, dir), nil)
	require.NoError(t, err)
	return s.Partitions[0].Log
}

// Damage to one segment does not affect the status of the others.
func TestStatOfSegments(t *testing.T) {
	remove := func(paths ...string) error {
		for _, path := range paths {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
		return nil
	}
	for name, c := range map[string]struct {
		spoil    func(p segment.Pair) error // of the segment at 10 of 0, 10, 20
		base     uint64
		state    string
		index    string
		whole    string
		problem  string // "" where it is none
		segments int
	}{
		"all is well": {func(segment.Pair) error { return nil }, 10, "sealed", "ok", "complete", "", 3},
		"away": {func(p segment.Pair) error { return remove(p.Records, p.Index) },
			10, "away", "unknown", "complete", "10.jsonl", 3},
		"first away": {func(p segment.Pair) error { return remove(p.Records, p.Index) },
			0, "away", "unknown", "complete", "0.jsonl", 3},
		"last away": {func(p segment.Pair) error { return remove(p.Records, p.Index) },
			20, "away", "unknown", "complete", "20.jsonl", 3},
		"no index": {func(p segment.Pair) error { return remove(p.Index) },
			10, "sealed", "missing", "incomplete", "the index is missing", 3},
		"empty index": {func(p segment.Pair) error { return os.Truncate(p.Index, 0) },
			10, "sealed", "missing", "incomplete", "lacks 10 lines", 3},
		"short index": {func(p segment.Pair) error { return os.Truncate(p.Index, 48) },
			10, "sealed", "behind", "incomplete", "lacks 5 lines", 3},
		"long index": {func(p segment.Pair) error { return os.WriteFile(p.Index, make([]byte, 200), 0o600) },
			10, "sealed", "damaged", "incomplete", "entries 1 to 24 are zero", 3},
		"noise": {func(p segment.Pair) error {
			return os.WriteFile(p.Index, []byte(strings.Repeat("noise!!!", 11)), 0o600)
		}, 10, "sealed", "damaged", "incomplete", "the first index entry", 3},
		"short records": {func(p segment.Pair) error { return os.Truncate(p.Records, 50) },
			10, "sealed", "damaged", "incomplete", "lacks records 15 to 19", 3},
		"active index gone": {func(p segment.Pair) error { return remove(p.Index) },
			20, "active", "missing", "incomplete", "the index is missing", 3},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeSegments(t, dir, 3)
			require.NoError(t, c.spoil(segment.PairAt(dir, c.base)))
			s := mustStat(t, dir)
			require.Len(t, s.Segments, c.segments)
			row := s.Segments[c.base/10]
			require.Equal(t, c.base, row.Base)
			require.Equal(t, c.state, row.State)
			require.Equal(t, c.index, row.Index)
			require.Equal(t, c.whole, s.Index)
			for _, other := range s.Segments {
				if other.Base != c.base {
					require.Equal(t, "ok", other.Index)
					require.Equal(t, uint64(10), other.Records)
					require.EqualValues(t, 100, other.Bytes)
					require.False(t, other.LastAppend.IsZero())
				}
			}
			if c.problem == "" {
				require.Empty(t, s.Problems)
				return
			}
			require.Len(t, s.Problems, 1)
			require.ErrorContains(t, s.Problems[0].Err, c.problem)
			if row.Missing() {
				require.ErrorAs(t, s.Problems[0].Err, new(*segment.SegmentAwayError))
			} else {
				require.ErrorAs(t, s.Problems[0].Err, new(*segment.CorruptError))
			}
			require.EqualValues(t, 9, s.Sizes.P50)
		})
	}
}

// A log whose segments are all missing is not reported as complete.
func TestStatOfAllMissing(t *testing.T) {
	dir := t.TempDir()
	writeSegments(t, dir, 1)
	pair := segment.PairAt(dir, 0)
	require.NoError(t, os.Remove(pair.Records))
	require.NoError(t, os.Remove(pair.Index))
	s := mustStat(t, dir)
	require.Equal(t, "none", s.Index)
	require.Len(t, s.Problems, 1)
	require.Equal(t, []Segment{{State: "away", Index: "unknown", File: pair.Records}}, s.Segments)
	require.ErrorAs(t, s.Problems[0].Err, new(*segment.SegmentAwayError))
}

// A sample is spread over the whole log.
func TestSizesOfASample(t *testing.T) {
	dir := t.TempDir()
	writeSegments(t, dir, 40)
	p, err := partition.OpenReader(dir, nil)
	require.NoError(t, err)
	defer p.Close()
	m := newMeasurer(t.Context(), private.Of(p.Log()).Local().Segments(vfs.OS), 3*maxMeasured)
	require.Equal(t, uint64(4), m.step)
	for _, seg := range p.Log().Info().Segments {
		end, err := m.addIndex(seg, seg.Count)
		require.NoError(t, err)
		require.EqualValues(t, 100, end)
	}
	require.EqualValues(t, 100, m.count) // ten of forty segments, which are a chunk each
	require.True(t, m.result().Sampled)
}

// A concurrent trim is not reported as damage.
func TestStatDuringRetention(t *testing.T) {
	dir := t.TempDir()
	writeSegments(t, dir, 4)
	p, err := partition.OpenReader(dir, nil)
	require.NoError(t, err)
	defer p.Close()
	info := p.Log().Info()
	trimTo(t, dir, 20)

	s := describe(t.Context(), store.Resolve(nil, dir), p.Log(), info)
	require.NotEmpty(t, s.Problems) // info is stale

	s = mustStat(t, dir)
	require.Empty(t, s.Problems)
	require.Equal(t, []uint64{20, 40, 20}, []uint64{s.Start, s.Next, s.Records})
	require.Len(t, s.Segments, 2)
}

// Concurrent appends, rolls and trims are not reported as damage.
func TestStatDuringWriter(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	p, err := partition.Open(dir, &partition.Options{Sync: partition.SyncOS, SegmentRecords: 20, FS: nosync.BelowCI()})
	require.NoError(t, err)
	for range 100 {
		_, err := p.Append([]byte("1234567"))
		require.NoError(t, err)
	}
	for range testplan.Count(4, 40, 40) {
		// The writer's work is bounded, so the retries of Stat end at any machine speed.
		written := make(chan error, 1)
		go func() { written <- appendAndTrim(p) }()
		for len(written) == 0 {
			s := mustStat(t, dir)
			require.Empty(t, s.Problems)
			sum := uint64(0)
			for _, seg := range s.Segments {
				require.Contains(t, []string{"sealed", "active"}, seg.State)
				sum += seg.Records
			}
			require.Equal(t, s.Records, sum)
		}
		require.NoError(t, <-written)
	}
	require.NoError(t, p.Close())
}

// appendAndTrim appends five segments and trims the earlier ones.
func appendAndTrim(p *partition.Partition) error {
	for range 100 {
		offset, err := p.Append([]byte("1234567"))
		if err == nil && offset%20 == 0 {
			err = p.Trim(offset - 80)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// trimTo drops the segments before that offset, as a writer does.
func trimTo(t *testing.T, dir string, start uint64) {
	t.Helper()
	meta, ok, err := segment.ReadMeta(vfs.OS, dir)
	require.NoError(t, err)
	require.True(t, ok)
	meta.Start = start
	require.NoError(t, segment.WriteMeta(vfs.OS, dir, meta, 0o600))
	for base := uint64(0); base < start; base += 10 {
		pair := segment.PairAt(dir, base)
		require.NoError(t, os.Remove(pair.Records))
		require.NoError(t, os.Remove(pair.Index))
	}
}

func TestStatTopic(t *testing.T) {
	path := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(path, 3, nil))
	writeSegments(t, topic.PartitionPath(path, 0), 1)
	writeSegments(t, topic.PartitionPath(path, 2), 2)
	require.NoError(t, os.RemoveAll(topic.PartitionPath(path, 1)))

	s, err := Stat(t.Context(), store.Resolve(nil, path), nil)
	require.NoError(t, err)
	require.EqualValues(t, 30, s.Records)
	require.Len(t, s.Partitions, 2)
	require.Equal(t, Partition{Number: 2, Log: mustStat(t, topic.PartitionPath(path, 2))}, s.Partitions[1])
	require.Len(t, s.Errors, 1)
	require.ErrorContains(t, s.Errors[0], "partition 1: ")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Stat(ctx, store.Resolve(nil, path), nil)
	require.ErrorIs(t, err, context.Canceled)
}
