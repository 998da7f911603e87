package group

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
)

// An idle group is not written to, and a busy one once a second, all of its
// partitions at once.
func TestCommitsOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 4, 100)
		var renames atomic.Int64
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpRename && strings.HasSuffix(op.To, "offsets.json") {
				renames.Add(1)
			}
			return nil
		})
		g := open(t, fault, "orders", Options{})
		m := join(t, g)
		got := 0
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			msg.Ack()
			got++
		}
		require.Equal(t, 400, got)
		before := renames.Load()
		time.Sleep(1500 * time.Millisecond)
		require.Equal(t, before+1, renames.Load(), "four partitions, one replacement")
		time.Sleep(time.Minute)
		require.Equal(t, before+1, renames.Load())
		require.NoError(t, m.Close())
		require.Equal(t, before+1, renames.Load())
		lags, err := g.Lag(t.Context())
		require.NoError(t, err)
		for _, l := range lags {
			require.Zero(t, l.Lag)
		}
	})
}

// TestBeforeCommit: what the consumer could not bring to its place is not
// committed, and nobody counts as dead for it.
func TestBeforeCommit(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 3)
	full := errors.New("full")
	var fails error
	opts := Options{CommitEvery: -1, BeforeCommit: func() error { return fails }}
	consume := func(m *Member) {
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			msg.Ack()
			if msg.Offset == 0 {
				break
			}
		}
	}
	m := join(t, open(t, mem, "log", opts))
	consume(m)
	require.NoError(t, m.CommitSync())
	require.Equal(t, uint64(1), entry(t, m.g).Next)
	consume(m)
	fails = full
	require.ErrorIs(t, m.CommitSync(), full)
	require.ErrorIs(t, m.Close(), full)
	require.Equal(t, offsets.Entry{Next: 1, Check: entry(t, m.g).Check, Gen: 1}, entry(t, m.g))

	fails = nil
	m = join(t, open(t, mem, "log", opts))
	consume(m)
	require.NoError(t, m.Close())
	require.Equal(t, uint64(3), entry(t, m.g).Next)
}

// The acks that arrive during a commit share the next one, and none returns before it is durable.
func TestConcurrentCommitsShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 32
		mem := vfstest.NewMem()
		fill(t, mem, "log", clients)
		disk := make(chan struct{}) // each value completes a sync
		g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && filepath.ToSlash(op.Path) == "log/offsets.json.journal" {
				<-disk
			}
			return nil
		}), "log", Options{CommitEvery: -1})
		m := join(t, g)
		var all sync.WaitGroup
		var returned atomic.Int64
		errs := make([]error, clients)
		for i, msg := range take(t, m, clients) {
			msg.Ack()
			all.Go(func() { errs[i] = m.CommitSync(); returned.Add(1) })
			synctest.Wait()
		}
		disk <- struct{}{}
		synctest.Wait()
		require.EqualValues(t, 1, returned.Load())
		disk <- struct{}{}
		all.Wait()
		require.Equal(t, make([]error, clients), errs)
		after := mem.Crash(vfstest.CrashConfig{})
		require.Error(t, m.Close(), "its disk is gone")
		require.EqualValues(t, clients, place(t, open(t, after, "log", Options{})))
	})
}

// A fetch and its ack cost the same file operations however many segments, groups and dead letters the log has.
func TestCommitCostIsConstant(t *testing.T) {
	testplan.From(t, testplan.CI)
	cost := func(n int) (ops []string) {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			p, err := partition.Open("log", &partition.Options{FS: mem, Sync: partition.SyncOS})
			require.NoError(t, err)
			for range n {
				_, err := p.Append([]byte("{}"))
				require.NoError(t, errors.Join(err, p.Roll()))
			}
			require.NoError(t, p.Close())
			fill(t, mem, "log", 5)
			fault := vfstest.NewFault(mem, nil)
			g := open(t, fault, "log", Options{CommitEvery: -1})
			registerOthers(t, g, n)
			m := join(t, g)
			for _, msg := range take(t, m, n) {
				msg.Dead(errors.New("bad"))
			}
			// The cheapest round counts, because a reader prepares its cache once, after some point reads.
			var cheapest []vfstest.Op
			for range 4 {
				before := len(fault.Ops())
				take(t, m, 1)[0].Ack()
				require.NoError(t, m.CommitSync())
				if round := fault.Ops()[before:]; cheapest == nil || len(round) < len(cheapest) {
					cheapest = round
				}
			}
			for _, op := range cheapest {
				ops = append(ops, op.Kind.String())
				require.Less(t, op.Size, 200, "%v", op)
			}
			require.NoError(t, m.Close())
		})
		return ops
	}
	require.Equal(t, cost(1), cost(300))
}

