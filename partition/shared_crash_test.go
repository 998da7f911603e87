package partition

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// The crash matrix of a shared log: one of two processes dies before each change
// that its turn makes, and the other goes on; or the power fails then, or once
// the other has gone on.

// sharedOp is an operation during which a shared writer is killed.
type sharedOp struct {
	name string
	do   func(*sharedRun) error
}

var sharedOps = []sharedOp{
	{"one", func(r *sharedRun) error { return r.append(r.a, 1) }},
	{"batch", func(r *sharedRun) error { return r.append(r.a, 3) }},
	{"behind a roll", func(r *sharedRun) error {
		r.other(func() error { return ignoreEmpty(r.b.Roll()) })
		return r.append(r.a, 1)
	}},
	{"behind another mode", func(r *sharedRun) error {
		r.other(func() error { return r.append(r.b, 1) })
		return r.append(r.a, 2)
	}},
	{"roll", func(r *sharedRun) error { return ignoreEmpty(r.a.Roll()) }},
	{"trim", func(r *sharedRun) error { return r.a.Trim(2) }},
	{"sync", func(r *sharedRun) error { return r.a.Sync() }},
	{"close", func(r *sharedRun) error { return r.a.Close() }},
	{"open", func(r *sharedRun) (err error) {
		p, err := Open(r.path, &Options{FS: r.fs, Shared: true, Sync: r.mode, SegmentRecords: r.limit})
		if err == nil {
			err = p.Close()
		}
		return err
	}},
}

func ignoreEmpty(err error) error {
	if errors.Is(err, ErrEmptySegment) || errors.Is(err, ErrNoSegments) {
		return nil
	}
	return err
}

// sharedRun is one run of a workload.
type sharedRun struct {
	t      *testing.T
	path   string
	mode   SyncMode
	limit  uint64
	mem    *vfstest.Mem
	point  *crashPoint
	fs     vfs.FS // that of the process that dies
	a, b   *Partition
	acked  map[uint64]string
	unsure []string // sent, and the outcome is not known
	sent   int
}

// newSharedRun opens two shared writers, and lets each append two records. Only writer a can be killed.
func newSharedRun(t *testing.T, path string, mode, other SyncMode, limit uint64) *sharedRun {
	r := &sharedRun{t: t, path: path, mode: mode, limit: limit, mem: vfstest.NewMem(), point: &crashPoint{}, acked: map[uint64]string{}}
	r.fs = vfstest.NewFault(r.mem, r.point.hook)
	t.Cleanup(r.drop)
	r.a = mustOpen(t, path, &Options{FS: r.fs, Shared: true, Sync: mode, SegmentRecords: limit})
	r.b = mustOpen(t, path, &Options{FS: r.mem, Shared: true, Sync: other, SegmentRecords: limit})
	for _, p := range []*Partition{r.a, r.b, r.b, r.a} {
		require.NoError(t, r.append(p, 1))
	}
	return r
}

// other runs a step of the writer that is not killed, which must succeed.
func (r *sharedRun) other(do func() error) { require.NoError(r.t, do()) }

// append appends n records and notes what became of them.
func (r *sharedRun) append(p *Partition, n int) error {
	var recs [][]byte
	for range n {
		recs = append(recs, fmt.Appendf(nil, `{"n":%d}`, r.sent))
		r.sent++
	}
	first, err := p.AppendBatch(recs)
	stored := n
	if batch, ok := errors.AsType[*BatchError](err); ok {
		first, stored = batch.First, batch.Stored
	}
	for i, rec := range recs {
		if i < stored {
			r.acked[first+uint64(i)] = string(rec)
		} else {
			r.unsure = append(r.unsure, string(rec))
		}
	}
	return err
}

// dies runs op, and kills writer a before its at-th change. It returns false if op makes fewer changes.
func (r *sharedRun) dies(op sharedOp, at int) bool {
	r.point.mu.Lock()
	r.point.at = r.point.n + at
	r.point.mu.Unlock()
	err := op.do(r)
	_, crashed := r.point.state()
	if !crashed {
		require.NoError(r.t, err)
		return false
	}
	r.point.halt()
	_ = r.a.Close() // This releases the locks, as a kill would, and writes nothing.
	return true
}

