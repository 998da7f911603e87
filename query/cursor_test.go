package query

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// growingLog is a log whose records are {"n":0}, {"n":1} and so on.
type growingLog struct {
	t               *testing.T
	kind, path      string
	next, rotations int
}

var cursorKinds = []string{"partition", "topic", "file", "prefixed file"}

func newGrowingLog(t *testing.T, kind string) *growingLog {
	l := &growingLog{t: t, kind: kind, path: filepath.Join(t.TempDir(), "app.log")}
	switch kind {
	case "partition":
		appendTo(t, l.path, 7)
	case "topic":
		require.NoError(t, topic.Create(l.path, 3, &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
	default:
		require.NoError(t, os.WriteFile(l.path, nil, 0o600))
	}
	return l
}

func (l *growingLog) grow(count int) {
	var lines [][]byte
	for range count {
		lines = append(lines, fmt.Appendf(nil, `{"n":%d,"ts":%d}`, l.next, at(l.next).Unix()))
		l.next++
	}
	switch l.kind {
	case "partition":
		appendTo(l.t, l.path, 7, lines...)
	case "topic":
		appendTo(l.t, topic.PartitionPath(l.path, l.next%3), 7, lines...)
	default:
		for _, line := range lines {
			extendFile(l.t, l.path, map[string]string{"prefixed file": "web-1  | "}[l.kind]+string(line)+"\n")
		}
	}
}

func (l *growingLog) rotate() {
	l.rotations++
	old := fmt.Sprintf("%s-%d", l.path, 20260100+l.rotations)
	require.NoError(l.t, os.Rename(l.path, old))
	require.NoError(l.t, os.WriteFile(l.path, nil, 0o600))
	if l.rotations%2 == 1 {
		require.NoError(l.t, os.WriteFile(old+".gz", gzipped(l.t, string(must(os.ReadFile(old)))), 0o600))
		require.NoError(l.t, os.Chtimes(old+".gz", time.Time{}, must(os.Stat(old)).ModTime()))
		require.NoError(l.t, os.Remove(old))
	}
}

// read runs q from a cursor that went through its text, and returns the numbers of the results.
// The callback fails at result number failAt, counted from 1.
func (l *growingLog) read(from Cursor, q Query, failAt int) (numbers []int, last, end Cursor, err error) {
	q.Cursor, last = new(must(ParseCursor(from.String()))), from
	q.Notify = func(e Event) {
		if n := e.Notice(); n != nil && strings.HasPrefix(string(n.Code), "records_") {
			l.t.Errorf("unexpected notice: %v", n)
		}
	}
	s := must(Open(l.path, nil))
	defer s.Close()
	stats, err := s.Run(l.t.Context(), &q, func(rec *Record) (err error) {
		if len(numbers)+1 == failAt {
			return errors.ErrUnsupported
		}
		var v struct{ N int }
		require.NoError(l.t, json.Unmarshal(rec.Data, &v))
		numbers = append(numbers, v.N)
		last, err = rec.Cursor()
		return err
	})
	return numbers, last, stats.Cursor, err
}

func TestCursorDeliversEachRecordOnce(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, kind := range cursorKinds {
		for name, q := range map[string]Query{
			"all":    {},
			"filter": {Filter: must(CompileFilter(".n < 20 or .n >= 40", noon))},
			"jq":     {JQ: must(CompileJQ("select(.n < 20 or .n >= 40) | {n}", nil))},
		} {
			t.Run(kind+" "+name, func(t *testing.T) {
				rng, l := testplan.Rand(t), newGrowingLog(t, kind)
				var got, want []int
				var saved Cursor
				for round := range 20 {
					l.grow(1 + rng.IntN(8))
					if strings.HasSuffix(kind, "file") && round > 0 && rng.IntN(3) == 0 {
						l.rotate()
					}
					q.Take = pick(rng, Take{}, First(rng.Uint64N(6)))
					numbers, last, end, err := l.read(saved, q, pick(rng, 0, 1+rng.IntN(4)))
					if !errors.Is(err, errors.ErrUnsupported) {
						require.NoError(t, err)
					}
					if got, saved = append(got, numbers...), end; round > 0 {
						saved = pick(rng, last, end)
					}
				}
				q.Take = Take{}
				numbers, _, _, err := l.read(saved, q, 0)
				require.NoError(t, err)
				for n := range l.next {
					if name == "all" || n < 20 || n >= 40 {
						want = append(want, n)
					}
				}
				require.Equal(t, want, append(got, numbers...))
			})
		}
	}
}

// failingWriter accepts a number of writes, and fails all later ones.
type failingWriter struct {
	bytes.Buffer
	left, mostLines int
}

func (w *failingWriter) Write(p []byte) (int, error) {
	if w.left == 0 {
		return 0, errors.ErrUnsupported
	}
	w.left--
	w.mostLines = max(w.mostLines, bytes.Count(p, newline))
	return w.Buffer.Write(p)
}

// A copy writes many records at once, and its cursor is the one that follows the last of them.
func TestCursorOfACopy(t *testing.T) {
	for _, kind := range cursorKinds {
		rng, l := testplan.Rand(t), newGrowingLog(t, kind)
		var w failingWriter
		var saved Cursor
		const rounds = 8
		for round := range rounds {
			l.grow(2 + rng.IntN(15))
			if strings.HasSuffix(kind, "file") && round%3 == 1 {
				l.rotate()
				l.grow(2)
			}
			w.left = 1 + rng.IntN(2)
			if round == rounds-1 {
				w.left = l.next
			}
			s := must(Open(l.path, nil))
			stats, err := s.Copy(t.Context(), &Query{Cursor: &saved, Order: ByPartition, Notify: func(Event) {}}, &w)
			if !errors.Is(err, errors.ErrUnsupported) {
				require.NoError(t, err, kind)
			}
			require.NoError(t, s.Close())
			saved = stats.Cursor
		}
		for n := range l.next {
			require.Equal(t, 1, strings.Count(w.String(), fmt.Sprintf(`{"n":%d,`, n)), "%s: record %d", kind, n)
		}
		require.Greater(t, w.mostLines, 1, kind)
	}
}

func TestCursorReplacesTheStart(t *testing.T) {
	for _, kind := range cursorKinds {
		for name, c := range map[string]struct {
			q     Query
			first []int
		}{
			"last":  {Query{Take: Last(2)}, []int{3, 4}},
			"none":  {Query{Take: Last(0)}, nil},
			"end":   {Query{Range: Range{From: Bound{Kind: AtEnd}}}, nil},
			"since": {Query{Times: reader.TimeRange{Since: at(4)}}, []int{4}},
		} {
			t.Run(kind+" "+name, func(t *testing.T) {
				l := newGrowingLog(t, kind)
				l.grow(4)
				l.grow(1)
				numbers, _, saved, err := l.read(Cursor{}, c.q, 0)
				require.NoError(t, err)
				require.Equal(t, c.first, numbers)

				l.grow(4)
				c.q.Follow = true
				if !c.q.Times.Since.IsZero() {
					c.q.Times.Since = noon.Add(time.Hour) // as a relative time moves on
				}
				numbers, _, saved, err = l.read(saved, c.q, 4)
				require.ErrorIs(t, err, errors.ErrUnsupported)
				require.Equal(t, []int{5, 6, 7}, numbers)
				numbers, _, _, err = l.read(saved, Query{}, 0)
				require.NoError(t, err)
				require.Equal(t, []int{8}, numbers)
			})
		}
	}
}

func TestCursorOfAnotherLog(t *testing.T) {
	for _, from := range cursorKinds {
		l := newGrowingLog(t, from)
		l.grow(3)
		_, _, saved, err := l.read(Cursor{}, Query{}, 0)
		require.NoError(t, err)
		for _, to := range cursorKinds {
			other := newGrowingLog(t, to)
			other.next = 3
			other.grow(6)
			numbers, _, end, err := other.read(saved, Query{}, 0)
			require.ErrorIs(t, err, reader.ErrDiverged, "%s in %s", from, to)
			require.Empty(t, numbers)
			require.Equal(t, saved, end)
		}
	}
}

func TestCursorOfACanceledQuery(t *testing.T) {
	for _, kind := range cursorKinds {
		l := newGrowingLog(t, kind)
		l.grow(3)
		ctx, cancel := context.WithCancel(t.Context())
		stats, err := open(t, l.path).Run(ctx, &Query{Cursor: new(Cursor), Follow: true}, func(*Record) error {
			cancel()
			return nil
		})
		require.ErrorIs(t, err, context.Canceled)
		numbers, _, _, err := l.read(stats.Cursor, Query{}, 0)
		require.NoError(t, err)
		require.Equal(t, []int{1, 2}, numbers, kind)
	}
}

func TestCursorOfAScanThatWasHeldUp(t *testing.T) {
	l := newGrowingLog(t, "partition")
	l.grow(30)
	stats, err := open(t, l.path).Run(t.Context(), &Query{Cursor: new(Cursor)}, func(rec *Record) error {
		require.Zero(t, rec.ID.Offset)
		require.NoError(t, os.RemoveAll(l.path))
		l.grow(30)
		time.Sleep(confirmPeriod) // any longer pause has the same effect
		return nil
	})
	require.ErrorIs(t, err, reader.ErrDiverged)
	_, _, _, err = l.read(stats.Cursor, Query{}, 0)
	require.ErrorIs(t, err, reader.ErrDiverged)
}

func TestCursorStopsAtTheEndThatItFound(t *testing.T) {
	for _, kind := range cursorKinds {
		l := newGrowingLog(t, kind)
		l.grow(2)
		stats, err := open(t, l.path).Run(t.Context(), &Query{Cursor: new(Cursor), Take: First(9)}, func(*Record) error {
			l.grow(1)
			return nil
		})
		require.NoError(t, err)
		numbers, _, _, err := l.read(stats.Cursor, Query{}, 0)
		require.NoError(t, err)
		require.Equal(t, []int{2, 3}, numbers, kind)
	}
}

// While its cursor cannot be saved, a following query stands still, and its idle timeout does not end it.
func TestFollowerPausesUntilCursorIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := partition.Open("log", &partition.Options{FS: vfstest.NewMem()})
		require.NoError(t, err)
		defer func() { require.NoError(t, p.Close()) }()
		var said strings.Builder
		source := FromLog(p.Log())
		source.opts = &Options{Logger: slog.New(slog.NewTextHandler(&said, nil))}
		var full atomic.Bool
		var delivered atomic.Int64
		q := &Query{Follow: true, Cursor: new(Cursor), IdleTimeout: time.Minute}
		private.Of(q).SetCheckpoint(func(Cursor) error {
			if full.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() {
			_, err := source.Run(ctx, q, func(*Record) error {
				delivered.Add(1)
				return nil
			})
			ended <- err
		}()
		add := func(wait time.Duration) {
			_, err := p.Append([]byte(`{}`))
			require.NoError(t, err)
			time.Sleep(wait)
			synctest.Wait()
		}
		full.Store(true)
		for range 3 {
			add(5 * time.Minute)
		}
		require.Empty(t, ended)
		require.EqualValues(t, 2, delivered.Load(), "the query stops after the next record")
		full.Store(false)
		add(10 * time.Second)
		require.EqualValues(t, 4, delivered.Load())
		require.NoError(t, <-ended)
		require.Equal(t, 1, strings.Count(said.String(), "paused"))
		require.Equal(t, 1, strings.Count(said.String(), "resumed"))
	})
}

func TestGoldenCursor(t *testing.T) {
	dir := testplan.Path("testdata/cursor-v1")
	for name, log := range map[string]string{
		"lines.txt": "lines.txt", "prefixed.txt": "prefixed.txt",
		"daily": "daily-2026-03-02.txt", "daily-2026-03-01.txt": "daily-2026-03-02.txt",
	} {
		saved := must(ParseCursor(strings.TrimSpace(string(must(os.ReadFile(filepath.Join(dir, name+".cursor")))))))
		numbers, _, _, err := (&growingLog{t: t, path: filepath.Join(dir, log)}).read(saved, Query{}, 0)
		require.NoError(t, err)
		require.Equal(t, []int{2, 3}, numbers, name)
	}
}

func FuzzParseCursor(f *testing.F) {
	for _, text := range []string{"", "0:5", "0:1.1234567890abcdef.1234567890abcdef,2:0", "file:", "file:e30", "{}"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := ParseCursor(text)
		if err != nil {
			require.Zero(t, c)
			return
		}
		require.Equal(t, text, c.String())
		if _, err := fileSource(t, "{}\n").Count(t.Context(), &Query{Cursor: &c}); err != nil {
			require.ErrorIs(t, err, reader.ErrDiverged)
		}
	})
}
