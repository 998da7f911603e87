package index_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

func TestRemoveFileRespectsLocks(t *testing.T) {
	records := filepath.Join(t.TempDir(), "app.jsonl")
	name := index.Path(records)
	require.NoError(t, os.WriteFile(records, []byte("{}\n"), 0o600))
	_, err := index.BuildFile(t.Context(), records, name, nil)
	require.NoError(t, err)
	for _, held := range []string{records, name} {
		lock, err := vfs.OS.Lock(held)
		require.NoError(t, err)
		require.ErrorIs(t, index.RemoveFile(records, name, nil), index.ErrLocked)
		require.NoError(t, lock.Close())
	}
	require.NoError(t, index.RemoveFile(records, name, nil))
	require.ErrorIs(t, index.RemoveFile(records, name, nil), os.ErrNotExist)
}
