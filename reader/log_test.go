package reader

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// If a path is not a readable log, the error of Open says why and names the path.
func TestOpenErrors(t *testing.T) {
	d := osDisk(t)
	mkdir := func(name string) { require.NoError(t, d.fs.Mkdir(d.path(name), 0o700)) }
	mkdir("empty")
	mkdir("topic")
	d.write(t, "topic/topic.json", []byte("{}"))
	mkdir("newer")
	d.write(t, "newer/partition.json", []byte(`{"format":2}`))
	d.write(t, "x.index", nil)
	for _, c := range []struct {
		name string
		err  error
	}{
		{"missing", fs.ErrNotExist},
		{"empty", segment.ErrNotLog},
		{"topic", segment.ErrTopic},
		{"newer", segment.ErrNewerFormat},
		{"x.index", segment.ErrNotLog},
	} {
		_, err := Open(d.path(c.name), nil)
		require.ErrorIs(t, err, c.err)
		require.ErrorContains(t, err, d.path(c.name))
	}
}

// No way of reading changes or locks a file, so a log on read-only storage can be read.
func TestOpenWritesNothing(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 100)...))
	d.write(t, "app.jsonl", text(numbered(0, 100)...))
	var mu sync.Mutex
	var changes []vfstest.Op
	spy := vfstest.NewFault(d.fs, func(op vfstest.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.Changes() && op.Kind != vfstest.OpOpen || op.Kind == vfstest.OpLock {
			changes = append(changes, op)
		}
		return nil
	})
	for _, name := range []string{"", "app.jsonl"} {
		f := fixture{want: numbered(0, 100)}
		log := disk{spy, d.dir}.open(t, name, Options{})
		for _, w := range ways() {
			checkRecords(t, &f, w.name, w.read(t, log, &f))
		}
		log.Info()
		log.Behind()
	}
	require.Empty(t, changes)
}

// A plain file is read with a warning if there is no permission to read its index.
func TestIndexForbidden(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("a", "b"))
	d.write(t, "app.jsonl.index", entries(text("a", "b")))
	var out bytes.Buffer
	log, err := Open(d.path("app.jsonl"), &Options{
		Logger: slog.New(slog.NewTextHandler(&out, nil)),
		FS: vfstest.NewFault(d.fs, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && filepath.Ext(op.Path) == ".index" {
				return fs.ErrPermission
			}
			return nil
		}),
	})
	require.NoError(t, err)
	defer log.Close()
	require.Len(t, collect(t, log.Records(0)), 2)
	require.Contains(t, out.String(), "index cannot be read")
}

// After Close, every method fails with ErrClosed.
func TestClosed(t *testing.T) {
	for _, name := range []string{"", "app.jsonl"} {
		d := osDisk(t)
		d.pair(t, 0, text(numbered(0, 5000)...))
		d.write(t, "app.jsonl", text(numbered(0, 50_000)...))
		log := d.open(t, name, Options{})
		r := log.Reader(0)
		_, err := r.Next()
		require.NoError(t, err)
		if name == "" {
			warm(t, log, 3)
		}
		require.NoError(t, log.Close())

		_, getErr := log.Get(3)
		_, _, boundsErr := log.Bounds(t.Context())
		_, _, _, locateErr := log.Locate(3)
		_, timeErr := log.OffsetAt(t.Context(), time.Now(), "")
		_, writeErr := log.Reader(0).WriteTo(io.Discard)
		_, nextErr := log.Tail(3).Next()
		errs := []error{getErr, boundsErr, locateErr, timeErr, writeErr, nextErr, log.Close(), r.Seek(0)}
		if !log.source.files().isPlain {
			_, _, err := log.Behind()
			errs = append(errs, err)
		}
		for _, seq := range []func(func(Record, error) bool){
			log.Records(0), log.Range(0, 5), log.Backward(5), log.Follow(t.Context(), 0), log.FollowTail(t.Context(), 1), r.Records(),
		} {
			for _, err := range seq {
				errs = append(errs, err)
			}
		}
		for i, err := range errs {
			require.ErrorIs(t, err, ErrClosed, "%d", i)
		}
	}
}

// Reads that run during Close either succeed or fail with ErrClosed.
func TestCloseWhileReading(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 3000)...))
	log := d.open(t, "", Options{})
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for {
				_, err := log.Get(uint64(i * 700))
				for _, rangeErr := range log.Records(0) {
					err = errors.Join(err, rangeErr)
				}
				if err != nil {
					if !errors.Is(err, ErrClosed) {
						t.Error(err)
					}
					return
				}
			}
		})
	}
	require.Eventually(t, func() bool { return log.Stats().Gets > 4*missesBeforeMap }, patience, time.Millisecond)
	require.NoError(t, log.Close())
	wg.Wait()
}

// Refresh finds the segments that were added since the log was opened.
func TestRefresh(t *testing.T) {
	d := osDisk(t)
	hundreds(t, d, 0)
	log := d.open(t, "", Options{})
	hundreds(t, d, 100)
	require.NoError(t, log.Refresh())
	require.Len(t, log.source.files().layout.Load().slots, 2)
	require.Equal(t, segment.LocalLog{Path: d.dir}, private.Of(log).Local())
	start, next, err := log.Bounds(context.Background())
	require.NoError(t, err)
	require.Equal(t, []uint64{0, 200}, []uint64{start, next})
	for i, want := range numbered(100, 100) {
		got, err := log.Get(uint64(100 + i))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}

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
	log := d.open(t, "", Options{OnMismatch: MismatchWarn})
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

// A read from the start of the log succeeds even if a trim removes the first segment just as it is being opened. Here
// the start moves from 100 to 200.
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
