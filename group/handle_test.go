package group

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
)

func TestHandleNacksErrors(t *testing.T) {
	bubble(t, 4, Options{MaxAttempts: 2}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		var got []uint64
		require.NoError(t, m.HandleToEnd(t.Context(), func(ctx context.Context, msg *Message) error {
			require.NoError(t, ctx.Err())
			got = append(got, msg.Offset)
			if msg.Offset == 2 {
				return errors.New("no")
			}
			return nil
		}))
		require.Equal(t, []uint64{0, 1, 2, 3, 2}, got)
		require.NoError(t, m.Close())
		require.Len(t, listed(t, g), 1)
	})
}

// With several workers the messages of one partition come in order, one at a
// time, unless Parallel is set; and never does the commit pass an unfinished one.
func TestHandleWorkers(t *testing.T) {
	for _, parallel := range []bool{false, true} {
		t.Run(fmt.Sprint(parallel), func(t *testing.T) {
			bubble(t, 20, Options{Workers: 4, Parallel: parallel}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
				m := join(t, g)
				var mu sync.Mutex
				var order []uint64
				now, most := 0, 0
				require.NoError(t, m.HandleToEnd(t.Context(), func(ctx context.Context, msg *Message) error {
					mu.Lock()
					order = append(order, msg.Offset)
					now++
					most = max(most, now)
					mu.Unlock()
					time.Sleep(time.Second * time.Duration(1+msg.Offset%3))
					require.Equal(t, fmt.Sprintf(`{"n":%d}`, msg.Offset), string(msg.Data))
					require.LessOrEqual(t, private.Of(m).InFlight(0).Done, msg.Offset)
					mu.Lock()
					now--
					mu.Unlock()
					return nil
				}))
				require.Len(t, order, 20)
				if !parallel {
					require.IsIncreasing(t, order)
				}
				require.Equal(t, map[bool]int{false: 1, true: 4}[parallel], most)
				require.NoError(t, m.Close())
				require.Equal(t, uint64(20), entry(t, g).Next)
			})
		})
	}
}

// The end of the context lets the records in flight finish.
func TestHandleFinishesWhatIsInHands(t *testing.T) {
	bubble(t, 9, Options{Workers: 3, Parallel: true}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		require.ErrorIs(t, m.Handle(ctx, func(ctx context.Context, msg *Message) error {
			time.Sleep(time.Second)
			return ctx.Err()
		}), context.DeadlineExceeded)
		require.NoError(t, m.Close())
		require.Equal(t, offsets.Entry{Next: 3, Check: entry(t, g).Check, Gen: 1}, entry(t, g), "the record that waited for a worker is not started")
		require.Empty(t, listed(t, g))
	})
}

// The context of a handler ends when its member gives the partition up, and
// the answer that comes after that does nothing.
func TestHandlerContextEndsWithTheClaim(t *testing.T) {
	bubble(t, 3, Options{DrainTimeout: 5 * time.Second}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		done := make(chan error, 1)
		go func() {
			done <- m.Handle(t.Context(), func(ctx context.Context, msg *Message) error {
				<-ctx.Done() // it would go on for ever
				return nil
			})
		}()
		synctest.Wait()
		begun := time.Now()
		require.NoError(t, m.Close())
		require.Equal(t, 5*time.Second, time.Since(begun), "the wait for records in flight has a limit")
		require.Error(t, <-done)
		require.Equal(t, uint64(0), entry(t, g).Next)
	})
}

