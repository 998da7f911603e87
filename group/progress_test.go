package group

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
)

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
		require.Equal(t, everything, runOnce(t, g, 0))

		m := join(t, g)
		require.NoError(t, m.Seek(0, 0))
		require.Equal(t, everything, answerDue(t, m, 0, 2))
		require.NoError(t, m.Close())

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
