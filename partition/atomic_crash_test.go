package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// atomicScenario is one row of the crash matrix of atomic appends.
type atomicScenario struct {
	name  string
	limit uint64       // records of a segment
	steps []atomicStep // only the last one meets a fault
}

var atomicScenarios = []atomicScenario{
	{"first", 0, []atomicStep{sendKeyed}},
	{"later", 0, []atomicStep{sendKeyed, sendKeyed}},
	{"mixed", 0, []atomicStep{sendKeyed, sendOrdinary, sendOrdinary, sendKeyed}}, // one is unpublished in mode os
	{"synced", 0, []atomicStep{sendKeyed, syncBatches, sendKeyed}},
	{"large", 0, []atomicStep{sendOrdinary, sendLarge}},
	{"group", 0, []atomicStep{sendKeyed, sendKeyed, sendKeyed, sendGroup}}, // its entries span sectors
	{"roll", 4, []atomicStep{sendKeyed, sendKeyed}},
	{"trim", 0, []atomicStep{sendKeyed, trimBatches}},
}

// atomicRun is one run of a scenario, up to the crash.
type atomicRun struct {
	atomicState
	p        *Partition
	survivor *Partition    // a second shared writer, which meets no fault
	gate     chan struct{} // operations on the journal wait until it is closed
	ops      []vfstest.Op  // of the last step
}

type atomicStep func(*atomicRun) error

func (r *atomicRun) add(count int, atomic, keyed bool) *sentBatch {
	b := sentBatch{id: len(r.sent), count: count, atomic: atomic}
	if keyed {
		b.key = fmt.Sprint(b.id)
	}
	r.sent = append(r.sent, b)
	return &r.sent[b.id]
}

func sendOrdinary(r *atomicRun) error { return r.add(1, false, false).send(r.p) }

func sendKeyed(r *atomicRun) error { return r.add(3, true, true).send(r.p) }

func sendLarge(r *atomicRun) error { return r.add(10, true, false).send(r.p) } // exceeds crashBatch

func syncBatches(r *atomicRun) error { return r.p.Sync() }

func trimBatches(r *atomicRun) error {
	r.trimmed = r.p.Writer().Next()
	return r.p.Trim(r.trimmed)
}

// sendGroup delays one caller, so that the others share a commit. The last caller repeats a key of that commit.
func sendGroup(r *atomicRun) error {
	counts := []int{1, 2, 1, 1, 0}
	r.gate, r.sent = make(chan struct{}), slices.Grow(r.sent, len(counts))
	errs := make([]error, len(counts))
	var callers sync.WaitGroup
	var twin sentBatch
	for i, count := range counts {
		b := &twin
		if count > 0 {
			b = r.add(count, true, i != 2)
			twin = *b
		}
		callers.Go(func() { errs[i] = b.send(r.p) })
		synctest.Wait()
	}
	close(r.gate)
	callers.Wait()
	if b := &r.sent[twin.id]; twin.stored || b.refused {
		*b = twin // The repeat has learned the outcome of the batch.
	}
	return errors.Join(errs...)
}

// atomicCase is a scenario in one mode.
type atomicCase struct {
	atomicScenario
	opts Options
	base atomicState // an empty log
}

func newAtomicCase(t *testing.T, scenario atomicScenario, opts Options) atomicCase {
	opts.SegmentRecords = scenario.limit
	base := atomicState{t: t, seen: newSeen(), key: opts.SigningKey, mem: vfstest.NewMem()}
	p, err := base.open(base.mem, opts)
	require.NoError(t, err)
	require.NoError(t, p.Close())
	return atomicCase{scenario, opts, base}
}

// eachAtomicCase calls test for each scenario and mode, on a fake clock.
func eachAtomicCase(t *testing.T, test func(*testing.T, atomicCase)) {
	testplan.From(t, testplan.CI)
	modes := []struct {
		name string
		opts Options
	}{
		{"always", Options{}},
		{"os", Options{Sync: SyncOS}},
		{"shared", Options{Shared: true}},
		{"interval", Options{Sync: SyncInterval}},
		{"buffered", Options{Sync: SyncBuffered}},
		{"shared-os", Options{Shared: true, Sync: SyncOS}},
		{"audit", Options{SigningKey: newSignedLog(t).key}},
		{"shared-audit", Options{Shared: true, SigningKey: newSignedLog(t).key}},
	}
	for _, scenario := range testplan.Sample(t, atomicScenarios, 3, 3) {
		t.Run(scenario.name, func(t *testing.T) {
			t.Parallel()
			for _, mode := range testplan.Sample(t, modes, 1, 1) {
				t.Run(mode.name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { test(t, newAtomicCase(t, scenario, mode.opts)) })
				})
			}
		})
	}
}