func registerOthers(t *testing.T, g *Group, n int) {
	require.NoError(t, g.updateOffsets(func(f *offsets.File) error {
		for i := range n {
			f.Set(fmt.Sprint("other", i), "0", offsets.Entry{})
		}
		return nil
	}))
}

// TestCloseSettles: a file that is cut while nobody consumes costs no commit.
func TestCloseSettles(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{})
	m := join(t, g)
	n := 0
	for msg, err := range m.Messages(t.Context()) {
		require.NoError(t, err)
		msg.Ack()
		n++
		if n == 7 {
			break
		}
	}
	require.NoError(t, m.Close())
	f, err := mem.Open(g.src.paths.File, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(1))
	require.NoError(t, f.Close())

	m = join(t, g)
	require.EqualValues(t, 7, entry(t, g).Next)
	require.NoError(t, m.Close())
}

// A log cannot be read when its place is to be saved: the others are saved.
func TestCommitOfOneFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 3, 5)
		broken := false
		eio := errors.New("input/output error")
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if broken && strings.HasPrefix(filepath.ToSlash(op.Path), "orders/1/") && op.Kind != vfstest.OpClose {
				return &fs.PathError{Op: op.Kind.String(), Path: op.Path, Err: eio}
			}
			return nil
		})
		g := open(t, fault, "orders", Options{CommitEvery: -1})
		m := join(t, g)
		for _, msg := range take(t, m, 15) {
			msg.Ack()
		}
		broken = true
		err := m.CommitSync()
		require.ErrorIs(t, err, eio)
		require.ErrorContains(t, err, "partition 1")
		require.Equal(t, map[int]uint64{0: 5, 1: 0, 2: 5}, committed(t, g))
		broken = false
		require.NoError(t, m.CommitSync())
		require.Equal(t, map[int]uint64{0: 5, 1: 5, 2: 5}, committed(t, g))
		require.NoError(t, m.Close())
	})
}

// A disk that is full for a while stops commits, not the member: it says so
// once and commits later.
func TestFullDiskForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		full := errors.New("no space left on device")
		var broken atomic.Bool
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if broken.Load() && op.Kind == vfstest.OpWrite && strings.Contains(op.Path, "offsets.json") {
				return full
			}
			return nil
		})
		g := open(t, fault, "log", Options{})
		m := join(t, g)
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			msg.Ack()
			broken.Store(true)
		}
		time.Sleep(10 * time.Second)
		require.Zero(t, place(t, g), "the old version stays")
		err := m.nextReport()
		var save *SaveError
		require.ErrorAs(t, err, &save)
		require.ErrorIs(t, err, full)
		require.NoError(t, m.nextReport(), "once")
		require.ErrorIs(t, m.CommitSync(), full)
		broken.Store(false)
		time.Sleep(2 * time.Second)
		require.Equal(t, uint64(10), place(t, g))
		require.NoError(t, m.Close())
	})
}

// Another process is stopped while it has the lock of the offsets: consuming goes
// on, the log names who has it, and what was finished is saved once it goes on.
func TestStoppedWithinACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		var text strings.Builder
		g := open(t, mem, "log", Options{Logger: slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		m := join(t, g)
		for _, msg := range take(t, m, 1) {
			msg.Ack()
		}
		require.NoError(t, m.CommitSync())
		msgs := take(t, m, 1)
		stopped, err := mem.Lock(g.src.paths.Lock)
		require.NoError(t, err)
		msgs[0].Ack()
		for _, msg := range take(t, m, 5) {
			msg.Ack()
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		require.NoError(t, m.nextReport(), "the loop goes on")
		require.Contains(t, text.String(), filepath.Base(g.src.paths.Lock))
		require.Contains(t, text.String(), "suspended or hung")
		require.NoError(t, stopped.Close())
		time.Sleep(20 * time.Second)
		require.Equal(t, uint64(7), place(t, g))
		require.NoError(t, m.Close())
	})
}

