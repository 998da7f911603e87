package shell

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// The test runs itself again in a new PID namespace.
func TestProcessOneReapsOrphans(t *testing.T) {
	testplan.From(t, testplan.CI)
	if os.Getpid() != 1 {
		box := []string{"--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"}
		if err := exec.Command("unshare", append(box, "true")...).Run(); err != nil {
			t.Skip("needs unshare and a PID namespace:", err)
		}
		out, err := exec.Command("unshare", append(box, os.Args[0], "-test.run=^TestProcessOneReapsOrphans$")...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	killAfter = time.Hour
	r := &Runner{Command: `sleep 0.1 & kill -KILL $$`, Stdout: io.Discard, Stderr: io.Discard}
	require.EqualError(t, r.Run(t.Context(), nil), "signal: killed")

	// Each command leaves an orphan, whose exit makes the process look for zombies while other commands end.
	r.Command = `(true &); exit 3`
	var commands sync.WaitGroup
	own, others := make([]error, 100), make([]error, 100)
	for i := range own {
		commands.Go(func() { own[i] = r.Run(t.Context(), nil) })
		commands.Go(func() { others[i] = exec.Command("sh", "-c", "exit 4").Run() })
	}
	commands.Wait()
	r.Close()
	for i := range own {
		require.EqualError(t, own[i], "exit status 3")
		require.EqualError(t, others[i], "exit status 4")
	}
	require.Eventually(t, func() bool {
		processes, err := filepath.Glob("/proc/[0-9]*")
		return err == nil && len(processes) == 1
	}, time.Minute, time.Millisecond)
}
