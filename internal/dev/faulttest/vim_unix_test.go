//go:build unix

package faulttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestVimSavesALiveLog saves a stale buffer with real vim, in both of its ways.
func TestVimSavesALiveLog(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	if _, err := exec.LookPath("vim"); err != nil {
		testplan.Missing(t, "vim is not installed")
	}
	for _, backupcopy := range []string{"no", "yes"} {
		for _, mode := range testplan.Sample(t, []string{"always", "os"}, 1, 1) {
			t.Run("backupcopy="+backupcopy+","+mode, func(t *testing.T) {
				logs(t, func(t *testing.T, path string) {
					a := startAppend(t, path, "--sync", mode)
					records, loaded := pairOf(path).Records, filepath.Join(t.TempDir(), "loaded")
					vim := exec.Command("vim", "-u", "NONE", "-i", "NONE", "-Nnes", records,
						"-c", "set writebackup backupskip= backupcopy="+backupcopy, "-c", "call writefile([], '"+loaded+"')")
					keys, err := vim.StdinPipe()
					require.NoError(t, err)
					require.NoError(t, vim.Start())
					require.Eventually(t, func() bool { _, err := os.Stat(loaded); return err == nil }, runLimit, time.Millisecond)
					before, err := os.Stat(records)
					require.NoError(t, err)
					a.store(3)

					// The writer is paused so that the result does not depend on vim's speed.
					// The old modification time keeps vim from asking for confirmation.
					require.NoError(t, a.cmd.Process.Signal(syscall.SIGSTOP))
					require.NoError(t, os.Chtimes(records, time.Time{}, before.ModTime()))
					_, err = keys.Write([]byte("wq\n"))
					require.NoError(t, err)
					require.NoError(t, vim.Wait())
					saved, err := os.Stat(records)
					require.NoError(t, err)
					require.Equal(t, before.Size(), saved.Size())
					require.Equal(t, backupcopy == "yes", os.SameFile(before, saved))
					require.NoError(t, a.cmd.Process.Signal(syscall.SIGCONT))

					require.Eventually(t, func() bool {
						text, err := os.ReadFile(records)
						return err == nil && string(text) == a.s.lines(6)
					}, runLimit, 10*time.Millisecond, "an idle writer restores the file too")
					a.store(3)
					code, stderr := a.end()
					require.Zero(t, code, stderr)
					require.Contains(t, stderr, "restored records 3 to 5")
					require.NoError(t, a.account().check(path))
				})
			})
		}
	}
}

func TestLiveWriterSavesChecksums(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p")
	startAppend(t, path)
	require.Eventually(t, func() bool {
		_, stderr, code := runJLQ(t, "", "verify", path)
		return code == 0 && !strings.Contains(stderr, "without a checksum")
	}, runLimit, 50*time.Millisecond)
}
