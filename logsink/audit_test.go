package logsink

import (
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

func TestAuditLog(t *testing.T) {
	key, err := audit.GenerateKey("shop", filepath.Join(t.TempDir(), "k"))
	require.NoError(t, err)
	var fail atomic.Bool
	fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && strings.HasSuffix(op.Path, firstSegment) && fail.Swap(false) {
			return syscall.EIO
		}
		return nil
	})
	s := openSink(t, "p", partition.Options{FS: fsys, SigningKey: key})
	s.write("1\n")
	require.NoError(t, s.Sync())
	fail.Store(true) // forces the Writer to reopen the log
	s.write("2\n")
	s.write("3\n")
	require.ErrorIs(t, s.Sync(), syscall.EIO)
	signed, err := merkle.ReadCheckpoint(fsys, "p")
	require.NoError(t, err)
	require.EqualValues(t, 3, signed.Size)
	require.Equal(t, []string{"1", "2", "3"}, s.finish())

	_, err = Open("p", &Options{Log: partition.Options{FS: fsys}})
	require.ErrorIs(t, err, partition.ErrNoKey)

	// An adoption is a warning, which the default logger prints.
	require.NoError(t, vfs.ReplaceFile(fsys, "p/"+firstSegment, []byte("1\n2\n3\n4\n"), 0))
	var warnings strings.Builder
	logger := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	w, err := Open("p", &Options{Log: partition.Options{FS: fsys, SigningKey: key, Logger: logger}})
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.Contains(t, warnings.String(), "unsigned")
}
