package reader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/pace"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// patience is how long a test waits for an event before it fails.
const patience = 20 * time.Second

// following runs a loop over Follow in its own goroutine.
type following struct {
	t    testing.TB
	got  chan kept
	stop context.CancelCauseFunc
	last error // the error that ended the loop; valid once got is closed
	log  *syncBuffer
}

// syncBuffer collects the output of a logger. It is safe for concurrent use.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// follow opens the log called name and follows it from an offset on.
func follow(t testing.TB, d disk, name string, from uint64) *following {
	return startFollowing(t, d, name, func(ctx context.Context, log *Log) iter.Seq2[Record, error] {
		return log.Follow(ctx, from)
	})
}

func startFollowing(t testing.TB, d disk, name string, seq func(context.Context, *Log) iter.Seq2[Record, error]) *following {
	f := &following{t: t, got: make(chan kept), log: &syncBuffer{}}
	log := d.open(t, name, Options{Poll: 2 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(f.log, nil))})
	ctx, stop := context.WithCancelCause(t.Context())
	f.stop = stop
	go func() {
		defer close(f.got)
		for rec, err := range seq(ctx, log) {
			if err != nil {
				f.last = err
				return
			}
			f.got <- kept{rec.Offset, rec.Position, string(rec.Data)}
		}
	}()
	t.Cleanup(f.end)
	return f
}

// end stops the follower, and discards its remaining records.
func (f *following) end() {
	f.stop(nil)
	for range f.got {
	}
}

// wants waits for the given records, and checks that their offsets start at first.
func (f *following) wants(first uint64, records ...string) {
	f.t.Helper()
	for i, want := range records {
		select {
		case got, ok := <-f.got:
			if !ok {
				f.t.Fatalf("ended: %v", f.last)
			}
			require.Equal(f.t, want, got.data)
			require.Equal(f.t, first+uint64(i), got.offset)
		case <-time.After(patience):
			f.t.Fatalf("%q did not come; log: %s", want, f.log)
		}
	}
}

// quiet checks that the follower delivers nothing for several poll intervals.
func (f *following) quiet() {
	f.t.Helper()
	select {
	case got, ok := <-f.got:
		f.t.Fatalf("%v came (%v)", got, ok)
	case <-time.After(30 * time.Millisecond):
	}
}

// told waits until the follower has logged a message that contains what.
func (f *following) told(what string) {
	f.t.Helper()
	require.Eventually(f.t, func() bool { return strings.Contains(f.log.String(), what) },
		patience, time.Millisecond, "%q is not in %q", what, f.log)
}

// A follower of another process's partition gets each record once it is published, also after a roll or a rebuilt
// index.
func TestFollowPartition(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		d.lock(t)
		d.pair(t, 0, nil)
		f := follow(t, d, "", 0)
		f.quiet()
		all := numbered(0, 40)
		grow := func(from, to int) {
			d.append(t, recordsName, text(all[from:to]...))
			d.append(t, indexName, entries(text(all[:to]...))[8*(from+1):])
		}
		grow(0, 1)
		f.wants(0, all[0])
		grow(1, 20)
		f.wants(1, all[1:20]...)

		d.append(t, recordsName, text(all[20:30]...))
		f.quiet() // whole lines, but not published
		d.rename(t, indexName, entries(text(all[:30]...)))
		f.wants(20, all[20:30]...)

		d.pair(t, 30, text(all[30:]...))
		f.wants(30, all[30:]...)
		f.quiet()
	})
}

// A follower may start at the end of the log, but not beyond it. It ends with the cause of its context.
func TestFollowFrom(t *testing.T) {
	for _, name := range []string{"", "app.jsonl"} {
		disks(t, func(t *testing.T, d disk) {
			d.pair(t, 0, text(numbered(0, 10)...))
			d.write(t, "app.jsonl", text(numbered(0, 10)...))
			log := d.open(t, name, Options{})
			for rec, err := range log.Follow(t.Context(), 11) {
				require.Zero(t, rec)
				requireRange(t, err, 11, 0, 10)
			}
			f := follow(t, d, name, 10)
			f.quiet()
			f.stop(errors.New("the reason"))
			for range f.got {
			}
			require.EqualError(t, f.last, "the reason")
		})
	}
}

