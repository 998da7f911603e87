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
