package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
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

func almostOneTile(r *auditRun) { r.prepare(true, stepAppend(254)) }

func unsignedTail(r *auditRun) { almostOneTile(r); r.addByHand(0, 2) }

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

func stepWait(*auditRun, *Partition) error { time.Sleep(time.Second); return nil }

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

// After a kill or a power loss at any change, an audit log still verifies, and keeps its acknowledged records.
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

// An audit log still verifies if the writer that takes over after a crash also crashes.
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

// An audit log still verifies if an operation fails, the writer continues, and the power then fails.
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

// The sync of the directory can fail after the checkpoint was renamed. The writer must report that failure, and must
// not mistake its own checkpoint for another program's.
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

// The checkpoint must survive a power loss once partition.json marks the log as an audit log. Here InitAudit dies after
// it has renamed the checkpoint, and its repeat dies after it has set that mark. TestCrashAuditTwice only samples this
// case.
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

// A shared writer replaces the checkpoint that records a clean close, but fails to sync the directory. If another
// writer then appends, a power loss must not restore that checkpoint, because the new records would seem to follow a
// clean close.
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

// RequireUntampered runs audit.Verify. The external test package sets it, because
// package audit imports this one.
var RequireUntampered func(t *testing.T, fsys vfs.FS, path string, saved []byte, keys ...*merkle.PublicKey)

// auditRun is one run of a scenario, with the guarantees that its writers gave.
type auditRun struct {
	t        *testing.T
	scenario auditScenario
	keys     [2]*SigningKey // before and after a rotation
	seen     *seen
	mem      *vfstest.Mem
	what     string // for a failure message

	second   *crashPoint // of the writer that takes over
	survivor *Partition

	sent    int          // records are the numbers below this
	kept    []keptRecord // by offset
	trimmed uint64       // records below this offset may be gone
	saved   []byte       // the last checkpoint that a call guaranteed
	visible []*merkle.Checkpoint
	byHand  bool // lines were added without a writer
}

// keptRecord is a record that must survive. It is zero if the outcome is unknown.
type keptRecord struct {
	data  string
	acked bool // otherwise it must be adopted
}

// fork calls do with a copy of r, on a fake clock.
func (r *auditRun) fork(t *testing.T, what string, do func(*auditRun)) {
	synctest.Test(t, func(t *testing.T) {
		c := *r
		c.t, c.what, c.mem, c.kept, c.second = t, what, r.mem.Kill(), slices.Clone(r.kept), &crashPoint{}
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(c.what)
			}
		})
		if r.scenario.survivor != nil {
			var err error
			c.survivor, err = c.open(c.observe(c.second.hook), r.scenario.opts, r.scenario.survivorKey)
			require.NoError(t, err)
			defer c.survivor.Close()
		}
		do(&c)
	})
}

// observe returns a view of the disk that injects faults and collects every checkpoint
// that another process could have read.
func (r *auditRun) observe(hook func(vfstest.Op) error) *vfstest.Fault {
	var mu sync.Mutex
	return vfstest.NewFault(r.mem, func(op vfstest.Op) error {
		if err := hook(op); err != nil || filepath.Base(op.To) != filename.Checkpoint {
			return err
		}
		note, err := vfs.ReadFile(r.mem, op.Path, 1<<20)
		if err != nil {
			return err
		}
		c, err := merkle.ParseCheckpoint(note)
		mu.Lock()
		defer mu.Unlock()
		r.visible = append(r.visible, c)
		return err
	})
}

func (r *auditRun) open(fsys vfs.FS, opts Options, key bool) (*Partition, error) {
	opts.FS, opts.MaxRecordBytes = fsys, crashRecord
	if key {
		opts.SigningKey = r.keys[0]
	}
	p, err := Open(signedDir, &opts)
	if errors.Is(err, ErrWrongKey) {
		opts.SigningKey = r.keys[1]
		return Open(signedDir, &opts)
	}
	return p, err
}

func (r *auditRun) init(fsys vfs.FS) error {
	return private.Of(&Options{FS: fsys, SigningKey: r.keys[0], MaxRecordBytes: crashRecord}).InitAudit(r.t.Context(), signedDir, merkle.Member{})
}

