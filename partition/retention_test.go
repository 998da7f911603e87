package partition

import (
	"bytes"
	"log"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

func TestRetentionWithoutSegmentLimitWarns(t *testing.T) {
	var out bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out)
	opts := &Options{FS: vfstest.NewMem(), Retention: Retention{MaxSegments: 2}, SegmentRecords: 10}
	require.NoError(t, mustOpen(t, "p", opts).Close())
	require.Empty(t, out.String())
	require.NoError(t, mustOpen(t, "p", &Options{FS: opts.FS, Retention: Retention{MaxRecords: 5}}).Close())
	require.Empty(t, out.String())
	opts.SegmentRecords = 0
	require.NoError(t, mustOpen(t, "p", opts).Close())
	require.Contains(t, out.String(), "no segment limit is set")
}
