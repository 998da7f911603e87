package group

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
)

// app writes numbered records to app.log and rotates it.
type app struct {
	t       *testing.T
	fs      vfs.FS
	written []string
	old     int // rotated files
}

func newApp(t *testing.T, fsys vfs.FS, records int) *app {
	a := &app{t: t, fs: fsys}
	a.write("app.log", records)
	return a
}

func (a *app) write(name string, records int) {
	f, err := a.fs.Open(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(a.t, err)
	for range records {
		a.written = append(a.written, fmt.Sprintf(`{"n":%d}`, len(a.written)))
		_, err := f.Write([]byte(a.written[len(a.written)-1] + "\n"))
		require.NoError(a.t, err)
	}
	require.NoError(a.t, errors.Join(f.Sync(), f.Close(), a.fs.SyncDir(".")))
	time.Sleep(time.Millisecond)
}

// rotate acts like logrotate with the given directives.
func (a *app) rotate(how string) {
	ext := ""
	if strings.Contains(how, "compress") {
		ext = ".gz"
	}
	for n := a.old; n > 0; n-- {
		require.NoError(a.t, a.fs.Rename(fmt.Sprint("app.log.", n, ext), fmt.Sprint("app.log.", n+1, ext)))
	}
	a.old++
	data, err := vfs.ReadFile(a.fs, "app.log", 1<<20)
	require.NoError(a.t, err)
	if strings.Contains(how, "copytruncate") {
		require.NoError(a.t, vfs.ReplaceFile(a.fs, "app.log.1", data, 0o600))
		cut(a.t, a.fs, "app.log", nil)
	} else {
		require.NoError(a.t, a.fs.Rename("app.log", "app.log.1"))
		a.write("app.log", 0)
	}
	if ext != "" {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, err := w.Write(data)
		require.NoError(a.t, errors.Join(err, w.Close(), vfs.ReplaceFile(a.fs, "app.log.1.gz", b.Bytes(), 0o600), a.fs.Remove("app.log.1")))
	}
}

func (a *app) text(name string) []byte {
	data, err := vfs.ReadFile(a.fs, name, 1<<20)
	require.NoError(a.t, err)
	return data
}

func (a *app) put(name string, data []byte) {
	require.NoError(a.t, vfs.ReplaceFile(a.fs, name, data, 0o600))
	time.Sleep(time.Millisecond)
}

func (a *app) move(from, to string) { require.NoError(a.t, a.fs.Rename(from, to)) }

// compress replaces a file with one that has the current time.
func (a *app) compress(name string) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(a.text(name))
	require.NoError(a.t, errors.Join(err, w.Close(), a.fs.Remove(name)))
	a.put(name+".gz", b.Bytes())
}

// consumeAll acks the messages that arrive within a minute, or up to the end.
func consumeAll(t *testing.T, m *Member, follow bool) (got []string, errs error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	messages := m.MessagesToEnd
	if follow {
		messages = m.Messages
	}
	for msg, err := range messages(ctx) {
		if err == nil {
			got = append(got, string(msg.Data))
			msg.Ack()
		} else if !follow || err != ctx.Err() {
			errs = errors.Join(errs, err)
		}
	}
	return got, errs
}

func consumeOnce(t *testing.T, g *Group) (got []string, err error) {
	m := join(t, g)
	got, err = consumeAll(t, m, false)
	return got, errors.Join(err, m.Close())
}

