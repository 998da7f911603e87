package group

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
)

// A partition is given up in this order: what is in flight is waited for, what
// is finished is committed, and only then the claim is free.
func TestGiveUpInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		g := open(t, mem, "log", Options{CommitEvery: -1, DrainTimeout: time.Minute})
		unlocked := 0
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpClose && op.Path == g.holderFile(0).Dir().Path() {
				unlocked++
				require.Equal(t, uint64(2), place(t, g), "committed before it is unlocked")
				require.False(t, entry(t, g).Held, "nobody died")
			}
			return nil
		})
		m := join(t, open(t, fault, "log", Options{CommitEvery: -1, DrainTimeout: time.Minute}))
		next, stop := iter.Pull2(m.Messages(t.Context()))
		defer stop()
		pulled(t, next).Ack()
		msg := pulled(t, next)
		msg.Keep()
		closed := make(chan error, 1)
		go func() { closed <- m.Close() }()
		time.Sleep(30 * time.Second)
		require.Zero(t, unlocked, "a record is in flight")
		_, _, err := taken(t, g)
		require.ErrorIs(t, err, fs.ErrExist)
		msg.Ack()
		require.NoError(t, <-closed)
		require.Equal(t, 1, unlocked)
		require.Equal(t, uint64(2), place(t, g))
	})
}

// What is not finished in time is left to the next holder, without an attempt
// counted: nobody died. A late answer does nothing.
func TestDrainIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		g := open(t, mem, "log", Options{DrainTimeout: 2 * time.Second})
		m := join(t, g)
		next, stop := iter.Pull2(m.Messages(t.Context()))
		defer stop()
		pulled(t, next).Ack()
		msg := pulled(t, next)
		msg.Keep()
		began := time.Now()
		require.NoError(t, m.Close())
		require.Equal(t, 2*time.Second, time.Since(began))
		msg.Ack()
		require.Equal(t, offsets.Entry{Next: 1, Check: position.Check([]byte(`{"n":0}`)), Gen: 1}, entry(t, g))
	})
}

// A partition may be released, and its log closed, after a loop has listed it. The loop
// continues with the other partitions.
func TestLoopMeetsWhatWasJustGivenUp(t *testing.T) {
	bubble(t, 3, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		s := (*m.list.Load())[0]
		require.NoError(t, m.releasePartitions([]int{0}))
		_, _, err := s.claim.log.Bounds(t.Context())
		require.ErrorIs(t, err, fs.ErrClosed)
		p := loop{m: m, ctx: t.Context(), toEnd: true, seen: map[*stream]bool{}}
		require.Equal(t, errBlocked, p.attach(s))
		list := []*stream{s}
		m.list.Store(&list)
		n, err := m.Waiting(t.Context())
		require.NoError(t, err)
		require.Zero(t, n)
		require.NoError(t, m.Close())
	})
}

const waitWarning = "waits for its running jobs"

// deploy is a topic whose workers come and go. It must be used in a bubble of fake time.
type deploy struct {
	t       *testing.T
	g       *Group
	long    func(*Message) bool // selects the jobs that take a minute
	failing string              // the ID of a record that always fails

	mu     sync.Mutex
	runs   map[string]int
	last   map[int]time.Time     // when each partition last started a job
	pauses map[int]time.Duration // the longest time between two starts in each partition
	logged strings.Builder
}

func newDeploy(t *testing.T, partitions int, opts Options, long func(*Message) bool) *deploy {
	d := &deploy{t: t, long: long, runs: map[string]int{}, last: map[int]time.Time{}, pauses: map[int]time.Duration{}}
	mem := vfstest.NewMem()
	newTopic(t, mem, partitions, 200)
	opts.Logger = slog.New(slog.NewTextHandler(d, &slog.HandlerOptions{Level: slog.LevelWarn}))
	d.g = open(t, mem, "orders", opts)
	return d
}

// Write collects the warnings.
func (d *deploy) Write(line []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.logged.Write(line)
}

func (d *deploy) warnings(text string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Count(d.logged.String(), text)
}

func (d *deploy) job(_ context.Context, msg *Message) error {
	d.mu.Lock()
	d.runs[msg.String()]++
	p := msg.Partition()
	if last, ok := d.last[p]; ok {
		d.pauses[p] = max(d.pauses[p], time.Since(last))
	}
	d.last[p] = time.Now()
	d.mu.Unlock()
	if msg.String() == d.failing {
		return errors.New("no such address")
	}
	if d.long(msg) {
		time.Sleep(time.Minute)
	}
	time.Sleep(100 * time.Millisecond)
	return nil
}

// start runs a worker for three seconds, and leaves it running. cancel ends its call of Handle, but does not close it.
func (d *deploy) start() (m *Member, cancel func()) {
	m = join(d.t, d.g)
	ctx, cancel := context.WithCancel(d.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- m.Handle(ctx, d.job) }()
	d.t.Cleanup(func() {
		err := <-ended
		require.True(d.t, errors.Is(err, context.Canceled) || errors.Is(err, fs.ErrClosed), err)
		require.NoError(d.t, m.Close())
	})
	pass(3 * time.Second)
	return m, cancel
}

func (d *deploy) lag(partition int) PartitionLag {
	lags, err := d.g.Lag(d.t.Context())
	require.NoError(d.t, err)
	return lags[partition]
}

func firstJobs(msg *Message) bool { return msg.Offset == 0 }

