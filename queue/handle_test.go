package queue

import (
	"context"
	"errors"
	"io/fs"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// handleUntil runs Handle on one goroutine until it has passed the value last to fn, and
// returns the values that it passed.
func handleUntil(t *testing.T, q *Queue[string], last string, fn func(*Item[string]) error) (values []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err := q.Handle(ctx, func(_ context.Context, item *Item[string]) error {
		if values = append(values, item.Value); item.Value == last {
			cancel()
		}
		return fn(item)
	})
	require.ErrorIs(t, err, context.Canceled)
	return values
}

func TestHandleOutcomes(t *testing.T) {
	path := newPath(t)
	q := texts(t, path, func(o *Options[string]) { o.Delivery.MaxAttempts = 1 })
	put(t, q, "good", "fails", "dead", "acked")
	_, err := q.Log().Append([]byte(`{"not":"a string"}`))
	require.NoError(t, err)
	put(t, q, "last", "later")

	got := handleUntil(t, q, "last", func(item *Item[string]) error {
		switch item.Value {
		case "fails":
			return errors.New("failed")
		case "dead":
			item.Dead(errors.New("hopeless"))
		case "acked":
			item.Ack()
			return errors.New("ignored")
		}
		return nil
	})
	require.Equal(t, []string{"good", "fails", "dead", "acked", "last"}, got)
	require.Zero(t, q.InFlight())
	var dead []uint64
	for letter, err := range q.group.DeadLetters(t.Context()) {
		require.NoError(t, err)
		dead = append(dead, letter.Offset)
	}
	require.Equal(t, []uint64{1, 2, 4}, dead)

	require.NoError(t, q.Close())
	item := take(t, texts(t, path))
	require.Equal(t, "later", item.Value)
	item.Ack()
}

func TestHandleBetweenOtherCalls(t *testing.T) {
	q := texts(t, newPath(t))
	put(t, q, "peeked", "second")
	_, err := q.Peek()
	require.NoError(t, err)

	got := handleUntil(t, q, "second", func(item *Item[string]) error {
		require.Equal(t, 1, item.Attempts)
		if item.Value != "peeked" {
			return nil
		}
		put(t, q, "third")
		n, err := q.Len()
		require.NoError(t, err)
		require.Equal(t, 2, n)
		require.Equal(t, 1, q.InFlight())
		require.NoError(t, q.Sync())
		_, err = q.Dequeue(t.Context())
		require.ErrorIs(t, err, errHandling)
		require.ErrorIs(t, q.Handle(t.Context(), nil), errHandling)
		return nil
	})
	require.Equal(t, []string{"peeked", "second"}, got)
	item := take(t, q)
	require.Equal(t, "third", item.Value)
	item.Ack()
}

func TestHandleInParallelUntilClose(t *testing.T) {
	path := newPath(t)
	q := texts(t, path, func(o *Options[string]) {
		o.Delivery.Parallel, o.Delivery.Workers = true, 3
	})
	put(t, q, "a", "b", "c")
	var running sync.WaitGroup
	running.Add(3)
	done := make(chan error)
	go func() {
		done <- q.Handle(t.Context(), func(context.Context, *Item[string]) error {
			running.Done()
			<-q.ctx.Done() // Close has begun
			return nil
		})
	}()
	running.Wait()
	closed := make(chan error, 1)
	go func() { closed <- q.Close() }()
	require.ErrorIs(t, <-done, fs.ErrClosed)
	require.ErrorIs(t, q.Handle(t.Context(), nil), fs.ErrClosed)
	_, err := texts(t, path).TryDequeue()
	require.ErrorIs(t, err, ErrEmpty, "Close waits for the handlers and commits their acks, before Handle returns")
	require.NoError(t, <-closed)
}

func TestHandlePanicCountsAsACrash(t *testing.T) {
	path := newPath(t)
	q := texts(t, path)
	put(t, q, "poison")
	err := q.Handle(t.Context(), func(context.Context, *Item[string]) error { panic("boom") })
	var panicked *group.PanicError
	require.ErrorAs(t, err, &panicked)
	require.Zero(t, q.InFlight())
	require.NoError(t, q.Close())
	item := take(t, texts(t, path))
	require.Equal(t, 2, item.Attempts)
	item.Ack()
}

func TestCloseCancelsAHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		q := texts(t, "jobs", on(mem))
		put(t, q, "job")
		ended := make(chan error)
		go func() {
			ended <- q.Handle(t.Context(), func(ctx context.Context, _ *Item[string]) error {
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		synctest.Wait()
		began := time.Now()
		require.NoError(t, q.Close())
		require.Equal(t, 7*time.Second, time.Since(began))
		require.ErrorIs(t, <-ended, fs.ErrClosed)
		item := take(t, texts(t, "jobs", on(mem)))
		require.Equal(t, 1, item.Attempts)
		item.Ack()
	})
}

func TestJobUsesTheQueueDuringClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		q := texts(t, "jobs", on(mem), func(o *Options[string]) { o.Delivery.CommitEvery = -1 })
		put(t, q, "done", "charge", "waits")
		closed := make(chan error, 1)
		err := q.Handle(t.Context(), func(_ context.Context, item *Item[string]) error {
			if item.Value == "done" {
				return nil
			}
			go func() { closed <- q.Close() }()
			time.Sleep(3 * time.Second)
			put(t, q, "ship")
			require.NoError(t, q.Sync())
			lags, err := q.group.Lag(t.Context())
			require.NoError(t, err)
			require.EqualValues(t, 3, lags[0].Lag, "Sync has committed the first ack")
			n, err := q.Len()
			require.NoError(t, err)
			require.Equal(t, 2, n)
			return nil
		})
		require.ErrorIs(t, err, fs.ErrClosed)
		require.NoError(t, <-closed)
		require.ErrorIs(t, q.Sync(), fs.ErrClosed)
		_, err = q.Len()
		require.ErrorIs(t, err, fs.ErrClosed)
		require.Equal(t, []string{"waits", "ship"}, takeAll(t, texts(t, "jobs", on(mem)), 2))
	})
}

