package partition

import (
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// The crash matrix: every workload of up to three operations, crashed before
// each operation on the file system that changes something, with each way to
// lose what was not synced. What a crash left is opened and held against what
// was promised (crash_oracle_test.go).
//
// The workloads run on a false clock (synctest), so that the goroutines of the
// weaker modes do the same each time. So a workload's crashes are those within
// its last operation: the earlier ones are those of a shorter workload.

// crashOp is one operation of a workload.
type crashOp struct {
	name string
	do   func(*session)
}

var crashOps = []crashOp{
	{"one", func(s *session) { s.append(1) }},
	{"batch", func(s *session) { s.append(3) }},
	{"big", func(s *session) { s.append(10) }},
	{"at", (*session).appendAt},
	{"sync", (*session).sync},
	{"wait", (*session).wait},
	{"reopen", func(s *session) { s.reopen(s.mode) }},
	{"switch", func(s *session) { s.reopen(s.otherMode()) }},
	{"kill", func(s *session) { s.kill(s.mode) }},
	{"kill and switch", func(s *session) { s.kill(s.otherMode()) }},
}

// session is a run of a workload.
type session struct {
	t      anyT
	log    crashLog
	mem    *vfstest.Mem
	point  *crashPoint
	opened *opened
	mode   SyncMode
	weak   SyncMode // the mode besides always, if any, that this session uses
	p      *Partition
	gen    int      // how often the log was opened
	sent   []string // by offset, all that may be there
	acked  int      // of those, how many were acknowledged
	power  int      // how many survive a power loss
	killed int      // how many survive the death of the process
	over   bool     // the file system has crashed
	what   func() string
}

// crashPoint is a fault hook that fails the at-th change to the file system, and every operation after it.
type crashPoint struct {
	mu      sync.Mutex
	at      int // 0: never
	n       int // the number of changes so far
	crashed bool
}

func (c *crashPoint) hook(op vfstest.Op) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.crashed && op.Kind.Changes() {
		c.n++
		c.crashed = c.n == c.at
	}
	if c.crashed {
		return vfstest.ErrCrashed
	}
	return nil
}

// state returns how many changes there were, and whether it has crashed.
func (c *crashPoint) state() (changes int, crashed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.n, c.crashed
}

// halt makes every further operation fail.
func (c *crashPoint) halt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.crashed = true
}

// newSession opens a log that does not exist yet, on a file system that
// crashes before the at-th operation.
func newSession(t anyT, o *opened, log crashLog, mode SyncMode, at int) *session {
	s := &session{t: t, log: log, mem: vfstest.NewMem(), point: &crashPoint{at: at}, opened: o, mode: mode, weak: mode, what: func() string { return "" }}
	if mode == SyncAlways {
		s.weak = SyncOS
	}
	s.open(mode)
	return s
}

func (s *session) otherMode() SyncMode {
	if s.mode == SyncAlways {
		return s.weak
	}
	return SyncAlways
}

// failed reports whether err is set, and then ends the session. The only error allowed is the injected crash.
func (s *session) failed(err error) bool {
	if err == nil {
		return false
	}
	require.ErrorIs(s.t, err, vfstest.ErrCrashed)
	s.over = true
	return true
}

func (s *session) open(mode SyncMode) {
	p, err := s.opened.open(s.log, vfstest.NewFault(s.mem, s.point.hook), mode)
	if s.failed(err) {
		return
	}
	s.p, s.mode = p, mode
	s.gen++
	_, next := p.Bounds()
	require.GreaterOrEqual(s.t, int(next), s.killed)
	require.LessOrEqual(s.t, int(next), s.acked)
	require.Equal(s.t, next, p.Durable())
	s.sent, s.acked, s.power, s.killed = s.sent[:next], int(next), int(next), int(next)
}

// make returns the next n records, and notes them as sent.
func (s *session) make(n int) [][]byte {
	var recs [][]byte
	s.sent = slices.Clone(s.sent[:s.acked])
	for range n {
		rec := crashRec(len(s.sent), s.gen)
		s.sent = append(s.sent, rec)
		recs = append(recs, []byte(rec))
	}
	return recs
}

