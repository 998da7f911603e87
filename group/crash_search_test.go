package group

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
)

const (
	jobTime  = 200 * time.Millisecond
	fullRate = serviceWorkers * int(time.Second/jobTime) // jobs per second
	forever  = math.MaxInt64 / 2

	isolationWarning = "one at a time"
)

func ordinaryJob(_ *service, life context.Context, _ *Message) error { return busy(life, jobTime) }

// Behind a consumer that was killed, records come one at a time, each committed
// before the next, so that the one that kills is found.
func TestKillerIsFoundAndInnocentOnesAreNot(t *testing.T) {
	bubble(t, 6, Options{MaxAttempts: 3}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		deaths := 0
		for {
			m := join(t, g)
			died := false
			for msg, err := range m.MessagesToEnd(t.Context()) {
				require.NoError(t, err)
				if msg.Offset == 4 { // the process is killed with it
					died = true
					break
				}
				msg.Ack()
			}
			if !died {
				require.NoError(t, m.Close())
				break
			}
			deaths++
			mem = mem.Kill()
			require.Error(t, m.Close(), "its file system is gone")
			g = open(t, mem, "log", Options{MaxAttempts: 3})
		}
		require.LessOrEqual(t, deaths, 4)
		letters := listed(t, g)
		require.Len(t, letters, 1)
		require.Equal(t, uint64(4), letters[0].Offset)
		require.Contains(t, letters[0].Error, "crashed")
		require.Equal(t, uint64(6), entry(t, g).Next)
	})
}

func TestOneKillCostsNoThroughput(t *testing.T) {
	for _, partitions := range []int{1, 5} {
		synctest.Test(t, func(t *testing.T) {
			s := startService(t, partitions, 2000/partitions, Options{}, ordinaryJob)
			for range 3 { // each kill is the first for the records in flight
				pass(8100 * time.Millisecond)
				s.killNow()
				pass(150 * time.Millisecond)
				require.Equal(t, 2*fullRate, s.rate(2*time.Second))
			}
			require.Zero(t, s.warnings(isolationWarning))
		})
	}
}

func TestSecondKillIsolatesOnlyWhatCanHaveRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startService(t, 1, 2000, Options{}, ordinaryJob)
		for range 2 {
			pass(2150 * time.Millisecond)
			s.killNow()
		}
		pass(time.Second)
		require.Equal(t, 1, s.warnings(isolationWarning))
		require.Equal(t, 1, locked(s, func() int { return len(s.running) }))
		pass(serviceWorkers * jobTime)
		require.Equal(t, fullRate, s.rate(time.Second))
		pass(10 * time.Second)
		require.Zero(t, entriesOf(t, s.group())[0].Suspects, "every suspect is cleared")
	})
}

func TestStuckSuspectDoesNotBlockTheRest(t *testing.T) {
	for name, stuck := range map[string]func(context.Context) error{
		"hangs": func(life context.Context) error { return busy(life, forever) },
		"fails": func(context.Context) error { return errors.New("again") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startService(t, 1, 4000, Options{MaxAttempts: -1}, func(_ *service, life context.Context, msg *Message) error {
					if msg.Offset == 0 {
						return stuck(life)
					}
					return busy(life, jobTime)
				})
				for kill := range 7 {
					pass(1100 * time.Millisecond)
					s.killNow()
					pass(shortTurn + 2*serviceWorkers*jobTime)
					require.GreaterOrEqual(t, s.rate(time.Second), fullRate*7/8, "kill %d", kill)
				}
			})
		})
	}
}

// Deploys that kill a consumer with a hung job never make the others wait for more than a short turn.
func TestHungJobThroughDeploys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startService(t, 1, 4000, Options{}, func(_ *service, life context.Context, msg *Message) error {
			if msg.Offset == 3 {
				return busy(life, forever)
			}
			return busy(life, jobTime)
		})
		for kill := range 5 {
			require.Empty(t, s.deadLetters())
			pass(10 * time.Second)
			s.killNow()
			pass(shortTurn + 2*serviceWorkers*jobTime)
			require.GreaterOrEqual(t, s.rate(time.Second), fullRate*7/8, "kill %d", kill)
		}
		require.Equal(t, []string{"orders-0@3"}, s.deadLetters(), "each of its attempts has ended in a crash")
	})
}

// A consumer that ends in good order between two crashes has not cleared the records that it did not reach.
func TestShortRunsBetweenCrashes(t *testing.T) {
	bubble(t, 50, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
		crashes := 0
		for len(listed(t, open(t, mem, "log", Options{}))) == 0 {
			m := join(t, open(t, mem, "log", Options{}))
			for msg, err := range m.MessagesToEnd(t.Context()) {
				require.NoError(t, err)
				if msg.Offset == 20 {
					crashes++
					mem = mem.Kill()
					break
				}
				msg.Ack()
			}
			require.Equal(t, crashes > 0 && len(listed(t, open(t, mem, "log", Options{}))) == 0, m.Close() != nil)
			if m = join(t, open(t, mem, "log", Options{})); crashes < 2 {
				take(t, m, 1)[0].Ack()
			}
			require.NoError(t, m.Close())
		}
		require.Equal(t, 5, crashes)
	})
}

