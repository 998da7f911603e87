package reader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/segment"
)

// lastError returns the error that ends a sequence, or nil.
func lastError[T any](seq iter.Seq2[T, error]) error {
	for _, err := range seq {
		if err != nil {
			return err
		}
	}
	return nil
}

func TestLostEnd(t *testing.T) {
	var lines []string
	for n := range 100 {
		lines = append(lines, fmt.Sprintf(`{"ts":%d}`, 1767225600+n))
	}
	at := func(n int64) time.Time { return time.Unix(1767225600+n, 0) }
	kept := int64(len(text(lines[:60]...)))
	for _, c := range []struct {
		name           string
		records, index bool // the files that are cut after 60 records
		lost           uint64
	}{{"records", true, false, 40}, {"index", false, true, 0}, {"both", true, true, 0}} {
		t.Run(c.name, func(t *testing.T) {
			d := osDisk(t)
			d.lock(t) // Without a writer, the lines after a short index would be read.
			d.pair(t, 0, text(lines...))
			d.write(t, filename.Partition, fmt.Appendf(nil, `{"format":1,"sync":"always","validate":"strict","synced":{"base":0,"position":%d}}`, len(text(lines...))))
			before := d.open(t, "", Options{})
			require.NoError(t, before.CheckEnd())
			if c.records {
				d.cut(t, recordsName, kept)
			}
			if c.index {
				d.cut(t, indexName, 8*61)
			}
			ctx := t.Context()
			for _, log := range []*Log{before, d.open(t, "", Options{})} {
				e := requireCorrupt(t, log.CheckEnd(), segment.ErrIndexMismatch, 60)
				require.Equal(t, c.lost, e.Records)
				require.Equal(t, c.lost == 0, errors.Is(e, ErrTruncated))

				failed := map[string]error{
					"Records":  lastError(log.Records(0)),
					"Range":    lastError(log.Range(80, 90)),
					"Blocks":   lastError(log.Blocks(0, 61)),
					"Backward": lastError(log.Backward(UnknownOffset)),
					"Tail":     lastError(log.Tail(5).Records()),
					"Pieces":   nil,
				}
				for piece := range log.Pieces(ctx, 0, UnknownOffset) {
					failed["Pieces"] = errors.Join(failed["Pieces"], lastError(piece))
				}
				_, failed["Get"] = log.Get(80)
				_, failed["Next"] = log.Reader(60).Next()
				_, failed["WriteTo"] = log.Reader(0).WriteTo(io.Discard)
				_, failed["OffsetAt"] = log.OffsetAt(ctx, at(80), "")
				_, failed["Between"] = log.Between(ctx, &TimeRange{Since: at(10)})
				_, failed["CheckOrder"] = log.CheckOrder(ctx, TimeRange{}, nil)
				for name, err := range failed {
					require.ErrorIs(t, err, segment.ErrIndexMismatch, name)
				}

				require.Len(t, collect(t, log.Range(0, 60)), 60)
				require.Len(t, collect(t, log.Backward(60)), 60)
				_, err := log.Between(ctx, &TimeRange{Since: at(10), Until: at(20)})
				require.ErrorIs(t, err, segment.ErrIndexMismatch, "a lost record may have been late")
				spans, err := log.Between(ctx, &TimeRange{Since: at(10), Until: at(20), Slack: 1})
				require.NoError(t, err)
				require.Equal(t, []Span{{10, 20}}, spans)
			}
		})
	}
}

// A follower waits at damage in case an editor is saving. An idle timeout during that wait
// must not hide the damage.
func TestIdleAtDamage(t *testing.T) {
	lines := numbered(0, 10)
	d := osDisk(t)
	d.pair(t, 0, text(lines...))
	d.cut(t, recordsName, int64(len(text(lines[:5]...))))
	log := d.open(t, "", Options{})
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeoutCause(t.Context(), time.Second, idle.ErrTimeout)
		defer stop()
		r := log.Reader(5)
		r.ctx, r.retries = ctx, saveRetries
		_, err := r.Next()
		requireCorrupt(t, err, segment.ErrIndexMismatch, 5)
		require.Error(t, ctx.Err())
	})
}

// Damage far from the result does not fail a search by time, even if a probe lands in it.
func TestSearchAroundDamage(t *testing.T) {
	var lines []string
	for n := range 1000 {
		lines = append(lines, fmt.Sprintf(`{"ts":%d}`, 1767225600+n))
	}
	d := osDisk(t)
	d.pair(t, 0, text(lines...))
	damaged := text(lines...)
	clear(damaged[len(text(lines[:400]...)):len(text(lines[:700]...))])
	d.write(t, recordsName, damaged)
	log := d.open(t, "", Options{RejectNUL: true})
	since := func(n int64) (uint64, error) {
		return log.OffsetSince(t.Context(), TimeRange{Since: time.Unix(1767225600+n, 0), Slack: 10})
	}
	for _, n := range []int64{100, 900} {
		offset, err := since(n)
		require.NoError(t, err)
		require.EqualValues(t, n, offset)
	}
	require.Less(t, log.Stats().Retries, uint64(100), "the hole was crossed one record at a time")
	_, err := since(550)
	require.ErrorAs(t, err, new(*segment.CorruptError))
}

func TestIndexAfterLastSegment(t *testing.T) {
	for _, c := range []struct {
		name    string
		base    uint64
		records []byte
		missing bool
	}{{"lost records", 2, text("{}"), true}, {"roll in progress", 2, nil, false}, {"reused offsets", 1, text("{}"), false}} {
		t.Run(c.name, func(t *testing.T) {
			d := osDisk(t)
			d.pair(t, 0, text("{}", "{}"))
			d.pair(t, c.base, c.records)
			d.write(t, filename.Partition, []byte(`{"format":1,"sync":"always","validate":"strict","synced":{"base":0,"position":6}}`))
			require.NoError(t, os.Remove(segment.PairAt(d.dir, c.base).Records))
			log := d.open(t, "", Options{})
			_, _, err := log.Bounds(t.Context())
			for _, err := range []error{err, lastError(log.Records(0))} {
				require.Equal(t, c.missing, isMissingSegment(err), err)
				require.Equal(t, c.missing, err != nil, err)
			}
			require.NoError(t, lastError(log.Range(0, 2)))
		})
	}
}

// Behind counts the complete lines that the index does not list yet, and their bytes.
func TestBehind(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		d.lock(t)
		hundreds(t, d, 0, 100)
		name := "00000000000000000100.jsonl"
		log := d.open(t, "", Options{})
		for _, c := range []struct {
			add   string
			lines uint64
			size  int64
		}{
			{"", 0, 0}, {"frag", 0, 0}, {"ment\n", 1, 9}, {"x\n\ny", 3, 12},
		} {
			d.append(t, name, []byte(c.add))
			lines, size, err := log.Behind()
			require.NoError(t, err)
			require.Equal(t, c.lines, lines)
			require.Equal(t, c.size, size)
		}
		d.write(t, segment.PairAt("", 100).Index, nil)
		lines, _, err := log.Behind()
		require.NoError(t, err)
		require.EqualValues(t, 103, lines)
	})
}

// Behind does not count records that a writer is about to publish.
func TestBehindWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := osDisk(t)
		d.lock(t)
		w := newFakeWriter(t, d, 0, 10)
		log := d.open(t, "", Options{})
		w.add(5, written)
		time.AfterFunc(settle/4, w.publish)
		lines, size, err := log.Behind()
		require.NoError(t, err)
		require.Zero(t, lines)
		require.Zero(t, size)
	})
}