// atomicFault describes how one operation fails, and whether later ones do too.
type atomicFault struct {
	name string
	op   vfstest.Op
	err  error
	fail func(*faulty, vfstest.Op) error
}

func killed(*faulty, vfstest.Op) error { return vfstest.ErrCrashed }

func killedInWrite(f *faulty, op vfstest.Op) error {
	if f.hit == nil && divisible(op) {
		return short(f, op)
	}
	return vfstest.ErrCrashed
}

func isJournal(op vfstest.Op) bool { return filepath.Base(op.Path) == filename.Batches }

// divisible reports whether op is a write that can be short. The journal's header is overwritten within one sector,
// which the kernel does completely or not at all.
func divisible(op vfstest.Op) bool {
	return op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt && !(isJournal(op) && op.Off == 0)
}

var noAtomicFault = atomicFault{name: "no fault", fail: once}

// kills returns a kill before each change of the last step, within each write, and after the step.
func (c atomicCase) kills() []atomicFault {
	faults := []atomicFault{noAtomicFault}
	for _, op := range c.run(noAtomicFault).ops {
		if op.Kind.Changes() {
			faults = append(faults, atomicFault{"kill", op, vfstest.ErrCrashed, killed})
		}
		if divisible(op) {
			faults = append(faults, atomicFault{"partial write", op, vfstest.ErrCrashed, killedInWrite})
		}
	}
	return faults
}

// run performs the scenario with a fault, and then the steps in more. A second shared writer performs those steps, if
// there is one.
func (c atomicCase) run(fault atomicFault, more ...atomicStep) *atomicRun {
	r := &atomicRun{atomicState: c.base.kill()}
	r.what = fmt.Sprintf("%s at %+v, and %d more steps", fault.name, fault.op, len(more))
	f := &faulty{n: fault.op.N, err: fault.err, fail: fault.fail}
	fsys := vfstest.NewFault(r.mem, func(op vfstest.Op) error {
		if isJournal(op) && r.gate != nil {
			<-r.gate
		}
		return f.hook(op)
	})
	var err error
	r.p, err = r.open(fsys, c.opts)
	require.NoError(r.t, err)
	defer r.p.Close() // it fails, because the disk is gone by then
	if c.opts.Shared {
		r.survivor, err = r.open(r.mem, c.opts)
		require.NoError(r.t, err)
		defer r.survivor.Close()
	}
	do := func(step atomicStep) {
		if err := step(r); err != nil {
			require.ErrorIs(r.t, err, fault.err, r.what)
		}
		synctest.Wait()
	}
	for _, step := range c.steps {
		before := len(fsys.Ops())
		do(step)
		r.ops = fsys.Ops()[before:]
	}
	r.watch()
	if r.survivor != nil {
		r.p, fault.err = r.survivor, nil
	}
	for _, step := range more {
		do(step)
		r.watch()
	}
	r.mem = r.mem.Kill()
	return r
}

// laterSteps are what a writer does after a fault. An ordinary append does not open the journal.
var laterSteps = [][]atomicStep{{sendOrdinary}, {sendKeyed}, {sendOrdinary, trimBatches}}

// atomicCuts are the power losses that separate the journal, the records and the index.
func atomicCuts(seed uint64) []cut {
	losses := []cut{{name: "all lost"}, {"any subset", vfstest.CrashConfig{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: seed}}}
	for _, data := range []vfstest.DataLoss{vfstest.DataKept, vfstest.DataTorn} {
		file := func(name string) vfstest.DataLoss {
			if filepath.Ext(name) == ".jsonl" {
				return data
			}
			return vfstest.DataLost
		}
		losses = append(losses, cut{fmt.Sprintf("records %v, others lost", data), vfstest.CrashConfig{Seed: seed, File: file}})
	}
	return losses
}

// An atomic batch is stored completely or not at all, after a kill or a power loss at any change. A second shared
// writer can continue.
func TestCrashAtomic(t *testing.T) {
	eachAtomicCase(t, func(t *testing.T, c atomicCase) {
		for _, kill := range testplan.Sample(t, c.kills(), 6, 6) {
			seed := testplan.Seed(t) + uint64(kill.op.N)
			c.run(kill).checkCrashes(append(cuts(seed), atomicCuts(seed)...))
			if c.opts.Shared {
				for _, more := range laterSteps {
					c.run(kill, more...).checkCrashes(atomicCuts(seed))
				}
			}
		}
	})
}

