package group

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
)

// fillable returns mem as a disk on which no file grows and no directory is created while full is set.
func fillable(mem *vfstest.Mem) (_ vfs.FS, full *atomic.Bool) {
	full = new(atomic.Bool)
	return vfstest.NewFault(mem, func(op vfstest.Op) error {
		info, err := mem.Stat(op.Path)
		grows := op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt && op.Off+int64(op.Size) > info.Size
		if full.Load() && (grows || op.Kind == vfstest.OpMkdir && err != nil) {
			return syscall.ENOSPC
		}
		return nil
	}), full
}

// onFullDisk runs a test on a topic of two partitions with five records each. Its group is registered, has never had
// a member, and its disk is full.
func onFullDisk(t *testing.T, test func(t *testing.T, g *Group, full *atomic.Bool)) {
	synctest.Test(t, func(t *testing.T) {
		fsys, full := fillable(vfstest.NewMem())
		newTopic(t, fsys, 2, 5)
		g := open(t, fsys, "orders", Options{MaxAttempts: 1, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, g.Register(t.Context()))
		full.Store(true)
		test(t, g, full)
	})
}

func TestGroupWorksOnFullDisk(t *testing.T) {
	onFullDisk(t, func(t *testing.T, g *Group, _ *atomic.Bool) {
		g.opts.NoWait = true
		m := join(t, g)
		require.Len(t, all(t, m), 10)
		require.NoError(t, m.CommitSync())
		require.Equal(t, map[int]uint64{0: 5, 1: 5}, committed(t, g))
		_, err := g.Reset(t.Context(), ToStart())
		require.ErrorAs(t, err, new(*HeldError))
		require.ErrorAs(t, g.Unregister(t.Context()), new(*HeldError))
		require.NoError(t, m.Close())

		_, err = g.Reset(t.Context(), ToStart())
		require.NoError(t, err)
		require.Equal(t, map[int]uint64{0: 0, 1: 0}, committed(t, g))
		require.NoError(t, g.Unregister(t.Context()))
		_, err = g.Lag(t.Context())
		require.ErrorIs(t, err, ErrNotRegistered)
	})
}

// TestGroupWithoutDirectoriesOnFullDisk: a mirror or an older release has registered a group that nobody has joined.
func TestGroupWithoutDirectoriesOnFullDisk(t *testing.T) {
	onFullDisk(t, func(t *testing.T, g *Group, _ *atomic.Bool) {
		require.NoError(t, g.updateOffsets(func(f *offsets.File) error {
			f.Set("old", "orders-0", offsets.Entry{})
			return nil
		}))
		old, err := Open("orders", "old", &g.opts)
		require.NoError(t, err)
		_, err = old.Reset(t.Context(), ToEnd())
		require.NoError(t, err)
		require.NoError(t, old.Unregister(t.Context()))
	})
}

func TestMembersAreListedOnceThereIsSpace(t *testing.T) {
	onFullDisk(t, func(t *testing.T, g *Group, full *atomic.Bool) {
		first, second := join(t, g), join(t, g)
		require.Equal(t, []int{2, 0}, settle(t, 2, first, second))
		full.Store(false)
		require.Equal(t, []int{1, 1}, settle(t, 2, first, second))
		lags, err := g.Lag(t.Context())
		require.NoError(t, err)
		for _, lag := range lags {
			require.NotNil(t, lag.Member, "partition %d", lag.Partition)
		}
		require.NoError(t, errors.Join(first.nextReport(), second.nextReport(), first.Close(), second.Close()))
	})
}

func TestLeavingNeedsNoSpace(t *testing.T) {
	onFullDisk(t, func(t *testing.T, g *Group, full *atomic.Bool) {
		full.Store(false)
		m := join(t, g)
		full.Store(true)
		require.NoError(t, m.announceLeaving(true))
		require.NoError(t, m.Close())
	})
}

func TestDeadLetterWaitsForSpace(t *testing.T) {
	onFullDisk(t, func(t *testing.T, g *Group, full *atomic.Bool) {
		m := join(t, g)
		handled := make(chan error)
		go func() {
			handled <- m.Handle(t.Context(), func(_ context.Context, msg *Message) error {
				if msg.Partition() == 0 && msg.Offset == 2 {
					return errors.New("poison")
				}
				return nil
			})
		}()
		pass(time.Minute)
		require.Equal(t, map[int]uint64{0: 2, 1: 5}, committed(t, g))
		full.Store(false)
		pass(time.Minute)
		require.Equal(t, map[int]uint64{0: 5, 1: 5}, committed(t, g))
		require.Len(t, lettersOf(t, g.opts.FS, g), 1)
		require.NoError(t, m.Close())
		<-handled
	})
}

// failing returns a handler that fails the records that bad selects, and counts its calls.
func failing(calls *atomic.Int64, bad func(offset uint64) bool) func(context.Context, *Message) error {
	return func(_ context.Context, msg *Message) error {
		calls.Add(1)
		if bad(msg.Offset) {
			return errors.New("poison")
		}
		return nil
	}
}

// TestDeadLettersSpendTheReserve: a producer takes each free block before each job.
func TestDeadLettersSpendTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewDisk(vfstest.NewMem(), nil)
		newTopic(t, disk, 1, 60)
		g := open(t, disk, "orders", Options{MaxAttempts: 1, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, g.Register(t.Context()))
		disk.Leave(0)
		m := join(t, g)
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			disk.Leave(0)
			msg.Nack(errors.New("poison"))
		}
		require.NoError(t, m.Close())
		require.Equal(t, map[int]uint64{0: 60}, committed(t, g))
		require.Len(t, lettersOf(t, disk, g), 60)
	})
}