// check recovers the log, and checks that it has every acknowledged record, no duplicate, and none that was not sent.
// halves allows the partial lines that a power loss leaves in a plain file.
func (r *sharedRun) check(fsys vfs.FS, what string, halves bool) {
	p, err := Open(r.path, &Options{FS: fsys})
	require.NoError(r.t, err, what)
	start, next := p.Bounds()
	lines := read(r.t, p, start)
	for offset, rec := range r.acked {
		if offset < start {
			continue // trimmed
		}
		require.Less(r.t, offset, next, "%s: %s is lost", what, rec)
		require.Equal(r.t, rec, lines[offset-start], what)
	}
	left := slices.Clone(r.unsure)
	for i, rec := range lines {
		if _, acked := r.acked[start+uint64(i)]; acked {
			continue
		}
		at := slices.Index(left, rec)
		if at < 0 && halves {
			continue
		}
		require.GreaterOrEqual(r.t, at, 0, "%s: %s is there twice, or was never sent", what, rec)
		left = slices.Delete(left, at, at+1)
	}
	require.LessOrEqual(r.t, start, uint64(2), what)
	require.NoError(r.t, p.Close(), what)
	if !halves {
		require.Empty(r.t, problemsOn(r.t, fsys, r.path), what)
	}
}

// survivors appends and rolls with writer b after the kill of writer a. All of that must succeed.
func (r *sharedRun) survivors() {
	for range 3 {
		require.NoError(r.t, r.append(r.b, 2))
	}
	require.NoError(r.t, ignoreEmpty(r.b.Roll()))
	require.NoError(r.t, r.append(r.b, 1))
}

var sharedLosses = []vfstest.CrashConfig{
	{},
	{Data: vfstest.DataLost, Names: vfstest.NamesKept},
	{Data: vfstest.DataTorn, Names: vfstest.NamesSubset, Seed: 1},
	{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: 2},
}

func TestCrashShared(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	for _, op := range testplan.Sample(t, sharedOps, 2, 2) {
		for _, mode := range []SyncMode{SyncAlways, SyncOS} {
			for path, limit := range map[string]uint64{"/p": 0, "/limited": 2, "/p.jsonl": 0} {
				if path == "/p.jsonl" && (op.name == "trim" || op.name == "roll") { // it has no segments
					continue
				}
				other := mode
				if op.name == "behind another mode" {
					other = SyncAlways + SyncOS - mode
				}
				t.Run(fmt.Sprintf("%s/%v%s", op.name, mode, path), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						at := 1
						for diesAt(t, op, path, mode, other, limit, at) {
							at++
						}
						require.NotEqual(t, at, 1, "the operation changes nothing")
					})
				})
			}
		}
	}
}

// diesAt kills a writer before the at-th change of op, and checks the crashes at that moment. It then repeats that, and
// checks the crashes after the other writer has continued. It reports whether op reached that change.
func diesAt(t *testing.T, op sharedOp, path string, mode, other SyncMode, limit uint64, at int) bool {
	what := fmt.Sprintf("dies before change %d", at)
	r := newSharedRun(t, path, mode, other, limit)
	died := r.dies(op, at)
	if died && mode == SyncAlways && other == SyncAlways {
		for i, loss := range sharedLosses {
			r.check(r.mem.Crash(loss), fmt.Sprintf("%s, with the power, loss %d", what, i), path == "/p.jsonl")
		}
	}
	r.check(r.mem.Kill(), what+", and all others", false)

	r = newSharedRun(t, path, mode, other, limit)
	r.dies(op, at)
	r.survivors()
	if other == SyncAlways && mode == SyncAlways {
		for i, loss := range sharedLosses {
			r.check(r.mem.Crash(loss), fmt.Sprintf("%s, the power later, loss %d", what, i), path == "/p.jsonl")
		}
	}
	r.check(r.mem.Kill(), what+", the others later", false)
	return died
}

