package query

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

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

func TestCancellation(t *testing.T) {
	cause := errors.New("stop")
	never := must(CompileFilter("false", noon))
	for _, kind := range []string{"file", "partition", "topic"} {
		f := newFixture(t, rand.New(rand.NewPCG(1, 0)), kind, 400, false)
		for _, q := range []Query{
			{}, {Reverse: true}, {Filter: below40}, {Grep: endsIn7}, {JQ: ifLarge}, {Step: 20}, {Follow: true},
			{Take: Last(50)}, {Take: Last(50), Filter: below40}, {Take: Sample(20, 1), Shuffle: true},
			{Take: Sample(20, 1), Filter: below40}, {Take: Fraction(0.5, 1)},
		} {
			ctx, cancel := context.WithCancelCause(t.Context())
			stats, err := f.Run(ctx, &q, func(*Record) error { cancel(cause); return nil })
			require.ErrorIs(t, err, cause, "%s: %+v", kind, q)
			require.EqualValues(t, 1, stats.Results, "%s: %+v", kind, q)
			_, err = f.Count(ctx, &q)
			require.ErrorIs(t, err, cause)

			// A query that finds nothing stops too.
			if !q.Shuffle {
				ctx, cancel = context.WithCancelCause(t.Context())
				q.Filter, q.Notify = never, func(Event) { cancel(cause) }
				_, err = f.Copy(ctx, &q, io.Discard)
				require.ErrorIs(t, err, cause, "%s: %+v", kind, q)
			}
		}
	}
}

func TestPartitionWithoutTimestamps(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	require.NoError(t, topic.Create(dir, 2, nil))
	appendTo(t, topic.PartitionPath(dir, 0), 0, numbered(3)...)
	var warned []int
	q := &Query{Times: reader.TimeRange{Since: noon}, Filter: below40, Notify: func(e Event) {
		if e.Kind == Warning {
			warned = append(warned, e.ID.Partition)
		}
	}}
	_, err := open(t, dir).Count(t.Context(), q)
	require.ErrorIs(t, err, reader.ErrNoTime)

	appendTo(t, topic.PartitionPath(dir, 1), 0, []byte(`{"ts":"2026-06-01T00:00:00Z","n":1}`))
	s := open(t, dir)
	require.EqualValues(t, 1, must(s.Count(t.Context(), q)))
	require.EqualValues(t, 1, must(s.Copy(t.Context(), q, io.Discard)).Matched)
	require.Equal(t, []int{0, 0}, warned)

	require.EqualValues(t, 2, must(s.Count(t.Context(), &Query{Range: must(ParseRange("log-0@1:log-0@9", noon))})))
	_, err = s.Count(t.Context(), &Query{Range: must(ParseRange("1:", noon))})
	require.ErrorIs(t, err, ErrNoPartition)
	_, err = s.Count(t.Context(), &Query{Range: must(ParseRange("other-0@1:", noon))})
	require.ErrorContains(t, err, "another log")
}

// Each bad line is reported once, on every access path, and concurrent queries on
// one source keep their own policies.
func TestBadRecords(t *testing.T) {
	defer func(size int) { lastBuffer = size }(lastBuffer)
	lastBuffer = 0
	s := must(Open(writeFile(t, "{\"n\":30}\ntext\n\n\""+strings.Repeat("x", 200)+"\"\n{\"n\":31}\n"), &Options{MaxRecordBytes: 100}))
	defer func() { require.NoError(t, s.Close()) }()
	for _, q := range []Query{
		{Filter: below40}, {Filter: below40, Reverse: true}, {Filter: below40, Take: First(2)}, {Filter: below40, Take: Last(2)},
		{Filter: below40, Take: Sample(2, 1)}, {JQ: ifLarge}, {JQ: ifLarge, Take: Last(2)},
	} {
		var skipped [3][]EventKind
		var errs [3]error
		var queries sync.WaitGroup
		for _, policy := range []BadPolicy{Report, Skip, Fail} {
			q := q
			q.OnBad, q.Notify = policy, func(e Event) {
				if e.Records > 0 {
					skipped[policy] = append(skipped[policy], e.Kind)
				}
			}
			queries.Go(func() { _, errs[policy] = s.Copy(t.Context(), &q, io.Discard) })
		}
		queries.Wait()
		require.Equal(t, ErrSkipped, errs[Report], "%+v", q)
		require.ElementsMatch(t, []EventKind{Invalid, TooLarge}, skipped[Report], "%+v", q)
		require.NoError(t, errs[Skip])
		require.ElementsMatch(t, []EventKind{Invalid, Blank, TooLarge}, skipped[Skip], "%+v", q)
		require.Error(t, errs[Fail])
		require.Empty(t, skipped[Fail])
	}
	_, err := s.Count(t.Context(), &Query{Filter: below40, Take: First(1)})
	require.NoError(t, err, "the bad lines come after the last result")
}

func TestUnreadableRecordInATimeRangeIsReported(t *testing.T) {
	const line = `{"ts":"2026-06-01T00:00:00Z","n":1}` + "\n"
	s := must(Open(writeFile(t, line+strings.Repeat("1", 200)+"\n"+line), &Options{MaxRecordBytes: 100}))
	n, err := s.Count(t.Context(), &Query{Times: reader.TimeRange{Since: noon}, Filter: below40})
	require.ErrorIs(t, err, ErrSkipped)
	require.EqualValues(t, 2, n)
	require.NoError(t, s.Close())
}

