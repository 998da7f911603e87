package archive

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/erasure"
)

// TestGoldenFiles reads a catalog with a list of erasures and a note of idempotency keys.
func TestGoldenFiles(t *testing.T) {
	data, err := os.ReadFile("testdata/files-v1/" + filename.Catalog)
	require.NoError(t, err)
	h, err := parseHead(data)
	require.NoError(t, err)
	require.JSONEq(t, `{"format":1,"omitted":true}`, string(h.Files[filename.Batches]))
	list, err := erasure.Parse(h.Files[filename.Erasures])
	require.NoError(t, err)
	require.True(t, list.Erased(1))
}
