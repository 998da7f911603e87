package shortage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPauseIsReportedWithoutLogger(t *testing.T) {
	var said strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&said)
	synctest.Test(t, func(t *testing.T) {
		var p Pause
		for pauses := 1; pauses <= 2; pauses++ {
			ends := time.Now().Add(time.Hour)
			require.NoError(t, p.Retry(t.Context(), func() error {
				if time.Now().Before(ends) {
					return syscall.ENOSPC
				}
				return nil
			}))
			require.LessOrEqual(t, time.Since(ends), maxDelay)
			require.Equal(t, pauses, strings.Count(said.String(), "paused for lack of disk space"))
			require.Equal(t, pauses, strings.Count(said.String(), "resumed"))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.Equal(t, context.DeadlineExceeded, p.Retry(ctx, func() error { return syscall.EMFILE }))
	})
}

func TestLoopsShareOnePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		status := NewStatus(slog.New(slog.NewTextHandler(&said, nil)))
		ctx := WithStatus(t.Context(), status)
		var loops [3]Pause
		for i := range loops {
			require.NoError(t, loops[i].Wait(ctx, ErrOutage))
		}
		loops[0].End()
		require.ErrorIs(t, loops[1].Wait(ctx, fs.ErrNotExist), fs.ErrNotExist)
		require.True(t, status.Paused())
		loops[2].End()
		require.Equal(t, 1, strings.Count(said.String(), "paused until the cluster is available"))
		require.Equal(t, 1, strings.Count(said.String(), "resumed"))
	})
}

func TestErrorsThatAreNoPause(t *testing.T) {
	sync := &fs.PathError{Op: "sync", Path: "log", Err: syscall.ENOSPC}
	write := &fs.PathError{Op: "write", Path: "log", Err: syscall.ENOSPC}
	for _, err := range []error{syscall.EIO, syscall.EMFILE, sync, errors.Join(write, fmt.Errorf("close: %w", sync))} {
		require.Equal(t, err, new(Pause).Wait(t.Context(), err))
	}
}