// An atomic batch is stored completely or not at all if any operation fails, whether a crash follows at once or after
// more appends.
func TestFaultAtomic(t *testing.T) {
	eachAtomicCase(t, func(t *testing.T, c atomicCase) {
		var faults []atomicFault
		for _, op := range c.run(noAtomicFault).ops {
			faults = append(faults, atomicFault{"EIO", op, syscall.EIO, once})
			if op.Kind.Changes() {
				faults = append(faults, atomicFault{"ENOSPC", op, syscall.ENOSPC, once}, atomicFault{"full disk", op, syscall.ENOSPC, forGood})
			}
			if divisible(op) {
				faults = append(faults, atomicFault{"short write", op, syscall.ENOSPC, short})
			}
		}
		for _, fault := range testplan.Sample(t, faults, 6, 6) {
			losses := atomicCuts(testplan.Seed(t) + uint64(fault.op.N))
			c.run(fault).checkCrashes(losses)
			for _, more := range laterSteps {
				c.run(fault, more...).checkCrashes(losses)
			}
		}
	})
}

// eachAtomicCrash calls test with the states that the crashes of each case leave.
func eachAtomicCrash(t *testing.T, test func(c atomicCase, crashed atomicState, losses []cut)) {
	eachAtomicCase(t, func(t *testing.T, c atomicCase) {
		for _, kill := range testplan.Sample(t, c.kills(), 2, 2) {
			losses := atomicCuts(testplan.Seed(t) + uint64(kill.op.N))
			for _, crashed := range c.run(kill).crashes("first", losses) {
				test(c, crashed, losses)
			}
		}
	})
}

// An atomic batch stays all or nothing if its recovery crashes too, and if a third writer then appends and crashes.
func TestCrashAtomicTwice(t *testing.T) {
	eachAtomicCrash(t, func(c atomicCase, crashed atomicState, losses []cut) {
		for at, recovered := 1, false; !recovered; at++ {
			s, point := crashed.kill(), &crashPoint{at: at}
			s.what += fmt.Sprint("; recovery stops before change ", at)
			p, err := s.open(vfstest.NewFault(s.mem, point.hook), c.opts)
			point.halt()
			if recovered = err == nil; recovered {
				defer p.Close()
			} else {
				require.ErrorIs(s.t, err, vfstest.ErrCrashed, s.what)
			}
			s.watch()
			for _, s := range s.crashes("second", nil) {
				s.checkCrashes(losses)
				s.resume(c.opts, sentBatch{id: 50, count: 1}).checkCrashes(losses[:1])
			}
		}
	})
}

// An older release ignores the journal, and may append in the place of an unfinished batch. Those records must survive
// the next recovery, even if they equal the start of that batch.
func TestCrashAtomicOlderRelease(t *testing.T) {
	eachAtomicCrash(t, func(c atomicCase, crashed atomicState, losses []cut) {
		last := crashed.sent[len(crashed.sent)-1]
		crashed.older = true
		for _, mode := range []SyncMode{SyncAlways, SyncOS} {
			for _, b := range []sentBatch{{id: 50, count: 2}, {id: 50, count: 4}, {id: last.id, count: last.count - 1}} {
				if b.count > 0 && (mode == SyncAlways || crashed.key == nil) {
					crashed.resume(Options{Sync: mode}, b).checkCrashes(losses[:2])
				}
			}
		}
	})
}

// If an older release has appended in the place of a batch, recovery must discard that batch's key. That must hold
// after a crash in this recovery, although the key's entry and the journal's header are in different sectors.
func TestCrashAtomicLostKey(t *testing.T) {
	testplan.From(t, testplan.CI)
	synctest.Test(t, func(t *testing.T) {
		c := newAtomicCase(t, atomicScenario{steps: slices.Repeat([]atomicStep{sendKeyed}, 7)}, Options{})
		var losses []cut
		for seed := range uint64(16) {
			losses = append(losses, cut{fmt.Sprint("subset ", seed), vfstest.CrashConfig{Data: vfstest.DataSubset, Seed: seed}})
		}
		syncsJournal := func(op vfstest.Op) bool { return op.Kind == vfstest.OpSync && isJournal(op) }
		kills := c.kills()
		s := c.run(kills[slices.IndexFunc(kills, func(f atomicFault) bool { return syncsJournal(f.op) })]).atomicState
		s.older = true
		for _, s := range s.crashes("first", losses) {
			s = s.resume(Options{}, sentBatch{id: 50, count: 4})
			p, err := s.open(vfstest.NewFault(s.mem, func(op vfstest.Op) error {
				if syncsJournal(op) {
					return vfstest.ErrCrashed
				}
				return nil
			}), Options{})
			if !errors.Is(err, vfstest.ErrCrashed) {
				require.NoError(t, err)
				require.NoError(t, p.Close())
			}
			s.checkCrashes(losses)
		}
	})
}