// A follower of a plain file delivers a line only once its newline has arrived.
func TestFollowFragments(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		d.write(t, "f.jsonl", text(`{"n":0}`))
		f := follow(t, d, "f.jsonl", 0)
		f.wants(0, `{"n":0}`)
		long := strings.Repeat("x", blockBytes+5000)
		for _, part := range []string{`{"n":1,"p":"`, long[:5000], long[5000:]} {
			d.append(t, "f.jsonl", []byte(part))
			f.quiet()
		}
		d.append(t, "f.jsonl", []byte("\"}\n{\"n\":2}\n{\"n\""))
		f.wants(1, `{"n":1,"p":"`+long+`"}`, `{"n":2}`)
		d.append(t, "f.jsonl", []byte(":3}"))
		f.quiet() // complete, but it has no newline
		d.append(t, "f.jsonl", []byte("\n\n"))
		f.wants(3, `{"n":3}`, "")
		f.quiet()
		require.Empty(t, f.log.String())
	})
}

// If a plain file is rewritten in place, a follower warns and starts again, whether the new content is shorter, longer
// or of the same size.
func TestFollowRewritten(t *testing.T) {
	testplan.Concurrent(t)
	for _, indexed := range []bool{false, true} {
		disks(t, func(t *testing.T, d disk) {
			d.write(t, "live.jsonl", text(`{"i":0}`, `{"i":1}`))
			if indexed {
				d.write(t, "live.jsonl.index", entries(text(`{"i":0}`, `{"i":1}`)))
			}
			f := follow(t, d, "live.jsonl", 0)
			f.wants(0, `{"i":0}`, `{"i":1}`)
			for i, content := range [][]string{
				{`{"i":2}`, `{"i":3}`},
				{`{"i":4}`},
				{`{"i":5}`},
				{`{"i":6}`, `{"i":7}`, `{"i":8}`},
				{strings.Repeat("y", 3000)},
				{strings.Repeat("z", 3000)},
				{},
				{`{"i":9}`},
			} {
				d.write(t, "live.jsonl", text(content...))
				f.wants(0, content...)
				// An empty file has no record to wait for, so only the warning shows that the follower has seen it.
				warned := func() bool { return strings.Count(f.log.String(), "truncated or rewritten") >= min(i+1, 7) }
				require.Eventually(t, warned, time.Minute, time.Millisecond)
				f.quiet()
			}
		})
	}
}

// If an indexed plain file is rewritten while a follower is still far from its end, the follower warns and continues
// with the new content.
func TestFollowIndexedRewritten(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		old := numbered(0, 30_000)
		d.write(t, "app.jsonl", text(old...))
		d.write(t, "app.jsonl.index", entries(text(old...)))
		f := follow(t, d, "app.jsonl", 0)
		f.wants(0, old[:10]...)
		now := []string{"new 0", "new 1"}
		d.write(t, "app.jsonl", text(now...))
		// The follower delivers the rest of the block that it has loaded, and then the new content.
		for got := range f.got {
			if got.data == now[0] {
				break
			}
			require.Equal(t, old[got.offset], got.data)
		}
		f.wants(1, now[1])
		f.told("truncated or rewritten")
	})
}

