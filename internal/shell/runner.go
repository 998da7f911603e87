// Package shell runs user-supplied shell commands, either once or for each message
// of a consumer group.
package shell

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// waitDelay is how long a command's background processes may keep its streams open.
	waitDelay = time.Second
	// maxStderrTail limits the bytes of stderr that are kept for an error message.
	maxStderrTail = 512
)

// ErrCannotRun reports that a command was not found or could not be started.
// Retrying it with other input would not help.
var ErrCannotRun = errors.New("cannot run")

// Runner runs one shell command repeatedly. It is safe for concurrent use if Stdout is.
type Runner struct {
	Command        string
	Env            []string // added to the environment of every run
	Stdout, Stderr io.Writer

	mu sync.Mutex // serializes writes to Stderr
}

// Run runs the command with input on stdin and env added to its environment. It
// cannot be canceled, so work that has started always finishes. If the command
// fails, the error includes its exit status and the last line of its stderr.
func (r *Runner) Run(input []byte, env ...string) error {
	stderr := &stderrTail{runner: r}
	cmd := command(r.Command)
	cmd.WaitDelay = waitDelay
	cmd.Env = slices.Concat(os.Environ(), r.Env, env)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), r.Stdout, stderr
	err := cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if text := strings.TrimRight(string(stderr.tail), "\r\n"); text != "" {
		line := text[strings.LastIndexByte(text, '\n')+1:]
		err = fmt.Errorf("%w: %s", err, strings.ToValidUTF8(line, "�"))
	}
	// The shell exits with 126 for "not executable" and 127 for "not found".
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() == 126 || exit.ExitCode() == 127 {
		return fmt.Errorf("%w %s: %w", ErrCannotRun, r.Command, err)
	}
	return err
}

// stderrTail forwards the stderr of one run and keeps its last bytes.
type stderrTail struct {
	runner *Runner
	tail   []byte
}

func (s *stderrTail) Write(p []byte) (int, error) {
	s.tail = append(s.tail, p...)
	s.tail = slices.Delete(s.tail, 0, max(0, len(s.tail)-maxStderrTail))
	s.runner.mu.Lock()
	defer s.runner.mu.Unlock()
	return s.runner.Stderr.Write(p)
}