func TestDamageBeforeTheRangeIsNotReported(t *testing.T) {
	in := &input{run: newRun(&Query{OnBad: Skip}), spans: []reader.Span{{From: 10, To: 20}}}
	in.run.bind(t.Context(), Union())
	require.NoError(t, in.skipDamage(reader.Damage{Offset: 8, Records: 3}))
	require.NoError(t, in.skipDamage(reader.Damage{Offset: 7, Records: 1}))
	require.EqualValues(t, 1, in.run.stats().Skipped)
}

func TestLastHoldsBoundedMemory(t *testing.T) {
	testplan.Concurrent(t)
	const records = 8000 // 32 MB
	s := open(t, writeFile(t, strings.Repeat(`"`+strings.Repeat("x", 4000)+"\"\n", records)))
	liveHeap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := liveHeap()
	stats := must(s.Run(t.Context(), &Query{Grep: must(CompileGrep([]string{"x"}, nil)), Take: Last(records - 1), Workers: 1}, func(rec *Record) error {
		if rec.ID.Offset == 1 {
			require.Less(t, liveHeap()-before, int64(2*lastBuffer))
		}
		return nil
	}))
	require.EqualValues(t, records-1, stats.Matched)
}

func TestSampleReadsOnlyChosenRecords(t *testing.T) {
	dir := t.TempDir()
	appendTo(t, dir, 12_000, numbered(20_000)...)
	s := open(t, dir)
	var offsets []uint64
	// A checked read also loads the block around each record.
	for rec, err := range s.Records(t.Context(), &Query{Take: Sample(50, 1), frontEnd: frontEndOptions{onMismatch: reader.MismatchIgnore}}) {
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf(`{"n":%d}`, rec.ID.Offset), string(rec.Data))
		offsets = append(offsets, rec.ID.Offset)
	}
	require.Len(t, offsets, 50)
	require.IsIncreasing(t, offsets)
	cost := s.log.Log.Stats()
	require.Zero(t, cost.ScanBytes)
	require.InDelta(t, 50, cost.Disk.Reads+cost.Mapping.Reads, 5, "a few reads find the end of the log")
	require.Less(t, cost.Disk.Bytes+cost.Mapping.Bytes, uint64(60*20))
}

func TestFollowContinuesAfterTheLastMatches(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	require.NoError(t, topic.Create(dir, 2, nil))
	part := topic.PartitionPath(dir, 1)
	for _, path := range []string{dir, part} {
		appendTo(t, part, 0, numbered(50)...)
		var got []string
		for rec, err := range open(t, path).Records(t.Context(), &Query{Follow: true, Filter: below40, Take: Last(2)}) {
			require.NoError(t, err)
			if got = append(got, string(rec.Data)); len(got) == 1 {
				appendTo(t, part, 0, []byte(`{"n":99}`), []byte(`{"n":5}`))
			} else if len(got) == 3 {
				break
			}
		}
		require.Equal(t, []string{`{"n":38}`, `{"n":39}`, `{"n":5}`}, got)
	}
}

func TestInvalidQueries(t *testing.T) {
	s := open(t, writeFile(t, "1\n"))
	for _, q := range []Query{
		{Reverse: true, Follow: true}, {Reverse: true, Take: Last(1)}, {Shuffle: true}, {Range: Range{From: Bound{N: 1}}},
		{Take: Fraction(math.NaN(), 0)},
		{Follow: true, Take: Sample(1, 0)}, {Follow: true, Range: must(ParseRange(":1", noon))},
		{Follow: true, Take: Last(1), Range: must(ParseRange("1", noon))},
	} {
		_, err := s.Copy(t.Context(), &q, io.Discard)
		require.ErrorContains(t, err, "query: ", "%+v", q)
	}
}

// A large unindexed file is read from its end by byte position.
func TestEndOfALargeUnindexedFile(t *testing.T) {
	path := writeFile(t, "")
	require.NoError(t, os.Truncate(path, 65<<20))
	file := must(os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0))
	must(file.WriteString("\n{\"n\":1}\n" + strings.Repeat("{\"n\":99}\n", progressBytes/8) + strings.Repeat("1", 200) + "\n{\"n\":2}\n"))
	s := must(Open(path, &Options{MaxRecordBytes: 100}))
	defer func() { require.NoError(t, errors.Join(s.Close(), file.Close())) }()

	var tail strings.Builder
	stats := must(s.Copy(t.Context(), &Query{Take: Last(3), OnBad: Skip}, &tail))
	require.Equal(t, "{\"n\":99}\n{\"n\":2}\n", tail.String())
	require.EqualValues(t, 1, stats.Skipped, "the oversized record is one of the last three")

	// The first event comes during the search for the last matches.
	grow := sync.OnceFunc(func() { must(file.WriteString("{\"n\":3}\n")) })
	q := &Query{Follow: true, Filter: below40, Take: Last(2), OptionalOffsets: true, Notify: func(Event) { grow() }}
	got := ""
	for rec, err := range s.Records(t.Context(), q) {
		require.NoError(t, err)
		got += string(rec.Data)
		if strings.Contains(got, "3") {
			break
		}
	}
	require.Equal(t, `{"n":1}{"n":2}{"n":3}`, got)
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
		stats, err := FromTopic(tp).Run(t.Context(), &q, func(rec *Record) error {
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
		require.EqualValues(t, 20, must(FromTopic(tp).Count(t.Context(), &Query{Range: fromEarliest})))
		require.NoError(t, tp.Close())
	}
}