func (s *session) append(n int) {
	_, err := s.p.AppendBatch(s.make(n))
	s.told(n, err)
}

// appendAt makes one conditional append that must succeed, and one that must conflict.
func (s *session) appendAt() {
	recs := s.make(2)
	at := uint64(s.acked)
	s.told(2, s.p.AppendAt(at, recs...))
	if s.over {
		return
	}
	err := s.p.AppendAt(at, recs...)
	if _, conflict := errors.AsType[*ConflictError](err); !conflict {
		s.failed(err)
	}
}

// told records how many of n appended records were acknowledged, and which crashes they must survive.
func (s *session) told(n int, err error) {
	if batch, ok := errors.AsType[*BatchError](err); ok {
		n = batch.Stored
	}
	s.acked += n
	if s.mode != SyncBuffered {
		s.killed = s.acked
	}
	if s.mode == SyncAlways {
		s.power = s.acked
	}
	s.failed(err)
}

func (s *session) sync() {
	if !s.failed(s.p.Sync()) {
		s.power, s.killed = s.acked, s.acked
	}
}

// wait advances the fake clock, so that the writer's background writes and syncs finish.
func (s *session) wait() {
	time.Sleep(3 * time.Second)
	_, s.over = s.point.state()
	if s.over {
		return
	}
	s.killed = s.acked
	if s.mode == SyncInterval {
		require.Equal(s.t, uint64(s.acked), s.p.Durable(), "the interval is over")
	}
}

func (s *session) reopen(mode SyncMode) {
	err := s.opened.close(s.p)
	s.leave()
	if s.failed(err) {
		return
	}
	s.power, s.killed = s.acked, s.acked
	s.open(mode)
	if !s.over {
		require.Equal(s.t, RecoveryReport{}, s.p.Recovery(), "it was closed")
	}
}

func (s *session) kill(mode SyncMode) {
	after := s.mem.Kill()
	changes, _ := s.point.state()
	point := &crashPoint{at: s.point.at, n: changes}
	s.point.halt()
	s.opened.drop(s.p)
	s.leave()
	s.mem, s.point = after, point
	s.open(mode)
}

// leave records how many records the writer has reported as durable, and forgets the writer.
func (s *session) leave() {
	s.power = max(s.power, int(s.p.Durable()))
	s.p = nil
}

// end stops the session where it is.
func (s *session) end() {
	s.point.halt()
	if s.p != nil {
		s.opened.drop(s.p)
		s.leave()
	}
}

func (s *session) owedAfterPowerLoss() promise { return promise{sent: s.sent, atLeast: s.power} }

func (s *session) owedAfterKill() promise {
	return promise{sent: s.sent, atLeast: max(s.power, s.killed)}
}

// perform runs a workload that crashes at the at-th change to the file system. before is the number of changes before
// the workload's last step.
func perform(t anyT, o *opened, log crashLog, mode SyncMode, work []crashOp, at int) (s *session, before int) {
	s = newSession(t, o, log, mode, at)
	for i, op := range work {
		if s.over {
			break
		}
		if i == len(work)-1 {
			before, _ = s.point.state()
		}
		op.do(s)
	}
	s.end()
	return s, before
}

var dataLosses = []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept, vfstest.DataTorn, vfstest.DataZeroed, vfstest.DataGarbage, vfstest.DataSubset}

// cut is one kind of power loss, which determines the unsynced data and names that survive.
type cut struct {
	name   string
	config vfstest.CrashConfig
}