// TestIterationEndsWhileLettersWait: HandleToEnd finishes what it can and fails. Once the fault is gone, it finishes the rest.
func TestIterationEndsWhileLettersWait(t *testing.T) {
	const records = 1100
	one, every := func(offset uint64) bool { return offset == 5 }, func(offset uint64) bool { return offset >= 5 }
	for name, c := range map[string]struct {
		opts  Options
		errno error
		bad   func(uint64) bool
		calls int64
	}{
		"one":             {Options{}, syscall.ENOSPC, one, records},
		"parallel":        {Options{Workers: 4, Parallel: true}, syscall.ENOSPC, one, records},
		"no permission":   {Options{}, syscall.EACCES, one, records},
		"1,024":           {Options{}, syscall.ENOSPC, every, 5 + 1024},
		"bytes in flight": {Options{MaxInFlightBytes: 20}, syscall.ENOSPC, every, 5 + 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				newTopic(t, mem, 1, records)
				var fixed atomic.Bool
				fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
					if op.Kind != vfstest.OpMkdir || !strings.HasSuffix(op.Path, "dead") || fixed.Load() {
						return nil
					}
					return c.errno
				})
				c.opts.MaxAttempts, c.opts.Logger = 1, slog.New(slog.DiscardHandler)
				g := open(t, fsys, "orders", c.opts)
				m := join(t, g)
				defer m.Close()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				var calls atomic.Int64
				err := m.HandleToEnd(ctx, failing(&calls, c.bad))
				require.ErrorIs(t, err, c.errno)
				if c.errno == syscall.ENOSPC {
					require.ErrorContains(t, err, "stop the producers and free 513 KiB")
				}
				require.Equal(t, c.calls, calls.Load())
				require.NoError(t, m.CommitSync())
				require.Equal(t, map[int]uint64{0: 5}, committed(t, g))

				fixed.Store(true)
				require.NoError(t, m.HandleToEnd(ctx, failing(&calls, one)))
				require.EqualValues(t, records, calls.Load(), "each record once")
				require.NoError(t, m.CommitSync())
				require.Equal(t, map[int]uint64{0: records}, committed(t, g))
			})
		})
	}
}

// TestWaitingLettersAreTriedOneAtATime: if each were tried after each delay, their failures would starve the other records.
func TestWaitingLettersAreTriedOneAtATime(t *testing.T) {
	onFullDisk(t, func(t *testing.T, g *Group, _ *atomic.Bool) {
		g.opts.RetryDelay, g.opts.RetryMax = time.Hour, time.Hour
		m := join(t, g)
		ctx, cancel := context.WithTimeout(t.Context(), claimBackoff+time.Second)
		defer cancel()
		require.ErrorIs(t, m.Handle(ctx, func(_ context.Context, msg *Message) error {
			msg.Dead(nil)
			return nil
		}), context.DeadlineExceeded)
		for _, s := range *m.list.Load() {
			require.Equal(t, 5+1, s.errs.deadStreak.count, "five first writes, and one more")
		}
		require.ErrorContains(t, private.Of(m).UnwrittenLetters(), "10 dead letters")
		require.NoError(t, m.Close())
	})
}
