package merkle

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// An outdated spare would hide a truncation, so it must not outlive a failed update.
func TestFailedSpareIsRemoved(t *testing.T) {
	for errno, want := range map[syscall.Errno]error{syscall.ENOSPC: nil, syscall.EIO: syscall.EIO} {
		mem := vfstest.NewMem()
		require.NoError(t, writeSpare(mem, "/", []byte("old"), 0o600))
		_, err := mem.Stat("/" + filename.SpareCheckpoint)
		require.NoError(t, err)

		failing := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWriteAt {
				return errno
			}
			return nil
		})
		require.ErrorIs(t, writeSpare(failing, "/", []byte("new"), 0o600), want)
		_, err = mem.Stat("/" + filename.SpareCheckpoint)
		require.ErrorIs(t, err, fs.ErrNotExist, errno)
	}
}
