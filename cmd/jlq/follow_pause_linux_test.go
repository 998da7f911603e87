package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

// Each way of following a file survives a rotation during which the process can open nothing.
func TestFollowerWaitsForDescriptors(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, args := range []string{"tail -f logs/app.log", "tail -f --cursor-file cursor logs/app.log", "tail -f --recursive logs"} {
		t.Run(args, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "logs", "app.log")
			require.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
			record := func(n int) string { return fmt.Sprintf(`{"n":%d}`, n) }
			rotate := func(n int) {
				require.NoError(t, os.Rename(path, fmt.Sprintf("%s-2026010%d", path, n)))
				require.NoError(t, os.WriteFile(path, []byte(record(n)+"\n"), 0o600))
			}
			require.NoError(t, os.WriteFile(path, []byte(record(0)+"\n"), 0o600))
			binary := jlqtest.Binary(t)
			ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
			cmd := exec.CommandContext(ctx, binary, strings.Fields(args)...)
			cmd.Dir = dir
			stdout, err := cmd.StdoutPipe()
			require.NoError(t, err)
			stderr, err := cmd.StderrPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			defer func() {
				stop()
				require.Error(t, cmd.Wait())
			}()
			records, messages := bufio.NewScanner(stdout), bufio.NewScanner(stderr)
			prints := func(n int) {
				require.True(t, records.Scan())
				require.Contains(t, records.Text(), record(n))
			}
			says := func(text string) {
				for !strings.Contains(messages.Text(), text) {
					require.True(t, messages.Scan(), "no message has %q", text)
				}
			}
			prints(0)
			rotate(1) // Once this record is printed, the command has finished starting.
			prints(1)

			var limit unix.Rlimit
			require.NoError(t, unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_NOFILE, nil, &limit))
			require.NoError(t, unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}, nil))
			rotate(2)
			says("paused for lack of file descriptors")
			rotate(3)
			require.NoError(t, unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_NOFILE, &limit, nil))
			says("resumed")
			prints(2)
			prints(3)
		})
	}
}
