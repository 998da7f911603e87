package group

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

const cancelWarning = "Close cancels a job"

// startHandle runs Handle until its calls are blocked. The channel receives its result.
func startHandle(ctx context.Context, m *Member, fn func(context.Context, *Message) error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- m.Handle(ctx, fn) }()
	synctest.Wait()
	return ended
}

// timeClose closes m, and returns how long that took.
func timeClose(t *testing.T, m *Member) time.Duration {
	t.Helper()
	began := time.Now()
	require.NoError(t, m.Close())
	return time.Since(began)
}

// nextAttempts returns the number of the attempt that a new member gets, for each unfinished record.
func nextAttempts(t *testing.T, g *Group) (attempts []int) {
	t.Helper()
	m := join(t, g)
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		attempts = append(attempts, msg.Attempts)
		msg.Ack()
	}
	require.NoError(t, m.Close())
	return attempts
}

func TestCloseEndsEachKindOfJob(t *testing.T) {
	failed := errors.New("signal: killed")
	type job = func(context.Context, *Message) error
	whenDone := func(then job) job {
		return func(ctx context.Context, msg *Message) error {
			<-ctx.Done()
			return then(ctx, msg)
		}
	}
	after := func(d time.Duration, err error) job {
		return func(ctx context.Context, _ *Message) error {
			require.NoError(t, busy(ctx, time.Millisecond)) // That a job has used its context must not matter.
			time.Sleep(d - time.Millisecond)
			return err
		}
	}
	const inTime, canceled = 7*time.Second - time.Millisecond, 8*time.Second - time.Millisecond
	for name, c := range map[string]struct {
		job   job
		took  time.Duration
		again bool // the record is delivered again, as its first attempt
		dead  bool
	}{
		"succeeds at once":       {job: after(time.Millisecond, nil), took: time.Millisecond},
		"fails at once":          {job: after(time.Millisecond, failed), took: time.Millisecond, dead: true},
		"succeeds in time":       {job: after(inTime, nil), took: inTime},
		"fails in time":          {job: after(inTime, failed), took: inTime, dead: true},
		"watches in time":        {job: func(ctx context.Context, _ *Message) error { return busy(ctx, inTime) }, took: inTime},
		"succeeds when canceled": {job: after(canceled, nil), took: canceled, again: true},
		"fails when canceled":    {job: after(canceled, failed), took: canceled, again: true},
		"ignores its context":    {job: func(context.Context, *Message) error { time.Sleep(canceled); return nil }, took: canceled, again: true},
		"releases":               {job: whenDone(func(_ context.Context, msg *Message) error { msg.Release(); return nil }), took: 7 * time.Second, again: true},
		"succeeds too late":      {job: after(time.Minute, nil), took: 8 * time.Second, again: true},
		"fails too late":         {job: after(time.Minute, failed), took: 8 * time.Second, again: true},
		"returns the error":      {job: whenDone(func(ctx context.Context, _ *Message) error { return ctx.Err() }), took: 7 * time.Second, again: true},
		"returns nil":            {job: whenDone(func(context.Context, *Message) error { return nil }), took: 7 * time.Second, again: true},
		"panics":                 {job: whenDone(func(ctx context.Context, _ *Message) error { panic(ctx.Err()) }), took: 7 * time.Second, again: true},
		"acks":                   {job: whenDone(func(_ context.Context, msg *Message) error { msg.Ack(); return nil }), took: 7 * time.Second, again: true},
		"nacks":                  {job: whenDone(func(_ context.Context, msg *Message) error { msg.Nack(failed); return nil }), took: 7 * time.Second, again: true},
		"makes a dead letter":    {job: whenDone(func(_ context.Context, msg *Message) error { msg.Dead(failed); return nil }), took: 7 * time.Second, again: true},
		"polls its context": {took: 7200 * time.Millisecond, again: true, job: func(ctx context.Context, _ *Message) error {
			for context.Cause(ctx) == nil {
				time.Sleep(300 * time.Millisecond)
			}
			return nil
		}},
		"derives a context": {took: 7 * time.Second, again: true, job: func(ctx context.Context, _ *Message) error {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			<-ctx.Done()
			return nil
		}},
		"waits for the message's context": {took: 8 * time.Second, again: true, job: func(_ context.Context, msg *Message) error {
			<-msg.Context().Done()
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for workers := 1; workers <= 2; workers++ {
				var logged strings.Builder
				opts := Options{Workers: workers, MaxAttempts: 1, Logger: slog.New(slog.NewTextHandler(&logged, nil))}
				bubble(t, 2, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
					m := join(t, g)
					ended := startHandle(t.Context(), m, func(ctx context.Context, msg *Message) error {
						if msg.Offset == 0 {
							return nil
						}
						return c.job(ctx, msg)
					})
					require.Equal(t, c.took, timeClose(t, m))
					if err := <-ended; !errors.As(err, new(*PanicError)) {
						require.ErrorIs(t, err, fs.ErrClosed)
					}
					require.Equal(t, map[bool]int{true: 1}[c.again], strings.Count(logged.String(), cancelWarning))
					require.False(t, entry(t, g).Held, "nobody has crashed")
					require.Equal(t, c.dead, len(listed(t, g)) > 0)
					require.Equal(t, map[bool][]int{true: {1}}[c.again], nextAttempts(t, g))
				})
			}
		})
	}
}

