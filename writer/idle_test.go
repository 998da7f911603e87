package writer

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

func TestIdleWriterReleasesBuffers(t *testing.T) {
	var records [][]byte
	for i := range 3000 {
		records = append(records, fmt.Appendf(nil, `"%097d"`, i))
	}
	for _, opts := range []Options{{}, {Sync: SyncOS}, {Sync: SyncBuffered}, {TailCache: 1 << 20}} {
		t.Run(fmt.Sprint(opts.Sync, opts.TailCache), func(t *testing.T) {
			t.Chdir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				w, live := mustOpen(t, vfs.OS, opts)
				for range 2 { // The cache must grow again after it has shrunk.
					for batch := range slices.Chunk(records, 500) {
						_, err := w.AppendBatch(batch)
						require.NoError(t, err)
					}
					busy, _ := live.Tail()
					require.Greater(t, busy, int64(300_000))
					held, ok := live.Hold(live.Next() - 3000)
					require.True(t, ok)

					time.Sleep(3 * watchInterval)
					synctest.Wait()
					require.Equal(t, records[0], held.Line(live.Next()-3000))
					held.Release()
					w.mu.Lock()
					require.Zero(t, cap(w.spare.buf)+cap(w.spare.ends)+cap(w.buf)+cap(w.ends))
					w.mu.Unlock()
					idle, _ := live.Tail()
					if opts.TailCache > 0 {
						require.Equal(t, busy, idle)
						continue
					}
					require.LessOrEqual(t, idle, int64(segment.IdleTail))
					for back := range uint64(600) {
						offset := live.Next() - 1 - back
						held, ok := live.Hold(offset)
						require.True(t, ok)
						require.Equal(t, records[offset%3000], held.Line(offset))
						require.EqualValues(t, offset*100, held.Position(offset))
						held.Release()
					}
				}

				// What stays in the cache is enough to undo an editor's save of a slightly older version.
				whole, err := os.ReadFile(pair.Records)
				require.NoError(t, err)
				require.NoError(t, os.Truncate(pair.Records, int64(len(whole)-50_000)))
				require.NoError(t, w.Sync())
				require.NoError(t, w.Close())
				restored, err := os.ReadFile(pair.Records)
				require.NoError(t, err)
				require.True(t, bytes.Equal(whole, restored))
			})
		})
	}
}
