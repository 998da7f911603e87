package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

var errOutage = errors.New("the database is down")

// handleAttempts handles the records of m to the end with job, and returns each attempt as OFFSET/ATTEMPT.
func handleAttempts(t *testing.T, m *Member, job func(*Message) error) (attempts string, err error) {
	var all []string
	err = m.HandleToEnd(t.Context(), func(_ context.Context, msg *Message) error {
		all = append(all, fmt.Sprintf("%d/%d", msg.Offset, msg.Attempts))
		return job(msg)
	})
	return strings.Join(all, " "), err
}

func failAt(offset uint64, err error) func(*Message) error {
	return func(msg *Message) error {
		if msg.Offset == offset {
			return err
		}
		return nil
	}
}

func succeed(*Message) error { return nil }

func requireStuck(t *testing.T, err error, offset uint64) *StuckError {
	t.Helper()
	var stuck *StuckError
	require.ErrorAs(t, err, &stuck)
	require.Equal(t, offset, stuck.Offset)
	return stuck
}

func warningsTo(text *strings.Builder) *slog.Logger {
	return slog.New(slog.NewTextHandler(text, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func TestOrderedRefusesParallel(t *testing.T) {
	_, err := Open("log", "g", &Options{FS: vfstest.NewMem(), Ordered: true, Parallel: true})
	require.ErrorIs(t, err, fs.ErrInvalid)
}

func TestOrderedRetryHoldsBackLaterRecords(t *testing.T) {
	bubble(t, 4, Options{Ordered: true}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		attempts, err := handleAttempts(t, m, func(msg *Message) error {
			if msg.Offset == 1 && msg.Attempts < 3 {
				return errOutage
			}
			return nil
		})
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, "0/1 1/1 1/2 1/3 2/1 3/1", attempts)
	})
}

func TestOrderedStopsAfterTheLastAttempt(t *testing.T) {
	// A handler's error must not pass for a clean stop or a pause.
	for _, cause := range []error{errOutage, context.Canceled, syscall.ENOSPC} {
		bubble(t, 4, Options{Ordered: true, MaxAttempts: 3}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			m := join(t, g)
			attempts, err := handleAttempts(t, m, failAt(1, cause))
			require.Equal(t, "0/1 1/1 1/2 1/3", attempts)
			require.Equal(t, cause, requireStuck(t, err, 1).Err)
			require.NotErrorIs(t, err, cause)
			require.EqualError(t, err, "stopped at record 0@1 after 3 attempts: "+cause.Error()+
				"; the next run tries that record again; to skip it, run 'jlq group commit log g 2'")

			attempts, err = handleAttempts(t, m, failAt(1, cause))
			require.Equal(t, "1/1 1/2 1/3", attempts)
			requireStuck(t, err, 1)

			die(t, m) // as a program does that exits at the error
			m = join(t, g)
			attempts, err = handleAttempts(t, m, succeed)
			require.NoError(t, errors.Join(err, m.Close()))
			require.Equal(t, "1/1 2/1 3/1", attempts)
			require.Empty(t, listed(t, g))
		})
	}
}

func TestOrderedStopsAfterRetryFor(t *testing.T) {
	var warnings strings.Builder
	bubble(t, 2, Options{Ordered: true, RetryFor: time.Hour, Logger: warningsTo(&warnings)}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m, began := join(t, g), time.Now()
		_, err := handleAttempts(t, m, failAt(1, errOutage))
		requireStuck(t, err, 1)
		require.GreaterOrEqual(t, time.Since(began), time.Hour)
		require.NoError(t, m.Close())
	})
	require.Equal(t, 1, strings.Count(warnings.String(), "\n"))
	require.Regexp(t, `wait for 0@1, which has failed \d times: the database is down`, warnings.String())
}

func TestOrderedStopsAtARejectedRecord(t *testing.T) {
	broken := true
	check := func(data []byte) error {
		if broken && string(data) == `{"n":1}` {
			return errOutage
		}
		return nil
	}
	for _, opts := range []Options{
		{Ordered: true, Where: func(data []byte) (bool, error) { return true, check(data) }},
		{Ordered: true, Decode: func(data []byte) (any, error) { return 1, check(data) }},
	} {
		bubble(t, 3, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			m := join(t, g)
			broken = true
			attempts, err := handleAttempts(t, m, succeed)
			require.Equal(t, "0/1", attempts)
			require.ErrorIs(t, requireStuck(t, err, 1).Err, errOutage)
			broken = false
			attempts, err = handleAttempts(t, m, succeed)
			require.NoError(t, errors.Join(err, m.Close()))
			require.Equal(t, "1/1 2/1", attempts)
		})
	}
}

