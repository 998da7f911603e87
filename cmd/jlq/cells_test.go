package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Workers format most rows of a large table. They decline a record with a new key, which is then formatted again.
func TestQuotedCellsAreCountedOnce(t *testing.T) {
	const records = 50_000
	var data bytes.Buffer
	for i := range records {
		fmt.Fprintf(&data, `{"text":"- item","padding":"%060d","key%d":1}`+"\n", i, i/1000)
	}
	path := filepath.Join(t.TempDir(), "data.jsonl")
	require.NoError(t, os.WriteFile(path, data.Bytes(), 0o600))
	var stdout, stderr bytes.Buffer
	require.Zero(t, newApp(nil, &stdout, &stderr).run([]string{"cat", "-F", "csv", path}))
	require.Equal(t, records, strings.Count(stdout.String(), "'"))
	require.Contains(t, stderr.String(), fmt.Sprintf("before %d cells", records))
}