// A record that crashes its consumer becomes a dead letter, and no other does.
func TestPoisonAmongNeighbors(t *testing.T) {
	const poison = "orders-0@50"
	for name, c := range map[string]struct {
		partitions, limit int
		crashAfter        time.Duration
		neighbor          time.Duration // how long the record before the poison takes
		others            time.Duration
		deliveries        int
	}{
		"at once":                {1, 5, 0, jobTime, jobTime, 5},
		"three attempts":         {1, 3, 0, jobTime, jobTime, 3},
		"two attempts":           {1, 2, 0, 0, 0, 2},
		"fast neighbors":         {1, 5, 0, 0, 0, 5},
		"other partitions":       {4, 5, jobTime / 2, jobTime, jobTime, 5},
		"slow neighbors":         {3, 5, time.Second, 20 * time.Second, 20 * time.Second, 5},
		"after its turn":         {1, 5, 3 * time.Second, jobTime, jobTime, 5},
		"after its last turn":    {1, 5, 2 * longTurn, time.Second, time.Second, 5},
		"among long jobs":        {1, 5, 30 * time.Second, 40 * time.Second, 40 * time.Second, 5},
		"behind one that hangs":  {1, 5, 0, forever, jobTime, 5},
		"hang and few attempts":  {1, 3, 0, forever, jobTime, 4},
		"hang, other partitions": {3, 5, 0, forever, jobTime, 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				records := 100
				if c.crashAfter > longTurn {
					records = 2000 // the workers never run out of records
				}
				s := startService(t, c.partitions, records, Options{MaxAttempts: c.limit}, func(s *service, life context.Context, msg *Message) error {
					switch msg.String() {
					case poison:
						return s.crashAfter(life, c.crashAfter)
					case "orders-0@49":
						return busy(life, c.neighbor)
					}
					return busy(life, c.others)
				})
				unfinished := 1
				if c.neighbor == forever {
					unfinished++
				}
				for i := 0; i < 300 && (s.finishedCount() < c.partitions*records-unfinished || s.warnings("dead-lettered") == 0); i++ {
					pass(5 * time.Second)
				}
				require.Equal(t, []string{poison}, s.deadLetters())
				require.Equal(t, c.partitions*records-unfinished, s.finishedCount())
				require.Equal(t, c.deliveries, locked(s, func() int { return s.started[poison] }))
			})
		})
	}
}

// Each poison is the cause of its own crashes, so they do not add up against a record that hangs through all of them.
func TestHungRecordOutlivesSeveralPoisons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startService(t, 1, 2000, Options{}, func(s *service, life context.Context, msg *Message) error {
			switch {
			case msg.Offset == 0:
				return busy(life, forever)
			case msg.Offset%500 == 0:
				return s.crashAfter(life, 0)
			}
			return busy(life, jobTime)
		})
		pass(5 * time.Minute)
		require.Equal(t, []string{"orders-0@500", "orders-0@1000", "orders-0@1500"}, s.deadLetters())
	})
}

// Options.Decode and Options.Where see a record before the handler does. A crash in them is not blamed on the record before.
func TestCrashBeforeTheHandler(t *testing.T) {
	for _, place := range []string{"Decode", "Where"} {
		bubble(t, 6, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
			for range 8 {
				before := mem
				examine := func(data []byte) {
					if string(data) == `{"n":4}` && mem == before {
						mem = mem.Kill()
					}
				}
				opts := Options{Decode: func(data []byte) (any, error) { examine(data); return nil, nil }}
				if place == "Where" {
					opts = Options{Where: func(data []byte) (bool, error) { examine(data); return true, nil }}
				}
				m := join(t, open(t, mem, "log", opts))
				err := m.HandleToEnd(t.Context(), func(context.Context, *Message) error { return nil })
				if err = errors.Join(err, m.Close()); mem == before {
					require.NoError(t, err)
				}
			}
			letters := listed(t, open(t, mem, "log", Options{}))
			for _, letter := range letters {
				require.Equal(t, uint64(4), letter.Offset, place)
			}
			require.True(t, len(letters) == 1 || place == "Where", "a crash in Decode is an attempt")
		})
	}
}

// crashLoop runs a consumer again until it ends without a crash, at most twelve times. consume reports whether its process
// is killed. crashLoop returns the offsets of the dead letters.
func crashLoop(t *testing.T, mem *vfstest.Mem, opts Options, consume func(*Member) bool) (dead []uint64) {
	for range 12 {
		m := join(t, open(t, mem, "log", opts))
		if !consume(m) {
			require.NoError(t, m.Close())
			break
		}
		mem = mem.Kill()
		require.Error(t, m.Close(), "its file system is gone")
	}
	for _, letter := range listed(t, open(t, mem, "log", opts)) {
		dead = append(dead, letter.Offset)
	}
	return dead
}

