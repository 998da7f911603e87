package ui

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOutputIsFile: a bar is shown beside what goes to a file, and to nothing
// else that could be the same screen.
func TestOutputIsFile(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer f.Close()
	require.True(t, newOutput(f).IsFile())
	out, in, err := os.Pipe()
	require.NoError(t, err)
	defer out.Close()
	defer in.Close()
	require.False(t, newOutput(in).IsFile())
	require.False(t, newOutput(&bytes.Buffer{}).IsFile())
}
