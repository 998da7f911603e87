package main

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestVerifyOnTerminal: problems appear at once with control characters escaped, and a
// long run shows its progress.
func TestVerifyOnTerminal(t *testing.T) {
	testplan.From(t, testplan.CI)
	path := filepath.Join(t.TempDir(), "evil\x1b[31m.jsonl")
	f, err := os.Create(path)
	require.NoError(t, err)
	// The holes between these lines take minutes to read, but no disk space.
	for i := range int64(2000) {
		_, err = f.WriteAt([]byte("no record\n"), i*i<<17)
		require.NoError(t, err)
	}
	require.NoError(t, f.Close())
	terminal, program := openTerminal(t)
	exe, err := os.Executable()
	require.NoError(t, err)
	cmd := &exec.Cmd{Path: exe, Args: []string{"jlq", "verify", path}, Env: append(os.Environ(), "TERM=xterm"), Stdout: program, Stderr: program}
	require.NoError(t, cmd.Start())
	defer func() {
		require.NoError(t, cmd.Process.Kill())
		require.Error(t, cmd.Wait())
	}()
	require.NoError(t, program.Close())
	var shown strings.Builder
	bar := regexp.MustCompile(`(?s)in the word null.*\.jsonl +[0-9]+% \[`)
	require.True(t, bar.MatchReader(bufio.NewReader(io.TeeReader(terminal, &shown))))
	require.NotContains(t, shown.String(), "\x1b[31m")
	require.Contains(t, shown.String(), ".jsonl:1: record 0, 10 bytes from position 0: invalid record at byte 1")
}
