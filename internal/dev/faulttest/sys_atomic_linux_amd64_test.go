package faulttest

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"example.com/jlq/internal/base/filename"
)

// atomicWorkload is an append with --atomic, --idempotency-key or both, to a new log.
type atomicWorkload struct{ workload }

// TestAtomicFaults fails and kills atomic and keyed appends at every system call, and repeats the latter.
func TestAtomicFaults(t *testing.T) {
	with := func(mode, flags string, batches ...int) *atomicWorkload {
		return &atomicWorkload{workload{name: flags, mode: mode, log: "p", flags: strings.Fields(flags), batches: batches}}
	}
	runMatrix(t, []*atomicWorkload{
		with("always", "--atomic", 6),
		with("os", "--atomic --idempotency-key k --shared", 6),
		with("always", "--idempotency-key k --segment-records 4", 1, 3, 2),
	}, 3)
}

// run sends all records to one process.
func (w *atomicWorkload) run(jlq, dir string, f *fault) (*source, *traced, error) {
	s := newSource("a")
	r, err := traceRun(dir, f, w.args(jlq), func(p *process) error {
		if !slices.Contains(w.flags, "--atomic") {
			return s.feed(p.stdin, p.stdout, w.batches, 0)
		}
		s.send(p.stdin, w.batches[0]) // nothing is acknowledged before the input ends
		return errors.Join(p.stdin.Close(), s.note(p.stdout, 0, make(chan int, s.sent)))
	})
	if err != nil {
		return s, r, err
	}
	return s, r, r.wantEnd(f, w.mode, s)
}

func (w *atomicWorkload) attempt(jlq, dir string, f *fault) (*traced, error) {
	s, r, err := w.run(jlq, dir, f)
	a, path := &account{sources: []*source{s}}, filepath.Join(dir, w.log)
	if err := errors.Join(err, a.check(path)); err != nil {
		return r, err
	}
	stored := len(a.prior) - 1 // check has appended a record, as another writer might
	if slices.Contains(w.flags, "--atomic") && stored != 0 && stored != s.sent {
		return r, fmt.Errorf("%d of %d records are stored", stored, s.sent)
	}
	if !slices.Contains(w.flags, "--idempotency-key") {
		return r, nil
	}
	if s, _, err = w.run(jlq, dir, nil); err != nil {
		return r, fmt.Errorf("repeat: %w", err)
	}
	want := a.prior
	for n := stored; n < s.sent; n++ {
		want = append(want, s.record(n))
	}
	for n, offset := range s.acked {
		if slices.Index(want, s.record(n)) != int(offset) {
			return r, fmt.Errorf("the repeat acknowledged record %d at offset %d", n, offset)
		}
	}
	return r, a.checkSettled(path, want)
}

// faults omits short writes to the journal, because a kernel overwrites its header whole or not at
// all. TestFaultAtomic in package partition shortens the writes of its entries.
func (w *atomicWorkload) faults(calls []call) []fault {
	return slices.DeleteFunc(w.workload.faults(calls), func(f fault) bool { return f.short && f.at.file == filename.Batches })
}
