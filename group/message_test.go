package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
)

// failureLog collects the lines of a logger that report a failed record.
type failureLog struct{ lines []string }

func (f *failureLog) Write(line []byte) (int, error) {
	if _, text, _ := strings.Cut(strings.TrimSpace(string(line)), " "); strings.Contains(text, " error=") {
		f.lines = append(f.lines, text)
	}
	return len(line), nil
}

func (f *failureLog) logger(level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: level}))
}

func TestFailuresAreLogged(t *testing.T) {
	const (
		retried = `level=DEBUG msg="a record failed and will be retried" path=log group=g offset=0 attempts=1 error=`
		dead    = `level=WARN msg="dead-lettered a record" path=log group=g offset=0 attempts=`
	)
	down := errors.New("down")
	fails := func(*Message) error { return down }
	counting := Options{}
	private.Of(&counting).CountDead()
	for name, c := range map[string]struct {
		opts Options
		job  func(*Message) error
		want []string
	}{
		"error":   {job: fails, want: []string{retried + "down", dead + "2 error=down"}},
		"panic":   {job: func(*Message) error { panic(1) }, want: []string{retried + `"the handler panicked: 1"`, dead + `2 error="the handler panicked: 1"`}},
		"dead":    {job: func(m *Message) error { m.Dead(nil); return down }, want: []string{dead + `1 error="no reason was given"`}},
		"acked":   {job: func(m *Message) error { m.Ack(); return down }},
		"counted": {opts: counting, job: fails, want: []string{retried + "down"}},
		"long": {
			job:  func(m *Message) error { m.Dead(errors.New(strings.Repeat("x", 1<<20))); return nil },
			want: []string{dead + "1 error=" + strings.Repeat("x", maxReason) + "…"},
		},
		"decode": {
			opts: Options{Decode: func([]byte) (any, error) { return nil, down }},
			want: []string{dead + `1 error="cannot decode the record: down"`},
		},
		"no commit": {
			opts: Options{NoCommit: true}, job: fails,
			want: []string{retried + "down", `level=WARN msg="skipped a record that could not be processed" path=log group=g offset=0 attempts=2 error=down`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var logged failureLog
			c.opts.MaxAttempts, c.opts.Logger = 2, logged.logger(slog.LevelDebug)
			bubble(t, 1, c.opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
				m := join(t, g)
				for {
					err := m.HandleToEnd(t.Context(), func(_ context.Context, msg *Message) error { return c.job(msg) })
					if !errors.As(err, new(*PanicError)) {
						require.NoError(t, err)
						break
					}
				}
				require.NoError(t, m.Close())
			})
			require.Equal(t, c.want, logged.lines)
		})
	}
}

// A service can consume the log to which its own messages go.
func TestFailureOfAWarningIsNotLogged(t *testing.T) {
	dir := t.TempDir()
	p, err := partition.Open(dir, &partition.Options{FS: nosync.FS})
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	_, err = p.Append([]byte(`{"msg":"order placed"}`))
	require.NoError(t, err)
	logger := slog.New(slog.NewJSONHandler(failuresTo{p}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	g, err := Open(dir, "g", &Options{FS: nosync.FS, Logger: logger, MaxAttempts: 2, RetryDelay: time.Microsecond})
	require.NoError(t, err)
	calls := 0
	for range 3 {
		m := join(t, g)
		require.NoError(t, m.HandleToEnd(t.Context(), func(context.Context, *Message) error {
			calls++
			return errors.New("down")
		}))
		require.NoError(t, m.Close())
	}
	require.Equal(t, 6, calls, "the record fails twice, and so do its two messages")
}

// failuresTo appends the messages about failed attempts to a log.
type failuresTo struct{ *partition.Partition }

func (f failuresTo) Write(line []byte) (n int, err error) {
	if bytes.Contains(line, []byte(`"error":"down"`)) {
		_, err = f.Append(bytes.TrimSpace(line))
	}
	return len(line), err
}

func TestDeadLetterIsLoggedWithoutALogger(t *testing.T) {
	var logged failureLog
	previous, output, flags := slog.Default(), log.Writer(), log.Flags()
	defer func() {
		slog.SetDefault(previous)
		log.SetOutput(output)
		log.SetFlags(flags)
	}()
	slog.SetDefault(logged.logger(slog.LevelInfo))
	bubble(t, 1, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		require.NoError(t, m.HandleToEnd(t.Context(), func(context.Context, *Message) error { return errors.New("down") }))
		require.NoError(t, m.Close())
	})
	require.Equal(t, []string{`level=WARN msg="dead-lettered a record" path=log group=g offset=0 attempts=5 error=down`}, logged.lines)
}

func TestWarningOfADeadLetterQuotesNothingErased(t *testing.T) {
	var logged failureLog
	bubble(t, 2, Options{Logger: logged.logger(slog.LevelWarn)}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		msgs := take(t, m, 2)
		eraseRecords(t, mem, records(0), keyMask(1))
		for _, msg := range msgs {
			msg.Dead(errors.New("secret"))
		}
		require.NoError(t, m.Close())
	})
	require.Len(t, logged.lines, 1)
	require.Contains(t, logged.lines[0], errMasked.Error())
}

func TestContextErrorInAShutdownUsesNoAttempt(t *testing.T) {
	bad := errors.New("no such address")
	canceled := fmt.Errorf("send: %w", context.Canceled)
	for _, c := range []struct {
		stop string
		err  error
		dead bool
	}{
		{"cancel", canceled, false},
		{"deadline", context.DeadlineExceeded, false},
		{"close", canceled, false},
		{"cancel", bad, true}, // although it is the cause of the context
		{"cancel", context.DeadlineExceeded, true},
		{"close", bad, true},
		{"none", canceled, true},
	} {
		for _, nacks := range []bool{false, true} {
			t.Run(fmt.Sprint(c.stop, " ", c.err, " ", nacks), func(t *testing.T) {
				opts := Options{MaxAttempts: 1, DrainTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler)}
				bubble(t, 1, opts, func(t *testing.T, _ *vfstest.Mem, g *Group) {
					ctx, cancel := context.WithCancelCause(t.Context())
					defer cancel(nil)
					ctx, stopTimer := context.WithTimeout(ctx, time.Minute)
					defer stopTimer()
					m, fail := join(t, g), make(chan struct{})
					ended := startHandle(ctx, m, func(_ context.Context, msg *Message) error {
						<-fail
						if nacks {
							msg.Nack(c.err)
							return nil
						}
						return c.err
					})
					switch c.stop {
					case "cancel":
						cancel(bad)
					case "deadline":
						<-ctx.Done()
					case "close":
						go m.Close() // the second call returns the same result
					}
					synctest.Wait()
					close(fail)
					synctest.Wait()
					require.NoError(t, m.Close())
					require.Error(t, <-ended)
					require.Equal(t, c.dead, len(listed(t, g)) > 0)
					require.Equal(t, map[bool][]int{false: {1}}[c.dead], nextAttempts(t, g))
				})
			})
		}
	}
}