// A panic of a handler counts as the death of its consumer: the record reaches
// its limit, and those beside it do not.
func TestPanicCountsAsAnAttempt(t *testing.T) {
	bubble(t, 4, Options{MaxAttempts: 3}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		var attempts []int
		handle := func(_ context.Context, msg *Message) error {
			if msg.Offset == 2 {
				attempts = append(attempts, msg.Attempts)
				panic("poison")
			}
			require.Equal(t, 1, msg.Attempts, "record %d is innocent", msg.Offset)
			return nil
		}
		for range 3 {
			m := join(t, g)
			err := m.HandleToEnd(t.Context(), handle)
			var p *PanicError
			require.ErrorAs(t, err, &p)
			require.Equal(t, "poison", p.Value)
			require.Equal(t, "0@2", p.Record)
			require.Contains(t, string(p.Stack), "TestPanicCountsAsAnAttempt")
			require.NoError(t, m.Close())
		}
		m := join(t, g)
		require.NoError(t, m.HandleToEnd(t.Context(), handle))
		require.NoError(t, m.Close())
		require.Equal(t, []int{1, 2, 3}, attempts)
		require.Equal(t, uint64(4), entry(t, g).Next)
		require.Equal(t, uint64(2), listed(t, g)[0].Offset)
	})
}

func TestHandleContinuesAfterPanics(t *testing.T) {
	bubble(t, 4, Options{MaxAttempts: 3}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		var order []uint64
		handle := func(_ context.Context, msg *Message) error {
			order = append(order, msg.Offset)
			if msg.Offset == 1 {
				panic("a bug")
			}
			return nil
		}
		for range 3 {
			require.IsType(t, &PanicError{}, m.HandleToEnd(t.Context(), handle))
			require.False(t, entry(t, g).Held, "a program that exits now has not crashed with records in flight")
		}
		require.NoError(t, m.HandleToEnd(t.Context(), handle))
		require.Equal(t, []uint64{0, 1, 1, 1, 2, 3}, order)
		require.Equal(t, "the handler panicked: a bug", listed(t, g)[0].Error)
		require.NoError(t, m.Close())
	})
}

// panicsTo returns an OnError that counts the panics that it receives. It takes no lock.
func panicsTo(t *testing.T, count *int) func(error) {
	return func(err error) {
		require.IsType(t, &PartitionError{}, err)
		require.ErrorAs(t, err, new(*PanicError))
		*count++
	}
}

// handleFor calls Handle for the given time, and again after each panic. It returns the number of those.
func handleFor(t *testing.T, m *Member, d time.Duration, fn func(context.Context, *Message) error) (panics int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	for err := m.Handle(ctx, fn); !errors.Is(err, context.DeadlineExceeded); err = m.Handle(ctx, fn) {
		require.IsType(t, &PanicError{}, err)
		panics++
	}
	return panics
}

func TestRetryForRetriesAPanicLikeAnError(t *testing.T) {
	attempts := func(fail func() error) (times []time.Duration, returned, reported int) {
		bubble(t, 1, Options{RetryFor: 2 * time.Minute, OnError: panicsTo(t, &reported)}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			m, began := join(t, g), time.Now()
			returned = handleFor(t, m, 3*time.Minute, func(context.Context, *Message) error {
				times = append(times, time.Since(began))
				return fail()
			})
			require.NoError(t, m.Close())
			require.Len(t, listed(t, g), 1)
		})
		return times, returned, reported
	}
	want, _, _ := attempts(func() error { return errors.New("a bug") })
	times, returned, reported := attempts(func() error { panic("a bug") })
	require.Equal(t, want, times)
	require.Equal(t, []int{5, len(times) - 5}, []int{returned, reported})
}

func TestErrorsDoNotCountAsPanics(t *testing.T) {
	reported := 0
	bubble(t, 1, Options{RetryFor: time.Hour, MaxAttempts: 2, OnError: panicsTo(t, &reported)}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		require.Equal(t, 2, handleFor(t, m, time.Minute, func(_ context.Context, msg *Message) error {
			switch {
			case msg.Attempts <= 3:
				return errors.New("the database is down")
			case msg.Attempts <= 6:
				panic("a bug")
			}
			return nil
		}))
		require.NoError(t, m.Close())
		require.Equal(t, 1, reported)
		require.Equal(t, uint64(1), entry(t, g).Next)
	})
}