// cuts returns every combination of lost data and lost names, and every one in which the records and the index lose
// different data.
func cuts(seed uint64) []cut {
	var all []cut
	for _, data := range dataLosses {
		for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
			all = append(all, cut{fmt.Sprintf("data %v, names %v", data, names), vfstest.CrashConfig{Data: data, Names: names, Seed: seed}})
		}
		for _, idx := range dataLosses {
			if idx == data {
				continue
			}
			file := func(name string) vfstest.DataLoss {
				if strings.HasSuffix(name, ".index") {
					return idx
				}
				return data
			}
			all = append(all, cut{fmt.Sprintf("data %v, index %v", data, idx), vfstest.CrashConfig{Names: vfstest.NamesKept, Seed: seed, File: file}})
		}
	}
	return all
}

// fewCuts returns the kinds of power loss that matter during recovery. Recovery changes names and sizes, but overwrites
// bytes only with the same values.
func fewCuts(seed uint64) []cut {
	var few []cut
	for _, data := range dataLosses {
		few = append(few, cut{fmt.Sprintf("data %v, names lost", data), vfstest.CrashConfig{Data: data, Seed: seed}})
	}
	return append(few,
		cut{"data kept, names kept", vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}},
		cut{"data lost, names kept", vfstest.CrashConfig{Names: vfstest.NamesKept}},
		cut{"any subset", vfstest.CrashConfig{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: seed}})
}

// matrix tests the crashes of workloads.
type matrix struct {
	log    crashLog
	mode   SyncMode
	seen   *seen
	opened *opened
	depth  int // how many crashes may follow within recovery
}

// workloads tests the crashes of work, and of every extension of it with up to length steps.
func (m *matrix) workloads(t anyT, work []crashOp, length int) {
	m.crashes(t, work)
	if len(work) == length {
		return
	}
	for _, op := range crashOps {
		m.workloads(t, append(slices.Clone(work), op), length)
	}
}

// crashes crashes a workload before each change of its last step, and after the last change.
func (m *matrix) crashes(t anyT, work []crashOp) {
	whole, before := perform(t, m.opened, m.log, m.mode, work, 0)
	changes, _ := whole.point.state()
	var last moment
	for at := before + 1; at <= changes+1; at++ {
		s, _ := perform(t, m.opened, m.log, m.mode, work, at)
		now := momentOf(t, s)
		if now.equal(last) {
			continue // a file was only opened
		}
		last = now
		what := func() string { return fmt.Sprintf("%v of %v, crashed before change %d: ", m.mode, names(work), at) }
		for _, c := range cuts(uint64(at)) {
			m.afterCut(t, s.mem.Crash(c.config), s.owedAfterPowerLoss(), m.depth, func() string { return what() + c.name })
		}
		m.afterKill(t, s.mem, now, s.owedAfterKill(), s.owedAfterPowerLoss(), m.depth, func() string { return what() + "killed" })
	}
}

// moment describes the disk at a crash, with all and with none of its unsynced changes, and the number of records that
// must survive.
type moment struct {
	kept, lost    disk
	sent          int
	power, killed int
}

func momentOf(t anyT, s *session) moment {
	return moment{readDisk(t, s.mem.Kill()), readDisk(t, s.mem.Crash(vfstest.CrashConfig{})), len(s.sent), s.power, s.killed}
}

func (m moment) equal(o moment) bool {
	return m.sent == o.sent && m.power == o.power && m.killed == o.killed &&
		o.kept != nil && maps.Equal(m.kept, o.kept) && maps.Equal(m.lost, o.lost)
}

// afterCut checks what a power loss left, if it was not seen before.
func (m *matrix) afterCut(t anyT, after *vfstest.Mem, owed promise, depth int, what func() string) {
	left := readDisk(t, after)
	if m.seen.before(owed, fmt.Sprint("cut", depth), left) {
		return
	}
	for _, sync := range []SyncMode{SyncAlways, SyncOS} {
		what := func() string { return fmt.Sprintf("%s; opened with %v", what(), sync) }
		lines := m.log.requireSurvived(t, m.opened, after.Kill(), owed, sync, what)
		if depth > 0 {
			owed := m.log.onDisk(left, lines)
			m.recoveries(t, after, owed, owed, sync, depth, what)
		}
	}
}

