package group

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestStalled(t *testing.T) {
	for _, noCommit := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), 3)
			_, err := consumeOnce(t, open(t, a.fs, "app.log", Options{}))
			require.NoError(t, err)
			cut(t, a.fs, "app.log", lines("edited", 5))
			g := open(t, a.fs, "app.log", Options{NoCommit: noCommit})
			m := join(t, g)
			got, err := consumeAll(t, m, true)
			require.Empty(t, got)
			require.ErrorIs(t, err, ErrLogTruncated)
			require.ErrorIs(t, m.Stalled(), ErrLogTruncated)
			if !noCommit {
				_, err = g.Reset(t.Context(), ToStart())
				require.NoError(t, err)
				got, err = consumeAll(t, m, true)
				require.NoError(t, errors.Join(err, m.Stalled()))
				require.Len(t, got, 5)
			}
			require.NoError(t, m.Close())
		})
	}
	for cause, stalls := range map[error]bool{syscall.EIO: true, syscall.ENOSPC: false} {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), 3)
			var failure error
			m := join(t, open(t, vfstest.NewFault(a.fs, func(op vfstest.Op) error {
				if op.Kind != vfstest.OpRename {
					return nil
				}
				return failure
			}), "app.log", Options{CommitEvery: -1}))
			failure = cause
			_, err := consumeAll(t, m, true)
			require.Equal(t, stalls, errors.Is(err, cause), "a full disk is only a pause")
			require.Equal(t, stalls, m.Stalled() != nil)
			failure = nil
			got, err := consumeAll(t, m, true)
			require.NoError(t, errors.Join(err, m.Stalled(), m.Close()))
			require.ElementsMatch(t, a.written, got)
		})
	}
}

// The committed offset cannot pass such a record, although later ones are still delivered.
func TestStalledByDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 3)
		var repaired atomic.Bool
		m := join(t, open(t, vfstest.NewFault(a.fs, func(op vfstest.Op) error {
			if op.Kind.Changes() && strings.Contains(op.Path, ".dead") && !repaired.Load() {
				return syscall.EACCES
			}
			return nil
		}), "app.log", Options{}))
		consumeFor := func(d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			for msg, err := range m.Messages(ctx) {
				if err == nil {
					msg.Dead(errors.New("bad record"))
				}
			}
		}
		consumeFor(time.Minute)
		require.ErrorIs(t, m.Stalled(), syscall.EACCES)
		repaired.Store(true)
		consumeFor(time.Minute)
		require.NoError(t, errors.Join(m.Stalled(), m.Close()))
	})
}

// A full disk is reported once and is no stall, but the log must never look drained.
func TestFailingLastsUntilDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 2)
		var full atomic.Bool
		m := join(t, open(t, vfstest.NewFault(a.fs, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		}), "app.log", Options{RetryDelay: time.Hour, RetryMax: time.Hour}))
		p, err := m.Puller()
		require.NoError(t, err)
		msg, err := p.Next(t.Context())
		require.NoError(t, err)
		msg.Ack()
		require.NoError(t, m.CommitSync())

		full.Store(true)
		for range 500 {
			_, err := p.TryNext()
			require.Error(t, err)
			require.ErrorIs(t, private.Of(m).Failing(), syscall.ENOSPC)
			time.Sleep(20 * time.Millisecond)
		}
		require.NoError(t, m.Stalled())

		full.Store(false)
		time.Sleep(claimBackoff)
		msg, err = p.TryNext()
		require.NoError(t, err)
		require.EqualValues(t, 1, msg.Offset)
		require.NoError(t, private.Of(m).Failing())
		p.Close()
		require.NoError(t, m.Close())
	})
}

func TestShortageIsAPause(t *testing.T) {
	for _, shortage := range []error{syscall.ENOSPC, syscall.EMFILE} {
		synctest.Test(t, func(t *testing.T) {
			s := startService(t, 3, 1000, Options{SkipDamage: true}, func(_ *service, life context.Context, msg *Message) error {
				if msg.Offset == 20 {
					msg.Dead(errors.New("no good"))
				}
				return busy(life, jobTime)
			})
			for pauses := 1; pauses <= 2; pauses++ {
				s.setShortage(shortage)
				pass(20 * time.Second)
				require.Equal(t, pauses, s.warnings("paused for lack of"))
				require.Equal(t, pauses-1, s.warnings("resumed"))
				s.setShortage(nil)
				pass(10 * time.Second)
				require.Equal(t, pauses, s.warnings("resumed"))
				require.Equal(t, fullRate, s.rate(time.Second))
			}
			pass(2 * time.Minute)
			require.Equal(t, 3000, s.finishedCount())
			require.Len(t, s.deadLetters(), 3)
			require.Equal(t, 3, s.warnings("dead-lettered"), "a write that is repeated warns once")
			require.Equal(t, 7, s.warnings("level="), "nothing else is logged")
		})
	}
}

// A consumer that could not save its results must hear of it, even if the cause was a full disk.
func TestFullDiskInBeforeCommitIsAnError(t *testing.T) {
	bubble(t, 1, Options{BeforeCommit: func() error { return syscall.ENOSPC }}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, m.Handle(ctx, func(context.Context, *Message) error { return nil }), syscall.ENOSPC)
		require.ErrorIs(t, m.Close(), syscall.ENOSPC)
	})
}

func TestRetryForOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovery := time.Now().Add(59 * time.Minute)
		s := startService(t, 1, 30, Options{RetryFor: time.Hour, MaxInFlight: 20}, func(_ *service, _ context.Context, msg *Message) error {
			if time.Now().Before(recovery) || msg.Offset == 3 {
				return errors.New("the database is down")
			}
			return nil
		})
		pass(30 * time.Minute)
		require.Equal(t, 1, s.warnings("delivery is blocked"))
		pass(2 * time.Second)
		s.killNow()
		pass(29 * time.Minute)
		require.Empty(t, s.deadLetters())
		pass(2 * time.Minute)
		require.Equal(t, 29, s.finishedCount())
		require.Equal(t, []string{"orders-0@3"}, s.deadLetters())
	})
}

// While a record is deliverable and a worker is free, the worker gets it. The model mixes joins and graceful stops with
// every kind of fault. No job may overlap itself, and none may be repeated without a kill or a shortage. Once the faults stop,
// every record must finish, with all workers in use.
func TestWorkGoesOn(t *testing.T) {
	seeds := testplan.Rand(t)
	for run := range testplan.Count(2, 24, 1000) {
		seed := seeds.Uint64()
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { mixFaults(t, rand.New(rand.NewPCG(seed, 0)), run%2 == 0) })
		})
	}
}

// The kinds of job in TestWorkGoesOn. The others are ordinary.
const (
	jobCrashes = iota
	jobHangs
	jobPanicsOnce
	jobFails
	jobAlwaysFails
	jobIsLong
)

// mixFaults is one run of the model. Only a harsh run has kills and shortages.
func mixFaults(t *testing.T, rng *rand.Rand, harsh bool) {
	const records = 150
	partitions := 1 + rng.IntN(4)
	kinds, kindOf := make([][]int, partitions), map[string]int{}
	for p := range kinds {
		kinds[p] = slices.Repeat([]int{-1}, records)
	}
	for kind, most := range []int{jobCrashes: 3, jobHangs: 2, jobPanicsOnce: 4, jobFails: 30, jobAlwaysFails: 2, jobIsLong: 4} {
		if kind == jobCrashes && !harsh {
			continue
		}
		for range rng.IntN(most + 1) {
			kinds[rng.IntN(partitions)][rng.IntN(records)] = kind
		}
	}
	faulty, endFaults := context.WithCancel(t.Context())
	defer endFaults()
	opts := Options{RetryFor: time.Hour, DrainTimeout: time.Hour} // Close would otherwise leave the long jobs
	s := startService(t, partitions, records, opts, func(s *service, life context.Context, msg *Message) error {
		kind := -1
		if msg.Offset < records {
			kind = kinds[msg.Partition()][msg.Offset]
		}
		starts := locked(s, func() int {
			kindOf[msg.String()] = kind
			return s.started[msg.String()]
		})
		switch {
		case kind == jobCrashes:
			return s.crashAfter(life, time.Duration(msg.Offset%3)*jobTime)
		case kind == jobPanicsOnce && starts == 1:
			panic("a bug")
		case kind == jobFails && faulty.Err() == nil:
			return errors.New("the database is down")
		case kind == jobAlwaysFails:
			return errors.New("no such address")
		case kind == jobIsLong && faulty.Err() == nil:
			return busy(life, 20*time.Second)
		}
		for kind == jobHangs && faulty.Err() == nil && busy(life, time.Second) == nil {
		}
		return busy(life, jobTime)
	})

	var stops []func()
	for range rng.IntN(16) {
		pass(time.Duration(rng.IntN(6000)) * time.Millisecond)
		switch event := rng.IntN(7); {
		case event <= 1:
			stops = append(stops, s.addWorker(event == 0))
		case event == 2 && len(stops) > 0:
			stops[0]()
			stops = stops[1:]
		case event == 3:
			locked(s, func() context.CancelFunc { return s.cancel })()
		case event == 4 && harsh:
			s.killNow()
		case event == 5 && harsh:
			s.setShortage([]error{syscall.ENOSPC, syscall.EMFILE}[rng.IntN(2)])
		case event == 6:
			s.setShortage(nil)
		}
	}
	pass(time.Duration(rng.IntN(100)) * time.Second)
	s.setShortage(nil)
	endFaults()
	for _, stop := range stops {
		stop()
	}

	pass(3 * time.Minute)
	dead := s.deadLetters()
	// A check that failed with the mutex held would keep the service from stopping.
	s.mu.Lock()
	seen, started, finished, mem := maps.Clone(kindOf), maps.Clone(s.started), maps.Clone(s.finished), s.mem
	struck, jobs := maps.Clone(s.struck), s.jobs
	s.mu.Unlock()
	if !harsh {
		require.Len(t, finished, jobs, "a job was repeated")
		require.Empty(t, dead)
	}
	for id, kind := range seen {
		switch {
		case kind == jobCrashes:
			require.Contains(t, dead, id)
		case slices.Contains(dead, id):
			// Kills that strike a record often enough cannot be told from crashes that it causes. The first of the five can
			// precede its start, because no commit shows how far that consumer came.
			require.True(t, struck[id] || started[id] >= 4, "%s of kind %d is a dead letter after %d starts", id, kind, started[id])
		default:
			require.Equal(t, kind != jobAlwaysFails, finished[id], "%s of kind %d", id, kind)
		}
	}
	require.Len(t, seen, partitions*records)

	p, err := partition.Open(topic.PartitionPath("orders", 0), &partition.Options{FS: mem})
	require.NoError(t, err)
	_, err = p.AppendBatch(slices.Repeat([][]byte{[]byte("1")}, 5*fullRate))
	require.NoError(t, errors.Join(err, p.Close()))
	pass(1500 * time.Millisecond)
	require.Equal(t, 2*fullRate, s.rate(2*time.Second))
}
