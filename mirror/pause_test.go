package mirror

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

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

func TestFollowingCopyPauses(t *testing.T) {
	for name, c := range map[string]struct {
		kind  vfstest.OpKind
		path  string
		err   error
		stops bool
	}{
		"full disk":      {kind: vfstest.OpWrite, path: "to", err: syscall.ENOSPC},
		"no descriptors": {kind: vfstest.OpOpen, err: syscall.EMFILE},
		"failed sync":    {kind: vfstest.OpSync, path: "to", err: syscall.ENOSPC, stops: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				var short atomic.Bool
				fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
					if short.Load() && op.Kind == c.kind && strings.Contains(op.Path, c.path) {
						return c.err
					}
					return nil
				})
				add(t, "from", &partition.Options{FS: mem}, 3, 0)
				var said strings.Builder
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				ended := make(chan error, 1)
				go func() {
					_, err := Copy(ctx, "from", "to", &Options{Follow: true, fs: fsys, Logger: slog.New(slog.NewTextHandler(&said, nil))})
					ended <- err
				}()
				synctest.Wait()
				short.Store(true)
				add(t, "from", &partition.Options{FS: mem}, 3, 0)
				time.Sleep(time.Minute)
				short.Store(false)
				time.Sleep(time.Minute)
				synctest.Wait()
				stop()
				if c.stops {
					require.ErrorIs(t, <-ended, c.err)
					require.NotContains(t, said.String(), "paused")
					return
				}
				require.ErrorIs(t, <-ended, context.Canceled)
				require.Equal(t, 1, strings.Count(said.String(), "paused"), said.String())
				require.Equal(t, 1, strings.Count(said.String(), "resumed"), said.String())
				require.Less(t, strings.Count(said.String(), "\n"), 10, said.String())
				requireSame(t, mem, "from", "to")
			})
		})
	}
}