func TestOrderedStopsAtTheLastPanic(t *testing.T) {
	for _, retryFor := range []time.Duration{0, time.Hour} {
		bubble(t, 2, Options{Ordered: true, MaxAttempts: 2, RetryFor: retryFor}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			m := join(t, g)
			crash := func(*Message) error { panic("nil map") }
			_, err := handleAttempts(t, m, crash)
			require.ErrorAs(t, err, new(*PanicError))
			attempts, err := handleAttempts(t, m, crash)
			require.Equal(t, "0/2", attempts)
			require.NotErrorAs(t, err, new(*PanicError), "a loop that continues after a panic must end")
			require.ErrorAs(t, requireStuck(t, err, 0).Err, new(*PanicError))
			require.NoError(t, m.Close())
			require.Empty(t, listed(t, g))
		})
	}
}

func TestOrderedStopsAtARecordThatCrashes(t *testing.T) {
	for _, limit := range []int{1, 2, 5} {
		bubble(t, 4, Options{Ordered: true, MaxAttempts: limit, Logger: slog.New(slog.DiscardHandler)}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
			// run acks the records before offset 2, at which it dies.
			run := func() error {
				m := join(t, g)
				for msg, err := range m.MessagesToEnd(t.Context()) {
					if err != nil {
						require.NoError(t, m.Close())
						return err
					}
					if msg.Offset == 2 {
						break
					}
					msg.Ack()
				}
				die(t, m)
				return nil
			}
			var err error
			for runs := 0; err == nil; runs++ {
				require.Less(t, runs, 10)
				err = run()
			}
			require.ErrorContains(t, requireStuck(t, err, 2), "consumer crashed")
			require.Empty(t, listed(t, g))

			m := join(t, g)
			attempts, err := handleAttempts(t, m, succeed)
			require.NoError(t, errors.Join(err, m.Close()))
			require.Equal(t, "2/1 3/1", attempts)
		})
	}
}

func TestOrderedGoesOnAfterDead(t *testing.T) {
	bubble(t, 3, Options{Ordered: true, MaxAttempts: 1, Logger: slog.New(slog.DiscardHandler)}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		attempts, err := handleAttempts(t, m, func(msg *Message) error {
			if msg.Offset == 1 {
				msg.Dead(errOutage)
			}
			return nil
		})
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, "0/1 1/1 2/1", attempts)

		// A redriven record has been passed already, so its failure stops nothing.
		_, err = g.Redrive(t.Context(), nil)
		require.NoError(t, err)
		m = join(t, g)
		attempts, err = handleAttempts(t, m, failAt(1, errOutage))
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, "1/2", attempts)
		require.Len(t, listed(t, g), 1)
		require.Equal(t, map[int]uint64{0: 3}, committed(t, g))
	})
}

func TestOrderedStopAwaitsTheOtherPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 3, 2)
		g := open(t, mem, "orders", Options{Ordered: true, Workers: 3, MaxAttempts: 2})
		m := join(t, g)
		err := m.Handle(t.Context(), func(job context.Context, msg *Message) error {
			if msg.Partition() == 1 {
				return errOutage
			}
			return busy(job, time.Minute)
		})
		require.Equal(t, 1, requireStuck(t, err, 0).Partition)
		require.ErrorContains(t, err, "'jlq group commit "+human.ShellPath(filepath.Join("orders", "1"))+" g 1'")
		require.Equal(t, map[int]uint64{0: 1, 1: 0, 2: 1}, committed(t, g))
		require.NoError(t, m.Close())
	})
}

func TestOrderedWarnsOfAnUnansweredMessage(t *testing.T) {
	var warnings strings.Builder
	bubble(t, 2, Options{Ordered: true, Logger: warningsTo(&warnings)}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		take(t, m, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, err := range m.Messages(ctx) {
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.NoError(t, m.Close())
	})
	require.Contains(t, warnings.String(), "wait until 0@0 is finished")
}

func TestOrderedWarnsOfOvertakenRecords(t *testing.T) {
	bubble(t, 4, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		require.Len(t, runOnce(t, g, 1, 3), 4)

		var warnings strings.Builder
		m := join(t, open(t, mem, "log", Options{Ordered: true, MaxAttempts: 2, Logger: warningsTo(&warnings)}))
		_, err := handleAttempts(t, m, failAt(1, errOutage))
		requireStuck(t, err, 1)
		attempts, err := handleAttempts(t, m, succeed)
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, "1/1 3/2", attempts, "the stop keeps the ack of record 2")
		require.Equal(t, 1, strings.Count(warnings.String(), "'jlq group reset log g 1'"))
	})
}

