package ingest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// attempt runs a copy of a over one input, and returns its result and the IDs that it acknowledged.
func attempt(t *testing.T, a Appender, r io.Reader) (_ Result, ids []topic.ID, err error) {
	a.Ack = func(batch []topic.ID) error {
		ids = append(ids, batch...)
		return nil
	}
	if err = a.Append(t.Context(), "in", r, nil); err == nil {
		err = a.Finish()
	}
	return a.Result, ids, err
}

// contents returns the records of each partition that has any, without times and the record "other".
func contents(t *testing.T, d *Destination) map[int][]string {
	logs, err := d.Partitions()
	require.NoError(t, err)
	all := map[int][]string{}
	for i, p := range logs {
		for record, err := range p.Records(reader.Earliest) {
			require.NoError(t, err)
			if text := string(record.Data); strings.HasPrefix(text, `{"time"`) {
				all[i] = append(all[i], string(Wrapper{}.Source(record.Data)))
			} else if text != `"other"` {
				all[i] = append(all[i], text)
			}
		}
	}
	return all
}

// inPieces returns a reader of text with short reads that ends with err.
func inPieces(rng *rand.Rand, text string, err error) io.Reader {
	var pieces []io.Reader
	for piece := range slices.Chunk([]byte(text), 20+rng.IntN(150)) {
		pieces = append(pieces, strings.NewReader(string(piece)))
	}
	return io.MultiReader(append(pieces, iotest.ErrReader(err))...)
}

// Any series of interrupted runs ends with the log of a single run, and no acknowledged ID changes.
func TestInterruptedRuns(t *testing.T) {
	rng := testplan.Rand(t)
	defer func(limit int) { maxHeldBytes = limit }(maxHeldBytes)
	for round := range testplan.Count(8, 40, 150) {
		open := []func(*testing.T) *Appender{toPartition, toTopic}[round%2]
		a := *open(t)
		a.IdempotencyKey, a.WrapText = fmt.Sprint("key", round), round&2 != 0
		if !a.WrapText {
			a.Skip = func(*InvalidError) {}
		}
		if a.To.opts.Topic {
			a.Key = []string{"", "k", "time"}[rng.IntN(3)]
		}
		if round&4 != 0 {
			a.To.opts.Log.SegmentRecords = 15
		}
		maxHeldBytes = []int{1, 1 << 20}[rng.IntN(2)]
		input := "0\n"
		for i := range 30 {
			object := fmt.Sprintf(`{"k":%d,"n":%d}`, rng.IntN(5), i)
			input += []string{object, object, object, "1234567", "text\r", strings.Repeat("é\"x", rng.IntN(80)+1)}[rng.IntN(6)] + "\n"
		}
		model := a
		model.To = open(t).To
		want, _, err := attempt(t, model, strings.NewReader(input))
		require.NoError(t, err)

		var acked [][]topic.ID
		for range 3 {
			logs, err := a.To.Partitions()
			require.NoError(t, err)
			p := logs[rng.IntN(len(logs))]
			_, err = p.Append([]byte(`"other"`))
			require.NoError(t, err)
			run, failAt := a, rng.IntN(40)
			var ids []topic.ID
			run.Ack = func(batch []topic.ID) error {
				before := len(ids)
				if ids = append(ids, batch...); before <= failAt && failAt < len(ids) {
					return p.Close() // the other partitions get ahead
				}
				return nil
			}
			end := []error{io.EOF, io.ErrClosedPipe}[rng.IntN(2)]
			err = run.Append(t.Context(), "in", inPieces(rng, input[:2+rng.IntN(len(input)-2)], end), nil)
			require.NotErrorIs(t, err, partition.ErrKeyReused)
			acked = append(acked, ids)
			if err := a.To.Close(); err != nil {
				require.ErrorIs(t, err, os.ErrClosed)
			}
			if a.To.opts.Topic && rng.IntN(4) == 0 {
				_, err := topic.AddPartitions(a.To.loc.Path(), 1, nil)
				require.NoError(t, err)
			}
		}
		before := contents(t, a.To)
		_, ids, err := attempt(t, a, strings.NewReader("1"+input))
		require.ErrorIs(t, err, partition.ErrKeyReused)
		require.Empty(t, ids)
		require.Equal(t, before, contents(t, a.To))

		_, ids, err = attempt(t, a, inPieces(rng, input, io.EOF))
		require.NoError(t, err)
		require.Len(t, ids, 31)
		got, again, err := attempt(t, a, strings.NewReader(input))
		require.NoError(t, err)
		require.Equal(t, ids, again)
		require.Equal(t, want.Stored, got.Repeated)
		require.Equal(t, contents(t, model.To), contents(t, a.To))
		for _, earlier := range acked {
			for i, id := range earlier {
				require.Contains(t, []topic.ID{NotStored, ids[i]}, id)
			}
		}
		require.NoError(t, cmp.Or(a.To.Close(), model.To.Close()))
	}
}

