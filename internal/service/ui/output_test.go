package ui

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// writes keeps each write apart.
type writes chan string

func (w writes) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

// TestFollowingOutput: only the later records of a burst wait, and they share a write.
func TestFollowingOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := make(writes, 100)
		o := newOutput(written)
		o.Follow(nil)
		expect := func(text string, after time.Duration) {
			t.Helper()
			start := time.Now()
			require.Equal(t, text, <-written)
			require.Equal(t, after, time.Since(start))
		}
		for range 2 {
			time.Sleep(time.Second)
			require.NoError(t, o.WriteLine([]byte("first"), "\n"))
			require.Len(t, written, 1)
			expect("first\n", 0)

			require.NoError(t, o.WriteLine([]byte("same batch"), "\n"))
			expect("same batch\n", 0)

			for range 50 {
				require.NoError(t, o.WriteLine([]byte("burst"), "\n"))
			}
			expect(strings.Repeat("burst\n", 50), flushDelay)
		}
		require.NoError(t, o.Close())
		require.Empty(t, written)
	})
}
