package compat

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// jobFollower is a process of tail -f. It is killed if it makes the test wait for hangLimit, and the comparison then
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

func startFollower(t *testing.T, binary, dir string, args []string) *jobFollower {
	ctx, cancel := context.WithCancel(t.Context())
	f := &jobFollower{t: t, cmd: jlqCommand(ctx, binary, dir, args), kill: cancel}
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
		tool(f.t, ".", "sh", "-c", fmt.Sprintf("kill -%s %d", name, f.cmd.Process.Pid))
	}
}

// followerNotices match messages that only describe how a release follows a wildcard, and warn of no loss.
var followerNotices = regexp.MustCompile(`.*(following this log and its later files|has grown after a later file began).*\n`)

// take returns the output since its last call. The exit code is zero.
func (f *jobFollower) take() result {
	stderr, err := io.ReadAll(f.stderr)
	require.NoError(f.t, err)
	defer f.printed.Reset()
	return result{stdout: f.printed.String(), stderr: followerNotices.ReplaceAllString(string(stderr), "")}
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