func TestGroupStaysOrderedUntilDeleted(t *testing.T) {
	plain := Options{MaxAttempts: 1, Logger: slog.New(slog.DiscardHandler)}
	bubble(t, 4, plain, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		run := func(opts Options) (string, error) {
			m := join(t, open(t, mem, "log", opts))
			attempts, err := handleAttempts(t, m, failAt(1, errOutage))
			require.NoError(t, m.Close())
			return attempts, err
		}
		require.NoError(t, g.Register(t.Context()))
		require.NoError(t, open(t, mem, "log", Options{Ordered: true}).Register(t.Context()))

		parallel, dry, suspended := plain, plain, plain
		parallel.Parallel, parallel.Workers, dry.NoCommit = true, 4, true
		private.Of(&suspended).Unorder()
		for _, opts := range []Options{dry, plain, parallel, suspended, plain} {
			_, err := g.Reset(t.Context(), ToStart())
			require.NoError(t, err)
			attempts, err := run(opts)
			if opts.unordered {
				require.NoError(t, err)
				require.Equal(t, "0/1 1/1 2/1 3/1", attempts)
				continue
			}
			requireStuck(t, err, 1)
			require.Equal(t, "0/1 1/1", attempts)
		}

		require.NoError(t, g.Unregister(t.Context()))
		_, err := run(plain)
		require.NoError(t, err)
	})
}

func TestRunningMemberAdoptsTheOrderWithItsNextClaim(t *testing.T) {
	bubble(t, 3, Options{MaxAttempts: 1}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		holder, standby := join(t, g), join(t, g)
		require.NoError(t, open(t, mem, "log", Options{Ordered: true}).Register(t.Context()))
		require.NoError(t, holder.Close())
		_, err := handleAttempts(t, standby, failAt(1, errOutage))
		requireStuck(t, err, 1)
		require.NoError(t, standby.Close())
	})
}

func TestRunningMemberAdoptsTheOrder(t *testing.T) {
	for _, journals := range []bool{false, true} {
		bubble(t, 4, Options{MaxAttempts: 2, Parallel: true}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
			m := join(t, g)
			m.journaling.Store(journals)
			require.NoError(t, open(t, mem, "log", Options{Ordered: true}).Register(t.Context()))
			attempts, err := handleAttempts(t, m, failAt(1, errOutage))
			requireStuck(t, err, 1)
			require.Equal(t, "0/1 1/1 1/2", attempts)
			require.NoError(t, m.Close())
			require.Equal(t, map[int]uint64{0: 1}, committed(t, g))
		})
	}
}

// Of the records that are in flight when the group becomes ordered, only the first can stop the member.
func TestAdoptedOrderStopsAtTheFirstUnfinishedRecord(t *testing.T) {
	bubble(t, 5, Options{MaxAttempts: 1}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		running := take(t, m, 3)
		require.NoError(t, open(t, mem, "log", Options{Ordered: true}).Register(t.Context()))
		running[1].Ack()
		require.NoError(t, m.CommitSync())
		running[2].Nack(errOutage)
		running[0].Nack(errOutage)

		attempts, err := handleAttempts(t, m, succeed)
		requireStuck(t, err, 0)
		require.Empty(t, attempts)
		attempts, err = handleAttempts(t, m, succeed)
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, "0/1 3/1 4/1", attempts)
		require.Len(t, listed(t, g), 1)
	})
}

// Whenever the power fails, a new group is missing or ordered, and an existing one is ordered once a member has joined.
func TestOrderSurvivesACrash(t *testing.T) {
	for _, exists := range []bool{false, true} {
		for n, joined := 1, false; !joined; n++ {
			mem := vfstest.NewMem()
			fill(t, mem, "log", 1)
			require.NoError(t, mem.SyncDir("."))
			if exists {
				require.NoError(t, open(t, mem, "log", Options{}).Register(t.Context()))
			}
			g, err := Open("log", "g", &Options{FS: vfstest.NewFault(mem, vfstest.CrashAt(n)), Ordered: true})
			if err == nil {
				joined = g.Register(t.Context()) == nil
			}
			file, err := open(t, mem.Crash(vfstest.CrashConfig{}), "log", Options{}).readOffsets()
			require.NoError(t, err)
			if joined || !exists && file.Groups["g"] != nil {
				require.True(t, file.IsOrdered("g"), "step %d", n)
			}
		}
	}
}

