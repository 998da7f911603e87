package group

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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
					require.LessOrEqual(t, m.InFlight()[0].Done, msg.Offset)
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

func TestRetryForRetriesAPanicLikeAnError(t *testing.T) {
	attempts := func(fail func() error) (times []time.Duration) {
		bubble(t, 1, Options{RetryFor: 2 * time.Minute}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			m, began := join(t, g), time.Now()
			handle := func(context.Context, *Message) error {
				times = append(times, time.Since(began))
				return fail()
			}
			for err := m.HandleToEnd(t.Context(), handle); err != nil; err = m.HandleToEnd(t.Context(), handle) {
				require.IsType(t, &PanicError{}, err)
			}
			require.NoError(t, m.Close())
			require.Len(t, listed(t, g), 1)
		})
		return times
	}
	require.Equal(t, attempts(func() error { return errors.New("a bug") }), attempts(func() error { panic("a bug") }))
}

func TestProgramThatExitsAtAPanicDoesItsOtherJobs(t *testing.T) {
	bubble(t, 10, Options{RetryFor: time.Hour}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		done := 0
		for range 6 {
			m := join(t, g)
			require.IsType(t, &PanicError{}, m.Handle(t.Context(), func(_ context.Context, msg *Message) error {
				if msg.Offset == 0 {
					panic("a bug")
				}
				done++
				return nil
			}))
			die(t, m)
		}
		require.Equal(t, 9, done)
		require.Empty(t, listed(t, g))
		pass(time.Minute) // the timers of the dead members expire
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
		require.Equal(t, 1, s.warnings("orders-0@20 panicked"))
	})
}