// After a rotation by rename, a follower reads the rest of the old file, including lines that arrive late, and then the
// new file.
func TestFollowReplaced(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		d.write(t, "app.jsonl", text("a0"))
		f := follow(t, d, "app.jsonl", 0)
		f.wants(0, "a0")
		for i := range 3 {
			d.append(t, "app.jsonl", text("late 1", "late 2"))
			d.append(t, "app.jsonl", []byte("a fragment"))
			old := fmt.Sprintf("app.jsonl.%d", i)
			require.NoError(t, d.fs.Rename(d.path("app.jsonl"), d.path(old)))
			f.wants(1, "late 1", "late 2")
			f.told("file was removed")
			d.append(t, old, []byte(" that ends\n"))
			f.wants(3, "a fragment that ends")
			d.write(t, "app.jsonl", nil) // logrotate creates it before the program reopens it
			f.quiet()
			d.append(t, old, text("later"))
			f.wants(4, "later")
			d.append(t, "app.jsonl", text("b0", "b1"))
			f.wants(0, "b0", "b1")
			d.rename(t, "app.jsonl", text("c0"))
			f.wants(0, "c0")
			f.told("file was replaced")
		}
		f.quiet()
	})
}

// If an editor removes a file and writes it again, a follower waits and then reads the new file.
func TestFollowUnlinked(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("a", "b"))
	f := follow(t, d, "app.jsonl", 0)
	f.wants(0, "a", "b")
	for range 3 {
		require.NoError(t, d.fs.Remove(d.path("app.jsonl")))
		f.quiet()
		d.write(t, "app.jsonl", text("c", "d"))
		f.wants(0, "c", "d")
	}
}

// FollowTail starts with the last n records, and then delivers the new ones.
func TestFollowTail(t *testing.T) {
	for _, name := range []string{"", "app.jsonl"} {
		for _, n := range []uint64{0, 1, 7, 100, UnknownOffset} {
			disks(t, func(t *testing.T, d disk) {
				all := numbered(0, 60)
				d.pair(t, 0, text(all[:50]...))
				d.write(t, "app.jsonl", text(all[:50]...))
				f := startFollowing(t, d, name, func(ctx context.Context, log *Log) iter.Seq2[Record, error] {
					return log.FollowTail(ctx, n)
				})
				first := 50 - int(min(n, 50))
				f.wants(uint64(first), all[first:50]...)
				if n == 0 {
					f.quiet() // This gives the follower time to find the end of the log.
				}
				d.append(t, "app.jsonl", text(all[50:]...))
				d.append(t, recordsName, text(all[50:]...))
				d.append(t, indexName, entries(text(all...))[8*51:])
				f.wants(50, all[50:]...)
			})
		}
	}
}

// FollowTail does not count or deliver a last line until its newline arrives, although other reads would return it.
func TestFollowTailOpen(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", []byte("{\"n\":0}\n{\"n\":1}"))
	f := startFollowing(t, d, "app.jsonl", func(ctx context.Context, log *Log) iter.Seq2[Record, error] {
		return log.FollowTail(ctx, 1)
	})
	f.wants(0, `{"n":0}`)
	f.quiet()
	d.append(t, "app.jsonl", []byte("\n"))
	f.wants(1, `{"n":1}`)
}

// A follower delivers whole lines, wherever the writes divide them.
func TestFollowRandomWrites(t *testing.T) {
	d := osDisk(t)
	all := numbered(0, 3000)
	data := text(all...)
	d.write(t, "app.jsonl", nil)
	f := follow(t, d, "app.jsonl", 0)
	go func() {
		rng := rand.New(rand.NewPCG(7, 8))
		for len(data) > 0 {
			n := min(len(data), 1+rng.IntN(900))
			d.append(t, "app.jsonl", data[:n])
			data = data[n:]
		}
	}()
	f.wants(0, all...)
}

// A follower fails at a line that exceeds MaxRecordBytes, without waiting for the end of that line.
func TestFollowTooLarge(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("a"))
	d.append(t, "app.jsonl", bytes.Repeat([]byte{0}, 1<<20))
	log := d.open(t, "app.jsonl", Options{MaxRecordBytes: 1000})
	var last error
	for _, err := range log.Follow(t.Context(), 0) {
		last = err
	}
	require.ErrorContains(t, last, "offset 1, position 2")
}

