// Package shell runs user-supplied shell commands, either once or for each message
// of a consumer group.
//
// A running command does not outlive this process, even if the process is killed.
// A kill of this process cannot cut a command's input short, so the command never mistakes
// the first part of a record for the whole record.
// Background processes that a finished command left behind keep running.
package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
)

// maxStderrTail limits the bytes of stderr that are kept for an error message.
const maxStderrTail = 512

// ErrCannotRun reports that a command has a syntax error, was not found, could not be
// started or fed, or failed while its stdout was full. Retrying it with other input would not help.
var ErrCannotRun = errors.New("cannot run")

// Runner runs one shell command repeatedly. It is safe for concurrent use if Stdout is.
// Call Close after the last run.
type Runner struct {
	Command        string
	Env            []string // added to the environment of every run
	Stdout, Stderr io.Writer

	mu              sync.Mutex // serializes writes to Stderr
	supervisor      supervisor
	warnOfStreaming sync.Once
}

// Check returns [ErrCannotRun] if the command is blank or has a syntax error. The
// shell's exit status for a syntax error looks like an ordinary failure.
func (r *Runner) Check() error {
	if strings.TrimSpace(r.Command) == "" {
		return fmt.Errorf("%w an empty command", ErrCannotRun)
	}
	if err := checkSyntax(r.Command); err != nil {
		return fmt.Errorf("%w %s: %w", ErrCannotRun, r.Command, err)
	}
	return nil
}

// Run runs the command with input on stdin and env added to its environment. If ctx
// is done first, Run terminates the command and its children and waits for them. If
// the command fails, the error includes its exit status and the last line of its stderr.
func (r *Runner) Run(ctx context.Context, input []byte, env ...string) error {
	return r.runParts(ctx, [][]byte{input}, env...)
}

// runParts is like Run for an input in several parts, which saves the caller a copy of a large record.
func (r *Runner) runParts(ctx context.Context, input [][]byte, env ...string) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stdin, err := r.openInput(abort, input...)
	if err != nil {
		return fmt.Errorf("%w %s: %w", ErrCannotRun, r.Command, err)
	}
	defer stdin.close()
	stderr := &stderrTail{runner: r}
	err = r.run(ctx, stdin, slices.Concat(os.Environ(), r.Env, env), stderr)
	if cause := context.Cause(ctx); errors.Is(cause, errFeeder) { // A terminated command can exit with status 0.
		return fmt.Errorf("%w %s: %w", ErrCannotRun, r.Command, cause)
	}
	if err == nil {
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
	if outputFull(r.Stdout) {
		return fmt.Errorf("%w %s: stdout has no space left: %w", ErrCannotRun, r.Command, err)
	}
	return err
}

// Close releases the runner's resources. No command may be running.
func (r *Runner) Close() { r.supervisor.close() }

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
	// A failure of stderr cannot be reported, and must not fail a command that succeeds.
	_, _ = s.runner.Stderr.Write(p)
	return len(p), nil
}