// afterKill checks the log after a kill, which keeps all writes but leaves some unsynced. The log must hold owed, or
// owedThen if the power fails before a recovery has finished.
func (m *matrix) afterKill(t anyT, dead *vfstest.Mem, now moment, owed, owedThen promise, depth int, what func() string) {
	// Two states need only one check if they are equal both with and without
	// their unsynced changes.
	if m.seen.before(owed, fmt.Sprint("killed", depth), now.kept, now.lost) {
		return
	}
	for _, sync := range []SyncMode{SyncAlways, SyncOS} {
		what := func() string { return fmt.Sprintf("%s; opened with %v", what(), sync) }
		m.log.requireSurvived(t, m.opened, dead.Kill(), owed, sync, what)
		if depth > 0 {
			m.recoveries(t, dead, owed, owedThen, sync, depth, what)
		}
	}
}

// recoveries crashes the recovery of a log before each of its changes, and after the last. The log must then hold owed
// after a kill, and owedThen after a power loss.
func (m *matrix) recoveries(t anyT, dead *vfstest.Mem, owed, owedThen promise, sync SyncMode, depth int, what func() string) {
	for at, whole := 1, false; !whole; at++ {
		fsys, point := dead.Kill(), &crashPoint{at: at}
		p, err := m.opened.open(m.log, vfstest.NewFault(fsys, point.hook), sync)
		point.halt()
		if whole = err == nil; whole {
			_, next := p.Bounds()
			owed.atLeast, owedThen.atLeast = int(next), int(next) // A successful Open has synced every record.
			m.opened.drop(p)
		} else {
			require.ErrorIs(t, err, vfstest.ErrCrashed, "%s", lazy(what))
		}
		what := func() string { return fmt.Sprintf("%s; crashed again before change %d of recovery: ", what(), at) }
		for _, c := range fewCuts(uint64(at)) {
			m.afterCut(t, fsys.Crash(c.config), owedThen, depth-1, func() string { return what() + c.name })
		}
		if depth == m.depth { // Only the first recovery is killed, to limit the matrix.
			now := moment{kept: readDisk(t, fsys.Kill()), lost: readDisk(t, fsys.Crash(vfstest.CrashConfig{}))}
			m.afterKill(t, fsys, now, owed, owedThen, depth-1, func() string { return what() + "killed" })
		}
	}
}

func names(work []crashOp) string {
	var all []string
	for _, op := range work {
		all = append(all, op.name)
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func TestCrashMatrix(t *testing.T) {
	testplan.From(t, testplan.CI)
	length := testplan.Count(2, 2, 3)
	eachFirstOp(t, func(t *testing.T, m *matrix, first crashOp) {
		m.workloads(t, nil, 0)
		m.workloads(t, []crashOp{first}, length)
	})
}

// A crash during recovery loses no durable record. At level full, the recovery from that crash crashes too.
func TestCrashInRecovery(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	depth := testplan.Count(1, 1, 2)
	eachFirstOp(t, func(t *testing.T, m *matrix, first crashOp) {
		m.depth = depth
		if first.name == crashOps[0].name {
			m.crashes(t, nil) // This crashes the Open that creates the log.
		}
		m.crashes(t, []crashOp{first})
	})
}

// TestCrashAfterIndexRebuilt is a case of TestCrashInRecovery that needs three crashes. A power loss damages the index.
// The recovery is killed just after it has renamed a new index into place, and the power fails again in the next one.
func TestCrashAfterIndexRebuilt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := trackOpened(t)
		s := newSession(t, open, dirLog, SyncOS, 0)
		s.append(3)
		s.end()
		mem := s.mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
		require.NoError(t, vfs.ReplaceFile(mem, dirLog.pair().Index, nil, 0o600))
		for _, last := range []string{dirLog.pair().Index, filepath.Join(dirLog.path, filename.Partition)} {
			point := &crashPoint{}
			_, err := open.open(dirLog, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind == vfstest.OpRename && op.To == last {
					defer point.halt()
				}
				return point.hook(op)
			}), SyncOS)
			require.ErrorIs(t, err, vfstest.ErrCrashed)
			mem = mem.Kill()
		}
		for seed := range uint64(32) {
			after := mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed})
			r, err := OpenReader(dirLog.path, &Options{FS: after})
			require.NoError(t, err)
			require.NoError(t, errors.Join(r.Log().CheckEnd(), r.Close()), "a reader must not report a loss")
			dirLog.requireSurvived(t, open, after, promise{sent: s.sent, atLeast: 3}, SyncOS, func() string { return fmt.Sprint("seed ", seed) })
		}
	})
}

