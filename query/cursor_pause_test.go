package query

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

// While its cursor cannot be saved, a following query stands still, and its idle timeout does not end it.
func TestFollowerPausesUntilCursorIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := partition.Open("log", &partition.Options{FS: vfstest.NewMem()})
		require.NoError(t, err)
		defer func() { require.NoError(t, p.Close()) }()
		var said strings.Builder
		source := FromLog(p.Log())
		source.opts = &Options{Logger: slog.New(slog.NewTextHandler(&said, nil))}
		var full atomic.Bool
		var delivered atomic.Int64
		q := &Query{Follow: true, Cursor: new(Cursor), IdleTimeout: time.Minute}
		private.Of(q).SetCheckpoint(func(Cursor) error {
			if full.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() {
			_, err := source.Run(ctx, q, func(*Record) error {
				delivered.Add(1)
				return nil
			})
			ended <- err
		}()
		add := func(wait time.Duration) {
			_, err := p.Append([]byte(`{}`))
			require.NoError(t, err)
			time.Sleep(wait)
			synctest.Wait()
		}
		full.Store(true)
		for range 3 {
			add(5 * time.Minute)
		}
		require.Empty(t, ended)
		require.EqualValues(t, 2, delivered.Load(), "the query stops after the next record")
		full.Store(false)
		add(10 * time.Second)
		require.EqualValues(t, 4, delivered.Load())
		require.NoError(t, <-ended)
		require.Equal(t, 1, strings.Count(said.String(), "paused"))
		require.Equal(t, 1, strings.Count(said.String(), "resumed"))
	})
}