// The offsets file is damaged while a member consumes: whenever that is, it goes
// on, nothing is passed over, and what it commits from then on counts.
func TestOffsetsDamagedWhileConsuming(t *testing.T) {
	damages := map[string]func(*testing.T, vfs.FS, string){
		"cut":     func(t *testing.T, fsys vfs.FS, path string) { cut(t, fsys, path, []byte(`{"format":1,"gro`)) },
		"emptied": func(t *testing.T, fsys vfs.FS, path string) { cut(t, fsys, path, nil) },
		"NUL":     func(t *testing.T, fsys vfs.FS, path string) { cut(t, fsys, path, make([]byte, 200)) },
		"removed": func(t *testing.T, fsys vfs.FS, path string) { require.NoError(t, fsys.Remove(path)) },
	}
	for name, damage := range damages {
		for at := range 4 {
			t.Run(fmt.Sprintf("%s, %d", name, at), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := vfstest.NewMem()
					fill(t, mem, "log", 30)
					g := open(t, mem, "log", Options{CommitEvery: -1})
					m := join(t, g)
					done := map[uint64]bool{}
					work := func(m *Member, n int) {
						for msg, err := range m.Messages(t.Context()) {
							if err != nil {
								// What was damaged is all that said whose claim it is.
								require.ErrorIs(t, err, ErrFenced)
								require.Zero(t, at)
								continue
							}
							done[msg.Offset] = true
							msg.Ack()
							n--
							if n == 0 {
								break
							}
						}
					}
					steps := []func(){
						func() {},
						func() { work(m, 5) },
						func() { require.NoError(t, m.CommitSync()) },
						func() { work(m, 5); require.NoError(t, m.CommitSync()) },
					}
					for _, step := range steps[:at+1] {
						step()
					}
					damage(t, mem, g.src.paths.File)
					_, err := g.Lag(t.Context())
					require.NoError(t, err)
					time.Sleep(rebalanceWithin)
					work(m, 5)
					require.NoError(t, m.CommitSync())
					require.Equal(t, uint64(len(done)), place(t, g), "it counts")
					require.NoError(t, m.Close())
					m = join(t, g)
					work(m, 30-len(done))
					require.Len(t, done, 30)
					require.NoError(t, m.Close())
				})
			})
		}
	}
}

var slowRetry = Options{RetryDelay: time.Hour, RetryMax: time.Hour, CommitEvery: -1}

// answerDue nacks the failing records and acks the others until none is due. It
// returns the deliveries as "offset/attempt".
func answerDue(t *testing.T, m *Member, failing ...uint64) (got []string) {
	t.Helper()
	p, err := m.Puller()
	require.NoError(t, err)
	defer p.Close()
	for {
		msg, err := p.TryNext()
		if errors.Is(err, ErrNone) {
			return got
		}
		require.NoError(t, err)
		got = append(got, fmt.Sprintf("%d/%d", msg.Offset, msg.Attempts))
		if slices.Contains(failing, msg.Offset) {
			msg.Nack(errors.New("failed"))
		} else {
			msg.Ack()
		}
	}
}

// runOnce is answerDue by a new member that then closes.
func runOnce(t *testing.T, g *Group, failing ...uint64) []string {
	t.Helper()
	m := join(t, g)
	got := answerDue(t, m, failing...)
	require.NoError(t, m.Close())
	return got
}

func TestProgressSurvivesCloseAndKill(t *testing.T) {
	bubble(t, 10, slowRetry, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		require.Len(t, runOnce(t, g, 0, 4, 9), 10)
		require.NoError(t, join(t, g).Close())
		lags, err := g.Lag(t.Context())
		require.NoError(t, err)
		require.Equal(t, []uint64{0, 3, 7}, []uint64{lags[0].Committed, lags[0].Lag, lags[0].Acked})
		require.Equal(t, []string{"0/2", "4/2", "9/2"}, runOnce(t, open(t, mem, "log", Options{NoCommit: true})))

		m := join(t, g)
		require.EqualValues(t, 3, waits(t, m))
		require.Equal(t, []string{"0/2", "4/2", "9/2"}, answerDue(t, m, 0, 9))
		require.NoError(t, m.CommitSync())
		die(t, m)

		m = join(t, g)
		msg := take(t, m, 1)[0]
		require.Equal(t, 3, msg.Attempts, "a kill during the retry delay is not an attempt")
		msg.Ack()
		require.NoError(t, m.Close())
		require.EqualValues(t, 9, entry(t, g).Next)
		require.Equal(t, []string{"9/3"}, runOnce(t, g))
		require.Zero(t, entry(t, g).Progress)
	})
}

func TestCrashesAndNacksAddUp(t *testing.T) {
	opts := slowRetry
	opts.MaxAttempts, opts.RetryDelay = 4, time.Second
	bubble(t, 3, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		answerDue(t, m, 0)
		require.NoError(t, m.CommitSync())
		require.Equal(t, 2, take(t, m, 1)[0].Attempts)
		die(t, m)
		require.Equal(t, []string{"0/3"}, runOnce(t, g, 0))
		m = join(t, g)
		require.Equal(t, 4, take(t, m, 1)[0].Attempts)
		die(t, m)
		require.Empty(t, runOnce(t, g))
		require.Equal(t, 4, listed(t, g)[0].Attempts)
		require.EqualValues(t, 3, entry(t, g).Next)
	})
}

