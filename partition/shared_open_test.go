package partition

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// slowUnlockFS takes a second to release its first lock, so that all other goroutines get to run.
type slowUnlockFS struct {
	vfs.FS
	attempts     atomic.Int32 // the number of calls of Lock
	beforeUnlock atomic.Int32 // the value of attempts when the first lock was released
}

func (f *slowUnlockFS) Lock(name string) (vfs.Lock, error) {
	first := f.attempts.Add(1) == 1
	lock, err := f.FS.Lock(name)
	if first && err == nil {
		lock = slowUnlock{lock, f}
	}
	return lock, err
}

type slowUnlock struct {
	vfs.Lock
	fs *slowUnlockFS
}

func (l slowUnlock) Close() error {
	time.Sleep(time.Second)
	l.fs.beforeUnlock.Store(l.fs.attempts.Load())
	return l.Lock.Close()
}

// TestSharedOpenUnlocksBeforeRollByAge opens a log whose segment has expired. If the roll began while
// Open was releasing its locks, Open could forget a lock of the roll, which would then stay taken.
func TestSharedOpenUnlocksBeforeRollByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: mem, SegmentAge: time.Hour})
		appendOne(t, p, 0)
		require.NoError(t, p.Close())
		time.Sleep(2 * time.Hour)

		slow := &slowUnlockFS{FS: mem}
		p = mustOpen(t, "p", &Options{FS: slow, Shared: true, SegmentAge: time.Hour})
		time.Sleep(time.Second)
		require.NoError(t, p.Close())
		require.EqualValues(t, 2, slow.beforeUnlock.Load(), "only Open may lock: the directory and the records file")

		p = mustOpen(t, "p", &Options{FS: mem})
		require.Len(t, p.Log().Info().Segments, 2)
		require.NoError(t, p.Close())
	})
}