// A follower delivers the records before damage, and then fails.
func TestFollowDamaged(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		data := text(numbered(0, 10)...)
		d.write(t, recordsName, data)
		d.write(t, indexName, setEntry(entries(data), 5, 3))
		f := follow(t, d, "", 0)
		f.wants(0, numbered(0, 4)...)
		_, more := <-f.got
		require.False(t, more)
		requireCorrupt(t, f.last, segment.ErrIndexMismatch, 4)
	})
}

// If the index is removed or truncated, a follower logs that it is waiting, and continues once the index is rebuilt.
func TestFollowIndexGone(t *testing.T) {
	records := numbered(0, 200)
	idx := entries(text(records...))
	for _, c := range []struct {
		name string
		gone func(d disk)
	}{
		{"removed", func(d disk) { require.NoError(t, d.fs.Remove(d.path(indexName))) }},
		{"emptied", func(d disk) { d.cut(t, indexName, 0) }},
		{"cut", func(d disk) { d.cut(t, indexName, 8*51) }},
		{"cut within an entry", func(d disk) { d.cut(t, indexName, 8*51+3) }},
		{"zeros", func(d disk) { d.write(t, indexName, make([]byte, 8*102)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := osDisk(t)
			d.pair(t, 0, text(records[:100]...))
			d.write(t, "partition.json.id", []byte("7c1e5a90d3b2f846\n")) // The log has a writer, and is no copy.
			d.lock(t)
			f := follow(t, d, "", 0)
			f.wants(0, records[:100]...)
			c.gone(d)
			f.quiet()
			f.told("index ends before the current offset; waiting for it to be rebuilt")
			d.append(t, recordsName, text(records[100:]...))
			d.rename(t, indexName, idx[:8*101])
			f.quiet()
			d.append(t, indexName, idx[8*101:])
			f.wants(100, records[100:]...)
		})
	}
}

// A follower fails if its log is moved, replaced or truncated. It must neither wait forever nor apply its offset to
// other records.
func TestFollowEndsWithItsLog(t *testing.T) {
	testplan.Concurrent(t)
	for name, harm := range map[string]func(*testing.T, disk){
		"moved": func(t *testing.T, d disk) { require.NoError(t, d.fs.Rename(d.dir, "/old")) },
		"replaced": func(t *testing.T, d disk) {
			require.NoError(t, errors.Join(d.fs.Rename(d.dir, "/old"), d.fs.Mkdir(d.dir, 0o700)))
			d.pair(t, 0, text(numbered(100, 30)...))
		},
		"emptied": func(t *testing.T, d disk) {
			require.NoError(t, errors.Join(d.fs.Remove(d.path(recordsName)), d.fs.Remove(d.path(indexName))))
		},
		"index removed": func(t *testing.T, d disk) {
			d.write(t, "partition.json.id", []byte("5d1c0a7e93b4f268\n")) // With a possible writer, no index is derived.
			require.NoError(t, d.fs.Remove(d.path(indexName)))
			time.Sleep(rebuildWait)
		},
		"cut":       func(t *testing.T, d disk) { d.cut(t, recordsName, 10) },
		"shortened": func(t *testing.T, d disk) { d.pair(t, 0, text(numbered(0, 5)...)) },
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, d disk) {
				d.pair(t, 0, text(numbered(0, 10)...))
				f := follow(t, d, "", 0)
				f.wants(0, numbered(0, 10)...)
				f.quiet()
				harm(t, d)
				select {
				case got, more := <-f.got:
					require.False(t, more, "%v", got)
					require.Error(t, f.last)
				case <-time.After(patience):
					t.Fatal("the follower is idle")
				}
			})
		})
	}
}

