package group

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// redriveAll makes dead letters of the records at the offsets, and redrives them. It returns a new member and its Puller.
func redriveAll(t *testing.T, g *Group, offsets ...uint64) (*Member, *Puller) {
	t.Helper()
	first := join(t, g)
	kill(t, first, offsets...)
	require.NoError(t, first.Close())
	n, err := g.Redrive(t.Context(), nil)
	require.NoError(t, err)
	require.Len(t, offsets, n)
	m := join(t, g)
	p, err := m.Puller()
	require.NoError(t, err)
	return m, p
}

func skipLetters(t *testing.T, g *Group, choose func(DeadLetter) bool, want int) {
	t.Helper()
	n, err := g.DropDead(t.Context(), choose)
	require.NoError(t, err)
	require.Equal(t, want, n)
}

// No time passes in this test, so the member never polls for the skip.
func TestSkipStopsARedrive(t *testing.T) {
	for name, answer := range map[string]func(*Message){
		"acked":    (*Message).Ack,
		"released": (*Message).Release,
		"dead":     func(msg *Message) { msg.Dead(errors.New("again")) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 5, Options{}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
				m, p := redriveAll(t, g, 0, 1, 2, 3, 4)
				msg, err := p.TryNext()
				require.NoError(t, err)
				skipLetters(t, g, func(l DeadLetter) bool { return l.Offset != 3 }, 4)
				answer(msg)

				msg, err = p.TryNext()
				require.NoError(t, err)
				require.EqualValues(t, 3, msg.Offset)
				msg.Ack()
				_, err = p.TryNext()
				require.ErrorIs(t, err, ErrNone)
				p.Close()
				require.NoError(t, m.Close())
				require.Empty(t, listed(t, g))
			})
		})
	}
}

func TestSkipEndsTheWaitForARetry(t *testing.T) {
	bubble(t, 1, Options{RetryDelay: time.Hour, RetryMax: time.Hour}, func(t *testing.T, _ *vfstest.Mem, g *Group) {
		m, p := redriveAll(t, g, 0)
		msg, err := p.TryNext()
		require.NoError(t, err)
		msg.Nack(errors.New("again"))
		p.Close()
		skipLetters(t, g, nil, 1)
		began := time.Now()
		require.Empty(t, all(t, m))
		require.Less(t, time.Since(began), time.Minute)
		require.NoError(t, m.Close())
	})
}

// A consumer that dies after a redrive has failed leaves the earlier dead letter wanted, although only the later is listed.
func TestSkipStopsTheRedriveOfAnEarlierLetter(t *testing.T) {
	bubble(t, 1, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m, p := redriveAll(t, g, 0)
		msg, err := p.TryNext()
		require.NoError(t, err)
		msg.Dead(errors.New("again"))
		p.Close()
		after := open(t, mem.Kill(), "log", Options{})
		require.Error(t, m.Close(), "its file system is gone")

		require.Equal(t, "0@0/1", listed(t, after)[0].Name)
		skipLetters(t, after, nil, 1)
		m = join(t, after)
		require.Empty(t, all(t, m))
		require.NoError(t, m.Close())
	})
}