// A write that finds the disk full must not stop the writer.
func TestAppendAtomicAfterFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAtomicCase(t, atomicScenario{steps: []atomicStep{sendKeyed}}, Options{})
		for _, op := range c.run(noAtomicFault).ops {
			if divisible(op) {
				r := c.run(atomicFault{"ENOSPC", op, syscall.ENOSPC, once}, sendKeyed)
				require.True(t, r.sent[1].stored, r.what)
			}
		}
	})
}

// resume returns the state after another writer has recovered the log, appended b and been killed.
func (s atomicState) resume(opts Options, b sentBatch) atomicState {
	s = s.kill()
	s.what += fmt.Sprintf("; a writer in mode %v appends %+v", opts.Sync, b)
	p, err := s.open(vfstest.NewFault(s.mem, func(op vfstest.Op) error {
		if s.older && isJournal(op) {
			return fs.ErrNotExist
		}
		return nil
	}), opts)
	large := len(strings.Join(s.sent[len(s.sent)-1].lines(), "\n")) >= crashBatch
	if s.older && s.cut && large && errors.As(err, new(*CorruptError)) {
		// An older release refuses a hole that is further from the end than its largest batch.
		// This one must still recover the log.
		s.older = false
		return s
	}
	require.NoError(s.t, err, s.what)
	defer p.Close()
	start, _ := p.Bounds()
	s.adopted = read(s.t, p, start)
	require.NoError(s.t, b.send(p), s.what)
	s.sent = append(s.sent, b)
	return s.kill()
}

// sentBatch is one append, and what its caller and the readers know about it.
type sentBatch struct {
	id, count int
	atomic    bool
	key       string

	first   uint64
	stored  bool // it was acknowledged or read at first, so it must survive a kill
	durable bool // it must also survive a power loss
	refused bool // the error said that nothing was stored
}

// lines returns records that no other batch has. Three of them span sectors. All have the same
// length, so that recovery cannot tell them apart by their positions.
func (b sentBatch) lines() (lines []string) {
	for i := range b.count {
		lines = append(lines, fmt.Sprintf(`{"batch":%2d,"n":%d,"pad":"%s"}`, b.id, i, strings.Repeat("x", 200)))
	}
	return lines
}

// send appends the batch and records the outcome.
func (b *sentBatch) send(p *Partition) (err error) {
	var records [][]byte
	for _, line := range b.lines() {
		records = append(records, []byte(line))
	}
	if b.atomic {
		b.first, err = p.AppendAtomic(records, &AppendOptions{Key: b.key})
	} else {
		b.first, err = p.AppendBatch(records)
	}
	b.stored = err == nil && (b.atomic || p.opts.Sync != SyncBuffered)
	b.durable = err == nil && (b.atomic || p.opts.Sync == SyncAlways)
	failure, failed := errors.AsType[*BatchError](err)
	b.refused = b.atomic && failed && !failure.Unknown
	return err
}

// atomicState is a disk, together with the batches that its log must hold.
type atomicState struct {
	t       *testing.T
	seen    *seen
	key     *SigningKey // of an audit log
	what    string      // for a failure message
	mem     *vfstest.Mem
	sent    []sentBatch
	trimmed uint64   // records below this offset may be gone
	adopted []string // the records that an earlier recovery kept
	cut     bool     // the power was lost, so the index may need recovery
	older   bool     // an older release has opened the log, and may have kept part of a batch
}

// kill returns the state after all processes are killed.
func (s atomicState) kill() atomicState {
	s.mem, s.sent = s.mem.Kill(), slices.Clone(s.sent)
	return s
}

// crashes returns the states after a kill and after each power loss. It omits those that it has already returned for
// the same purpose.
func (s atomicState) crashes(purpose string, losses []cut) (states []atomicState) {
	add := func(c atomicState, name string, synced disk) {
		c.what += "; " + name
		if !s.seen.before(promise{sent: s.adopted}, fmt.Sprint(purpose, c.sent), readDisk(s.t, c.mem), synced) {
			states = append(states, c)
		}
	}
	add(s.kill(), "kill", readDisk(s.t, s.mem.Crash(vfstest.CrashConfig{})))
	for _, loss := range losses {
		c := s
		c.mem, c.sent, c.cut = s.mem.Crash(loss.config), slices.Clone(s.sent), true
		for i, b := range c.sent {
			c.sent[i].stored = b.durable
		}
		add(c, loss.name, nil)
	}
	return states
}

