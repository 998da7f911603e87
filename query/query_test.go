package query

import (
	"bytes"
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
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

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

func TestAggregateOfStreamStopsAtError(t *testing.T) {
	const selected, older = `{"ts":1772409600}` + "\n", `{"ts":1672409600}` + "\n"
	q := &Query{Filter: must(CompileFilter("true", time.Time{})), OnBad: Fail}
	q.Times.Since = time.Unix(1772409600, 0)
	sum, _, err := Aggregate(t.Context(), textSource(selected+selected+"bad\n"+older+selected), q, func() *byteCount { return new(byteCount) })
	require.ErrorContains(t, err, "not valid JSON")
	require.EqualValues(t, 2*len(selected), *sum)
}

// TestPrint checks that declined results and those beyond maxTaskText keep their order,
// and that checksums prove the records of a partition valid.
func TestPrint(t *testing.T) {
	f := newFixture(t, rand.New(rand.NewPCG(1, 1)), "partition", 300, false)
	padding := bytes.Repeat([]byte{' '}, maxTaskText/50)
	text := func(dst []byte, rec *Record) []byte { return append(describe(dst, rec), padding...) }
	var want, got bytes.Buffer
	must(f.Copy(t.Context(), &Query{Format: text, Take: First(300)}, &want))

	var formatted, unproven atomic.Int64
	fork := func() Formatter {
		return func(dst []byte, rec *Record, valid bool) ([]byte, bool) {
			if !valid {
				unproven.Add(1)
			}
			if rec.ID.Offset%7 == 0 {
				return append(dst, "discarded"...), false
			}
			formatted.Add(1)
			return text(dst, rec), true
		}
	}
	stats := must(f.Print(t.Context(), nil, &got, fork, func(rec *Record, valid bool) error {
		require.True(t, valid)
		_, err := got.Write(text(nil, rec))
		return err
	}))
	require.True(t, bytes.Equal(want.Bytes(), got.Bytes()))
	require.EqualValues(t, 300, stats.Results)
	require.InDelta(t, 3*50, formatted.Load(), 3, "each of the three segments is one task")
	require.Zero(t, unproven.Load())
}

// The workers of a scan run any program, and the outcome is that of gojq on one goroutine.
func TestJQInScan(t *testing.T) {
	const records = 6000
	var log []byte
	for i := range records {
		switch {
		case i%1999 == 1998:
			log = append(log, "not JSON\n"...)
		case i%1499 == 1498:
			log = fmt.Appendf(log, `{"n":%d,"user":"fails"}`+"\n", i%100)
		default:
			log = fmt.Appendf(log, `{"n":%d,"user":{"id":%d},"pad":"%s"}`+"\n", i%100, i, strings.Repeat("x", 200))
		}
	}
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, log, 0o600))
	source := open(t, path)

	type outcome struct {
		text   string
		events []string
		stats  Stats
		err    string
	}
	// print also returns how many results no worker formatted.
	print := func(q Query, program string) (o outcome, serial int) {
		q.JQ = must(CompileJQ(program, nil))
		q.Notify = func(e Event) {
			if e.Kind != Scanned {
				o.events = append(o.events, fmt.Sprint(e))
			}
		}
		var out bytes.Buffer
		fork := func() Formatter {
			return func(dst []byte, rec *Record, _ bool) ([]byte, bool) {
				return describe(dst, rec), rec.ID.Offset%1000 != 50 || rec.Data[0] != '{' // declines a second result
			}
		}
		stats, err := source.Print(t.Context(), &q, &out, fork, func(rec *Record, _ bool) error {
			serial++
			_, err := out.Write(describe(nil, rec))
			return err
		})
		if err != nil && err != ErrSkipped {
			stats.Matched = 0 // it runs ahead
		}
		o.text, o.stats, o.err = out.String(), stats, fmt.Sprint(err)
		return o, serial
	}
	for _, program := range []string{
		`select(.n >= 50) | .n, {id: .user.id}`, `select(.n > 100)`,
		`del(.pad) | .user.id |= sqrt | .at = $offset`, `def f: .user.id; [f, $id]`, `if .n == 95 and $offset > 5000 then halt_error else .n end`,
	} {
		for _, q := range []Query{{}, {OnBad: Skip}, {OnBad: Fail}, {Grep: must(CompileGrep([]string{`"n":9`}, nil))}} {
			want, _ := print(q, "def unused: debug; "+program)
			got, serial := print(q, program)
			require.Equal(t, want, got, "%s: %+v", program, q)
			require.Less(t, serial, records/100, "%s: %+v", program, q)
		}
	}
}
