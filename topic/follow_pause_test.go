package topic

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// A lack of descriptors at any step of finding a new partition only delays its records.
func TestFollowPausesAtNewPartition(t *testing.T) {
	testplan.From(t, testplan.CI)
	for first, reached := int64(1), true; reached; first++ {
		synctest.Test(t, func(t *testing.T) {
			mem, opts := newTopic(t, 1)
			put(t, opts, map[int][][]byte{0: {at(0, "old")}})
			var armed atomic.Bool
			var opens atomic.Int64
			short := inMemory(vfstest.NewFault(mem, func(op vfstest.Op) error {
				if armed.Load() && (op.Kind == vfstest.OpOpen || op.Kind == vfstest.OpList) {
					if n := opens.Add(1); first <= n && n < first+3 {
						return syscall.EMFILE
					}
				}
				return nil
			}))
			short.Partition.Logger = slog.New(slog.DiscardHandler)
			top, err := OpenReader("orders", short)
			require.NoError(t, err)
			defer func() { require.NoError(t, top.Close()) }()
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			var got []string
			var ended error
			go func() {
				for rec, err := range top.Follow(ctx, nil, nil) {
					ended = err
					if err == nil {
						got = append(got, nameOf(t, rec))
					}
				}
			}()
			synctest.Wait()
			armed.Store(true)
			_, err = AddPartitions("orders", 1, opts)
			require.NoError(t, err)
			put(t, opts, map[int][][]byte{1: {at(1, "new")}})
			<-ctx.Done()
			synctest.Wait()

			reached = opens.Load() >= first
			about := fmt.Sprint("failures from ", first)
			require.ErrorIs(t, ended, context.DeadlineExceeded, about)
			require.Equal(t, []string{"old=0@0", "new=1@0"}, got, about)
		})
	}
}