// The search commits no ack of a consumer that commits by itself, and keeps the order of its records.
func TestCrashSearchWithManualCommits(t *testing.T) {
	bubble(t, 20, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
		var saved []uint64
		dead := crashLoop(t, mem, Options{CommitEvery: -1}, func(m *Member) bool {
			var buffered []uint64
			for msg, err := range m.MessagesToEnd(t.Context()) {
				require.NoError(t, err)
				if msg.Offset == 10 {
					return true
				}
				buffered = append(buffered, msg.Offset)
				msg.Ack()
			}
			saved = buffered
			return false
		})
		require.Equal(t, []uint64{10}, dead)
		require.Len(t, saved, 19)
		require.True(t, slices.IsSorted(saved))
	})
}

func TestCrashAfterPeekBlamesNoOtherRecord(t *testing.T) {
	bubble(t, 10, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
		require.Empty(t, crashLoop(t, mem, Options{}, func(m *Member) bool {
			p, err := m.Puller()
			require.NoError(t, err)
			defer p.Close()
			for {
				msg, err := private.Of(p).Peek()
				require.NoError(t, err)
				msg.Release()
				if msg.Offset == 5 {
					return true
				}
				msg, err = p.TryNext()
				require.NoError(t, err)
				msg.Ack()
			}
		}))
	})
}

func TestCrashesOfARedrivenRecordAreItsOwn(t *testing.T) {
	bubble(t, 2, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		take(t, m, 1)[0].Dead(errors.New("no good"))
		require.NoError(t, m.Close())
		_, err := g.Redrive(t.Context(), func(DeadLetter) bool { return true })
		require.NoError(t, err)
		crashes := 0
		crashLoop(t, mem, Options{RetryFor: time.Hour}, func(m *Member) bool {
			msg := take(t, m, 1)[0]
			if msg.Offset == 0 {
				crashes++
				return true
			}
			require.Equal(t, 1, msg.Attempts)
			return false
		})
		require.Equal(t, 5, crashes)
	})
}

// A member that could not store its release of a partition, as on a full disk, knows that it has not crashed.
func TestUnsavedReleaseIsNoCrash(t *testing.T) {
	bubble(t, 1, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
		var full atomic.Bool
		m := join(t, open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if full.Load() && (op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt) { // the disk copies on write
				return syscall.ENOSPC
			}
			return nil
		}), "log", Options{MaxAttempts: 1}))
		take(t, m, 1)
		full.Store(true)
		require.ErrorIs(t, m.releasePartitions([]int{0}), syscall.ENOSPC)
		full.Store(false)
		require.Equal(t, 1, take(t, m, 1)[0].Attempts)
		require.NoError(t, m.Close())
	})
}

func TestCrashOfAServerIsNoAttempt(t *testing.T) {
	bubble(t, 5, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
		for range 8 {
			var opts Options
			private.Of(&opts).Lease()
			g := open(t, mem, "log", opts)
			m := join(t, g)
			for _, msg := range take(t, m, 5) {
				require.Equal(t, 1, msg.Attempts)
			}
			require.True(t, entry(t, g).Held)
			mem = mem.Kill()
			require.Error(t, m.Close(), "its file system is gone")
		}
		m := join(t, open(t, mem, "log", Options{}))
		require.Equal(t, 1, take(t, m, 1)[0].Attempts, "also for a consumer that is no server")
		require.NoError(t, m.Close())
	})
}

// The commit that names a suspect must be durable before the suspect is delivered.
func TestSuspectWaitsForItsCommit(t *testing.T) {
	bubble(t, 3, Options{}, func(t *testing.T, mem *vfstest.Mem, _ *Group) {
		for crash := range 3 {
			var fault error
			g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind == vfstest.OpSync {
					return fault
				}
				return nil
			}), "log", Options{CommitEvery: time.Hour})
			m := join(t, g)
			p, err := m.Puller()
			require.NoError(t, err)
			msg, err := p.TryNext()
			require.NoError(t, err)
			if crash == 2 {
				msg.Ack()
				fault = errors.New("the disk fails")
				_, err = p.TryNext()
				require.ErrorIs(t, err, fault)
				fault = nil
			}
			if crash > 0 {
				msg, err = p.Next(t.Context())
				require.NoError(t, err)
				require.Equal(t, uint64(1), msg.Offset)
				x := entry(t, g).Suspects
				require.Greater(t, x.End, msg.Offset)
				require.Equal(t, crash == 2, x.Turn != "" && x.Offset == 1, "%+v", x)
			}
			p.Close()
			mem = mem.Crash(vfstest.CrashConfig{})
			require.Error(t, m.Close(), "its file system is gone")
		}
	})
}