// eachFirstOp divides a crash matrix by the first step of its workloads. The parts run in parallel, each on its own
// fake clock.
func eachFirstOp(t *testing.T, do func(t *testing.T, m *matrix, first crashOp)) {
	for _, log := range []crashLog{dirLog, plainLog} {
		for _, mode := range testplan.Sample(t, syncModes, 2, 2) {
			shared := newSeen()
			for _, first := range testplan.Sample(t, crashOps, 2, 2) {
				t.Run(fmt.Sprintf("%s/%v/%s", log.path[1:], mode, first.name), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						do(t, &matrix{log: log, mode: mode, seen: shared, opened: trackOpened(t)}, first)
					})
				})
			}
		}
	}
}

// randomSeed names the environment variable that replays one seed.
const randomSeed = "JLQ_CRASH_SEED"

// No durable record is lost in long random workloads with several kills and power losses in a row, also during recovery
// and rolls. The crash matrices cannot cover those exhaustively. A failure names the seed that repeats it:
//
//	JLQ_CRASH_SEED=4711 go test -run TestCrashRandom ./partition
func TestCrashRandom(t *testing.T) {
	first, runs := 0, testplan.Count(100, 500, 10_000)
	if text := os.Getenv(randomSeed); text != "" {
		seed, err := strconv.Atoi(text)
		require.NoError(t, err)
		first, runs = seed, 1
	}
	const shards = 8
	for shard := range shards {
		t.Run(fmt.Sprint(shard), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				open := trackOpened(t)
				for seed := first + shard; seed < first+runs; seed += shards {
					crashRandomly(t, open, uint64(seed))
				}
			})
		})
	}
}

// A killed recovery leaves its truncation of the index unsynced. The removed
// entries must not return after a power loss and pass for acknowledged records.
func TestCrashAfterUnsyncedIndexTruncation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { crashRandomly(t, trackOpened(t), 775958) })
}

// crashRandomly runs one random history of a log, with up to four crashes.
func crashRandomly(t *testing.T, open *opened, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	log := randomLogs[rng.IntN(len(randomLogs))]
	log.postpone = seed%2 == 1
	s := newSession(t, open, log, syncModes[rng.IntN(4)], crashSoon(rng))
	var trail []string
	what := func() string {
		return fmt.Sprintf("%s=%d: %v of %d records a segment, %s", randomSeed, seed, log.path, log.limit, strings.Join(trail, ", "))
	}
	s.what = what
	for round := rng.IntN(4); ; round-- {
		for n := rng.IntN(9); n > 0 && !s.over; n-- {
			op := log.randomOp(rng)
			trail = append(trail, op.name)
			op.do(s, rng)
		}
		s.end()
		after, owed, how := crashSomehow(s, rng)
		trail = append(trail, how)
		if round == 0 {
			log.requireSurvived(t, open, after, owed, syncModes[rng.IntN(3)], what)
			return
		}
		s.resume(after, owed, syncModes[rng.IntN(4)], crashSoon(rng))
	}
}

// randomLogs are the kinds of log that a seed chooses from: those with one segment, and those that roll on request or
// at a limit.
var randomLogs = []crashLog{dirLog, dirLog, plainLog, rollLog, limitedLog(3), limitedLog(20)}

func limitedLog(records uint64) crashLog {
	l := rollLog
	l.limit = records
	return l
}

