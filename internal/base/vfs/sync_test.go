package vfs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/stracetest"
	"example.com/jlq/internal/dev/testplan"
)

// syncOnce syncs a file and its directory.
func syncOnce(dir string) {
	f, err := vfs.OS.Open(filepath.Join(dir, "f"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		_, err = f.Write([]byte("x"))
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = vfs.OS.SyncDir(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// TestSyncReachesTheKernel watches the system calls: nothing else can tell a
// sync from its absence without cutting the power.
func TestSyncReachesTheKernel(t *testing.T) {
	testplan.SkipEmulated(t)
	strace, err := exec.LookPath("strace")
	if err != nil {
		t.Skip("strace is not installed")
	}
	dir, trace := t.TempDir(), filepath.Join(t.TempDir(), "trace")
	args := []string{"-f", "-y", "-e", "trace=fsync,fdatasync,write", "-o", trace, os.Args[0]}
	if err := exec.Command(strace, "-o", os.DevNull, "true").Run(); err != nil {
		t.Skipf("strace may not trace here: %v", err)
	}
	cmd := exec.Command(strace, args...)
	cmd.Env = inRole("sync", dir)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))

	text, err := os.ReadFile(trace)
	require.NoError(t, err)
	calls, err := stracetest.Parse(string(text))
	require.NoError(t, err)
	dir, err = filepath.EvalSymlinks(dir) // as strace prints it
	require.NoError(t, err)
	var got []string
	for _, c := range calls {
		if _, rest, ok := strings.Cut(c.Args, "<"+dir); ok {
			name, _, _ := strings.Cut(rest, ">")
			got = append(got, fmt.Sprintf("%s DIR%s = %s", c.Name, name, c.Result))
		}
	}
	require.Equal(t, []string{"write DIR/f = 1", "fdatasync DIR/f = 0", "fsync DIR = 0"}, got, string(text))
}