// drop crashes the file system and closes both writers, to end their goroutines.
func (r *sharedRun) drop() {
	r.point.halt()
	for _, p := range []*Partition{r.a, r.b} {
		if p != nil {
			_ = p.Close()
		}
	}
}

// sharedRecord is what one of several processes appends.
type sharedRecord struct {
	P int // process
	G int // goroutine
	I int
}

// appendShared runs in a child process, with the argument "MODE:MANY:PATH". If MANY is 0, it appends records until it
// is killed, and prints each acknowledged one. Otherwise it calls increment that many times.
func appendShared(what string) {
	f := strings.SplitN(what, ":", 3)
	sync, err := ParseSync(f[0])
	if err != nil {
		panic(err)
	}
	many := 0
	if _, err := fmt.Sscan(f[1], &many); err != nil {
		panic(err)
	}
	p, err := Open(f[2], &Options{Sync: sync, Shared: true, SegmentRecords: 1000 * uint64(1-min(1, len(filepath.Ext(f[2]))))})
	if err != nil {
		panic(err)
	}
	if many > 0 {
		for range many {
			increment(p)
		}
		if err := p.Close(); err != nil {
			panic(err)
		}
		os.Exit(0)
	}
	for g := range 2 {
		go func() {
			for i := 0; ; i++ {
				rec, err := json.Marshal(sharedRecord{os.Getpid(), g, i})
				if err != nil {
					panic(err)
				}
				offset, err := p.Append(rec)
				if err != nil {
					panic(err)
				}
				os.Stdout.WriteString(fmt.Sprintf("%d %s\n", offset, rec))
			}
		}()
	}
	select {}
}

// increment appends the number in the last record plus one. It retries if another process has appended first.
func increment(p *Partition) {
	for {
		_, next := p.Bounds()
		n := 0
		if next > 0 {
			last, err := p.Get(next - 1)
			if err == nil {
				err = json.Unmarshal(last, &n)
			}
			if err != nil {
				panic(err)
			}
		}
		err := p.AppendAt(next, fmt.Appendf(nil, "%d", n+1))
		if err == nil {
			return
		}
		if !isConflict(err) {
			panic(err)
		}
	}
}

// startShared runs appendShared in a child process, whose output goes to told.
func startShared(t *testing.T, mode SyncMode, many int, path string, told io.Writer) *exec.Cmd {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), fmt.Sprintf("JLQ_SHARED=%v:%d:%s", mode, many, path))
	cmd.Stdout, cmd.Stderr = told, os.Stderr
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}

// A conditional append is atomic across processes, so concurrent increments lose no update.
func TestSharedIncrement(t *testing.T) {
	testplan.Concurrent(t)
	const processes, each = 4, 50
	path := filepath.Join(t.TempDir(), "p")
	var all []*exec.Cmd
	for range processes {
		all = append(all, startShared(t, SyncOS, each, path, nil))
	}
	for _, cmd := range all {
		require.NoError(t, cmd.Wait())
	}
	p := mustOpen(t, path, nil)
	require.Equal(t, RecoveryReport{}, p.Recovery())
	lines := read(t, p, 0)
	require.Len(t, lines, processes*each)
	for i, rec := range lines {
		require.Equal(t, fmt.Sprint(i+1), rec)
	}
	require.NoError(t, p.Close())
}

// acks collects the records that child processes have acknowledged, with their offsets.
type acks struct {
	mu   sync.Mutex
	recs map[string]uint64
}

// scan adds the complete lines that one process prints, until its output ends.
func (a *acks) scan(r io.Reader) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		var offset uint64
		number, rec, whole := strings.Cut(lines.Text(), " ")
		if _, err := fmt.Sscan(number, &offset); err == nil && whole && strings.HasSuffix(rec, "}") {
			a.mu.Lock()
			a.recs[rec] = offset
			a.mu.Unlock()
		}
	}
}