// A follower that is still far from the end loses no record if the index is emptied and rebuilt.
func TestFollowIndexGoneBehind(t *testing.T) {
	records := numbered(0, 20_000)
	d := osDisk(t)
	d.pair(t, 0, text(records...))
	f := follow(t, d, "", 0)
	f.wants(0, records[:10]...)
	d.cut(t, indexName, 0)
	d.rename(t, indexName, entries(text(records...)))
	f.wants(10, records[10:]...)
}

// A follower releases its segments if its loop ends by a break, a panic or a timeout. TestMain checks its goroutines.
func TestFollowBreak(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("a", "b"))
	log := d.open(t, "app.jsonl", Options{})
	for range 3 {
		for rec, err := range log.Follow(t.Context(), 0) {
			require.NoError(t, err)
			if rec.Offset == 1 {
				break
			}
		}
	}
	func() {
		defer func() { require.Equal(t, "leave", recover()) }()
		for _, err := range log.Follow(t.Context(), 0) {
			require.NoError(t, err)
			panic("leave")
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	var last error
	for _, err := range log.Follow(ctx, 2) {
		last = err
	}
	require.ErrorIs(t, last, context.DeadlineExceeded)
	for _, seg := range openFiles.appendSegments(nil, log.source.files().fileSet) {
		require.EqualValues(t, 1, seg.refs.Load(), "only the slot holds a reference")
	}
}

// A follower continues if the index is rebuilt between a read that failed and the search for the cause of that failure.
func TestFollowIndexBack(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 200)...))
	f := newFollower(t, d.open(t, "", Options{}))
	require.NoError(t, f.r.Seek(100))
	f.begun = true
	require.True(t, withdrawn(t, f, &segment.RangeError{Offset: 100}))
	rec, err := f.read()
	require.NoError(t, err)
	require.EqualValues(t, 100, rec.Offset)
	require.False(t, withdrawn(t, f, &segment.CorruptError{Err: segment.ErrIndexMismatch}), "an index that reaches further is wrong")
}

// withdrawn reports whether the follower attributes cause to an index that was removed or truncated.
func withdrawn(t *testing.T, f *follower, cause error) bool {
	is, err := f.indexWithdrawn(cause)
	require.NoError(t, err)
	return is
}

func newFollower(t *testing.T, l *Log) *follower {
	f := &follower{log: l, r: l.Reader(0)}
	t.Cleanup(func() { require.NoError(t, f.waiter.Close()) })
	return f
}

// simulated runs f in memory on a simulated clock, because a follower waits several
// seconds before it reports damage.
func simulated(t *testing.T, f func(*testing.T, disk)) {
	synctest.Test(t, func(t *testing.T) {
		d := disk{vfstest.NewMem(), "/log"}
		require.NoError(t, d.fs.Mkdir(d.dir, 0o700))
		f(t, d)
	})
}

// starving returns a view of d in which opening a file or a directory fails whenever lacks returns true.
func starving(d disk, lacks func() bool) disk {
	return disk{vfstest.NewFault(d.fs, func(op vfstest.Op) error {
		if (op.Kind == vfstest.OpOpen || op.Kind == vfstest.OpList) && lacks() {
			return syscall.EMFILE
		}
		return nil
	}), d.dir}
}

