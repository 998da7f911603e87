package cluster_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/mirror"
	"example.com/jlq/partition"
)

// Without checksums, the records are restored only because the stream has the log's ID.
func TestRepairFromCluster(t *testing.T) {
	_, p, _ := singleLog(t, 5)
	dir := t.TempDir()
	_, err := mirror.Copy(deadline(t), p.Path(), dir, nil)
	require.NoError(t, err)
	base := filepath.Join(dir, "00000000000000000000")
	want, err := os.ReadFile(base + ".jsonl")
	require.NoError(t, err)
	require.NoError(t, os.Remove(base+".jsonl"))
	require.NoError(t, os.Remove(base+".crc"))

	report, err := partition.Repair(deadline(t), dir, nil, partition.RepairOptions{From: p.Path(), Execute: true})
	require.NoError(t, err)
	require.Empty(t, report.Left)
	got, err := os.ReadFile(base + ".jsonl")
	require.NoError(t, err)
	require.Equal(t, want, got)
}
