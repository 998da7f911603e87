package segment

import (
	"io/fs"
	"regexp"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestLiveWait: who waits is woken by an append and by the end, and by nothing
// that does not concern him.
func TestLiveWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLive(0, 5, 40)
		require.NoError(t, l.Wait(t.Context(), 4), "record 4 is there")
		woken := make(chan error, 1)
		go func() { woken <- l.Wait(t.Context(), 6) }()
		synctest.Wait()
		l.Extend([]int64{48}, []byte("1234567\n"))
		synctest.Wait()
		require.Empty(t, woken, "record 6 is not")
		l.Extend([]int64{56}, []byte("1234567\n"))
		require.NoError(t, <-woken)

		go func() { woken <- l.Wait(t.Context(), 7) }()
		synctest.Wait()
		l.Close()
		require.ErrorIs(t, <-woken, fs.ErrClosed)
		require.NoError(t, l.Wait(t.Context(), 6))
	})
}

// TestLiveTailFirst: the watermark does not pass what the tail knows.
func TestLiveTailFirst(t *testing.T) {
	l := NewLive(0, 0, 0)
	l.tail.mu.Lock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.Extend([]int64{8}, []byte("1234567\n"))
	}()
	stacks, blocked := make([]byte, 1<<20), regexp.MustCompile(`\[sync\.Mutex\.Lock.*\n(.+\n)*.*\(\*Live\)\.Extend`)
	require.Eventually(t, func() bool { return blocked.Match(stacks[:runtime.Stack(stacks, true)]) }, time.Minute, time.Millisecond)
	require.Zero(t, l.Next())
	l.tail.mu.Unlock()
	<-done
	require.Equal(t, uint64(1), l.Next())
}

// TestLocksGivenUp: a lock on what has lost its name is given up again.
func TestLocksGivenUp(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("p", 0o700))
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind != vfstest.OpStat {
			return nil
		}
		require.NoError(t, mem.Rename("p", "moved"))
		return mem.Mkdir("p", 0o700)
	})
	var l Locks
	require.ErrorIs(t, l.Take(fsys, "p"), ErrReplaced)
	lock, err := mem.Lock("moved")
	require.NoError(t, err)
	require.NoError(t, lock.Close())
}