// perform runs all steps, even after an error, and closes p.
func (r *auditRun) perform(p *Partition, steps []auditStep) (err error) {
	for _, step := range steps {
		err = errors.Join(err, step(r, p))
		synctest.Wait()
	}
	return errors.Join(err, r.signedBy(p, p.Close()))
}

func (r *auditRun) prepare(key bool, steps ...auditStep) {
	p, err := r.open(r.mem, Options{}, key)
	require.NoError(r.t, err)
	require.NoError(r.t, r.perform(p, steps))
}

// work runs the part of the scenario that meets the first fault.
func (r *auditRun) work(fsys vfs.FS) error {
	if r.scenario.work == nil {
		return r.signedBy(nil, r.init(fsys))
	}
	if r.scenario.full {
		fsys = vfstest.NewFault(fsys, fullForEdge())
	}
	p, err := r.open(fsys, r.scenario.opts, r.scenario.key)
	if err != nil {
		return err
	}
	return r.perform(p, r.scenario.work)
}

// takeOver continues in another process.
func (r *auditRun) takeOver() error {
	time.Sleep(time.Second) // an event that is signed again must differ from the first
	if r.survivor != nil {
		return r.perform(r.survivor, r.scenario.survivor)
	}
	fsys := r.observe(r.second.hook)
	if r.scenario.work == nil {
		return r.work(fsys)
	}
	p, err := r.open(fsys, Options{}, true)
	if err != nil {
		return err
	}
	return r.perform(p, nil)
}

// signedBy returns err, the result of a call that signs if p is nil or has a key. After
// a success, the checkpoint must cover all acknowledged records and must never be lost.
func (r *auditRun) signedBy(p *Partition, err error) error {
	if err == nil && (p == nil || p.audit.signing != nil) {
		c, err := merkle.ReadCheckpoint(r.mem, signedDir)
		require.NoError(r.t, err)
		require.GreaterOrEqual(r.t, int(c.Next()), len(r.kept), "the call succeeded without signing")
		r.saved = c.Note
	}
	return err
}

func (r *auditRun) send(n int) (records [][]byte) {
	for range n {
		records = append(records, []byte(strconv.Itoa(r.sent)))
		r.sent++
	}
	return records
}

func (r *auditRun) keep(first uint64, records [][]byte, acked bool) {
	if len(records) > 0 {
		require.GreaterOrEqual(r.t, int(first), len(r.kept), "an offset was used twice")
		r.kept = append(r.kept, make([]keptRecord, int(first)-len(r.kept))...)
	}
	for _, data := range records {
		r.kept = append(r.kept, keptRecord{string(data), acked})
	}
}

