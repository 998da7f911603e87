package group

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestBackoffDoublesUpToItsMost(t *testing.T) {
	b := backoff{first: 100 * time.Millisecond, limit: time.Second}
	for attempt, want := range map[int]time.Duration{
		0: 100 * time.Millisecond, 1: 100 * time.Millisecond, 2: 200 * time.Millisecond, 4: 800 * time.Millisecond,
		5: time.Second, 31: time.Second, 33: time.Second, math.MaxInt: time.Second,
	} {
		seen := map[time.Duration]bool{}
		for i := range 50 {
			b.jitter = float64(i) / 50
			d := b.delay(attempt)
			require.GreaterOrEqual(t, d, want/2, "attempt %d", attempt)
			require.LessOrEqual(t, d, want, "attempt %d", attempt)
			seen[d] = true
		}
		require.Greater(t, len(seen), 1, "delays are all the same: no jitter")
	}
	require.Zero(t, backoff{}.delay(3), "no wait where none is asked for")
}

func TestRetriesComeWhenDue(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	message := func(offset uint64) *Message { m := &Message{}; m.Offset = offset; return m }
	var r retries
	require.Nil(t, r.take(at(1000)))
	require.Zero(t, r.due())
	r.add(at(30), message(1))
	r.add(at(10), message(3))
	r.add(at(10), message(2))
	require.Equal(t, at(10), r.due())
	require.Nil(t, r.take(at(9)))
	var got []uint64
	for now := 10; now <= 30; now += 10 {
		for m := r.take(at(now)); m != nil; m = r.take(at(now)) {
			got = append(got, m.Offset)
		}
	}
	require.Equal(t, []uint64{2, 3, 1}, got)

	// A round is in offset order, and a record that keeps failing does not starve the others.
	r.add(at(10), message(3))
	r.add(at(20), message(1))
	r.add(at(30), message(2))
	got = nil
	for range 5 {
		m := r.take(at(40))
		if got = append(got, m.Offset); m.Offset == 1 {
			r.add(at(40), m)
		}
	}
	require.Equal(t, []uint64{1, 2, 3, 1, 1}, got)
}

func TestAttemptsForATime(t *testing.T) {
	rng := testplan.Rand(t)
	for range 200 {
		b := backoff{time.Duration(1+rng.IntN(2000)) * time.Millisecond, time.Duration(1+rng.IntN(60)) * time.Second, rng.Float64()}
		total := time.Duration(1 + rng.Int64N(int64(2*time.Hour)))
		attempts := b.attemptsFor(total)
		var waited time.Duration
		for attempt := 1; attempt < attempts; attempt++ {
			require.Less(t, waited, total, "%+v", b)
			waited += b.delay(attempt)
		}
		require.GreaterOrEqual(t, waited, total, "%+v", b)
	}
	require.Greater(t, backoff{-1, -1, 0}.attemptsFor(time.Hour), 1<<20, "without a delay")
}