func TestOrderedStopsBeforeTrimmedRecords(t *testing.T) {
	for _, running := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			p, err := partition.Open("log", &partition.Options{FS: mem, SegmentRecords: 2})
			require.NoError(t, err)
			for range 8 {
				_, err := p.Append([]byte("{}"))
				require.NoError(t, err)
			}
			g := open(t, mem, "log", Options{Ordered: true})
			m := join(t, g)
			for offset := range 2 {
				require.EqualValues(t, offset, ackOne(t, m))
			}
			if !running {
				require.NoError(t, m.Close())
			}
			_, err = p.ApplyTrim(partition.TrimPolicy{Before: 6, Force: true})
			require.NoError(t, errors.Join(err, p.Close()))
			if !running {
				m = join(t, g)
			}
			for range 2 {
				attempts, err := handleAttempts(t, m, succeed)
				require.Empty(t, attempts)
				requireStuck(t, err, 2)
				require.ErrorAs(t, err, new(*LostError))
				require.ErrorContains(t, err, "'jlq group reset log g 6'")
			}
			puller, err := m.Puller()
			require.NoError(t, err)
			_, err = puller.TryNext()
			requireStuck(t, err, 2)
			puller.Close()
			require.NoError(t, m.Close())
			require.Equal(t, map[int]uint64{0: 2}, committed(t, g))

			_, err = g.Reset(t.Context(), ToOffset(6))
			require.NoError(t, err)
			m = join(t, g)
			require.Equal(t, []uint64{6, 7}, all(t, m))
			require.NoError(t, m.Close())
		})
	}
}

func TestOrderedStopsBeforeAMissingRotatedFile(t *testing.T) {
	// The first file is the one that the group has begun, and the second one is in the middle of the set.
	for gone, delivered := range map[string]int{"app.log.3": 0, "app.log.2": 1} {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), 2)
			g := open(t, a.fs, "app.log", Options{Ordered: true})
			_, err := consumeOnce(t, g)
			require.NoError(t, err)
			for range 3 {
				a.write("app.log", 1)
				a.rotate("create")
			}
			a.write("app.log", 1)
			require.NoError(t, a.fs.Remove(gone))

			got, err := consumeOnce(t, g)
			require.ElementsMatch(t, a.written[2:2+delivered], got, gone)
			require.ErrorAs(t, err, new(*StuckError), gone)
			got, err = consumeOnce(t, g)
			require.Empty(t, got, gone)
			require.ErrorContains(t, err, "--ordered=false to go on in the next one", gone)
			require.ErrorContains(t, err, "'jlq group reset app.log g start'", gone)

			var suspended Options
			private.Of(&suspended).Unorder()
			got, err = consumeOnce(t, open(t, a.fs, "app.log", suspended))
			require.ErrorAs(t, err, new(*PartitionError), gone)
			require.Equal(t, a.written[3+delivered:], got, gone)
		})
	}
}

// ackOne acks the next message of m, and returns its offset.
func ackOne(t *testing.T, m *Member) uint64 {
	msg := take(t, m, 1)[0]
	offset := msg.Offset
	msg.Ack()
	return offset
}

// Workers with several goroutines fail, panic, join, stop and are killed at random. In each partition, the first successes
// are in offset order without a gap.
func TestOrderedServiceModel(t *testing.T) {
	testplan.Concurrent(t)
	const partitions, records = 4, 60
	random := testplan.Rand(t)
	var mu sync.Mutex // guards random and next
	draw := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	for range testplan.Count(2, 5, 100) {
		synctest.Test(t, func(t *testing.T) {
			var next [partitions]uint64 // the offset after the furthest success
			opts := Options{Ordered: true, MaxAttempts: 1 + draw(3)}
			s := startService(t, partitions, records, opts, func(_ *service, life context.Context, msg *Message) error {
				mu.Lock()
				if want := next[msg.Partition()]; msg.Offset > want {
					t.Errorf("%s is delivered before offset %d has succeeded", msg, want)
				}
				mu.Unlock()
				if err := busy(life, time.Duration(draw(400))*time.Millisecond); err != nil {
					return err
				}
				switch draw(12) {
				case 0, 1:
					return errOutage
				case 2:
					panic("nil map")
				}
				mu.Lock()
				defer mu.Unlock()
				next[msg.Partition()] = max(next[msg.Partition()], msg.Offset+1)
				return nil
			})
			stopPeer := func() {}
			for steps := 0; s.finishedCount() < partitions*records; steps++ {
				require.Less(t, steps, 1000, "the group stands still")
				pass(time.Duration(draw(3000)) * time.Millisecond)
				switch draw(6) {
				case 0:
					s.killNow()
				case 1, 2:
					stopPeer()
					stopPeer = s.addWorker(draw(2) == 0)
				}
			}
			require.Empty(t, s.deadLetters())
		})
	}
}