func TestRotation(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, how := range []string{"create", "copytruncate", "create compress", "copytruncate compress"} {
		for _, mode := range []string{"following", "to the end", "stopped", "older release", "no commit"} {
			for _, c := range []struct{ before, consumed, rotations int }{{5, 2, 1}, {5, 2, 3}, {5, 0, 2}, {0, 0, 2}} {
				if mode == "older release" && c.consumed == 0 {
					continue // nothing identifies the file
				}
				t.Run(fmt.Sprint(how, "/", mode, "/", c), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						a := newApp(t, vfstest.NewMem(), c.before)
						g := open(t, a.fs, "app.log", Options{NoCommit: mode == "no commit"})
						m := join(t, g)
						var got []string
						if c.consumed > 0 {
							for _, msg := range take(t, m, c.consumed) {
								got = append(got, string(msg.Data))
								msg.Ack()
							}
						}
						stopped := mode == "stopped" || mode == "older release"
						if stopped {
							require.NoError(t, m.Close())
						}
						if mode == "older release" {
							require.NoError(t, g.updateOffsets(func(f *offsets.File) error {
								e, _ := f.Lookup(g.name, "0")
								f.Set(g.name, "0", offsets.Entry{Next: e.Next, Check: e.Check, Gen: e.Gen})
								return nil
							}))
						}
						a.write("app.log", 2)
						for i := range c.rotations {
							a.rotate(how)
							a.write("app.log", 10+i) // beyond the old size
						}
						if mode == "stopped" && !strings.Contains(how, "compress") {
							lags, err := g.Lag(t.Context())
							require.NoError(t, errors.Join(err, lags[0].Err))
							require.EqualValues(t, len(a.written)-c.consumed, lags[0].Lag)
						}
						if stopped {
							m = join(t, g)
						}
						rest, err := consumeAll(t, m, mode == "following")
						require.NoError(t, errors.Join(err, m.Stalled(), m.Close()))
						require.Equal(t, a.written, append(got, rest...))
					})
				})
			}
		}
	}
}

// The copy lacks the records that were written just before the truncation.
func TestCopyEndsBeforeTheCommit(t *testing.T) {
	for variant := range 4 {
		stopped, copied := variant&1 != 0, []int{10, 200}[variant/2] // less and more than the head
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), copied)
			data, err := vfs.ReadFile(a.fs, "app.log", 1<<20)
			require.NoError(t, errors.Join(err, vfs.ReplaceFile(a.fs, "app.log.1", data, 0o600)))
			a.write("app.log", 3)
			g := open(t, a.fs, "app.log", Options{})
			m := join(t, g)
			for _, msg := range take(t, m, copied+3) {
				msg.Ack()
			}
			if stopped {
				require.NoError(t, m.Close())
			}
			cut(t, a.fs, "app.log", nil)
			a.write("app.log", 2)
			if stopped {
				m = join(t, g)
			}
			got, err := consumeAll(t, m, true)
			require.NoError(t, errors.Join(err, m.Close()))
			require.Equal(t, a.written[copied+3:], got)
		})
	}
}

func TestRotationWaitsForRetriesAndKeepsDeadLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		g := open(t, a.fs, "app.log", Options{MaxAttempts: 2, RetryDelay: time.Minute, RetryMax: time.Minute})
		m := join(t, g)
		a.rotate("create")
		a.write("app.log", 1)
		var got []string
		require.NoError(t, m.HandleToEnd(t.Context(), func(_ context.Context, msg *Message) error {
			got = append(got, string(msg.Data))
			return errors.New("refused")
		}))
		require.NoError(t, m.Close())
		require.Equal(t, []string{a.written[0], a.written[0], a.written[1], a.written[1]}, got)
		got = nil
		for l, err := range g.DeadLetters(t.Context()) {
			require.NoError(t, err)
			require.Zero(t, l.Offset)
			got = append(got, string(l.Data()))
		}
		require.Equal(t, a.written, got)
	})
}

// The first record follows a hole, which only the consumer skips.
func TestCommitAfterAHole(t *testing.T) {
	for start := range uint64(2) {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), 0)
			a.put("app.log", make([]byte, 50))
			g := open(t, a.fs, "app.log", Options{Start: ToOffset(start)})
			var all []string
			for range 2 {
				a.write("app.log", 1)
				got, err := consumeOnce(t, g)
				require.NoError(t, err)
				all = append(all, got...)
				lags, err := g.Lag(t.Context())
				require.NoError(t, errors.Join(err, lags[0].Err))
			}
			require.Equal(t, a.written[start:], all)
		})
	}
}

func TestLateWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		g := open(t, a.fs, "app.log", Options{})
		require.NoError(t, g.Register(t.Context()))
		a.rotate("create")
		a.write("app.log", 1)
		go func() {
			time.Sleep(time.Second)
			a.write("app.log.1", 1)
		}()
		got, err := consumeOnce(t, g)
		require.NoError(t, err)
		require.Equal(t, []string{a.written[0], a.written[2], a.written[1]}, got)

		a.write("app.log.1", 1)
		_, err = consumeOnce(t, g)
		require.ErrorContains(t, err, "jlq cat -o 2: app.log.1")
		_, err = consumeOnce(t, g)
		require.NoError(t, err, "it is reported once")
	})
}

func TestRotatedFileIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 3)
		g := open(t, a.fs, "app.log", Options{})
		_, err := consumeOnce(t, g)
		require.NoError(t, err)
		for range 2 {
			a.write("app.log", 1)
			a.rotate("create")
		}
		a.write("app.log", 5)
		require.NoError(t, errors.Join(a.fs.Mkdir("away", 0o700), a.fs.Rename("app.log.2", "away/2"), a.fs.Rename("app.log.1", "away/1")))
		got, err := consumeOnce(t, g)
		require.Empty(t, got)
		require.ErrorIs(t, err, ErrLogTruncated)
		require.ErrorContains(t, err, "jlq group reset app.log")

		require.NoError(t, a.fs.Rename("away/2", "app.log.2"))
		got, err = consumeOnce(t, g)
		require.ErrorContains(t, err, "missing after app.log.2")
		require.Equal(t, slices.Concat(a.written[3:4], a.written[5:]), got)
	})
}

func TestResetLeavesTheRotatedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 3)
		g := open(t, a.fs, "app.log", Options{Start: ToOffset(2)})
		require.NoError(t, g.Register(t.Context()))
		a.rotate("create")
		a.write("app.log", 3)
		_, err := g.Commit(t.Context(), ToOffset(1))
		require.NoError(t, err)
		got, err := consumeOnce(t, g)
		require.NoError(t, err)
		require.Equal(t, a.written[4:], got)
	})
}

// Every write fails from some point on, as if the consumer had been killed there.
func TestCrashDuringRotation(t *testing.T) {
	testplan.From(t, testplan.CI)
	finished := false
	for limit := 0; !finished; limit++ {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), 2)
			require.NoError(t, open(t, a.fs, "app.log", Options{}).Register(t.Context()))
			for range 2 {
				a.rotate("create")
				a.write("app.log", 2)
			}
			ops := 0
			fault := vfstest.NewFault(a.fs, func(op vfstest.Op) error {
				if op.Kind == vfstest.OpRename || op.Kind == vfstest.OpSync {
					ops++
					if ops > limit {
						return &fs.PathError{Op: op.Kind.String(), Path: op.Path, Err: syscall.EIO}
					}
				}
				return nil
			})
			var buffered, stored []string // only a flush makes a record safe
			g := open(t, fault, "app.log", Options{CommitEvery: -1, BeforeCommit: func() error {
				stored, buffered = append(stored, buffered...), nil
				return nil
			}})
			if m, err := g.Join(t.Context()); err == nil {
				for msg, err := range m.MessagesToEnd(t.Context()) {
					if err != nil {
						break
					}
					buffered = append(buffered, string(msg.Data))
					msg.Ack()
				}
				finished, buffered = ops <= limit, nil
				ops = 1 << 20
				_ = m.Close() // it cannot commit
			}
			rest, err := consumeOnce(t, open(t, a.fs, "app.log", Options{}))
			require.NoError(t, err)
			require.Subset(t, append(stored, rest...), a.written, "after %d operations", limit)
		})
	}
}