func TestConcurrentCallsWithOneKey(t *testing.T) {
	for _, a := range []*Appender{toPartition(t), toTopic(t)} {
		a.To.opts.Log.Shared = true
		other := NewDestination(a.To.loc, a.To.opts)
		defer other.Close()
		calls, errs := make([]Batch, 6), make([]error, 6)
		var wg sync.WaitGroup
		for i := range calls {
			calls[i] = Batch{Records: recordsIn("1\n2\n3"), Routing: Routing{IdempotencyKey: "k"}}
			wg.Go(func() { _, errs[i] = []*Destination{a.To, other}[i%2].Append(t.Context(), &calls[i], new(Result)) })
		}
		wg.Wait()
		for i := range calls {
			require.NoError(t, errs[i])
			require.Len(t, calls[i].IDs, 3)
			require.Equal(t, calls[0].IDs, calls[i].IDs)
		}
	}
}

func TestOverlappingStreams(t *testing.T) {
	a := toPartition(t)
	a.IdempotencyKey = "k"
	other := *a
	require.NoError(t, appendText(t, a, "1\n"))
	require.NoError(t, appendText(t, &other, "1\n2\n"))
	require.ErrorIs(t, appendText(t, a, "2\n"), ErrKeyBusy)
	require.Equal(t, []string{"1", "2"}, contents(t, a.To)[0])
}

func TestKeyIsThatOfAppendAtomic(t *testing.T) {
	a := toPartition(t)
	logs, err := a.To.Partitions()
	require.NoError(t, err)
	a.IdempotencyKey = "stream"
	require.NoError(t, appendText(t, new(*a), "1\n2\n"))
	for _, key := range []string{"stream", "go"} {
		_, err = logs[0].AppendAtomic(recordsIn("1\n2"), &partition.AppendOptions{Key: key})
		require.NoError(t, err)
	}
	a.IdempotencyKey = "go"
	require.NoError(t, appendText(t, a, "1\n2\n"))
	require.Equal(t, Result{Stored: 2, Repeated: 2, First: 2, Next: 4}, a.Result)
	require.ErrorIs(t, appendText(t, a, "3\n"), partition.ErrKeyReused)
}

func TestRepeatAfterLoss(t *testing.T) {
	for atomic, want := range map[bool]string{false: "9 2 9 9 5 1 3 4", true: "9 2 9 9 5 1 2 3 4 5"} {
		a := toPartition(t)
		a.IdempotencyKey, a.Atomic = "k", atomic
		if !atomic {
			a.Expect = new(uint64(0))
		}
		var warnings strings.Builder
		a.To.opts.Log.Logger = slog.New(slog.NewTextHandler(&warnings, nil))
		path, lines := filepath.Join(a.To.loc.Path(), "00000000000000000000.jsonl"), strings.Fields(want)
		for run, again := range []int{0, len(lines) - 5, 0} {
			got, ids, err := attempt(t, *a, strings.NewReader("1\n2\n3\n4\n5\n"))
			require.NoError(t, cmp.Or(err, a.To.Close()))
			require.EqualValues(t, again, got.Again)
			if run == 0 {
				require.NoError(t, os.WriteFile(path, []byte("9\n2\n9\n9\n5\n"), 0o600))
				continue
			}
			for i := range 5 {
				require.Equal(t, fmt.Sprint(i+1), lines[ids[i].Offset])
			}
		}
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, lines, strings.Fields(string(data)))
		require.Equal(t, 1, strings.Count(warnings.String(), "stored records again"))
	}
}

