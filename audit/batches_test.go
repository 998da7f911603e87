package audit

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/partition"
)

func TestVerifyInterruptedBatch(t *testing.T) {
	const crashed = "../testdata/batches-v1" // six records, and one line of a batch
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(crashed)))
	key, err := GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	require.NoError(t, Init(t.Context(), dir, &partition.Options{SigningKey: key}))
	// Init has dropped the batch, so repeat the crash.
	for _, name := range []string{"00000000000000000000.jsonl", "00000000000000000000.index", filename.Batches} {
		b, err := os.ReadFile(filepath.Join(crashed, name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
	report, err := Verify(t.Context(), dir, &VerifyOptions{UseLogKey: true, NoStrict: true})
	require.NoError(t, err)
	require.NoError(t, report.Err())
	p := report.Partitions[0]
	require.Equal(t, Range{0, 6}, p.Signed)
	require.Zero(t, p.Unsigned.Len())
	require.Len(t, p.Problems, 1)
	require.Equal(t, partition.KindTail, p.Problems[0].Kind)
}
