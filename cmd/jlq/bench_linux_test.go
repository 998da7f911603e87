package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// benchColdPipe runs bench --cold on a pipe, with the given directory as $TMPDIR.
func benchColdPipe(t *testing.T, tmpdir string, flags ...string) (stderr string, code int) {
	t.Setenv("TMPDIR", tmpdir)
	var out, messages strings.Builder
	args := append([]string{"bench", "--cold", "--rounds", "1", "--readers", "1", "-"}, flags...)
	code = run(args, strings.NewReader(strings.Repeat(`{"n":1}`+"\n", 10_000)), &out, &messages)
	return messages.String(), code
}

func TestBenchColdNamesTheCopy(t *testing.T) {
	dir := t.TempDir()
	for _, flags := range [][]string{nil, {"--json"}} {
		stderr, code := benchColdPipe(t, dir, flags...)
		if strings.Contains(stderr, "had no effect") {
			t.Skip("TMPDIR is in memory")
		}
		require.Zero(t, code, stderr)
		require.Contains(t, stderr, "these figures are for a decoded copy in $TMPDIR ("+dir+"), which was evicted")
		require.NotContains(t, stderr, "the log was evicted")
	}
}

func TestBenchColdWithCopyInMemory(t *testing.T) {
	var fs unix.Statfs_t
	if err := unix.Statfs("/dev/shm", &fs); err != nil || fs.Type != unix.TMPFS_MAGIC {
		t.Skip("/dev/shm is not a tmpfs")
	}
	dir, err := os.MkdirTemp("/dev/shm", "jlq-test-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	stderr, code := benchColdPipe(t, dir)
	require.NotZero(t, code)
	require.Contains(t, stderr, "a decoded copy in $TMPDIR ("+dir+")")
	require.Contains(t, stderr, "set TMPDIR to a directory on a disk")
}