func TestRollingDeploy(t *testing.T) {
	for _, closeFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			opts := Options{Workers: 6}
			if closeFirst {
				opts.DrainTimeout = time.Hour // Close would leave the long job
			}
			d := newDeploy(t, 6, opts, func(msg *Message) bool { return msg.String() == "orders-5@0" })
			var stops []func()
			for range 3 {
				m, stop := d.start()
				if closeFirst {
					stop = func() { go m.Close() } // the cleanup checks the result
				} else if len(stops) > 0 {
					stop = func() { require.NoError(t, m.Close()) }
				}
				stops = append(stops, stop)
			}
			for _, stop := range stops {
				stop()
				d.start()
			}
			require.NotNil(t, d.lag(5).Member, "a worker that is leaving is still shown")
			pass(80 * time.Second)
			require.Equal(t, 1, d.warnings(waitWarning))
			require.Equal(t, 1, d.warnings("level="))
			require.Len(t, d.runs, 6*200)
			for id, runs := range d.runs {
				require.Equal(t, 1, runs, id)
			}
			for p := range 5 {
				require.LessOrEqual(t, d.pauses[p], 2*time.Second, "partition %d", p)
			}
		})
	}
}

func TestWorkAndCommitsGoOnDuringAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeploy(t, 2, Options{Workers: 3, Parallel: true, MaxInFlight: 2}, firstJobs)
		first, _ := d.start()
		second, _ := d.start()
		require.Equal(t, []int{0, 1}, first.Partitions())
		stays, leaves := d.lag(0).Lag, d.lag(1).Lag
		pass(2 * time.Second)
		require.Less(t, d.lag(0).Lag, stays)
		require.Equal(t, leaves, d.lag(1).Lag)

		require.NoError(t, second.Close())
		pass(45 * time.Second)
		require.EqualValues(t, 1, d.lag(1).Lag, "a handover that nobody waits for is canceled")
	})
}

func TestSlowJobsDoNotStarveOtherPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeploy(t, 3, Options{}, func(*Message) bool { return false })
		d.start()
		d.mu.Lock()
		defer d.mu.Unlock()
		for p := range 3 {
			require.Equal(t, 300*time.Millisecond, d.pauses[p])
		}
	})
}

func TestCloseCommitsWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeploy(t, 1, Options{Workers: 2, Parallel: true}, firstJobs)
		m, _ := d.start()
		go m.Close() // the cleanup checks the result
		pass(2 * time.Second)
		require.EqualValues(t, len(d.runs)-1, d.lag(0).Acked)
		pass(time.Minute)
	})
}

func TestBusyWorkerGivesUpItsIdlePartitions(t *testing.T) {
	for workers := 1; workers <= 2; workers++ {
		synctest.Test(t, func(t *testing.T) {
			d := newDeploy(t, 2*workers, Options{Workers: workers}, firstJobs)
			d.start()
			second, _ := d.start()
			require.Len(t, second.Partitions(), workers)
			require.Zero(t, d.warnings("level="))
		})
	}
}

func TestWorkerKeepsTheLongJobRatherThanTheFailingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeploy(t, 2, Options{Workers: 2, RetryFor: time.Hour}, func(msg *Message) bool { return msg.String() == "orders-1@15" })
		d.failing = "orders-0@0"
		d.start()
		second, _ := d.start()
		require.Equal(t, []int{0}, second.Partitions())
	})
}

func TestMemberGetsItsShareBackWhenItConsumesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeploy(t, 2, Options{}, firstJobs)
		first, cancel := d.start()
		cancel()
		pass(2 * time.Minute)
		require.Len(t, first.Partitions(), 2, "nobody could take over")
		second, _ := d.start()
		require.Empty(t, first.Partitions())
		pull(t, first).Close()
		require.Equal(t, []int{1, 1}, settle(t, 2, first, second))
	})
}

func TestExpiryOfDrainTimeoutIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeploy(t, 2, Options{Workers: 2, DrainTimeout: 5 * time.Second}, firstJobs)
		d.start()
		second, _ := d.start()
		require.Empty(t, second.Partitions())
		pass(4 * time.Second)
		require.Len(t, second.Partitions(), 1)
		require.Equal(t, 1, d.warnings("the drain timeout has expired"))
	})
}

func TestMarkOfAMemberThatDiedWhileLeavingIsRemoved(t *testing.T) {
	bubble(t, 1, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		dead := join(t, g)
		die(t, dead)
		require.NoError(t, vfs.ReplaceFile(mem, g.membersDir().Join(dead.identity().ID+filename.LeavingSuffix).Path(), nil, 0o600))
		m := join(t, g)
		names, err := g.membersDir().List()
		require.NoError(t, err)
		require.Equal(t, []string{m.identity().ID}, names)
		require.NoError(t, m.Close())
	})
}

func TestRetryThatHoldsUpARotationIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		mem, opts := vfstest.NewMem(), slowRetry
		opts.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		require.NoError(t, vfs.ReplaceFile(mem, "a.jsonl", lines("old", 2), 0o600))
		m := join(t, open(t, mem, "a.jsonl", opts))
		answerDue(t, m, 0)
		require.NoError(t, mem.Rename("a.jsonl", "a.jsonl.1"))
		require.NoError(t, vfs.ReplaceFile(mem, "a.jsonl", lines("new", 2), 0o600))
		pass(10 * time.Second)
		require.Empty(t, answerDue(t, m))
		require.NoError(t, m.Close())
		require.Contains(t, logged.String(), "the next one waits until the record at offset 0")
	})
}