func (s *atomicState) open(fsys vfs.FS, opts Options) (*Partition, error) {
	opts.FS, opts.SigningKey, opts.MaxRecordBytes, opts.batch = fsys, s.key, crashRecord, crashBatch
	return Open(dirLog.path, &opts)
}

// watch reads the log as another process does. Any atomic batch that it sees must stay.
func (s *atomicState) watch() {
	p, err := OpenReader(dirLog.path, &Options{FS: s.mem, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(s.t, err, s.what)
	defer func() { require.NoError(s.t, p.Close()) }()
	start, _ := p.Bounds()
	for record, err := range p.Records(start) {
		if err != nil {
			require.True(s.t, s.cut, "%v: %s", err, s.what)
			return
		}
		for i := range s.sent {
			if b := &s.sent[i]; b.atomic && !b.stored && !s.older && b.lines()[0] == string(record.Data) {
				b.first, b.stored, b.durable = record.Offset, true, true
			}
		}
	}
}

// checkCrashes checks the log after a kill and after each power loss.
func (s atomicState) checkCrashes(losses []cut) {
	for _, c := range s.crashes("check", losses) {
		c.check()
	}
}

// check recovers the log and repeats every append that has a key, before and after a trim.
func (s *atomicState) check() {
	t := s.t
	s.watch()
	was := readDisk(t, s.mem)
	p, err := s.open(s.mem, Options{})
	require.NoError(t, err, s.what)
	defer func() { require.NoError(t, p.Close(), s.what) }()
	now := readDisk(t, s.mem)
	for name, kept := range now {
		if strings.HasSuffix(name, ".jsonl") {
			dirLog.requireSaved(t, now, strings.TrimPrefix(was[name], kept), func() string { return s.what })
		}
	}
	require.True(t, s.cut || !p.Recovery().IndexRebuilt, "the writer has damaged the index: %s", s.what)
	if !s.older {
		require.Empty(t, p.Recovery().Warning, s.what)
	}
	s.requireBatches(p)
	// The offsets of a dropped batch go to other records, which its key must not claim.
	require.NoError(t, (&sentBatch{id: 99, count: 3}).send(p), s.what)
	trim := func() { require.NoError(t, p.Trim(p.Writer().Next()), s.what) }
	if s.older {
		trim() // the journal alone must then know which batches the log had
		s.repeat(p)
		return
	}
	s.repeat(p)
	s.requireBatches(p)
	if s.key != nil {
		require.NoError(t, p.Sync(), s.what)
		RequireUntampered(t, s.mem, dirLog.path, nil, s.key.Public())
	}
	trim()
	s.repeat(p)
}

// requireBatches compares the records with what was sent, and records which batches are stored.
func (s *atomicState) requireBatches(p *Partition) {
	start, _ := p.Bounds()
	require.LessOrEqual(s.t, start, s.trimmed, s.what)
	lines := append(make([]string, start), read(s.t, p, start)...)
	has := func(first uint64, want []string) bool {
		end := first + uint64(len(want))
		return end <= start || end <= uint64(len(lines)) && slices.Equal(lines[first:end], want)
	}
	require.True(s.t, has(start, s.adopted), "adopted records are lost: %s", s.what)
	for i := range s.sent {
		b := &s.sent[i]
		want := b.lines()
		require.True(s.t, !b.stored || has(b.first, want), "%+v is lost: %s", b, s.what)
		if at := slices.Index(lines, want[0]); at >= 0 && !b.stored && has(uint64(at), want) {
			b.first, b.stored = uint64(at), true
		}
		if !b.atomic || s.older {
			continue
		}
		require.False(s.t, b.refused && b.stored, "%+v is stored: %s", b, s.what)
		for offset, line := range lines {
			if n := slices.Index(want, line); n >= 0 {
				require.True(s.t, b.stored && uint64(offset-n) == b.first, "offset %d is a part or a copy of %+v: %s", offset, b, s.what)
			}
		}
	}
}

// repeat sends every batch with a key again. Only those that are missing may be stored.
func (s *atomicState) repeat(p *Partition) {
	for i, b := range s.sent {
		if b.key == "" {
			continue
		}
		next := p.Writer().Next()
		if !b.stored {
			b.first, next = next, next+uint64(b.count)
		}
		require.NoError(s.t, s.sent[i].send(p), s.what)
		require.Equal(s.t, [2]uint64{b.first, next}, [2]uint64{s.sent[i].first, p.Writer().Next()}, "repeat of %+v: %s", b, s.what)
	}
}
