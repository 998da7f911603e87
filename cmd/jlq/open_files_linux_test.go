package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/stracetest"
	"example.com/jlq/internal/dev/testplan"
)

func TestSmallFileCalls(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipEmulated(t)
	strace := testplan.Program(t, "strace")
	const files = 40
	dir, trace := writeSmallLogs(t, files), filepath.Join(t.TempDir(), "trace")
	for _, command := range smallFileCommands {
		// With -y, a call on a descriptor shows the name of its file.
		args := append([]string{"-f", "-y", "-s0", "-o", trace, jlqtest.Binary(t)}, strings.Fields(command)...)
		out, err := exec.Command(strace, append(args, "--recursive", dir)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		text, err := os.ReadFile(trace)
		require.NoError(t, err)
		calls, err := stracetest.Parse(string(text))
		require.NoError(t, err)
		var opens, stats, reads int
		for _, call := range calls {
			switch {
			case !strings.Contains(call.Args, "/small-"):
			case strings.HasPrefix(call.Name, "open"):
				opens++
			case strings.Contains(call.Name, "stat"):
				stats++
			case strings.Contains(call.Name, "read"):
				reads++
			}
		}
		t.Logf("%s: %d opens, %d stats and %d reads", command, opens, stats, reads)
		require.Equal(t, files, opens, "%s opens each file once", command)
		require.LessOrEqual(t, stats, 2*files, command)
		require.LessOrEqual(t, reads, 3*files, command)
	}
}