func TestCloseWarnsOfEachJobThatItCancels(t *testing.T) {
	var logged strings.Builder
	previous, output, flags := slog.Default(), log.Writer(), log.Flags()
	defer func() {
		slog.SetDefault(previous)
		log.SetOutput(output)
		log.SetFlags(flags)
	}()
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 2, 3)
		g := open(t, mem, "orders", Options{Workers: 4, Parallel: true, RetryDelay: time.Hour, RetryMax: time.Hour})
		m, unread := join(t, g), make(chan struct{})
		ended := startHandle(t.Context(), m, func(_ context.Context, msg *Message) error {
			switch msg.String() {
			case "orders-0@0", "orders-0@2", "orders-1@1":
				<-unread
			case "orders-0@1":
				return errors.New("no such address")
			}
			return nil
		})
		require.Equal(t, 8*time.Second, timeClose(t, m))
		require.Equal(t, 3, strings.Count(logged.String(), cancelWarning))
		require.Regexp(t, `(?s)record=orders-0@0.*record=orders-0@2.*record=orders-1@1`, logged.String())
		require.ElementsMatch(t, []int{1, 2, 1, 1}, nextAttempts(t, g))
		require.Empty(t, ended, "Handle does not return before its calls")
		close(unread)
		require.ErrorIs(t, <-ended, fs.ErrClosed)
	})
}

func TestCloseLimitsAWaitThatHadNoLimit(t *testing.T) {
	for _, rebalance := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := newDeploy(t, 2, Options{Workers: 2}, nil)
			m := join(t, d.g)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			canceled := make(chan time.Time, 2)
			ended := startHandle(ctx, m, func(ctx context.Context, _ *Message) error {
				<-ctx.Done()
				canceled <- time.Now()
				time.Sleep(time.Minute)
				return nil
			})
			if rebalance {
				defer timeClose(t, join(t, d.g))
			} else {
				cancel()
			}
			pass(5 * time.Minute)
			require.Empty(t, canceled)
			require.Len(t, m.Partitions(), 2)
			began := time.Now()
			require.Equal(t, 8*time.Second, timeClose(t, m))
			require.Equal(t, 7*time.Second, (<-canceled).Sub(began))
			require.Equal(t, 2, d.warnings(cancelWarning))
			require.Error(t, <-ended)
		})
	}
}

func TestDrainTimeoutLetsALongJobFinish(t *testing.T) {
	bubble(t, 1, Options{DrainTimeout: time.Hour}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		ended := startHandle(t.Context(), m, func(ctx context.Context, _ *Message) error { return busy(ctx, time.Minute) })
		require.Equal(t, time.Minute, timeClose(t, m))
		require.ErrorIs(t, <-ended, fs.ErrClosed)
		require.Empty(t, nextAttempts(t, g))
	})
}

func TestHandleReturnsAfterTheCommitOfClose(t *testing.T) {
	for name, last := range map[string]func(cancel func()){
		"succeeds": func(func()) {},
		"cancels":  func(cancel func()) { cancel() },
		"panics":   func(func()) { panic("a bug") },
	} {
		t.Run(name, func(t *testing.T) {
			for workers := 1; workers <= 2; workers++ {
				bubble(t, 3, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
					slowDisk := vfstest.NewFault(mem, func(op vfstest.Op) error {
						if op.Kind == vfstest.OpSync {
							time.Sleep(time.Millisecond)
						}
						return nil
					})
					m := join(t, open(t, slowDisk, "log", Options{Workers: workers, CommitEvery: time.Hour}))
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					closed := make(chan error, 1)
					require.Error(t, m.Handle(ctx, func(_ context.Context, msg *Message) error {
						if msg.Offset == 2 {
							go func() { closed <- m.Close() }()
							<-m.ctx.Done()
							last(cancel)
						}
						return nil
					}))
					committed := place(t, g)
					require.NoError(t, <-closed)
					require.GreaterOrEqual(t, committed, uint64(2))
					require.Equal(t, place(t, g), committed)
				})
			}
		})
	}
}

func TestHandlerClosesItsMember(t *testing.T) {
	for workers := 1; workers <= 2; workers++ {
		for acks, want := range map[bool]time.Duration{false: 8 * time.Second, true: 0} {
			bubble(t, 1, Options{Workers: workers}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
				m := join(t, g)
				require.ErrorIs(t, m.Handle(t.Context(), func(_ context.Context, msg *Message) error {
					if acks {
						msg.Ack()
					}
					require.Equal(t, want, timeClose(t, m))
					return nil
				}), fs.ErrClosed)
				require.Zero(t, timeClose(t, m))
				require.Equal(t, acks, len(nextAttempts(t, g)) == 0)
			})
		}
	}
}

// The attempt of a redriven dead letter is saved before its delivery.
func TestCloseCostsARedrivenRecordNoAttempt(t *testing.T) {
	var logged strings.Builder
	bubble(t, 1, Options{MaxAttempts: 2, Logger: slog.New(slog.NewTextHandler(&logged, nil))}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		take(t, m, 1)[0].Dead(errors.New("no such address"))
		require.NoError(t, m.Close())
		_, err := g.Redrive(t.Context(), nil)
		require.NoError(t, err)
		var attempts []int
		for _, job := range []func(context.Context) error{
			func(ctx context.Context) error { return busy(ctx, time.Minute) },
			func(context.Context) error { return busy(t.Context(), time.Minute) },
			func(context.Context) error { return errors.New("no such address") },
			func(context.Context) error { return nil },
		} {
			m := join(t, g)
			ended := startHandle(t.Context(), m, func(ctx context.Context, msg *Message) error {
				attempts = append(attempts, msg.Attempts)
				return job(ctx)
			})
			require.NoError(t, m.Close())
			require.ErrorIs(t, <-ended, fs.ErrClosed)
		}
		require.Equal(t, []int{2, 2, 2, 3}, attempts)
		require.Equal(t, 2, strings.Count(logged.String(), "record=0@0"))
	})
}