// No moment of Close may fail a job: neither before it has the lock, nor while it waits for other jobs.
func TestSyncAndLenRaceWithClose(t *testing.T) {
	testplan.Concurrent(t)
	const workers = 3
	for range testplan.Count(5, 30, 300) {
		q := texts(t, "jobs", on(vfstest.NewMem()), func(o *Options[string]) {
			o.Delivery.Parallel, o.Delivery.Workers, o.Delivery.DrainTimeout = true, workers, time.Hour
		})
		put(t, q, "a", "b", "c")
		var running sync.WaitGroup
		running.Add(workers)
		closed := make(chan error, 1)
		go func() {
			running.Wait()
			closed <- q.Close()
		}()
		err := q.Handle(t.Context(), func(context.Context, *Item[string]) error {
			running.Done()
			for afterClose := 0; afterClose < 10; runtime.Gosched() {
				if _, err := q.Len(); err != nil {
					t.Error("Len:", err)
				}
				if err := q.Sync(); err != nil {
					t.Error("Sync:", err)
				}
				if q.closed.Load() {
					afterClose++
				}
			}
			return nil
		})
		require.ErrorIs(t, err, fs.ErrClosed)
		require.NoError(t, <-closed)
	}
}

func TestCloseCancelsAHandlerThatHasAcked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		q := texts(t, "jobs", on(mem))
		put(t, q, "job")
		began, closed := time.Now(), make(chan error, 1)
		err := q.Handle(t.Context(), func(ctx context.Context, item *Item[string]) error {
			item.Ack()
			go func() { closed <- q.Close() }()
			<-ctx.Done()
			return ctx.Err()
		})
		require.ErrorIs(t, err, fs.ErrClosed)
		require.NoError(t, <-closed)
		require.Zero(t, time.Since(began))
		_, err = texts(t, "jobs", on(mem)).TryDequeue()
		require.ErrorIs(t, err, ErrEmpty)
	})
}

// The second Close comes from a handler, which the first one is waiting for.
func TestSecondCloseWaitsForTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		q := texts(t, "jobs", on(mem), func(o *Options[string]) { o.Delivery.CommitEvery = -1 })
		put(t, q, "done", "closes")
		began, closed := time.Now(), make(chan error, 1)
		err := q.Handle(t.Context(), func(_ context.Context, item *Item[string]) error {
			if item.Value == "done" {
				return nil
			}
			go func() { closed <- q.Close() }()
			<-q.ctx.Done()
			require.ErrorIs(t, q.Close(), fs.ErrClosed)
			require.Equal(t, 8*time.Second, time.Since(began))
			n, err := texts(t, "jobs", on(mem)).Len()
			require.NoError(t, err)
			require.Equal(t, 1, n)
			return nil
		})
		require.ErrorIs(t, err, fs.ErrClosed)
		require.NoError(t, <-closed)
	})
}