func TestAtomicInputTakesFewSlots(t *testing.T) {
	a := toPartition(t)
	a.Atomic, a.IdempotencyKey = true, "k"
	require.NoError(t, appendText(t, &Appender{To: a.To, Routing: Routing{IdempotencyKey: "k"}}, strings.Repeat("1\n", 50)))
	require.NoError(t, appendText(t, a, strings.Repeat("1\n", 100)))
	require.Less(t, len(a.batch.sequence.held), 5)
	require.NoError(t, a.Finish())
	require.Len(t, contents(t, a.To)[0], 100)
}

func TestForgottenEntries(t *testing.T) {
	a := toPartition(t)
	a.IdempotencyKey = "k"
	logs, err := a.To.Partitions()
	require.NoError(t, err)
	second := batches.Input{Key: batches.NewKey("k"), From: 1, To: 2, Digest: batches.Digest(0).Add([]byte("1")).Add([]byte("2"))}
	_, err = private.Of(logs[0]).StoreAtomic(batches.Request{Records: recordsIn("2"), Input: second})
	require.NoError(t, err)
	_, ids, err := attempt(t, *a, iotest.OneByteReader(strings.NewReader("9\n2\n3\n")))
	require.ErrorContains(t, err, "has stored 2 records up to offset 0")
	require.Empty(t, ids)
	_, ids, err = attempt(t, *a, strings.NewReader("1\n2\n3\n"))
	require.NoError(t, err)
	require.Equal(t, []topic.ID{{Offset: UnknownOffset}, {Offset: 0}, {Offset: 1}}, ids)

	defer func(limit int) { maxHeldBytes = limit }(maxHeldBytes)
	maxHeldBytes = 1
	a.Ack = func([]topic.ID) error { return nil }
	require.NoError(t, appendText(t, a, "1\n"))
	require.Empty(t, a.batch.sequence.held)
	require.Equal(t, []string{"2", "3"}, contents(t, a.To)[0])
}

func TestAtomicLimit(t *testing.T) {
	a := toPartition(t)
	a.Atomic, a.To.opts.Log.MaxRecordBytes = true, 0
	line := `"` + strings.Repeat("x", 1<<20-3) + "\"\n"
	require.NoError(t, appendText(t, a, strings.Repeat(line, batches.MaxBytes>>20)))
	require.ErrorIs(t, appendText(t, a, "1\n"), partition.ErrNotAtomic)
	require.Empty(t, contents(t, a.To))
}

// A cancellation ends a file between two lines, even if they need several records.
func TestCancelStoresNoFragment(t *testing.T) {
	for _, size := range []int{1001, 700_001} {
		path := filepath.Join(t.TempDir(), "in")
		require.NoError(t, os.WriteFile(path, []byte(strings.Repeat(strings.Repeat("x", size)+"\n", 8*batchBytes/size)), 0o600))
		f, err := os.Open(path)
		require.NoError(t, err)
		defer f.Close()
		a := toPartition(t)
		a.WrapText, a.To.opts.Log.MaxRecordBytes = true, 2000
		ctx, cancel := context.WithCancel(t.Context())
		require.ErrorIs(t, a.Append(ctx, "in", f, func(_, _ int64) { cancel() }), context.Canceled)
		require.EqualValues(t, a.Result.Wrapped*uint64(size), strings.Count(strings.Join(contents(t, a.To)[0], ""), "x"))
	}
}

func TestKeyInHiddenPartition(t *testing.T) {
	a := *toTopic(t)
	a.IdempotencyKey = "k"
	_, ids, err := attempt(t, a, strings.NewReader("1\n"))
	require.NoError(t, cmp.Or(err, a.To.Close()))
	for _, audience := range []topic.Audience{topic.Producers, topic.Consumers} {
		_, err = topic.Hide(a.To.loc.Path(), ids[0].Partition, audience, nil)
		require.NoError(t, err)
		require.ErrorIs(t, appendText(t, new(a), "1\n"), errLayout)
		require.NoError(t, a.To.Close())
	}
	a.IdempotencyKey = "new"
	require.NoError(t, appendText(t, &a, "1\n2\n"))
}
