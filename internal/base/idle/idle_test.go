package idle

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUnless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		var done atomic.Bool
		timer := NewTimer(time.Second, cancel)
		timer.Unless(func() bool { return !done.Load() })
		timer.Start()
		time.Sleep(time.Minute)
		require.NoError(t, ctx.Err())
		done.Store(true)
		<-ctx.Done()
		require.ErrorIs(t, context.Cause(ctx), ErrTimeout)
	})
}