// A record that crashes its consumer must be isolated even if a long acked
// range separates it from the committed offset.
func TestCrashAfterAnAckedRangeIsIsolated(t *testing.T) {
	opts := slowRetry
	opts.MaxInFlight, opts.CommitEvery = 4, time.Hour
	bubble(t, 50, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		runOnce(t, g, 0, 49)
		m := join(t, g)
		take(t, m, 2)
		die(t, m)
		m = join(t, g)
		take(t, m, 1)[0].Ack()
		take(t, m, 1)
		die(t, m)
		require.Equal(t, []string{"49/3"}, runOnce(t, g))
	})
}

func TestProgressAfterMovingTheGroup(t *testing.T) {
	bubble(t, 4, slowRetry, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		everything := runOnce(t, g, 0)
		_, err := g.Reset(t.Context(), ToOffset(0))
		require.NoError(t, err)
		require.Equal(t, everything, runOnce(t, g, 0))

		require.NoError(t, g.Unregister(t.Context()))
		require.Equal(t, everything, runOnce(t, g, 0, 2))

		_, err = g.Commit(t.Context(), ToOffset(1))
		require.NoError(t, err)
		require.Equal(t, []string{"2/2"}, runOnce(t, g))
	})
}

func TestProgressOfAChangedLogIsDiscarded(t *testing.T) {
	for name, content := range map[string][]byte{"truncated": lines("old", 3), "rewritten": lines("new", 6)} {
		t.Run(name, func(t *testing.T) {
			var warnings bytes.Buffer
			mem, opts := vfstest.NewMem(), slowRetry
			opts.Logger = slog.New(slog.NewTextHandler(&warnings, nil))
			require.NoError(t, vfs.ReplaceFile(mem, "a.jsonl", lines("old", 5), 0o600))
			g := open(t, mem, "a.jsonl", opts)
			runOnce(t, g, 0)
			cut(t, mem, "a.jsonl", content)
			got := runOnce(t, g)
			require.Len(t, got, bytes.Count(content, []byte("\n")))
			require.Equal(t, "0/1", got[0])
			require.Contains(t, warnings.String(), "truncated or rewritten")
		})
	}
}

func TestProgressIsNotCommittedToARewrittenLog(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "a.jsonl", lines("old", 5), 0o600))
	g := open(t, mem, "a.jsonl", slowRetry)
	runOnce(t, g, 0)
	m := join(t, g)
	answerDue(t, m)
	cut(t, mem, "a.jsonl", lines("new", 5))
	require.ErrorIs(t, m.Close(), ErrLogTruncated)
	require.Len(t, runOnce(t, g), 5)
}

func TestProgressWaitsForBeforeCommit(t *testing.T) {
	opts, failure := slowRetry, errors.New("flush failed")
	opts.BeforeCommit = func() error { return failure }
	bubble(t, 3, opts, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		everything := answerDue(t, m, 0)
		require.ErrorIs(t, m.Close(), failure)
		require.Equal(t, everything, runOnce(t, open(t, mem, "log", slowRetry)))
	})
}

func TestProgressBeyondTheLimitIsDeliveredAgain(t *testing.T) {
	opts := slowRetry
	opts.MaxInFlight = 2 * offsets.MaxPairs
	var even []uint64
	for i := range uint64(offsets.MaxPairs + 1) {
		even = append(even, 2*i)
	}
	bubble(t, 2*len(even), opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		runOnce(t, g, even...)
		require.Equal(t, []string{"2046/2", "2048/1", "2049/1"}, runOnce(t, g)[offsets.MaxPairs-1:])
	})
}

func TestCrashSparesARecordThatWaitsForARetry(t *testing.T) {
	opts := slowRetry
	opts.MaxAttempts = 2
	bubble(t, 2, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		take(t, m, 2)[0].Nack(errors.New("failed"))
		require.NoError(t, m.CommitSync())
		die(t, m)
		require.Equal(t, []string{"0/3", "1/1"}, runOnce(t, g))
		require.Empty(t, listed(t, g))
	})
}

func TestRecordsBehindAFailingOne(t *testing.T) {
	opts := slowRetry
	opts.MaxInFlight = 2
	bubble(t, 1000, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		require.Len(t, runOnce(t, g, 0), 1000)
		require.EqualValues(t, [][2]uint64{{1, 1000}}, entry(t, g).Progress.Acked)
		require.Equal(t, []string{"0/2"}, runOnce(t, g, 0))
	})
}
