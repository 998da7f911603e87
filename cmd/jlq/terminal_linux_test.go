package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// onTerminal runs jlq with a terminal as stdout and stderr and returns what it
// showed.
func onTerminal(t *testing.T, env []string, args ...string) string {
	t.Helper()
	terminal, program := openTerminal(t)
	exe, err := os.Executable()
	require.NoError(t, err)
	cmd := &exec.Cmd{Path: exe, Args: append([]string{"jlq"}, args...), Env: append(os.Environ(), env...), Stdout: program, Stderr: program}
	require.NoError(t, cmd.Start())
	require.NoError(t, program.Close())
	shown, err := io.ReadAll(terminal)
	if err != nil {
		// Linux says EIO when the last program has left a terminal.
		require.ErrorIs(t, err, unix.EIO)
	}
	require.NoError(t, cmd.Wait(), "%s", shown)
	return strings.ReplaceAll(string(shown), "\r\n", "\n")
}

// openTerminal returns the two ends of a new terminal.
func openTerminal(t *testing.T) (terminal, program *os.File) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no terminals here: %v", err)
	}
	t.Cleanup(func() { _ = terminal.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	return terminal, program
}

// TestTerminal: what could drive a terminal is shown escaped there, and is
// stored bytes in a pipe.
func TestTerminal(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.jsonl")
	evil := "{\"a\":\"\x1b[31mred\u009b\u202e\x07\"}\n{\"bad\":\"\xff\"}\n"
	require.NoError(t, os.WriteFile(path, []byte(evil), 0o600))

	shown := onTerminal(t, []string{"NO_COLOR=1"}, "cat", path)
	require.NotContains(t, shown, "\x1b")
	require.NotContains(t, shown, "\a")
	require.NotContains(t, shown, "\u202e")
	require.NotContains(t, shown, "\u009b")
	require.NotContains(t, shown, "\xff")
	require.Contains(t, shown, `\u001b[31mred\u009b\u202e\u0007`)
	for _, args := range [][]string{{"get", path, "0"}, {"tail", path}, {"head", path}, {"consume", "-g", "g", path}} {
		require.NotContains(t, onTerminal(t, []string{"NO_COLOR=1"}, args...), "\x1b", "%q", args)
	}

	piped, _ := jlq(t, 0, "cat", path)
	require.Equal(t, evil, piped)
}

// TestTerminalColour: pretty printing is coloured on a terminal, unless
// NO_COLOR says otherwise.
func TestTerminalColour(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(`{"a":[1,"x"]}`+"\n"), 0o600))
	colourful := onTerminal(t, []string{"NO_COLOR=", "TERM=xterm"}, "cat", "-F", "pretty", path)
	require.Contains(t, colourful, "\x1b[")
	plain := onTerminal(t, []string{"NO_COLOR=1"}, "cat", "-F", "pretty", path)
	require.Equal(t, "{\n  \"a\": [\n    1,\n    \"x\"\n  ]\n}\n", plain)
}

func TestTerminalHearsOfUnmatchedExclusion(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.add("app.log", `{"n":1}`)
	d.add("debug.log", `{"n":2}`)
	for line, hint := range map[string]string{
		"cat @*.log":                     "| jlq grep -v PATTERN",
		"cat --cursor-file @seen @*.log": "| jlq grep -v PATTERN",
		"grep n --recursive @":           "use -v",
	} {
		shown := onTerminal(t, []string{"JLQ_PAGER=never"}, d.args(line+" --exclude debug.log --exclude healthz")...)
		require.Contains(t, shown, "--exclude healthz matches no file", line)
		require.Equal(t, 1, strings.Count(shown, "matches no file"), line)
		require.Contains(t, shown, hint, line)
	}
}

func TestTerminalSeesListedPathOfUnmatchedExclusion(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	require.NoError(t, os.Mkdir(filepath.Join(d.dir, "web"), 0o700))
	d.add("web/app.log", `{"n":1}`)
	d.add("web/debug.log", `{"n":2}`)
	for _, line := range []string{"cat @*/*.log", "cat --cursor-file @seen @*/*.log", "cat --recursive @"} {
		shown := onTerminal(t, []string{"JLQ_PAGER=never"}, d.args(line+" --exclude web/debug.log")...)
		require.Contains(t, shown, "as it is listed, such as "+filepath.Join(d.dir, "web/debug.log"), line)
		require.NotContains(t, shown, "grep -v", line)
	}
}

// TestTerminalProgress feeds append until a progress bar appears. The bar must be
// erased before the summary.
func TestTerminalProgress(t *testing.T) {
	t.Parallel()
	r := newTerminal(t, t.TempDir())
	r.typed("until [ -e stop ]; do echo {}; sleep 0.05; done | jlq append --sync os log & read key; touch stop; wait")
	r.await(`B/s`)
	r.press("C-d")
	require.NotContains(t, r.ended(0, `^jlq: log: (.|\n)*`), "B/s")
}

// TestStatOnTerminal: rates have a heading there, and units; of many segments
// there are the first and the last.
func TestStatOnTerminal(t *testing.T) {
	dir := t.TempDir()
	writeSegments(t, dir, 40)
	shown := onTerminal(t, nil, "stat", dir)
	require.Contains(t, shown, "… 30 more; --segments shows all\n")
	shown = onTerminal(t, nil, "stat", "--segments", dir)
	require.NotContains(t, shown, "more")
	require.Equal(t, 40, strings.Count(shown, ".jsonl\n"))
	shown = onTerminal(t, nil, "stat", "--watch", "20ms", "-n", "3", dir)
	lines := strings.Split(strings.TrimSuffix(shown, "\n"), "\n")
	require.Len(t, lines, 4)
	require.Regexp(t, `^time +segment +records/s +bytes/s +next +size +age$`, lines[0])
	require.Regexp(t, `^..:..:.. +390 +0\.0 +0 B +400 +100 B +[0-9.ms]+$`, lines[1])
}