// addByHand durably appends n lines to the segment at base.
func (r *auditRun) addByHand(base uint64, n int) {
	f, err := r.mem.Open(segment.PairAt(signedDir, base).Records, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(r.t, err)
	records := r.send(n)
	r.byHand = true
	for _, data := range records {
		_, err = fmt.Fprintf(f, "%s\n", data)
		require.NoError(r.t, err)
	}
	require.NoError(r.t, errors.Join(f.Sync(), f.Close()))
	r.keep(uint64(len(r.kept)), records, false)
}

// requireOnly checks that err, if any, reports the injected fault and not tampering.
func (r *auditRun) requireOnly(injected, err error) {
	if err != nil {
		require.ErrorIs(r.t, err, injected)
		require.NotErrorIs(r.t, err, ErrAuditMismatch)
		require.NotErrorAs(r.t, err, new(*CorruptError))
	}
}

// check verifies, reopens and extends the log that a crash left.
func (r *auditRun) check(how string, after *vfstest.Mem) {
	t, what := r.t, r.what
	left := readDisk(t, after)
	for name := range left {
		if strings.Contains(name, ".tmp") {
			left[name] = "" // never read
		}
	}
	if r.seen.before(promise{atLeast: len(r.kept)}, fmt.Sprint(len(r.visible), string(r.saved)), left) {
		return
	}
	r.what += ", " + how
	keys := []*merkle.PublicKey{r.keys[0].Public(), r.keys[1].Public()}

	found, err := merkle.ReadCheckpoint(after, signedDir)
	if r.saved == nil && errors.Is(err, ErrNotAudit) {
		require.NoError(t, r.init(after))
		found, err = merkle.ReadCheckpoint(after, signedDir)
	}
	require.NoError(t, err)
	RequireUntampered(t, after, signedDir, r.saved, keys...)

	p, err := r.open(after, Options{}, true)
	require.NoError(t, err)
	defer p.Close()
	start, next := p.Bounds()
	require.LessOrEqual(t, start, r.trimmed)
	require.GreaterOrEqual(t, int(next), len(r.kept), "an acknowledged record is lost")
	_, err = p.Append([]byte(strconv.Itoa(r.sent)))
	require.NoError(t, err)
	var records []string
	for _, kept := range r.kept[:start] {
		records = append(records, kept.data)
	}
	records = append(records, read(t, p, start)...)
	require.NoError(t, p.Close())

	after = after.Crash(vfstest.CrashConfig{})
	RequireUntampered(t, after, signedDir, found.Note, keys...)
	final, err := merkle.ReadCheckpoint(after, signedDir)
	require.NoError(t, err)
	require.Equal(t, next+1, final.Next())
	events, err := merkle.ReadHistory(after, signedDir, final)
	require.NoError(t, err)
	for _, e := range events {
		require.False(t, e.Change == merkle.ChangeAfterClose && !r.byHand, "a crash left records after a clean close")
	}
	if r.scenario.authorized {
		a, err := merkle.AuthorityAt(store.Local(after, signedDir), final)
		require.NoError(t, err)
		require.LessOrEqual(t, start, a.MustKeep(final, time.Now()), "a signed trim is unauthorized")
	}
	report, unsigned := p.Recovery(), next-found.Next()
	require.Equal(t, unsigned, report.UnsignedTo-report.UnsignedFrom)
	require.Equal(t, unsigned, final.Adopted.Records-found.Adopted.Records)

	previous := -1
	var leaves []tlog.Hash
	for i, data := range records {
		offset, kept := uint64(i), keptRecord{}
		if i < len(r.kept) {
			kept = r.kept[i]
		}
		n, err := strconv.Atoi(data)
		if err != nil || n <= previous || kept.data != "" && kept.data != data {
			t.Fatalf("record %d is %q after %d; stored: %q", i, data, previous, kept.data)
		}
		listed := slices.ContainsFunc(events, func(e merkle.Event) bool {
			return (e.Kind == merkle.EventInit || e.Kind == merkle.EventAdopt) && e.From <= offset && offset < e.To
		})
		if offset < next && (!kept.acked || offset >= found.Next()) && !listed {
			t.Fatalf("record %d was signed without an adoption: %+v", i, events)
		}
		previous, leaves = n, append(leaves, tlog.RecordHash([]byte(data)))
	}
	for _, c := range r.visible {
		require.LessOrEqual(t, c.Next(), next, "a checkpoint covered records that were not durable")
		if c.Size > 0 {
			require.Equal(t, rootOf(leaves[c.First:c.Next()]), c.Root)
		}
	}
	// The proof of the oldest record needs the hashes of trimmed records.
	tree, err := merkle.OpenTree(after, signedDir, final)
	require.NoError(t, err)
	for _, offset := range []uint64{start, next} {
		leaf := int64(offset - final.First)
		proof, err := tlog.ProveRecord(final.Size, leaf, tree)
		require.NoError(t, err)
		require.NoError(t, tlog.CheckRecord(proof, final.Size, final.Root, leaf, leaves[offset]))
	}
	r.what = what
}

// rootOf computes a tree hash by the definition in RFC 6962.
func rootOf(leaves []tlog.Hash) tlog.Hash {
	if len(leaves) == 1 {
		return leaves[0]
	}
	left := 1 << (bits.Len(uint(len(leaves)-1)) - 1)
	return tlog.NodeHash(rootOf(leaves[:left]), rootOf(leaves[left:]))
}