// A lack of file descriptors at any step of a roll or a rotation only delays the records, whether it is brief or long.
func TestFollowPausesAtEveryStep(t *testing.T) {
	testplan.From(t, testplan.CI)
	all := numbered(0, 9)
	logs := map[string]func(t *testing.T, d disk, part int){
		"": func(t *testing.T, d disk, part int) { d.checkedPair(t, uint64(3*part), text(all[3*part:][:3]...)) },
		"app.log": func(t *testing.T, d disk, part int) {
			if part == 2 {
				require.NoError(t, d.fs.Rename(d.path("app.log.1"), d.path("app.log.2")))
			}
			if part > 0 {
				require.NoError(t, d.fs.Rename(d.path("app.log"), d.path("app.log.1")))
			}
			d.write(t, "app.log", text(all[3*part:][:3]...))
		},
		"copied.log": func(t *testing.T, d disk, part int) {
			if part == 1 {
				d.write(t, "copied.log.1", text(all[:6]...))
			} else {
				d.write(t, "copied.log", text(all[3*part:][:3]...))
			}
		},
	}
	for name, write := range logs {
		for _, length := range []int64{1, 2, 20} {
			for first, reached := int64(1), true; reached; first++ {
				simulated(t, func(t *testing.T, d disk) {
					var armed atomic.Bool
					var opens atomic.Int64
					short := starving(d, func() bool {
						if !armed.Load() {
							return false
						}
						n := opens.Add(1)
						return first <= n && n < first+length
					})
					write(t, d, 0)
					said := new(syncBuffer)
					log := short.open(t, name, Options{
						Logger: slog.New(slog.NewTextHandler(said, nil)),
						Skip:   func(d Damage) error { return fmt.Errorf("taken for damage: %v", d.Err) },
					})
					ctx, stop := context.WithTimeout(t.Context(), time.Minute)
					defer stop()
					var got []string
					var ended error
					go func() {
						for rec, err := range log.Follow(ctx, 0) {
							ended = err
							if err == nil {
								got = append(got, string(rec.Data))
							}
						}
					}()
					synctest.Wait()
					armed.Store(true)
					write(t, d, 1)
					write(t, d, 2)
					<-ctx.Done()
					synctest.Wait()

					reached = opens.Load() >= first
					about := fmt.Sprintf("log %q, %d failures from %d on: %s", name, length, first, said)
					require.ErrorIs(t, ended, context.DeadlineExceeded, about)
					require.Equal(t, all, got, about)
					pauses := strings.Count(said.String(), "paused for lack of file descriptors")
					require.LessOrEqual(t, pauses, 1, about)
					require.Equal(t, pauses, strings.Count(said.String(), "resumed"), about)
					others := strings.Count(said.String(), "copied and truncated")
					require.Equal(t, 2*pauses+others, strings.Count(said.String(), "level=WARN"), about)
				})
			}
		}
	}
}

func TestLowLimitFailsAtOnce(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		d.checkedPair(t, 0, text("1"))
		d.checkedPair(t, 1, text("2"))
		var lacks atomic.Bool
		log := starving(d, lacks.Load).open(t, "", Options{})
		lacks.Store(true)
		for _, err := range log.Follow(t.Context(), 0) {
			require.ErrorIs(t, err, syscall.EMFILE)
		}
		_, err := log.Reader(0).Next()
		require.ErrorIs(t, err, syscall.EMFILE)
	})
}

// A follower holds records back only if its context allows that, and it delivers them before it stops.
func TestFollowInBatches(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := osDisk(t)
			d.pair(t, 0, nil)
			log := d.open(t, "", Options{Poll: time.Millisecond})
			ctx, stop := context.WithCancel(t.Context())
			if allowed {
				var release func()
				ctx, release = pace.Allow(ctx)
				defer release()
			}
			var delivered atomic.Int64
			ended := make(chan error)
			go func() {
				for _, err := range log.Follow(ctx, 0) {
					if err != nil {
						ended <- err
						return
					}
					delivered.Add(1)
				}
			}()
			const held = 10
			var written int64
			for written < 200 && written-delivered.Load() < held {
				written++
				d.append(t, firstPair.Records, text("1"))
				d.append(t, firstPair.Index, index.AppendEntry(nil, 2*written))
				time.Sleep(2 * time.Millisecond)
				synctest.Wait()
			}
			require.Equal(t, allowed, delivered.Load() < written)

			start := time.Now()
			stop()
			require.ErrorIs(t, <-ended, context.Canceled)
			require.Equal(t, written, delivered.Load())
			require.Less(t, time.Since(start), 10*time.Millisecond, "the stop waited for the end of the pause")
		})
	}
}
