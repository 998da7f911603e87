package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
)

// auditScenario is one row of the crash matrix of audit logs. The record counts are
// chosen to cross the boundary of a tile of 256 hashes.
type auditScenario struct {
	name  string
	setup func(*auditRun) // runs without faults
	opts  Options
	key   bool
	full  bool        // no file fits on the disk until others are removed
	work  []auditStep // between Open and Close; nil runs InitAudit instead

	authorized bool // the key holder signs every trim

	// survivor is the work of a shared writer that is open during the fault and
	// continues after it.
	survivor    []auditStep
	survivorKey bool
}

var auditScenarios = []auditScenario{
	{name: "init-new", setup: func(*auditRun) {}},
	{name: "init-trimmed", setup: func(r *auditRun) {
		r.prepare(false, stepAppend(3), stepTrim(3), stepAppend(250), stepRoll, stepAppend(10))
	}},
	{name: "create", setup: func(*auditRun) {}, key: true, work: []auditStep{stepAppend(2)}},
	{name: "append", setup: almostOneTile, key: true, work: []auditStep{stepAppend(2), stepWait, stepAppend(20), stepSync}},
	{name: "roll", setup: almostOneTile, key: true, opts: Options{SegmentRecords: 255}, work: []auditStep{stepAppend(1), stepAppend(2)}},
	{name: "trim-all", setup: almostOneTile, key: true, work: []auditStep{stepAppend(3), stepTrim(257)}},
	{name: "signed-trim", setup: almostOneTile, key: true, authorized: true, work: []auditStep{stepPolicy, stepAppend(3), stepSignedTrim}},
	{name: "keyless-trim", work: []auditStep{stepTrim(250), stepTrim(260)}, setup: func(r *auditRun) {
		r.prepare(true, stepAppend(200), stepTrim(200), stepAppend(50), stepRoll, stepAppend(10), stepRoll, stepAppend(1))
	}},
	{name: "full-disk-trim", full: true, work: []auditStep{stepTrim(260)}, setup: func(r *auditRun) {
		r.prepare(true, stepAppend(257), stepRoll, stepAppend(3), stepRoll, stepAppend(1))
	}},
	{name: "keyless-roll", setup: unsignedTail, work: []auditStep{stepRoll, stepTrim(256)}},
	{name: "adopt", key: true, work: []auditStep{}, setup: func(r *auditRun) { unsignedSegment(r); r.addByHand(256, 2) }},
	{name: "rotate", setup: almostOneTile, key: true, work: []auditStep{stepAppend(1), stepRotate, stepAppend(2)}},
	{name: "shared", setup: almostOneTile, key: true, opts: Options{Shared: true}, work: []auditStep{stepAppend(3), stepRoll, stepAppend(1)},
		survivorKey: true, survivor: []auditStep{stepAppend(2)}},
	{name: "shared-adopt", setup: unsignedSegment, key: true, opts: Options{Shared: true}, work: []auditStep{},
		survivor: []auditStep{stepTrim(256)}},
}

func almostOneTile(r *auditRun)   { r.prepare(true, stepAppend(254)) }
func unsignedTail(r *auditRun)    { almostOneTile(r); r.addByHand(0, 2) }
func unsignedSegment(r *auditRun) { unsignedTail(r); r.prepare(false, stepRoll) }

// auditStep calls a writer and records what the call guaranteed.
type auditStep func(*auditRun, *Partition) error

func stepAppend(n int) auditStep {
	return func(r *auditRun, p *Partition) error {
		records, stored := r.send(n), n
		first, err := p.AppendBatch(records)
		if batch, ok := errors.AsType[*BatchError](err); ok {
			first, stored = batch.First, batch.Stored
		}
		r.keep(first, records[:stored], true)
		return err
	}
}

func stepTrim(before uint64) auditStep {
	return func(r *auditRun, p *Partition) error {
		_, next := p.Bounds() // less than before if an append failed
		r.trimmed = max(r.trimmed, min(before, next))
		return p.Trim(min(before, next))
	}
}

func stepWait(*auditRun, *Partition) error     { time.Sleep(time.Second); return nil }
func stepSync(r *auditRun, p *Partition) error { return r.signedBy(p, p.Sync()) }
func stepRoll(r *auditRun, p *Partition) error { return ignoreEmpty(p.Roll()) }

func stepPolicy(_ *auditRun, p *Partition) error {
	return private.Of(p).SignPolicy(merkle.Policy{MaxAge: time.Hour})
}

