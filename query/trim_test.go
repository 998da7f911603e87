package query

import (
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// trimmableTopic creates two partitions of 100 records, of which every tenth is out of time order. The function
// trims one of them to offset 80, through another handle than those of the readers.
func trimmableTopic(t *testing.T, trimmed int) (dir string, trim func()) {
	dir = filepath.Join(t.TempDir(), "log")
	require.NoError(t, topic.Create(dir, 2, &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
	tp := must(topic.Open(dir, &topic.Options{Partition: partition.Options{Sync: partition.SyncOS, SegmentRecords: 40, FS: nosync.FS}}))
	t.Cleanup(func() { require.NoError(t, tp.Close()) })
	for i := range 200 {
		n := i % 100
		must(must(tp.Partition(i / 100)).Append(fmt.Appendf(nil, `{"ts":%d,"n":%d}`, at(n*min(n%10, 1)).Unix(), i)))
	}
	for i := range 2 { // Other handles see the end of a burst only after a delay.
		require.NoError(t, must(tp.Partition(i)).Sync())
	}
	return dir, sync.OnceFunc(func() { require.NoError(t, must(tp.Partition(trimmed)).Trim(80)) })
}

func TestOvertakenQuerySaysSo(t *testing.T) {
	lastOfFirst := Range{Partition: &topic.ID{Topic: "log"}, From: Bound{Kind: AtOffset, N: 80}, To: Bound{Kind: AtEnd}}
	for name, c := range map[string]struct {
		q       Query
		union   bool
		trimmed int
		want    string
	}{
		"reverse":                  {q: Query{Reverse: true, Order: ByPartition}, trimmed: 1, want: "error"},
		"reverse merge":            {q: Query{Reverse: true}, want: "error"},
		"reverse, later partition": {q: Query{Reverse: true, Order: ByPartition}, want: "error"},
		"reverse, many spans":      {q: Query{Reverse: true, Order: ByPartition, Times: reader.TimeRange{Since: at(1)}}, trimmed: 1, want: "error"},
		"reverse, retained range":  {q: Query{Reverse: true, Range: lastOfFirst}},
		"reverse, limit":           {q: Query{Reverse: true, Take: First(5)}},
		"reverse page":             {q: Query{Reverse: true, Spans: map[int]reader.Span{0: {To: 100}}}, want: "warning, error"},
		"later partition":          {q: Query{Order: ByPartition}, trimmed: 1, want: "warning, error"},
		"later log":                {q: Query{Order: BySource}, union: true, trimmed: 1, want: "warning, error"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, trim := trimmableTopic(t, c.trimmed)
			s := open(t, dir)
			if c.union {
				s = Union(open(t, topic.PartitionPath(dir, 0)), open(t, topic.PartitionPath(dir, 1)))
			}
			got := ""
			c.q.Notify = func(e Event) {
				if n := e.Notice(); n != nil && n.Code == notice.RecordsTrimmed {
					require.EqualValues(t, []uint64{0, 80}, []uint64{n.From, n.To})
					got += "warning, "
				}
			}
			_, err := s.Run(t.Context(), &c.q, func(*Record) error { trim(); return nil })
			if trimmed(err) != nil {
				require.ErrorContains(t, err, topic.PartitionPath(dir, c.trimmed)+": offset")
				got, err = got+"error", nil
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

func TestOvertakenIteratorSaysSo(t *testing.T) {
	for _, opts := range []topic.ReadOptions{{Backward: true}, {Backward: true, ByPartition: true}, {ByPartition: true}} {
		for i := range 2 {
			dir, trim := trimmableTopic(t, i)
			tp := must(topic.OpenReader(dir, nil))
			var last error
			for _, last = range tp.Records(&opts) {
				trim()
			}
			require.NotNil(t, trimmed(last), "%+v, partition %d: %v", opts, i, last)
			if later := opts.ByPartition && opts.Backward == (i == 0); later {
				dir, trim := trimmableTopic(t, i)
				accepting, dropped := opts, 0
				accepting.Dropped = func(int, *partition.RangeError) { dropped++ }
				other := must(topic.OpenReader(dir, nil))
				for _, err := range other.Records(&accepting) {
					require.NoError(t, err)
					trim()
				}
				require.Equal(t, 1, dropped)
				require.NoError(t, other.Close())
			}
			require.NoError(t, tp.Close())
		}
	}

	// A trim before the read is no loss, even if the log was open by then.
	dir, trim := trimmableTopic(t, 0)
	p := must(partition.OpenReader(topic.PartitionPath(dir, 0), nil))
	defer p.Close()
	trim()
	for _, err := range p.Backward(100) {
		require.NoError(t, err)
	}
}

func TestTrimDuringAQueryLeavesNoSilentHole(t *testing.T) {
	var lines [][]byte
	for i := range 100 {
		lines = append(lines, fmt.Appendf(nil, `{"ts":%d}`, at(i*min(i%10, 1)).Unix()))
	}
	for _, q := range []Query{{Follow: true}, {Follow: true, Take: Last(100)}, {Times: reader.TimeRange{Since: at(1)}}} {
		dir := filepath.Join(t.TempDir(), "log")
		require.NoError(t, topic.Create(dir, 1, nil))
		tp := must(topic.Open(dir, &topic.Options{Partition: partition.Options{Sync: partition.SyncOS, SegmentRecords: 10, FS: nosync.FS}}))
		for _, line := range lines {
			must(tp.Append(nil, line))
		}
		trim := sync.OnceFunc(func() { must(must(tp.Partition(0)).ApplyTrim(partition.TrimPolicy{Before: 80})) })
		var lost uint64
		q.Notify = func(e Event) { lost += e.Records }
		stats, err := fromTopic(tp).Run(t.Context(), &q, func(rec *Record) error {
			trim()
			if rec.ID.Offset == 99 {
				return io.EOF
			}
			return nil
		})
		if q.Follow {
			require.Equal(t, io.EOF, err)
			require.Positive(t, lost)
			require.EqualValues(t, 100, lost+stats.Results)
		} else {
			require.NotNil(t, trimmed(err), "%v", err)
		}
		fromEarliest := Range{From: Bound{Kind: AtOffset, N: partition.Earliest}}
		require.EqualValues(t, 20, must(fromTopic(tp).Count(t.Context(), &Query{Range: fromEarliest})))
		require.NoError(t, tp.Close())
	}
}

func TestTrimDuringBackwardSearch(t *testing.T) {
	scanEarly(t)
	for _, order := range []Order{ByTime, ByPartition} {
		dir, trim := trimmableTopic(t, 1)
		q := &Query{Reverse: true, Order: order, Filter: must(CompileFilter(".n >= 100", noon))}
		stats, err := open(t, dir).Run(t.Context(), q, func(*Record) error { trim(); return nil })
		require.NotNil(t, trimmed(err), "%v", err)
		require.EqualValues(t, 20, stats.Results, "order %v: %v", order, err)
	}
}

// Every record is either searched or reported as trimmed.
func TestTrimDuringBacklog(t *testing.T) {
	const size = 12_000
	rng := testplan.Rand(t)
	dir := topicOf(t, haystack(rng, size, false), haystack(rng, size, false))
	var next [2]uint64
	var lost uint64
	q := &Query{Follow: true, Grep: must(CompileGrep([]string{"kind"}, nil)), Notify: func(e Event) {
		if e.Kind == Trimmed {
			require.Equal(t, next[e.ID.Partition], e.ID.Offset)
			next[e.ID.Partition] += e.Records
			lost += e.Records
		}
	}}
	for rec, err := range open(t, dir).Records(t.Context(), q) {
		require.NoError(t, err)
		require.Equal(t, next[rec.ID.Partition], rec.ID.Offset)
		next[rec.ID.Partition]++
		if next == [2]uint64{2, 2} {
			p := must(partition.Open(topic.PartitionPath(dir, 1), &partition.Options{FS: nosync.FS}))
			require.NoError(t, p.Trim(size*2/3))
			require.NoError(t, p.Close())
		}
		if next == [2]uint64{size, size} {
			break
		}
	}
	require.NotZero(t, lost)
}
