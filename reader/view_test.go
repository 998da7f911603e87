package reader

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/record/jsonl"
)

// firstOf returns the first element of a sequence.
func firstOf[T any](seq iter.Seq2[T, error]) (v T, err error) {
	for v, err := range seq {
		return v, err
	}
	return v, errors.New("the sequence is empty")
}

func TestViewHasOwnPolicy(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text("a", "b\x00b", "c"))
	log := d.open(t, "", Options{})
	var skipped []uint64
	view := log.View(t.Context(), ViewOptions{RejectNUL: true, Skip: func(d Damage) error {
		skipped = append(skipped, d.Offset)
		return nil
	}})
	require.Len(t, collect(t, view.Records(0)), 2)
	require.NoError(t, view.Close())
	require.Len(t, collect(t, log.Records(0)), 3)
	require.Equal(t, []uint64{1}, skipped)

	// The mapping is shared, but the policy is not.
	for range 2 * missesBeforeMap {
		_, err := log.Get(1)
		require.NoError(t, err)
	}
	_, err := view.Get(1)
	require.ErrorIs(t, err, jsonl.ErrNUL)
	require.EqualValues(t, 1, view.Stats().Opens)
}

func TestViewStops(t *testing.T) {
	d := osDisk(t)
	path := d.write(t, "app.jsonl", text("a", "b"))
	log, err := Open(path, nil)
	require.NoError(t, err)
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	view, cause := log.View(ctx, ViewOptions{}), errors.New("stop")
	for _, err = range view.Follow(t.Context(), 1) {
		cancel(cause)
	}
	require.ErrorIs(t, err, cause)
	_, err = view.Get(1)
	require.ErrorIs(t, err, cause)
	_, err = firstOf(view.Blocks(1, 2))
	require.ErrorIs(t, err, cause)
	require.Len(t, collect(t, log.Records(0)), 2)

	view = log.View(t.Context(), ViewOptions{})
	require.NoError(t, log.Close())
	_, err = view.Get(0)
	require.ErrorIs(t, err, ErrClosed)
}

// The log starts at 100, and is trimmed to 200 just as segment 100 is being opened.
func TestEarliestRacesWithTrim(t *testing.T) {
	offset := func(rec Record, err error) (uint64, error) { return rec.Offset, err }
	for name, first := range map[string]func(*Log) (uint64, error){
		"Records": func(l *Log) (uint64, error) { return offset(firstOf(l.Records(Earliest))) },
		"Range":   func(l *Log) (uint64, error) { return offset(firstOf(l.Range(150, 250))) },
		"Follow":  func(l *Log) (uint64, error) { return offset(firstOf(l.Follow(t.Context(), Earliest))) },
		"Reader":  func(l *Log) (uint64, error) { return offset(l.Reader(Earliest).Next()) },
		"Tail":    func(l *Log) (uint64, error) { return offset(l.Tail(1000).Next()) },
		"Seek": func(l *Log) (uint64, error) {
			r := l.Reader(300)
			require.NoError(t, r.Seek(Earliest))
			require.EqualValues(t, 100, r.Offset())
			return offset(firstOf(r.Records()))
		},
		"Pull": func(l *Log) (uint64, error) {
			p := l.Pull(Earliest, 250)
			defer p.Close()
			return offset(p.Next())
		},
		"Blocks": func(l *Log) (uint64, error) {
			lines, err := firstOf(l.Blocks(Earliest, 250))
			return lines.First, err
		},
	} {
		d := disk{vfstest.NewMem(), "/log"}
		require.NoError(t, d.fs.Mkdir(d.dir, 0o700))
		hundreds(t, d, 100, 200, 300)
		d.write(t, filename.Partition, meta(100, 300))
		trim := sync.OnceFunc(func() { drop(t, d, 200, 300, 100) })
		log := disk{vfstest.NewFault(d.fs, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && strings.HasSuffix(op.Path, "100.jsonl") {
				trim()
			}
			return nil
		}), d.dir}.open(t, "", Options{})
		got, err := first(log)
		require.NoError(t, err, name)
		require.EqualValues(t, 200, got, name)
		_, err = firstOf(log.Records(0))
		requireRange(t, err, 0, 200, 400)
	}
}

// A trim shortens a scan that has not started and fails one that has.
func TestEarliestLeavesNoGap(t *testing.T) {
	d := osDisk(t)
	hundreds(t, d, 0, 100, 200)
	log := d.open(t, "", Options{})
	pieces := slices.Collect(log.Pieces(t.Context(), Earliest, 300))
	started := log.Reader(Earliest)
	_, err := started.Next()
	drop(t, d, 200, 200, 0, 100)
	require.NoError(t, log.Refresh())
	for err == nil {
		_, err = started.Next()
	}
	requireRange(t, err, 100, 200, 300)
	require.Empty(t, linesOf(t, pieces[1]))
	require.Empty(t, linesOf(t, pieces[0]))
	require.Len(t, linesOf(t, pieces[2]), 100)
}
