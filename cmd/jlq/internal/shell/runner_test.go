//go:build unix

package shell

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRunner(t *testing.T) {
	var out, errs bytes.Buffer
	run := func(text string) error {
		out.Reset()
		errs.Reset()
		r := &Runner{Command: text, Stdout: &out, Stderr: &errs}
		defer r.Close()
		return r.Run(t.Context(), []byte("in\n"), "JLQ_X=7")
	}
	require.NoError(t, run(`cat; echo $JLQ_X`))
	require.Equal(t, "in\n7\n", out.String())

	require.NoError(t, run(`exit 0`), "nobody has to read the record")

	err := run(`echo one >&2; echo two >&2; exit 3`)
	require.EqualError(t, err, "exit status 3: two")
	require.Equal(t, "one\ntwo\n", errs.String())
	require.EqualError(t, run(`kill -TERM $$`), "signal: terminated")

	require.EqualError(t, run(`printf %0200000d 0 >&2; exit 1`), "exit status 1: "+strings.Repeat("0", maxStderrTail))
	require.Equal(t, 200000, errs.Len())
	require.EqualError(t, run(`printf 'x\nlast \377\r\n\n' >&2; exit 1`), "exit status 1: last �")

	require.NotErrorIs(t, err, ErrCannotRun)
	for _, text := range []string{"no-such-command-here", "/", "exit 127"} {
		err := run(text)
		require.ErrorIs(t, err, ErrCannotRun, text)
		require.ErrorContains(t, err, text+": exit status 12")
	}
}

func TestCheck(t *testing.T) {
	for _, text := range []string{"", " \n", `echo "unclosed`, "if true; then"} {
		require.ErrorIs(t, (&Runner{Command: text}).Check(), ErrCannotRun, text)
	}
	file := filepath.Join(t.TempDir(), "ran")
	require.NoError(t, (&Runner{Command: "touch '" + file + "'"}).Check())
	require.NoFileExists(t, file)
}

// inDir returns a runner whose command works in a new directory.
func inDir(t *testing.T, text string) (r *Runner, dir string) {
	dir = t.TempDir()
	r = &Runner{Command: `cd "$DIR"; ` + text, Env: []string{"DIR=" + dir}, Stderr: io.Discard}
	t.Cleanup(r.Close)
	return r, dir
}

// await waits until a file contains text.
func await(t *testing.T, file, text string) {
	t.Helper()
	require.Eventually(t, func() bool {
		data, err := os.ReadFile(file)
		return err == nil && strings.Contains(string(data), text)
	}, time.Minute, time.Millisecond, "%s lacks %q", file, text)
}

func TestBackgroundProcessKeepsItsStderr(t *testing.T) {
	r, dir := inDir(t, `(until [ -e go ]; do sleep .01; done; echo late >&2) & echo early >&2; exit 1`)
	stderr, err := os.Create(filepath.Join(dir, "stderr"))
	require.NoError(t, err)
	defer stderr.Close()
	r.Stderr = stderr
	require.EqualError(t, r.Run(t.Context(), bytes.Repeat([]byte("x"), 1<<20)), "exit status 1: early")
	r.Close()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	await(t, stderr.Name(), "early\nlate\n")
}

func TestFullStdoutIsNotTheFaultOfTheInput(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("needs /dev/full")
	}
	defer full.Close()
	r, _ := inDir(t, "cat")
	r.Stdout = full
	require.ErrorIs(t, r.Run(t.Context(), []byte("in\n")), ErrCannotRun)
	require.NoError(t, r.Run(t.Context(), nil))
}

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errors.New("broken") }

func TestBrokenStderrDoesNotFailTheCommand(t *testing.T) {
	r, _ := inDir(t, `printf %0200000d 0 >&2`)
	r.Stderr = brokenWriter{}
	require.NoError(t, r.Run(t.Context(), nil))
}

// A retry must not overlap the children of a shell that was killed.
func TestRunWaitsForTheChildrenOfAKilledShell(t *testing.T) {
	r, dir := inDir(t, `(while kill -0 $$; do sleep .01; done; sleep .1; touch done) & kill -KILL $$`)
	require.ErrorContains(t, r.Run(t.Context(), nil), "signal: killed")
	require.FileExists(t, filepath.Join(dir, "done"))
}

// family returns a command that has a child and, on Linux, a child in a session of its
// own. All of them keep stdout open, so it ends when the last one has exited.
func family(prefix string) string {
	if _, err := exec.LookPath("setsid"); err == nil && runtime.GOOS == "linux" {
		return prefix + `sleep 600 & setsid sh -c 'env -i sh -c "echo ready >state; exec sleep 600"; :' & wait`
	}
	return prefix + `sleep 600 & echo ready >state; wait`
}

func requireEOF(t *testing.T, pipe *os.File) {
	t.Helper()
	require.NoError(t, pipe.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := io.Copy(io.Discard, pipe)
	require.NoError(t, err, "a process of the command is still running")
}

func TestCancelEndsAllProcesses(t *testing.T) {
	defer func(d time.Duration) { killAfter = d }(killAfter)
	killAfter = 100 * time.Millisecond
	for _, prefix := range []string{"", "trap '' TERM; "} {
		pipe, stdout, err := os.Pipe()
		require.NoError(t, err)
		defer pipe.Close()
		r, dir := inDir(t, family(prefix))
		r.Stdout = stdout
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		result := make(chan error)
		go func() { result <- r.Run(ctx, nil) }()
		await(t, filepath.Join(dir, "state"), "ready")
		cancel()
		require.ErrorContains(t, <-result, "signal: ")
		require.NoError(t, stdout.Close())
		requireEOF(t, pipe)
	}
}

func TestCommandDiesWithThisProcess(t *testing.T) {
	if dir := os.Getenv("SHELL_TEST_DIR"); dir != "" {
		t.Chdir(dir)
		r := &Runner{Command: "true", Stdout: os.Stdout, Stderr: io.Discard}
		require.NoError(t, r.Run(t.Context(), nil))
		// The supervisor must be replaced if it is killed.
		require.NoError(t, r.supervisor.cmd.Process.Signal(syscall.SIGKILL))
		require.Eventually(t, func() bool { return r.supervisor.send() != nil }, time.Minute, time.Millisecond)
		// What a finished command leaves behind must survive.
		r.Command = `(until [ -e go ]; do sleep .01; done; echo alive >daemon) >/dev/null 2>&1 &`
		require.NoError(t, r.Run(t.Context(), nil))
		r.Command = family("")
		t.Fatal(r.Run(t.Context(), nil))
	}
	dir := t.TempDir()
	pipe, stdout, err := os.Pipe()
	require.NoError(t, err)
	defer pipe.Close()
	parent := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCommandDiesWithThisProcess$")
	parent.Env, parent.Stdout = append(os.Environ(), "SHELL_TEST_DIR="+dir), stdout
	require.NoError(t, parent.Start())
	require.NoError(t, stdout.Close())
	await(t, filepath.Join(dir, "state"), "ready")
	require.NoError(t, parent.Process.Kill())
	require.ErrorContains(t, parent.Wait(), "killed")
	requireEOF(t, pipe)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	await(t, filepath.Join(dir, "daemon"), "alive")
}
