package group

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// The committed offset cannot pass such a record, although later ones are still delivered.
func TestStalledByDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 3)
		var repaired atomic.Bool
		m := join(t, open(t, vfstest.NewFault(a.fs, func(op vfstest.Op) error {
			if op.Kind.Changes() && strings.Contains(op.Path, ".dead") && !repaired.Load() {
				return syscall.EACCES
			}
			return nil
		}), "app.log", Options{}))
		consumeFor := func(d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			for msg, err := range m.Messages(ctx) {
				if err == nil {
					msg.Dead(errors.New("bad record"))
				}
			}
		}
		consumeFor(time.Minute)
		require.ErrorIs(t, m.Stalled(), syscall.EACCES)
		repaired.Store(true)
		consumeFor(time.Minute)
		require.NoError(t, errors.Join(m.Stalled(), m.Close()))
	})
}

// A full disk is reported once and is no stall, but the log must never look drained.
func TestFailingLastsUntilDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t, vfstest.NewMem(), 2)
		var full atomic.Bool
		m := join(t, open(t, vfstest.NewFault(a.fs, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		}), "app.log", Options{RetryDelay: time.Hour, RetryMax: time.Hour}))
		p, err := m.Puller()
		require.NoError(t, err)
		msg, err := p.Next(t.Context())
		require.NoError(t, err)
		msg.Ack()
		require.NoError(t, m.CommitSync())

		full.Store(true)
		for range 500 {
			_, err := p.TryNext()
			require.Error(t, err)
			require.ErrorIs(t, private.Of(m).Failing(), syscall.ENOSPC)
			time.Sleep(20 * time.Millisecond)
		}
		require.NoError(t, m.Stalled())

		full.Store(false)
		time.Sleep(claimBackoff)
		msg, err = p.TryNext()
		require.NoError(t, err)
		require.EqualValues(t, 1, msg.Offset)
		require.NoError(t, private.Of(m).Failing())
		p.Close()
		require.NoError(t, m.Close())
	})
}
