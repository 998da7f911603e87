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
)

// join returns a member of a group on a new plain file with n records.
func join(t *testing.T, n int, opts group.Options) (*group.Group, *group.Member) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("1\n"), n), 0o600))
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
		dead, err := p.Consume(t.Context(), m, m.MessagesToEnd)
		require.NoError(t, err)
		require.Equal(t, 8-c.lag, dead)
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
	dead, err := p.Consume(t.Context(), m, func(ctx context.Context) iter.Seq2[*group.Message, error] {
		return func(yield func(*group.Message, error) bool) {
			m.MessagesToEnd(ctx)(func(msg *group.Message, err error) bool {
				yield(msg, err)
				return false
			})
			require.NoError(t, m.Close())
		}
	})
	require.NoError(t, err, "a second pass would find the member closed")
	require.Zero(t, dead)
}

func TestPoolReleasesRecordsIfTheCommandCannotRun(t *testing.T) {
	g, m := join(t, 3, group.Options{MaxAttempts: 1, DrainTimeout: time.Hour})
	p := Pool{Runner: &Runner{Command: "exit 127", Stderr: io.Discard}, Parallel: 2, Limit: -1}
	_, err := p.Consume(t.Context(), m, m.MessagesToEnd)
	require.ErrorIs(t, err, ErrCannotRun)
	flight := m.InFlight()[0]
	require.Equal(t, flight.Records, flight.Waiting, "Close would wait for the others")
	require.NoError(t, m.Close())
	lags, err := g.Lag(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, lags[0].Lag)
	require.False(t, lags[0].Held)
}
