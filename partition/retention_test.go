package partition

import (
	"bytes"
	"log"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestRetentionWithoutRolls: limits that can drop nothing are told.
func TestRetentionWithoutRolls(t *testing.T) {
	var told strings.Builder
	opts := &Options{Retention: Retention{MaxRecords: 5}, Logger: slog.New(slog.NewTextHandler(&told, nil))}
	path := filepath.Join(t.TempDir(), "p")
	require.NoError(t, mustOpen(t, path, opts).Close())
	require.Contains(t, told.String(), "set SegmentBytes")
	told.Reset()
	opts.SegmentRecords = 5
	require.NoError(t, mustOpen(t, path, opts).Close())
	require.Empty(t, told.String())
}

func TestRetentionWithoutSegmentLimitWarns(t *testing.T) {
	var out bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out)
	opts := &Options{FS: vfstest.NewMem(), Retention: Retention{MaxSegments: 2}, SegmentRecords: 10}
	require.NoError(t, mustOpen(t, "p", opts).Close())
	require.Empty(t, out.String())
	opts.SegmentRecords = 0
	require.NoError(t, mustOpen(t, "p", opts).Close())
	require.Contains(t, out.String(), "retention keeps everything")
}
