package faulttest

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"example.com/jlq/partition"
)

// recoverWorkloads open what a crash left and append to it.
func recoverWorkloads() []*workload {
	one := func(name, log string, sync partition.SyncMode, spoil func(string, *account) error) *workload {
		return &workload{name: name, mode: "always", log: log, batches: []int{1}, prepare: left(log, sync, spoil)}
	}
	return []*workload{
		one("torn", "p", partition.SyncAlways, tornBehind),
		one("torn, weak before", "p", partition.SyncOS, tornBehind),
		one("wrong entries", "p", partition.SyncOS, wrongEntries),
		one("no promise", "p", partition.SyncAlways, noPromise),
		one("no index", "p", partition.SyncAlways, noIndex),
		one("half a roll", "p", partition.SyncAlways, halfRolled),
		one("a roll, not promised", "p", partition.SyncOS, emptyRolled),
		one("a roll without index", "p", partition.SyncAlways, widowRolled),
		{name: "half a trim", mode: "always", log: "p", batches: []int{1}, prepare: leftRolled(halfTrimmed)},
		one("behind", "f.jsonl", partition.SyncAlways, linesBehind),
		one("wrong entries", "f.jsonl", partition.SyncAlways, wrongEntries),
		one("no index", "f.jsonl", partition.SyncAlways, noIndex),
		one("no newline", "f.jsonl", partition.SyncAlways, noNewline),
	}
}

// failingDisk is a workload whose every read, open or stat of a file meets EIO once.
type failingDisk struct{ *workload }

func (w failingDisk) faults(calls []call) (all []fault) {
	for _, c := range calls {
		// Closing and unlocking follow a sync, and lose nothing.
		harmless := c.name == "close" || c.name == "flock"
		// os.NewFile asks whether the descriptor blocks, and has no way to return an error.
		harmless = harmless || c.name == "fcntl"
		// The command selects how to open the log by these calls, and Open repeats them before it creates a log.
		harmless = harmless || c == call{"newfstatat", "topic.json", 1} || c == call{"newfstatat", "0", 1}
		// os.Getwd, vfs.Anchor and vfs.Reach identify the working directory. Each has another way to
		// reach the same files.
		harmless = harmless || c == call{"openat", ".", 1} || c.name == "newfstatat" && c.file == "." && c.nth <= 3
		// An open writer polls its records file. TestOpenReportsEveryFailure has the earlier calls.
		harmless = harmless || c.name == "newfstatat" && strings.HasSuffix(c.file, ".jsonl")
		if !harmless && !c.matters(w.mode) {
			all = append(all, fault{at: c, errno: unix.EIO})
		}
	}
	return all
}

func (w failingDisk) attempt(jlq, dir string, f *fault) (*traced, error) {
	r, err := w.workload.attempt(jlq, dir, f)
	if err == nil && f != nil && r.struck && !strings.Contains(r.stderr, f.errno.Error()) {
		err = fmt.Errorf("the error is not reported: %q", r.stderr)
	}
	return r, err
}

// TestRecoverReportsEIO: while append opens a log, it reports an I/O error even if it can do
// without the result.
func TestRecoverReportsEIO(t *testing.T) {
	var jobs []failingDisk
	for _, w := range recoverWorkloads() {
		if w.name == "torn" || w.name == "behind" {
			w.batches = nil
			jobs = append(jobs, failingDisk{w})
		}
	}
	runMatrix(t, jobs, 2)
}

// TestRecoverFaults fails and kills append at every system call by which it
// recovers what a crash left: nothing that was there is lost, and an error of
// the disk never passes for damage.
func TestRecoverFaults(t *testing.T) { runMatrix(t, recoverWorkloads(), 12) }
