package faulttest

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/jlq/internal/storage/segment"
)

// command is a run of jlq that changes the segments of a log and appends nothing.
type command struct {
	name    string
	args    []string                                    // the arguments of jlq, in which the log is named p
	keep    int                                         // the number of records that a trim must keep; 0 if nothing is trimmed
	prepare func(dir string) (*account, error)          // creates the log, and returns what it holds
	done    func(a *account, pairs []segment.Pair) bool // reports whether the command has had its effect
}

func (c *command) String() string { return c.name }

func (*command) faults(calls []call) []fault { return (&workload{}).faults(calls) }

func (c *command) attempt(jlq, dir string, f *fault) (*traced, error) {
	a, err := c.prepare(dir)
	if err != nil {
		return nil, err
	}
	a.keep = c.keep
	run, err := traceRun(dir, f, append([]string{jlq}, c.args...), func(p *process) error {
		_, err := io.Copy(io.Discard, p.stdout)
		return err
	})
	if err != nil {
		return run, err
	}
	path := filepath.Join(dir, "p")
	if err := errors.Join(run.wantTold(f), a.check(path)); err != nil {
		return run, err
	}
	pairs, err := pairsOf(path)
	if run.status.Exited() && run.status.ExitStatus() == 0 && !c.done(a, pairs) {
		err = errors.Join(err, fmt.Errorf("it says that it is done: %s", run.stderr))
	}
	return run, err
}

// wantTold checks how the command has reported the fault f. Unless it was killed or did not depend on the failed call,
// it must print the system's message, and either succeed or exit with the code of an I/O error.
func (r *traced) wantTold(f *fault) error {
	switch {
	case strings.Contains(r.stderr, "goroutine "):
		return fmt.Errorf("a panic: %s", r.stderr)
	case f != nil && f.errno == 0 && r.struck:
		return nil // killed
	case !r.status.Exited():
		return fmt.Errorf("status %#x", uint32(r.status))
	case f == nil || !r.struck:
		return r.wantCode(0)
	case strings.Contains(r.stderr, "corrupt"):
		return fmt.Errorf("it calls this damage: %s", r.stderr)
	case r.status.ExitStatus() == 0 && !f.at.changes():
		return nil // nothing depended on it
	case !strings.Contains(r.stderr, f.errno.Error()):
		return fmt.Errorf("exit code %d, and the system's text is not in it: %s", r.status.ExitStatus(), r.stderr)
	case r.status.ExitStatus() == 0:
		return nil
	}
	return r.wantCode(2)
}

func (r *traced) wantCode(code int) error {
	if r.status.ExitStatus() != code {
		return fmt.Errorf("exit code %d, not %d: %s", r.status.ExitStatus(), code, r.stderr)
	}
	return nil
}

// changes reports whether a call changes what is on the disk, but for
// temporary files that a failure leaves.
func (c call) changes() bool {
	return slices.Contains([]string{"write", "fsync", "fdatasync", "renameat", "unlinkat"}, c.name) && !strings.Contains(c.file, ".tmp")
}

// If a system call of jlq roll fails, or the process is killed there, the log stays valid and keeps its records. The
// command reports a failure with the system's message, and exits with 0 only if it has created the new segment.
func TestRollCommandFaults(t *testing.T) {
	roll := &command{
		name:    "roll",
		args:    []string{"roll", "p"},
		prepare: leftRolled(unspoilt), // a cleanly closed log of three segments
		done:    func(_ *account, segments []segment.Pair) bool { return len(segments) == 4 },
	}
	const sampledFaults = 1 // A full run injects every fault at every system call.
	runMatrix(t, []*command{roll}, sampledFaults)
}

func droppedTwo(a *account, pairs []segment.Pair) bool {
	return len(pairs) == 1 && count(a.prior, isDropped) == 6
}

// TestTrimFaults fails and kills jlq trim at every system call, of a log that
// another trim was killed at, too: what has to stay stays, what is left of files
// is removed by the next writer, and an error never passes for damage.
func TestTrimFaults(t *testing.T) {
	args := []string{"trim", "--before", "7", "--execute", "p"}
	runMatrix(t, []*command{{"trim", args, 3, leftRolled(unspoilt), droppedTwo}}, 2)
}

// TestRetentionFaults fails and kills an append that rolls and drops segments
// in the background. What could not be dropped is told, and appends go on.
func TestRetentionFaults(t *testing.T) {
	var all []*workload
	for _, mode := range []string{"always", "os"} {
		all = append(all, &workload{
			name: "drops", mode: mode, log: "p", batches: []int{2, 2, 2, 2}, pause: 30 * time.Millisecond,
			prepare: func(string) (*account, error) { return &account{keep: 3}, nil },
			flags:   []string{"--segment-records", "2", "--keep-records", "3"},
		})
	}
	runMatrix(t, all, 2)
}