func stepSignedTrim(r *auditRun, p *Partition) error {
	_, r.trimmed = p.Bounds()
	_, err := p.ApplyTrim(TrimPolicy{Before: r.trimmed, Sign: true})
	return err
}

func stepRotate(r *auditRun, p *Partition) error { return r.signedBy(p, p.RotateKey(r.keys[1])) }

// eachAuditScenario calls test with the state after the setup of each scenario, and
// with the operations of a run without faults.
func eachAuditScenario(t *testing.T, test func(t *testing.T, base *auditRun, ops []vfstest.Op)) {
	for _, s := range testplan.Sample(t, auditScenarios, 3, 3) {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			base := &auditRun{scenario: s, mem: vfstest.NewMem(), seen: newSeen(), keys: [2]*SigningKey{newSignedLog(t).key, newSignedLog(t).key}}
			synctest.Test(t, func(t *testing.T) {
				base.t = t
				s.setup(base)
			})
			var ops []vfstest.Op
			base.fork(t, "no fault", func(r *auditRun) {
				fsys := r.observe(new(crashPoint).hook)
				require.NoError(t, r.work(fsys))
				ops = fsys.Ops()
			})
			test(t, base, ops)
		})
	}
}

// crashPoints returns the values of crashPoint.at for ops, and one that is never reached.
func crashPoints(ops []vfstest.Op) []int {
	points := []int{1}
	for _, op := range ops {
		if op.Kind.Changes() {
			points = append(points, len(points)+1)
		}
	}
	return points
}

// TestCrashAudit kills the writer or cuts the power before every change.
func TestCrashAudit(t *testing.T) {
	testplan.From(t, testplan.CI)
	eachAuditScenario(t, func(t *testing.T, base *auditRun, ops []vfstest.Op) {
		for _, at := range testplan.Sample(t, crashPoints(ops), 5, 5) {
			base.fork(t, fmt.Sprint("crash before change ", at), func(r *auditRun) {
				r.requireOnly(vfstest.ErrCrashed, r.work(r.observe((&crashPoint{at: at}).hook)))
				r.checkCrashes(at)
			})
		}
	})
}

// TestCrashAuditTwice also crashes the writer that takes over after a crash.
func TestCrashAuditTwice(t *testing.T) {
	testplan.From(t, testplan.CI)
	eachAuditScenario(t, func(t *testing.T, base *auditRun, ops []vfstest.Op) {
		for _, first := range testplan.Sample(t, crashPoints(ops), 2, 2) {
			// crash returns the number of changes that the second writer attempted.
			crash := func(second int) (changes int) {
				base.fork(t, fmt.Sprintf("crashes before changes %d and %d", first, second), func(r *auditRun) {
					r.requireOnly(vfstest.ErrCrashed, r.work(r.observe((&crashPoint{at: first}).hook)))
					if seed := testplan.Seed(r.t) + uint64(first); r.survivor == nil && seed%2 == 0 {
						losses := fewCuts(seed)
						r.mem = r.mem.Crash(losses[seed%uint64(len(losses))].config)
					}
					r.second.n, r.second.at = 0, second
					r.requireOnly(vfstest.ErrCrashed, r.takeOver())
					changes, _ = r.second.state()
					r.checkCrashes(second)
				})
				return changes
			}
			for _, second := range testplan.Indexes(t, crash(0), 3, 3) {
				crash(second + 1)
			}
		}
	})
}

// TestFaultAudit fails an operation, lets the writer continue, and then cuts the power.
func TestFaultAudit(t *testing.T) {
	testplan.From(t, testplan.CI)
	eachAuditScenario(t, func(t *testing.T, base *auditRun, ops []vfstest.Op) {
		var cases []*faulty
		for _, op := range ops {
			cases = append(cases, &faulty{n: op.N, err: syscall.EIO, fail: once})
			if op.Kind.Changes() {
				cases = append(cases, &faulty{n: op.N, err: syscall.ENOSPC, fail: once}, &faulty{n: op.N, err: syscall.ENOSPC, fail: forGood})
			}
			if op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt {
				cases = append(cases, &faulty{n: op.N, err: syscall.ENOSPC, fail: short})
			}
		}
		for _, f := range testplan.Sample(t, cases, 3, 3) {
			base.fork(t, fmt.Sprintf("%v at %+v", f.err, ops[f.n-1]), func(r *auditRun) {
				r.requireOnly(f.err, r.work(r.observe(f.hook)))
				if r.survivor != nil {
					require.NoError(r.t, r.takeOver())
				}
				r.checkCrashes(f.n)
			})
		}
	})
}

