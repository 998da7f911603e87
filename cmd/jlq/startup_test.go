package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
)

func TestShortCommandsCollectNoGarbage(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	collects := func(gogc string, args ...string) bool {
		cmd := exec.Command(jlqtest.Binary(t), args...)
		cmd.Stdin = strings.NewReader("{}\n")
		// Unlike gctrace, gcpacertrace reports the start of a collection, which may not end before the process does.
		cmd.Env = append(os.Environ(), "GODEBUG=gcpacertrace=1", "GOMAXPROCS=2", "GOMEMLIMIT=", "GOGC="+gogc)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.Contains(string(out), "pacer: assist")
	}
	require.True(t, collects("10", "append", log), "GOGC must still apply")
	require.False(t, collects("", "get", log, "0"))
	require.False(t, collects("", "tail", log))
}
