package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/testplan"
)

// testGroupOrdered lets ordered members on two hosts fail, panic, stop and rejoin at random. In each partition, the first
// successes must be in offset order without a gap.
func testGroupOrdered(t *testing.T, host newHost) {
	testplan.From(t, testplan.CI) // the handovers take seconds
	const partitions, total, members = 3, 60, 2
	fillTopic(t, host(), partitions, total)
	ctx, finish := context.WithCancel(deadline(t))
	defer finish()

	var mu sync.Mutex // guards the next three variables
	random := testplan.Rand(t)
	var next [partitions]uint64 // the offset after the furthest success
	succeeded := 0
	job := func(_ context.Context, msg *group.Message) error {
		mu.Lock()
		defer mu.Unlock()
		if want := next[msg.Partition()]; msg.Offset > want {
			t.Errorf("%s is delivered before offset %d has succeeded", msg, want)
		}
		switch random.IntN(8) {
		case 0, 1:
			return errors.New("the database is down")
		case 2:
			panic("nil map")
		}
		if msg.Offset == next[msg.Partition()] {
			next[msg.Partition()]++
			succeeded++
		}
		if succeeded == total {
			finish()
		}
		return nil
	}

	opts := &group.Options{Ordered: true, Workers: partitions, MaxAttempts: 2, RetryDelay: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
	var running sync.WaitGroup
	for range members {
		g := openGroup(t, host(), opts)
		running.Go(func() {
			for ctx.Err() == nil {
				m, err := g.Join(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				err = m.Handle(ctx, job)
				for errors.As(err, new(*group.PanicError)) {
					err = m.Handle(ctx, job)
				}
				if !errors.As(err, new(*group.StuckError)) && ctx.Err() == nil {
					t.Error(err)
					finish()
				}
				if err := m.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	require.Equal(t, total, succeeded)
	for letter, err := range openGroup(t, host(), nil).DeadLetters(deadline(t)) {
		t.Errorf("there is a dead letter: %v, %v", letter, err)
	}
}

func testGroupEnd(t *testing.T, host newHost) {
	fill(t, open(t, host(), nil), 0, 10)
	m := join(t, openGroup(t, host(), nil))
	consumeTo := func(end group.To) (offsets []int) {
		require.NoError(t, m.HandleTo(deadline(t), end, func(_ context.Context, msg *group.Message) error {
			offsets = append(offsets, int(msg.Offset))
			return nil
		}))
		return offsets
	}
	require.Equal(t, span(0, 3), consumeTo(group.ToOffset(3)))
	require.Empty(t, consumeTo(group.ToTime(at(1), "")))
	require.Equal(t, span(3, 7), consumeTo(group.ToTime(at(7), "")))
	require.Equal(t, span(7, 10), consumeTo(group.ToOffset(1000)))
}
