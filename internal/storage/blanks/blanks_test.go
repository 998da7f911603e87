package blanks

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/store"
)

// stored is the name under which a cluster has the file. A later version that changes it cannot find that data.
const stored = "partition.json.blanks"

func requireRange(t *testing.T, dir string, wantFrom, wantTo uint64) {
	t.Helper()
	from, to, err := Load(store.Resolve(nil, dir))
	require.NoError(t, err)
	require.Equal(t, []uint64{wantFrom, wantTo}, []uint64{from, to})
}

func TestRangeOnlyWidens(t *testing.T) {
	dir := t.TempDir()
	requireRange(t, dir, 0, 0)
	for _, span := range [][2]uint64{{7, 8}, {3, 4}, {11, 12}, {5, 6}} {
		require.NoError(t, Include(store.Resolve(nil, dir), span[0], span[1]))
	}
	requireRange(t, dir, 3, 12)

	golden, err := os.ReadFile("testdata/format1.golden")
	require.NoError(t, err)
	got, err := os.ReadFile(filepath.Join(dir, stored))
	require.NoError(t, err)
	require.Equal(t, string(golden), string(got))
}

func TestUnknownFileCoversEveryOffset(t *testing.T) {
	for _, content := range []string{
		`{"format":1,"from":3`, `{"format":2,"from":3,"to":4}`, `{"format":1}`, `{"format":1,"from":-1,"to":4}`, strings.Repeat("x", maxFileBytes+1),
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, stored), []byte(content), 0o600))
		requireRange(t, dir, 0, math.MaxUint64)
		require.NoError(t, Include(store.Resolve(nil, dir), 7, 8))
		requireRange(t, dir, 0, math.MaxUint64)
	}
}