// While shared writers are killed one after another, the others continue. Every acknowledged record is stored exactly
// once.
func TestSharedKill(t *testing.T) {
	testplan.Concurrent(t)
	kills := testplan.Count(4, 4, 12)
	for _, mode := range []SyncMode{SyncAlways, SyncOS} {
		for _, name := range []string{"p", "p.jsonl"} {
			t.Run(mode.String()+" "+name, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), name)
				a := acks{recs: map[string]uint64{}}
				rng := testplan.Rand(t)
				var scanning sync.WaitGroup
				start := func() *exec.Cmd {
					r, w, err := os.Pipe()
					require.NoError(t, err)
					cmd := startShared(t, mode, 0, path, w)
					require.NoError(t, w.Close())
					scanning.Go(func() { a.scan(r); _ = r.Close() })
					return cmd
				}
				running := []*exec.Cmd{start(), start(), start()}
				for k := range kills {
					grows(t, &a, 20)
					time.Sleep(time.Duration(rng.IntN(5000)) * time.Microsecond) // anywhere in a turn
					require.NoError(t, running[k%3].Process.Kill())
					_ = running[k%3].Wait()
					running[k%3] = start()
				}
				grows(t, &a, 20)
				for _, cmd := range running {
					require.NoError(t, cmd.Process.Kill())
					_ = cmd.Wait()
				}
				scanning.Wait()
				requireEachOnce(t, path, a.recs)
			})
		}
	}
}

// grows waits until so many more records were acknowledged.
func grows(t *testing.T, a *acks, more int) {
	count := func() int {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.recs)
	}
	want := count() + more
	require.Eventually(t, func() bool { return count() >= want }, 2*time.Minute, time.Millisecond)
}

// requireEachOnce checks that every acknowledged record is at its offset, that none is stored twice, and that those of
// each goroutine are in order.
func requireEachOnce(t *testing.T, path string, acked map[string]uint64) {
	p := mustOpen(t, path, nil)
	seen := map[string]bool{}
	last := map[sharedRecord]int{}
	for offset, rec := range read(t, p, 0) {
		var r sharedRecord
		if json.Unmarshal([]byte(rec), &r) != nil || r.P == 0 {
			require.Equal(t, ".jsonl", filepath.Ext(path), "half a line: %s", rec) // it stays, in a plain file
			continue
		}
		require.False(t, seen[rec], "%s is there twice", rec)
		seen[rec] = true
		if at, ok := acked[rec]; ok {
			require.Equal(t, at, uint64(offset))
		}
		who := sharedRecord{P: r.P, G: r.G}
		require.Equal(t, last[who], r.I, "of %+v", who)
		last[who]++
	}
	for rec := range acked {
		require.True(t, seen[rec], "%s is lost", rec)
	}
	require.NoError(t, p.Close())
	require.Empty(t, problems(t, path))
}

// Shared writers that append without a pause do not starve each other.
func TestSharedFair(t *testing.T) {
	testplan.Concurrent(t)
	const processes, each = 4, 60
	for _, mode := range []SyncMode{SyncAlways, SyncOS} {
		path := filepath.Join(t.TempDir(), "p")
		var all []*exec.Cmd
		for range processes {
			all = append(all, startShared(t, mode, 0, path, nil))
		}
		r := mustOpen(t, path, &Options{Shared: true, Sync: mode})
		of := map[int]int{}
		reader := r.Reader(0)
		require.Eventually(t, func() bool {
			for rec, err := range reader.Records() {
				var s sharedRecord
				if err = errors.Join(err, json.Unmarshal(rec.Data, &s)); err != nil {
					t.Error(err)
					return true
				}
				of[s.P]++
			}
			for _, cmd := range all {
				if of[cmd.Process.Pid] < each {
					return false
				}
			}
			return true
		}, 2*time.Minute, 10*time.Millisecond)
		for _, cmd := range all {
			require.NoError(t, cmd.Process.Kill())
			_ = cmd.Wait()
		}
		most := 0
		for _, n := range of {
			most = max(most, n)
		}
		t.Logf("%v: when the last one had %d, the first had %d", mode, each, most)
		require.NoError(t, r.Close())
	}
}
