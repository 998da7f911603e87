package group

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
)

func pull(t *testing.T, m *Member) *Puller {
	t.Helper()
	p, err := m.Puller()
	require.NoError(t, err)
	return p
}

func waits(t *testing.T, m *Member) uint64 {
	t.Helper()
	n, err := m.Waiting(t.Context())
	require.NoError(t, err)
	return n
}

func TestPullerTakesOneAtATime(t *testing.T) {
	bubble(t, 3, Options{MaxAttempts: 2, RetryDelay: time.Second}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		require.Equal(t, uint64(3), waits(t, m))
		first, err := p.TryNext()
		require.NoError(t, err)
		second, err := p.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, []uint64{0, 1}, offsetsOf([]*Message{first, second}))
		require.Equal(t, uint64(1), waits(t, m))
		first.Nack(errors.New("again"))
		require.Equal(t, uint64(2), waits(t, m), "the one that failed comes again")
		second.Ack()
		third, err := p.TryNext()
		require.NoError(t, err)
		third.Ack()
		_, err = p.TryNext()
		require.ErrorIs(t, err, ErrNone, "the failed one is not due")
		again, err := p.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, []uint64{0}, offsetsOf([]*Message{again}))
		require.Equal(t, `{"n":0}`, string(again.Data))
		again.Ack()
		require.Zero(t, waits(t, m))
		p.Close()
		require.NoError(t, m.Close())
		require.Equal(t, uint64(3), entry(t, g).Next)
	})
}

func TestPullerStopsWaitingWithItsContextAndGoesOn(t *testing.T) {
	bubble(t, 0, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := p.Next(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		fill(t, mem, "log", 1)
		msg, err := p.Next(t.Context())
		require.NoError(t, err)
		require.Zero(t, msg.Offset)
		p.Close()
		require.NoError(t, m.Close())
	})
}

func TestPullerEndsWithItsMember(t *testing.T) {
	bubble(t, 0, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		ended := make(chan error)
		go func() {
			_, err := p.Next(context.Background())
			ended <- err
		}()
		synctest.Wait()
		require.NoError(t, m.Close())
		require.ErrorIs(t, <-ended, fs.ErrClosed)
		_, err := p.TryNext()
		require.ErrorIs(t, err, fs.ErrClosed)
		p.Close()
	})
}

func TestRetriesKeepTheOrderOfTheirNacks(t *testing.T) {
	bubble(t, 40, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		for attempt := 1; attempt <= 3; attempt++ {
			var batch []*Message
			for range 40 {
				msg, err := p.Next(t.Context())
				require.NoError(t, err)
				require.Equal(t, []int{len(batch), attempt}, []int{int(msg.Offset), msg.Attempts})
				batch = append(batch, msg)
			}
			for _, msg := range batch {
				msg.Nack(errors.New("again"))
			}
		}
		p.Close()
		require.NoError(t, m.Close())
	})
}

func TestOrderedPullerWaitsForTheRetry(t *testing.T) {
	bubble(t, 3, Options{RetryDelay: time.Hour, RetryMax: time.Hour}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		private.Of(p).Order()
		got := func(msg *Message, err error) *Message {
			require.NoError(t, err)
			return msg
		}
		first, second := got(p.TryNext()), got(private.Of(p).TryMore())
		_, err := p.TryNext()
		require.ErrorIs(t, err, ErrNone, "a batch is in flight")
		second.Release()
		first.Nack(errors.New("again"))
		nacked := time.Now()
		first = got(p.Next(t.Context()))
		require.GreaterOrEqual(t, time.Since(nacked), time.Hour/2)
		batch := []*Message{first, got(private.Of(p).TryMore()), got(private.Of(p).TryMore())}
		require.Equal(t, []uint64{0, 1, 2}, offsetsOf(batch))
		_, err = private.Of(p).TryMore()
		require.ErrorIs(t, err, ErrNone)
		require.True(t, private.Of(first).Held())
		p.Close()
		require.NoError(t, m.Close())
		require.False(t, private.Of(first).Held())
	})
}

// Messages of a member go to one at a time, whichever way they are taken.
func TestPullerIsTheOneLoop(t *testing.T) {
	bubble(t, 1, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		_, err := m.Puller()
		require.ErrorIs(t, err, errIterating)
		for _, err := range m.Messages(t.Context()) {
			require.ErrorIs(t, err, errIterating)
		}
		p.Close()
		require.Equal(t, []uint64{0}, offsetsOf(take(t, m, 1)))
		require.NoError(t, m.Close())
	})
}

// A server may confirm an ack while the partition waits for its handover, but not once the release has begun.
func TestAckDuringHandover(t *testing.T) {
	bubble(t, 2, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m := join(t, g)
		p := pull(t, m)
		first, err := p.Next(t.Context())
		require.NoError(t, err)
		second, err := p.Next(t.Context())
		require.NoError(t, err)

		closed := make(chan error)
		go func() { closed <- m.Close() }()
		synctest.Wait()
		first.Ack()
		require.NoError(t, m.CommitSync())
		require.True(t, private.Of(first).Committed())
		require.EqualValues(t, 1, entry(t, g).Next)

		s := m.remove([]int{0})[0]
		second.Ack()
		require.NoError(t, m.CommitSync())
		require.False(t, private.Of(second).Committed())
		p.Close()
		require.NoError(t, errors.Join(s.release(), <-closed))
	})
}
