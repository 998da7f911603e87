package help

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearestLog(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"app.jsonl", "app.jsonl.index", "notes.txt", "q.offsets.json"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "orders"), 0o700))
	for given, want := range map[string]string{"orderz": "orders", "app": "app.jsonl", "ap.jsonl": "app.jsonl", "notes.tx": "", "nothing": ""} {
		if want != "" {
			want = filepath.Join(dir, want)
		}
		require.Equal(t, want, NearestLog(filepath.Join(dir, given)), given)
	}
	require.Empty(t, NearestLog(filepath.Join(dir, "away", "orders")))
	t.Chdir(dir)
	require.Equal(t, "orders", NearestLog("orderz"))
	require.Equal(t, "orders", NearestLog("order/"))
}
