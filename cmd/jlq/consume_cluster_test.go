package main

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// Exit code 0 of --idle-timeout must not leave behind the backlog of a killed consumer that still has its lease.
func TestIdleTimeoutOutlastsTheLeaseOfADeadConsumer(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	root := natstest.Start(t, 1).Address()
	for name, follow := range map[string]string{"end": "--follow=false", "follow": "--follow"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log := root + "/" + name
			run := func(input string, args ...string) string {
				var stderr strings.Builder
				cmd := exec.Command("jlq", args...)
				cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
				output, err := cmd.Output()
				require.NoError(t, err, stderr.String())
				return string(output)
			}
			run("1\n", "append", log)
			holder := exec.CommandContext(t.Context(), "jlq", "consume", "-f", "-g", "g", "--lease", "4s", log)
			stdout, err := holder.StdoutPipe()
			require.NoError(t, err)
			require.NoError(t, holder.Start())
			_, err = bufio.NewReader(stdout).ReadString('\n')
			require.NoError(t, err)
			require.NoError(t, holder.Process.Kill())
			require.Error(t, holder.Wait())

			run("2\n", "append", log)
			require.Contains(t, run("", "consume", follow, "-g", "g", "--idle-timeout", "500ms", log), "2\n")
		})
	}
}
