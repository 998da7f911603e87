package queue

import (
	"context"
	"errors"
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

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

// warnTo returns an option that sends the warnings of delivery to text.
func warnTo(text *strings.Builder) func(*Options[string]) {
	return func(o *Options[string]) {
		o.Delivery.Logger = slog.New(slog.NewTextHandler(text, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
}

func on(fsys vfs.FS) func(*Options[string]) { return func(o *Options[string]) { o.Log.FS = fsys } }

func TestPeekIsNoAttempt(t *testing.T) {
	mem := vfstest.NewMem()
	for run := range 8 {
		q, err := Open("jobs", &Options[string]{Log: partition.Options{FS: mem}})
		require.NoError(t, err)
		if run == 0 {
			put(t, q, "a", "b")
		}
		v, err := q.Peek()
		require.NoError(t, err)
		require.Equal(t, "a", v)
		if run >= 6 { // the dequeue after a Peek is an attempt
			require.Equal(t, run-5, take(t, q).Attempts)
		}
		mem = mem.Kill()
		require.Error(t, q.Close(), "its file system is gone")
	}
}

func TestReleaseInAHandler(t *testing.T) {
	path := newPath(t)
	for range 3 {
		q := texts(t, path, func(o *Options[string]) { o.Delivery.MaxAttempts = 1 })
		put(t, q, "job")
		handleUntil(t, q, "job", func(item *Item[string]) error {
			require.Equal(t, []int{0, 1}, []int{int(item.Offset), item.Attempts})
			item.Release()
			return errors.New("ignored")
		})
		require.Zero(t, q.InFlight())
		require.NoError(t, q.Close())
	}
}

// panicsOnce is a codec whose first Decode panics.
type panicsOnce struct {
	Codec[string]
	done bool
}

func (c *panicsOnce) Decode(data []byte) (string, error) {
	if !c.done {
		c.done = true
		panic("a bug")
	}
	return c.Codec.Decode(data)
}

func TestValueReturnsAfterAPanicOfTheCodec(t *testing.T) {
	q := texts(t, newPath(t), func(o *Options[string]) { o.Codec, o.Delivery.RetryDelay = &panicsOnce{Codec: JSON[string]()}, 1 })
	put(t, q, "job")
	require.Panics(t, func() { take(t, q) })
	require.Equal(t, 2, take(t, q).Attempts)
}

func TestWorkersWithoutParallelWarn(t *testing.T) {
	for parallel, want := range map[bool]int{false: 1, true: 0} {
		var warnings strings.Builder
		q := texts(t, newPath(t), warnTo(&warnings), func(o *Options[string]) { o.Delivery.Workers, o.Delivery.Parallel = 8, parallel })
		for range 2 {
			put(t, q, "job")
			handleUntil(t, q, "job", func(*Item[string]) error { return nil })
		}
		require.Equal(t, want, strings.Count(warnings.String(), "set Delivery.Parallel"))
	}
}

func TestEmptyBecauseOfMaxInFlightWarns(t *testing.T) {
	var warnings strings.Builder
	q := texts(t, newPath(t), warnTo(&warnings), func(o *Options[string]) { o.Delivery.MaxInFlight = 1 })
	put(t, q, "a")
	take(t, q)
	_, err := q.TryDequeue()
	require.Equal(t, ErrEmpty, err)
	require.Empty(t, warnings.String(), "no value waits")
	put(t, q, "b")
	for range 3 {
		_, err = q.TryDequeue()
		require.Equal(t, ErrEmpty, err)
	}
	require.Equal(t, 1, strings.Count(warnings.String(), "delivery is blocked"))
	require.Contains(t, warnings.String(), "MaxInFlight")
}

func TestEmptyBecauseOfDamageWarns(t *testing.T) {
	path := newPath(t)
	q := texts(t, path)
	put(t, q, "a")
	require.NoError(t, q.Close())
	require.NoError(t, os.WriteFile(filepath.Join(path, "00000000000000000000.jsonl"), []byte("\"b\"\n"), 0o600))
	var warnings strings.Builder
	q = texts(t, path, warnTo(&warnings))
	_, err := q.TryDequeue()
	require.ErrorIs(t, err, partition.ErrChecksum)
	_, err = q.TryDequeue()
	require.Equal(t, ErrEmpty, err)
	require.Regexp(t, "delivery is blocked.*checksum", warnings.String())
}

func TestDequeueWaitsForDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		var warnings strings.Builder
		q := texts(t, "jobs", warnTo(&warnings), on(vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if full.Load() && (op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt) { // the disk copies on write
				return syscall.ENOSPC
			}
			return nil
		})))
		put(t, q, "job")
		_, err := q.Peek() // joins the group
		require.NoError(t, err)
		full.Store(true)
		time.AfterFunc(time.Hour, func() { full.Store(false) })
		item, err := q.Dequeue(context.Background())
		require.NoError(t, err)
		require.Equal(t, 1, item.Attempts)
		item.Ack()
		time.Sleep(time.Minute)
		require.NoError(t, q.Close())
		require.Regexp(t, `\A.*paused for lack of disk space.*\n.*resumed.*\n\z`, warnings.String())
	})
}
