//go:build unix

package shell

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// withoutMemoryFiles makes Linux behave like other systems.
func withoutMemoryFiles(t *testing.T) {
	old := memoryFile
	memoryFile = func() (*os.File, error) { return nil, errors.ErrUnsupported }
	t.Cleanup(func() { memoryFile = old })
}

func TestInputLeavesNoFile(t *testing.T) {
	withoutMemoryFiles(t)
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	requireComplete(t, func() {
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, files)
	})
}

// Scripts test for a pipe to see whether they have input, and cp copies the mode of a file.
func TestKindOfInput(t *testing.T) {
	kinds := map[int]fs.FileMode{4 << 10: fs.ModeNamedPipe, 2 << 20: 0}
	if runtime.GOOS == "linux" {
		kinds[200<<10] = fs.ModeNamedPipe
	}
	for size, kind := range kinds {
		in, err := new(Runner).openInput(pattern(size))
		require.NoError(t, err)
		info, err := in.file.Stat()
		in.close()
		require.NoError(t, err)
		require.Equal(t, kind, info.Mode().Type(), size)
		require.Zero(t, info.Mode()&0o111, size)
	}
}

func TestLargeInputWithoutRoom(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	data := pattern(2 << 20)
	countWarnings := func(t *testing.T) int {
		var out, errs bytes.Buffer
		r := &Runner{Stdout: &out, Stderr: &errs}
		defer r.Close()
		for _, r.Command = range []string{"exit 0", "cat"} {
			require.NoError(t, r.Run(t.Context(), data))
		}
		require.True(t, bytes.Equal(data, out.Bytes()))
		return strings.Count(errs.String(), "cannot be buffered")
	}
	if runtime.GOOS == "linux" {
		require.Zero(t, countWarnings(t), "Linux needs no temporary directory")
	}
	withoutMemoryFiles(t)
	require.Equal(t, 1, countWarnings(t))

	// A file that can be created but not written stands for a full disk.
	memoryFile = func() (*os.File, error) { return os.Open(os.DevNull) }
	require.Equal(t, 1, countWarnings(t))
}