// A group has consumed app.log and is stopped while its directory changes.
func TestAmbiguousRotations(t *testing.T) {
	sameHeader := func(how string) func(*app) {
		return func(a *app) {
			a.write("app.log", 2)
			a.rotate(how)
			a.written = append(a.written, a.written[0])
			cut(a.t, a.fs, "app.log", []byte(a.written[0]+"\n"))
			a.write("app.log", 3)
		}
	}
	for name, c := range map[string]struct {
		records int
		change  func(*app)
		missed  []int  // indexes of the records that cannot be delivered
		report  string // part of the error
	}{
		"late write, then compression": {records: 2, change: func(a *app) {
			a.rotate("create")
			a.write("app.log", 2)
			a.write("app.log.1", 1)
			a.rotate("create")
			a.compress("app.log.2")
			a.write("app.log", 1)
		}},
		"older file compressed later": {records: 2, change: func(a *app) {
			a.rotate("create")
			a.write("app.log", 2)
			a.put("app.log.2", []byte("older\n"))
			a.compress("app.log.2")
		}},
		"same header, copied":     {records: 1, change: sameHeader("copytruncate")},
		"same header, compressed": {records: 1, change: sameHeader("copytruncate compress")},
		"backup, then a save": {records: 2, change: func(a *app) {
			a.put("app.log.20260301", a.text("app.log"))
			a.write("app.log", 2)
			a.put("app.log", a.text("app.log"))
		}},
		"backup, then a copy": {records: 2, change: func(a *app) {
			a.put("app.log.20260301", a.text("app.log"))
			a.write("app.log", 2)
			a.rotate("copytruncate")
			a.write("app.log", 1)
		}},
		"hole after the truncation": {records: 2, change: func(a *app) {
			hole := make([]byte, len(a.text("app.log")))
			a.rotate("copytruncate")
			cut(a.t, a.fs, "app.log", hole)
			a.write("app.log", 1)
		}},
		"copied, but not yet truncated": {records: 2, change: func(a *app) {
			a.rotate("copytruncate")
			a.write("app.log", 2)
			a.move("app.log.1", "app.log.2")
			a.put("app.log.1", a.text("app.log"))
		}},
		"backup, then an edit": {records: 2, change: func(a *app) {
			a.put("app.log.20260301", append(a.text("app.log"), "mistake\n"...))
			a.write("app.log", 2)
			a.put("app.log", a.text("app.log"))
		}},
		"decompressed file left behind": {records: 2, change: func(a *app) {
			stale, err := a.fs.Open("app.log.2", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
			require.NoError(a.t, err)
			_, err = stale.Write([]byte("older\n"))
			require.NoError(a.t, errors.Join(err, stale.SyncModTime(time.Now().Add(-time.Hour)), stale.Close()))
			for range 3 {
				a.rotate("create compress")
				a.write("app.log", 1)
			}
		}},
		"port number": {records: 2, change: func(a *app) {
			a.rotate("create")
			a.put("app.log.8080", []byte("foreign\n"))
			a.write("app.log", 1)
		}},
		"port number beside an empty file": {change: func(a *app) {
			a.put("app.log.8080", []byte("foreign\n"))
			a.write("app.log", 1)
		}},
		"another log with the same header": {records: 1, change: func(a *app) {
			a.put("app.log.8080", append(a.text("app.log"), "foreign\n"...))
			a.write("app.log", 1)
		}},
		"damaged archive": {records: 1, change: func(a *app) {
			a.put("app.log.1.gz", []byte("\x1f\x8b\x08"))
			a.write("app.log", 1)
		}},
		"no new file": {records: 2, change: func(a *app) {
			a.write("app.log", 2)
			a.move("app.log", "app.log.1")
		}},
		"empty file compressed": {change: func(a *app) {
			a.rotate("create compress")
			a.write("app.log", 1)
		}},
		"unknown names": {records: 2, missed: []int{2}, report: "rotated more than once", change: func(a *app) {
			for _, name := range []string{"app-1.log", "app-2.log"} {
				a.move("app.log", name)
				a.write("app.log", 1)
			}
		}},
		"changed naming": {records: 2, missed: []int{2}, report: "app.log-20260301 was not read", change: func(a *app) {
			for _, name := range []string{"app.log.1", "app.log-20260301"} {
				a.move("app.log", name)
				a.write("app.log", 1)
			}
		}},
		"old file expired": {records: 2, missed: []int{2}, report: "rotated and deleted", change: func(a *app) {
			for range 2 {
				a.write("app.log", 1)
				a.rotate("create")
			}
			a.write("app.log", 1)
			require.NoError(a.t, a.fs.Remove("app.log.2"))
		}},
		"empty file filled and moved away": {missed: []int{0}, report: "was empty", change: func(a *app) {
			a.write("app.log", 1)
			require.NoError(a.t, a.fs.Mkdir("old", 0o700))
			a.move("app.log", "old/app.log.1")
			a.write("app.log", 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newApp(t, vfstest.NewMem(), c.records)
				got, err := consumeOnce(t, open(t, a.fs, "app.log", Options{}))
				require.NoError(t, err)
				c.change(a)
				g := open(t, a.fs, "app.log", Options{})
				rest, err := consumeOnce(t, g)
				if c.report == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.report)
				}
				for _, i := range c.missed {
					rest = append(rest, a.written[i])
				}
				require.ElementsMatch(t, a.written, slices.Concat(got, rest))
				rest, err = consumeOnce(t, g)
				require.NoError(t, err, "a report is not repeated")
				require.Empty(t, rest)
			})
		})
	}
}

func TestRotationDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		require.NoError(t, a.fs.Mkdir("old", 0o700))
		m := join(t, open(t, a.fs, "app.log", Options{}))
		var rotating bool
		go func() {
			for _, name := range []string{"old/2", "old/1"} {
				time.Sleep(1500 * time.Millisecond)
				rotating = m.Rotating()
				a.move("app.log", name)
				a.write("app.log", 1)
			}
		}()
		got, err := consumeAll(t, m, true)
		synctest.Wait()
		require.ErrorContains(t, err, "rotated more than once")
		require.Equal(t, []string{a.written[0], a.written[2]}, got)
		require.True(t, rotating)
		require.False(t, m.Rotating())
		require.NoError(t, m.Close())
	})
}

// A fetch over HTTP waits while the member is rotating, so a stale state would delay every fetch.
func TestReleaseEndsTheWaitForARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		m := join(t, open(t, a.fs, "app.log", Options{}))
		_, err := consumeAll(t, m, false)
		require.NoError(t, err)
		a.write("app.log", 1)
		a.rotate("create")
		a.write("app.log", 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for msg, err := range m.Messages(ctx) {
			if ctx.Err() == nil {
				require.NoError(t, err)
				msg.Ack()
			}
		}
		synctest.Wait()
		require.True(t, m.Rotating())
		require.NoError(t, m.releasePartitions(m.Partitions()))
		require.False(t, m.Rotating())
		require.NoError(t, m.Close())
	})
}

// The entry of an older release does not identify a file that was empty or had only a header.
func TestOlderReleaseSawNoRecord(t *testing.T) {
	for headers := range 2 {
		synctest.Test(t, func(t *testing.T) {
			a := newApp(t, vfstest.NewMem(), headers)
			header := a.text("app.log")
			a.put("app.log.1", []byte("older\n"))
			a.old++
			g := open(t, a.fs, "app.log", Options{})
			_, err := consumeOnce(t, g)
			require.NoError(t, err)
			require.NoError(t, g.updateOffsets(func(f *offsets.File) error {
				e, _ := f.Lookup(g.name, "0")
				f.Set(g.name, "0", offsets.Entry{Next: e.Next, Check: e.Check, Gen: e.Gen})
				return nil
			}))
			time.Sleep(time.Second)
			a.write("app.log", 2)
			a.rotate("create")
			cut(t, a.fs, "app.log", header)
			a.written = append(a.written, a.written[:headers]...)
			a.write("app.log", 2)
			got, err := consumeOnce(t, g)
			require.NoError(t, err)
			require.Equal(t, a.written[headers:], got)
		})
	}
}

func TestGenerationExpiresAfterAnEmptyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 0)
		a.put("app.log.1", []byte("older\n"))
		a.compress("app.log.1")
		a.old++
		g := open(t, a.fs, "app.log", Options{})
		_, err := consumeOnce(t, g)
		require.NoError(t, err)
		for range 3 {
			a.write("app.log", 1)
			a.rotate("create compress")
		}
		require.NoError(t, errors.Join(a.fs.Remove("app.log.4.gz"), a.fs.Remove("app.log.3.gz")))
		got, err := consumeOnce(t, g)
		require.ErrorContains(t, err, "were missed")
		require.Equal(t, a.written[1:], got)
	})
}

// The program keeps two old files, and rotates faster than a group waits for a late writer.
func TestFrequentRotations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		m := join(t, open(t, a.fs, "app.log", Options{}))
		var writer sync.WaitGroup
		writer.Go(func() {
			for range 10 {
				time.Sleep(900 * time.Millisecond)
				a.rotate("create")
				if a.old > 2 {
					a.old--
					require.NoError(t, a.fs.Remove("app.log.3"))
				}
				a.write("app.log", 1)
			}
		})
		got, err := consumeAll(t, m, true)
		writer.Wait()
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, a.written, got)
	})
}

// The program writes to its file after logrotate has compressed and deleted it.
func TestLateWriteToADeletedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 2)
		m := join(t, open(t, a.fs, "app.log", Options{}))
		_, err := consumeAll(t, m, false)
		require.NoError(t, err)
		old, err := a.fs.Open("app.log", os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		a.rotate("create compress")
		a.write("app.log", 1)
		_, err = old.Write([]byte("late\n"))
		require.NoError(t, errors.Join(err, old.Close()))
		got, err := consumeAll(t, m, true)
		require.NoError(t, errors.Join(err, m.Close()))
		require.Equal(t, []string{"late", a.written[2]}, got)
	})
}

// afterRotation returns a member that has just consumed app.log.1 and app.log.
func afterRotation(t *testing.T) (*app, *Member) {
	a := newApp(t, vfstest.NewMem(), 2)
	m := join(t, open(t, a.fs, "app.log", Options{}))
	a.rotate("create")
	a.write("app.log", 1)
	got, err := consumeAll(t, m, false)
	require.NoError(t, err)
	require.Equal(t, a.written, got)
	return a, m
}

func TestLateWriteIsReportedAfterCompression(t *testing.T) {
	for name, c := range map[string]struct{ late, cut int }{"late": {late: 1}, "unchanged": {}, "damaged": {cut: 12}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, m := afterRotation(t)
				require.NoError(t, m.Close())
				a.write("app.log.1", c.late)
				a.compress("app.log.1")
				data := a.text("app.log.1.gz")
				a.put("app.log.1.gz", data[:len(data)-c.cut])
				if _, err := consumeOnce(t, m.g); c.late > 0 {
					require.ErrorContains(t, err, "jlq cat -o 2: app.log.1.gz")
				} else {
					require.NoError(t, err)
				}
				if c.cut == 0 {
					require.Zero(t, entry(t, m.g).File.Left, "the file is decompressed once")
				}
				a.write("app.log", 1)
				got, err := consumeOnce(t, m.g)
				require.NoError(t, err)
				require.Len(t, got, 1)
			})
		})
	}
}

func TestLateWriteIsReportedBeforeTheNextRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, m := afterRotation(t)
		a.write("app.log.1", 1)
		for range 2 {
			a.rotate("create")
			a.write("app.log", 1)
		}
		got, err := consumeAll(t, m, false)
		require.ErrorContains(t, err, "jlq cat -o 2: app.log.3")
		require.Equal(t, a.written[4:], got)
		require.NoError(t, m.Close())
	})
}

func TestSharedHeaderIsNoLateWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 1)
		g := open(t, a.fs, "app.log", Options{})
		header := a.text("app.log")
		for range 2 {
			_, err := consumeOnce(t, g)
			require.NoError(t, err)
			a.rotate("create")
			cut(t, a.fs, "app.log", header)
			a.write("app.log", 1)
		}
		require.NoError(t, a.fs.Remove("app.log.2"))
		a.compress("app.log.1")
		got, err := consumeOnce(t, g)
		require.NoError(t, err)
		require.Equal(t, []string{a.written[0], a.written[2]}, got)
	})
}