// checkCrashes checks the log after a kill and after several kinds of power loss.
func (r *auditRun) checkCrashes(step int) {
	r.check("kill", r.mem.Kill())
	// Losing the unsynced data and some of the unsynced names reveals a missing sync.
	for i := range uint64(16) {
		r.check(fmt.Sprint("name subset ", i), r.mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: i}))
	}
	seed := testplan.Seed(r.t) + uint64(step)
	for _, data := range dataLosses[1:] {
		r.check(fmt.Sprint("data loss ", data), r.mem.Crash(vfstest.CrashConfig{Data: data, Names: vfstest.NamesKept, Seed: seed}))
	}
}

// A directory sync that fails to open the directory has already renamed the checkpoint.
// A retry would take that checkpoint for another program's.
func TestFaultAuditAfterRename(t *testing.T) {
	l := newSignedLog(t)
	l.fill(Options{SigningKey: l.key}, 1)
	var appended, full atomic.Bool
	l.fs = vfstest.NewFault(l.fs, func(op vfstest.Op) error {
		if filepath.Base(op.To) == filename.Checkpoint {
			full.Store(appended.Load())
		} else if op.Kind == vfstest.OpSyncDir && full.Swap(false) {
			return &fs.PathError{Op: "open", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	})
	synctest.Test(t, func(t *testing.T) {
		p := l.open(Options{SigningKey: l.key})
		l.append(p, 1)
		appended.Store(true)
		time.Sleep(time.Second)
		err := p.Close()
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.NotErrorIs(t, err, ErrAuditMismatch)
	})
}

// TestCrashAuditBeforeMark pins a case that TestCrashAuditTwice only samples: init dies
// after it renames the checkpoint, and the next writer after it flags partition.json.
func TestCrashAuditBeforeMark(t *testing.T) {
	l, mem := newSignedLog(t), vfstest.NewMem()
	for _, last := range []string{filename.Checkpoint, filename.Partition} {
		var point crashPoint
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if filepath.Base(op.To) == last {
				defer point.halt()
			}
			return point.hook(op)
		})
		require.ErrorIs(t, private.Of(&Options{FS: fsys, SigningKey: l.key}).InitAudit(t.Context(), signedDir, merkle.Member{}), vfstest.ErrCrashed)
	}
	for seed := range uint64(32) {
		_, err := merkle.ReadCheckpoint(mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed}), signedDir)
		require.NotErrorIs(t, err, ErrAuditMismatch)
	}
}

// One shared writer withdraws the clean close, but stops before it has synced that. The records
// of the other must not appear after a clean close when the power fails.
func TestCrashAuditAfterWithdrawnClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSignedLog(t)
		mem, opts := l.fs.(*vfstest.Mem), Options{SigningKey: l.key, Shared: true}
		l.fill(opts, 1)
		var renamed atomic.Bool
		failing := func(fails func(vfstest.Op) bool) *Partition {
			l.fs = vfstest.NewFault(mem, func(op vfstest.Op) error {
				if renamed.Load() && fails(op) {
					return syscall.EIO
				}
				renamed.CompareAndSwap(false, filepath.Base(op.To) == filename.Checkpoint)
				return nil
			})
			return l.open(opts)
		}
		first := failing(func(op vfstest.Op) bool { return op.Kind == vfstest.OpSyncDir })
		defer first.Close()
		second := failing(func(op vfstest.Op) bool { return op.Kind == vfstest.OpRename }) // it stores, but cannot sign
		defer second.Close()
		_, err := first.Append([]byte("1"))
		require.ErrorIs(t, err, syscall.EIO)
		// No Sync follows, because its recovery would sync the directory too.
		offset, err := second.Append([]byte("2"))
		require.NoError(t, err)
		require.Contains(t, l.read("00000000000000000000.jsonl"), "\n2\n")
		current, err := merkle.ReadCheckpoint(mem, signedDir)
		require.NoError(t, err)
		require.LessOrEqual(t, current.Next(), offset, "the second writer has not signed its record")
		for seed := range uint64(16) {
			c, err := merkle.ReadCheckpoint(mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed}), signedDir)
			require.NoError(t, err)
			require.False(t, c.Closed, "seed %d", seed)
		}
	})
}
