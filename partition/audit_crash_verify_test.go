package partition_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
)

func init() {
	partition.RequireUntampered = func(t *testing.T, fsys vfs.FS, path string, saved []byte, keys ...*audit.PublicKey) {
		report, err := audit.Verify(t.Context(), path, &audit.VerifyOptions{FS: fsys, PublicKeys: keys, Checkpoint: saved})
		require.NoError(t, err, "%+v", report)
		p := report.Partitions[0]
		require.Equal(t, p.Signed.To, p.Verified.To)
	}
}