// crashSoon picks the change before which the file system crashes. It often lies within Open, and is sometimes never
// reached.
func crashSoon(rng *rand.Rand) int { return rng.IntN([]int{30, 60, 150}[rng.IntN(3)]) }

// randomOp is a step of a workload that makes random choices.
type randomOp struct {
	name string
	do   func(*session, *rand.Rand)
}

var randomOps = []randomOp{
	{"append", func(s *session, rng *rand.Rand) { s.append(1 + rng.IntN(4)) }},
	{"big", func(s *session, rng *rand.Rand) { s.append(5 + rng.IntN(70)) }},
	{"at", func(s *session, _ *rand.Rand) { s.appendAt() }},
	{"sync", func(s *session, _ *rand.Rand) { s.sync() }},
	{"wait", func(s *session, _ *rand.Rand) { s.wait() }},
	{"reopen", func(s *session, rng *rand.Rand) { s.reopen(syncModes[rng.IntN(4)]) }},
	{"kill", func(s *session, rng *rand.Rand) { s.kill(syncModes[rng.IntN(4)]) }},
}

// randomOp picks one of randomOps, or a roll if the log can have several segments.
func (l crashLog) randomOp(rng *rand.Rand) randomOp {
	n := len(randomOps)
	if l.rolls {
		n++
	}
	if i := rng.IntN(n); i < len(randomOps) {
		return randomOps[i]
	}
	return randomOp{"roll", func(s *session, _ *rand.Rand) { s.roll() }}
}

// crashSomehow ends a session by a kill or by a power cut.
func crashSomehow(s *session, rng *rand.Rand) (after *vfstest.Mem, owed promise, how string) {
	if rng.IntN(4) == 0 {
		return s.mem.Kill(), s.owedAfterKill(), "killed"
	}
	cfg := vfstest.CrashConfig{Data: dataLosses[rng.IntN(6)], Names: vfstest.NameLoss(rng.IntN(3)), Seed: rng.Uint64()}
	how = fmt.Sprintf("cut(data %v, names %v)", cfg.Data, cfg.Names)
	if rng.IntN(2) == 0 {
		cfg.File = func(name string) vfstest.DataLoss {
			h := fnv.New64a()
			fmt.Fprint(h, name, cfg.Seed)
			return dataLosses[h.Sum64()%6]
		}
		how = fmt.Sprintf("cut(each file its own, names %v)", cfg.Names)
	}
	return s.mem.Crash(cfg), s.owedAfterPowerLoss(), how
}

// resume reopens the log after a crash, checks it against owed, and continues the session with it.
func (s *session) resume(after *vfstest.Mem, owed promise, mode SyncMode, at int) {
	was := readDisk(s.t, after)
	s.mem, s.point, s.over = after, &crashPoint{at: at}, false
	// After a kill, unsynced records stay unsynced until Open succeeds,
	// so s.power does not change yet.
	s.sent, s.killed = owed.sent, owed.atLeast
	p, err := s.opened.open(s.log, vfstest.NewFault(s.mem, s.point.hook), mode)
	if s.failed(err) {
		return
	}
	lines := s.resumed(after, was, p)
	s.log.requireOwed(s.t, lines, owed, s.what)
	s.p, s.mode = p, mode
	s.gen++
	s.sent, s.acked, s.power, s.killed = lines, len(lines), len(lines), len(lines)
}

// resumed returns the records of a log that was just recovered. It reads them without the fault hook, so that the check
// cannot trigger the next crash.
func (s *session) resumed(after *vfstest.Mem, was disk, p *Partition) []string {
	if !s.log.rolls {
		return s.log.requireFiles(s.t, was, readDisk(s.t, after), p.Recovery(), s.what)
	}
	r, err := OpenReader(s.log.path, &Options{FS: after})
	require.NoError(s.t, err)
	defer r.Close()
	lines := read(s.t, r, 0)
	s.log.requireJoined(s.t, after, lines, s.what)
	_, next := p.Bounds()
	require.Equal(s.t, int(next), len(lines), "%s", lazy(s.what))
	return lines
}
