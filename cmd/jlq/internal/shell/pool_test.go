//go:build unix

package shell

import (
	"bytes"
	"context"
	"io"
	"iter"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/nosync"
)

// join returns a member of a group on a new plain file with n records.
func join(t *testing.T, n int, opts group.Options) (*group.Group, *group.Member) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("1\n"), n), 0o600))
	opts.FS = nosync.BelowCI()
	g, err := group.Open(path, "g", &opts)
	require.NoError(t, err)
	m, err := g.Join(t.Context())
	require.NoError(t, err)
	return g, m
}

func TestPoolRetriesAndStopsAtTheLimit(t *testing.T) {
	for _, c := range []struct {
		parallel int
		limit    int64
		lag      uint64
	}{{1, -1, 0}, {4, -1, 0}, {4, 3, 5}, {4, 0, 8}} {
		g, m := join(t, 8, group.Options{MaxAttempts: 2, RetryDelay: time.Nanosecond})
		p := Pool{Runner: &Runner{Command: "exit 1", Stderr: io.Discard}, Parallel: c.parallel, Limit: c.limit}
		err := p.Consume(t.Context(), m, m.MessagesToEnd)
		require.NoError(t, err)
		require.Equal(t, 8-c.lag, private.Of(m).DeadLettered())
		require.NoError(t, m.Close())
		lags, err := g.Lag(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.lag, lags[0].Lag)
	}
}

// The retry of a failed record goes to the next holder of its partition, so
// waiting for it would never end.
func TestPoolDoesNotWaitForReleasedPartitions(t *testing.T) {
	_, m := join(t, 1, group.Options{RetryDelay: time.Hour})
	p := Pool{Runner: &Runner{Command: "exit 1", Stderr: io.Discard}, Parallel: 1, Limit: -1}
	err := p.Consume(t.Context(), m, func(ctx context.Context) iter.Seq2[*group.Message, error] {
		return func(yield func(*group.Message, error) bool) {
			m.MessagesToEnd(ctx)(func(msg *group.Message, err error) bool {
				yield(msg, err)
				return false
			})
			require.NoError(t, m.Close())
		}
	})
	require.NoError(t, err, "a second pass would find the member closed")
	require.Zero(t, private.Of(m).DeadLettered())
}

func TestPoolReleasesRecordsIfTheCommandCannotRun(t *testing.T) {
	g, m := join(t, 3, group.Options{MaxAttempts: 1, DrainTimeout: time.Hour})
	p := Pool{Runner: &Runner{Command: "exit 127", Stderr: io.Discard}, Parallel: 2, Limit: -1}
	err := p.Consume(t.Context(), m, m.MessagesToEnd)
	require.ErrorIs(t, err, ErrCannotRun)
	flight := private.Of(m).InFlight(0)
	require.Equal(t, flight.Records, flight.Waiting, "Close would wait for the others")
	require.NoError(t, m.Close())
	lags, err := g.Lag(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, lags[0].Lag)
	require.False(t, lags[0].Held)
}

func TestTimeoutDoesNotHideThatTheCommandCannotRun(t *testing.T) {
	_, m := join(t, 1, group.Options{})
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	p := Pool{Runner: &Runner{Command: "exit 127", Stderr: io.Discard}, Parallel: 1, Limit: -1}
	err := p.Consume(ctx, m, func(ctx context.Context) iter.Seq2[*group.Message, error] {
		return func(yield func(*group.Message, error) bool) {
			m.MessagesToEnd(ctx)(func(msg *group.Message, err error) bool {
				cancel(idle.ErrTimeout)
				return yield(msg, err)
			})
		}
	})
	require.ErrorIs(t, err, ErrCannotRun)
	require.NoError(t, m.Close())
}

func TestIdleTimerRunsOnlyBetweenCommands(t *testing.T) {
	_, m := join(t, 3, group.Options{})
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	// The first command ends long before the others. The marker holds it until all have started.
	const command = `touch "$DIR/$JLQ_OFFSET"; until [ -e "$DIR/2" ]; do sleep .01; done; sleep .$((2 * JLQ_OFFSET))`
	p := Pool{Runner: &Runner{Command: command, Env: []string{"DIR=" + t.TempDir()}, Stderr: io.Discard}, Parallel: 8, Limit: -1}
	var finished int64
	p.Idle = idle.NewTimer(time.Millisecond, func(cause error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		finished = p.finished
		cancel(cause)
	})
	err := p.Consume(ctx, m, m.Messages)
	require.ErrorIs(t, err, idle.ErrTimeout)
	require.EqualValues(t, 3, finished)
	require.NoError(t, m.Close())
}

func TestFailureDuringShutdownCostsNoAttempt(t *testing.T) {
	defer func(d time.Duration) { signalSkew = d }(signalSkew)
	signalSkew = time.Hour
	const wait = `echo ready >state; until [ -e go ]; do sleep .01; done; `
	for name, command := range map[string]string{
		"signaled before the consumer": `echo ready >state; kill -TERM $$`,
		"its child was signaled":       `echo ready >state; exit 143`,
		"signaled after the consumer":  wait + `kill -TERM $$`,
		"handles the signal":           wait + `exit 1`,
	} {
		t.Run(name, func(t *testing.T) {
			g, m := join(t, 1, group.Options{MaxAttempts: 1})
			r, dir := inDir(t, command)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			result := make(chan error)
			go func() {
				err := (&Pool{Runner: r, Parallel: 1, Limit: -1}).Consume(ctx, m, m.Messages)
				result <- err
			}()
			await(t, filepath.Join(dir, "state"), "ready")
			cancel()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
			require.ErrorIs(t, <-result, context.Canceled)
			require.NoError(t, m.Close())

			m, err := g.Join(t.Context())
			require.NoError(t, err)
			r, dir = inDir(t, `echo $JLQ_ATTEMPTS >attempts`)
			err = (&Pool{Runner: r, Parallel: 1, Limit: -1}).Consume(t.Context(), m, m.MessagesToEnd)
			require.NoError(t, err)
			require.NoError(t, m.Close())
			attempts, err := os.ReadFile(filepath.Join(dir, "attempts"))
			require.NoError(t, err)
			require.Equal(t, "1\n", string(attempts))
		})
	}
}

func TestSignalWithoutShutdownCostsAnAttempt(t *testing.T) {
	defer func(d time.Duration) { signalSkew = d }(signalSkew)
	signalSkew = time.Millisecond
	_, m := join(t, 1, group.Options{MaxAttempts: 1})
	r, _ := inDir(t, `kill -TERM $$`)
	err := (&Pool{Runner: r, Parallel: 1, Limit: -1}).Consume(t.Context(), m, m.MessagesToEnd)
	require.NoError(t, err)
	require.EqualValues(t, 1, private.Of(m).DeadLettered())
	require.NoError(t, m.Close())
}

func TestCommandEndsWhenItsPartitionIsLost(t *testing.T) {
	_, m := join(t, 1, group.Options{MaxAttempts: 1, DrainTimeout: time.Nanosecond})
	r, dir := inDir(t, `echo ready >state; exec sleep 600`)
	ended := make(chan error)
	go func() { ended <- (&Pool{Runner: r, Parallel: 1, Limit: -1}).Consume(t.Context(), m, m.Messages) }()
	await(t, filepath.Join(dir, "state"), "ready")
	require.NoError(t, m.Close())
	require.Error(t, <-ended, "the member is closed")
	require.Zero(t, private.Of(m).DeadLettered())
}
