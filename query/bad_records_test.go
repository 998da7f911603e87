package query

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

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
	in := &input{resolver: new(resolver), run: newRun(&Query{OnBad: Skip}), spans: []reader.Span{{From: 10, To: 20}}}
	in.run.bind(t.Context(), Union())
	require.NoError(t, in.skipDamage(reader.Damage{Offset: 8, Records: 3}))
	require.NoError(t, in.skipDamage(reader.Damage{Offset: 7, Records: 1}))
	require.EqualValues(t, 1, in.run.stats().Skipped)
}

// A writer that syncs, rolls, trims and compresses must never look like a loss.
func TestNoLossOnLiveLog(t *testing.T) {
	testplan.Concurrent(t)
	for _, mode := range []partition.SyncMode{partition.SyncAlways, partition.SyncOS, partition.SyncBuffered} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			p, err := partition.Open(path, &partition.Options{Sync: mode, SegmentBytes: 200})
			require.NoError(t, err)
			log, err := reader.Open(path, nil)
			require.NoError(t, err)
			defer log.Close()

			done := make(chan error, 1)
			go func() {
				var err error
				for n := uint64(0); n < testplan.Count[uint64](100, 100, 1000) && err == nil; n++ {
					_, err = p.Append(fmt.Appendf(nil, `{"n":%d}`, n))
					switch {
					case err != nil:
					case n%50 == 49:
						err = p.Trim(n - 40)
					case n%30 == 29:
						_, err = partition.Compress(context.Background(), path, nil, partition.CompressOptions{})
					case n%3 == 0:
						err = p.Sync()
					}
				}
				done <- errors.Join(err, p.Close())
			}()
			var failed error
			for len(done) == 0 && failed == nil {
				_, err := FromLog(log).Count(t.Context(), nil)
				failed = errors.Join(err, log.CheckEnd())
			}
			require.NoError(t, errors.Join(<-done, failed))
		})
	}
}

func TestBlankLineInAPartitionIsReported(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	p := must(partition.Open(dir, &partition.Options{Validate: partition.Frame}))
	must(p.AppendBatch([][]byte{[]byte(`{"n":1}`), []byte(" "), []byte(`{"n":2}`)}))
	require.NoError(t, p.Close())
	got, warnings := resultsOf(t, open(t, dir), Query{Filter: below40})
	require.Equal(t, "02", offsetsOf(got))
	require.Contains(t, warnings, "ignored a blank line")
}