func TestProgramThatExitsAtAPanicStaysUp(t *testing.T) {
	for maxAttempts, exits := range map[int]int{0: 5, 1: 1, -1: 1} {
		for _, workers := range []int{1, 4} {
			reported := 0
			opts := Options{RetryFor: time.Hour, MaxAttempts: maxAttempts, Workers: workers, Parallel: true, OnError: panicsTo(t, &reported)}
			bubble(t, 10, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
				var done atomic.Int32
				handle := func(_ context.Context, msg *Message) error {
					if msg.Offset == 0 {
						panic("a bug")
					}
					done.Add(1)
					return nil
				}
				for range exits {
					m := join(t, g)
					require.IsType(t, &PanicError{}, m.Handle(t.Context(), handle))
					die(t, m)
				}
				require.Zero(t, reported)
				m := join(t, g)
				returned := handleFor(t, m, time.Minute, handle)
				require.NoError(t, m.Close())
				require.Zero(t, returned)
				require.Positive(t, reported)
				require.EqualValues(t, 9, done.Load())
				require.Empty(t, listed(t, g))
			})
		}
	}
}

func TestWorkersCallOnErrorOneAtATime(t *testing.T) {
	var calls, running atomic.Int32
	opts := Options{RetryFor: time.Hour, MaxAttempts: 1, Workers: 4, Parallel: true, OnError: func(error) {
		calls.Add(1)
		require.EqualValues(t, 1, running.Add(1))
		runtime.Gosched()
		running.Add(-1)
	}}
	bubble(t, 8, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		require.LessOrEqual(t, handleFor(t, m, 10*time.Second, func(context.Context, *Message) error { panic("a bug") }), 8)
		require.NoError(t, m.Close())
		require.Greater(t, calls.Load(), int32(8))
	})
}

func TestLoopAroundHandleToEndEnds(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		for _, workers := range []int{1, 4} {
			opts := Options{RetryFor: 24 * time.Hour, Workers: workers, Parallel: true, OnError: panicsTo(t, new(int))}
			bubble(t, 4, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
				handle := func(_ context.Context, msg *Message) error {
					if msg.Offset == 1 {
						panic("a bug")
					}
					return nil
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				m, returned := join(t, g), 0
				err := m.HandleToEnd(ctx, handle)
				for errors.As(err, new(*PanicError)) {
					returned++
					if restarts {
						require.NoError(t, m.Close())
						m = join(t, g)
					}
					err = m.HandleToEnd(ctx, handle)
				}
				require.NoError(t, errors.Join(err, m.Close()))
				require.LessOrEqual(t, returned, 5)
				require.Equal(t, uint64(4), entry(t, g).Next)
				require.Equal(t, "the handler panicked: a bug", listed(t, g)[0].Error)
			})
		}
	}
}

// The errors before a restart are not known to be panics, so they must not turn one panic into a dead letter.
func TestOnePanicAfterAnOutageIsNoDeadLetter(t *testing.T) {
	bubble(t, 1, Options{RetryFor: time.Hour, OnError: panicsTo(t, new(int))}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		handleFor(t, m, time.Minute, func(context.Context, *Message) error { return errors.New("the database is down") })
		require.NoError(t, m.Close())
		m, calls := join(t, g), 0
		require.NoError(t, m.HandleToEnd(t.Context(), func(context.Context, *Message) error {
			calls++
			if calls == 1 {
				panic("a bug")
			}
			return nil
		}))
		require.NoError(t, m.Close())
		require.Empty(t, listed(t, g))
	})
}

func TestPanicBesideALongJobStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startService(t, 1, 100, Options{RetryFor: time.Hour}, func(_ *service, life context.Context, msg *Message) error {
			switch msg.Offset {
			case 0:
				return busy(life, time.Minute)
			case 20:
				panic("a bug")
			}
			return busy(life, jobTime)
		})
		pass(30 * time.Second)
		require.Equal(t, 98, s.finishedCount())
		require.Equal(t, 1, s.warnings("Handle returns a panic"))
		require.Positive(t, s.warnings("keeps panicking"))
	})
}
