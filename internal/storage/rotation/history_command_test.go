package rotation_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
)

// hangLimit is how long a test waits for a command to end, or for a follower's next line.
const hangLimit = 2 * time.Minute

// result is the outcome of a command.
type result struct {
	stdout, stderr string
	code           int
}

// run runs jlq in dir.
func run(t *testing.T, dir string, args []string) result {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := jlqCommand(ctx, t, dir, args)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	defer time.AfterFunc(hangLimit, cancel).Stop()
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || !exit.Exited() {
		require.NoError(t, err, "%s\n%s", cmd, &stderr)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func jlqCommand(ctx context.Context, t *testing.T, dir string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, jlqtest.Binary(t), args...)
	cmd.Dir = dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "JLQ_") })
	cmd.Env = append(cmd.Env, "GOGC=off") // The logs are tiny, and collecting takes a fifth of each of thousands of runs.
	return cmd
}

// jobFollower is a process of tail -f. It is killed if it makes the test wait for hangLimit, and the test then
// finds its missing lines.
type jobFollower struct {
	t      *testing.T
	cmd    *exec.Cmd
	kill   func()
	stdout *bufio.Reader
	// stderr is a file, so that all warnings that precede a line of stdout can be read once that has arrived.
	stderr  *os.File
	printed strings.Builder // since the last call of take
	ended   bool            // stdout is closed
}

func startFollower(t *testing.T, dir string, args []string) *jobFollower {
	ctx, cancel := context.WithCancel(t.Context())
	f := &jobFollower{t: t, cmd: jlqCommand(ctx, t, dir, args), kill: cancel}
	stderr, err := os.CreateTemp(t.TempDir(), "stderr")
	require.NoError(t, err)
	f.stderr, err = os.Open(stderr.Name())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, errors.Join(stderr.Close(), f.stderr.Close())) })
	f.cmd.Stderr = stderr
	stdout, err := f.cmd.StdoutPipe()
	require.NoError(t, err)
	f.stdout = bufio.NewReader(stdout)
	require.NoError(t, f.cmd.Start())
	return f
}

// await returns when the follower has printed text since the last call of take, or has ended.
func (f *jobFollower) await(text string) {
	for found := strings.Contains(f.printed.String(), text); !found && !f.ended; {
		found = strings.Contains(f.readLine(), text)
	}
}

func (f *jobFollower) readLine() string {
	defer time.AfterFunc(hangLimit, f.kill).Stop()
	line, err := f.stdout.ReadString('\n')
	f.printed.WriteString(line)
	f.ended = err == io.EOF
	if !f.ended {
		require.NoError(f.t, err)
	}
	return line
}

// signal goes through the shell, because package syscall lacks these signals on Windows.
func (f *jobFollower) signal(name string) {
	if !f.ended {
		out, err := exec.Command("sh", "-c", fmt.Sprintf("kill -%s %d", name, f.cmd.Process.Pid)).CombinedOutput()
		require.NoError(f.t, err, "%s", out)
	}
}

// take returns the output since its last call. The exit code is zero.
func (f *jobFollower) take() result {
	stderr, err := io.ReadAll(f.stderr)
	require.NoError(f.t, err)
	defer f.printed.Reset()
	return result{stdout: f.printed.String(), stderr: string(stderr)}
}

// interrupted is the exit code of a follower that ran until it was stopped.
const interrupted = 130

// stop interrupts the follower, and returns its exit code and the rest of its output.
func (f *jobFollower) stop() result {
	f.signal("INT")
	f.signal("CONT")
	for !f.ended {
		f.readLine()
	}
	err := f.cmd.Wait()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		require.NoError(f.t, err)
	}
	r := f.take()
	r.code = f.cmd.ProcessState.ExitCode()
	return r
}
