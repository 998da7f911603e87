package partition

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// faulty is a fault hook. From the n-th operation on, fail decides which operations return err.
type faulty struct {
	n    int
	err  error
	fail func(f *faulty, op vfstest.Op) error

	mu  sync.Mutex
	hit *vfstest.Op // the first operation that failed
}

func (f *faulty) hook(op vfstest.Op) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if op.N < f.n {
		return nil
	}
	err := f.fail(f, op)
	if err != nil && f.hit == nil {
		f.hit = &op
	}
	return err
}

// once fails only the n-th operation.
func once(f *faulty, op vfstest.Op) error {
	if op.N == f.n {
		return f.err
	}
	return nil
}

// forGood fails every change, like a file system that is full or was remounted read-only.
func forGood(f *faulty, op vfstest.Op) error {
	if op.Kind.Changes() && op.Kind != vfstest.OpOpen {
		return f.err
	}
	return nil
}

// short makes one write store only a part of its data.
func short(f *faulty, op vfstest.Op) error {
	if f.hit == nil && (op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt) {
		return vfstest.ShortWrite{N: op.Size * 2 / 3, Err: f.err}
	}
	return nil
}

// noSync fails one sync, which succeeds when it is tried again.
func noSync(f *faulty, op vfstest.Op) error {
	if f.hit == nil && (op.Kind == vfstest.OpSync || op.Kind == vfstest.OpSyncDir) {
		return f.err
	}
	return nil
}

// No acknowledged record is lost if one operation fails. This test and the following ones use the errors that a real
// system returns for each kind of fault.
func TestFaultOnce(t *testing.T) { faults(t, once, syscall.EIO, syscall.EMFILE) }

func TestFaultForGood(t *testing.T) { faults(t, forGood, syscall.EIO, syscall.EROFS) }

func TestFaultShort(t *testing.T) { faults(t, short, syscall.EIO, syscall.ENOSPC, syscall.EFBIG) }

func TestFaultSync(t *testing.T) { faults(t, noSync, syscall.EIO, syscall.ENOSPC) }

// faults fails each operation of a workload in turn, on a new log and on one that needs recovery. Acknowledged records
// must survive in order, no error may report corruption, and appends must succeed once the fault has ended.
func faults(t *testing.T, fail func(*faulty, vfstest.Op) error, errnos ...syscall.Errno) {
	testplan.Concurrent(t)
	for _, mode := range testplan.Sample(t, syncModes, 1, testplan.All) {
		for _, errno := range testplan.Sample(t, errnos, 1, 1) {
			for _, before := range []bool{false, true} {
				t.Run(fmt.Sprintf("%v %v, a log before %v", mode, errno, before), func(t *testing.T) {
					t.Parallel()
					for n := 1; faultRun(t, &faulty{n: n, err: errno, fail: fail}, mode, before); n++ {
					}
				})
			}
		}
	}
}

// workload records what was sent to a log, and the results.
type workload struct {
	opts  *Options
	sent  []string
	acked int // of the records sent, those that are stored for certain
	sure  bool
	errs  []error
}

func (w *workload) send(p *Partition, n int) {
	var batch [][]byte
	for range n {
		rec := fmt.Sprintf(`{"sent":%d}`, len(w.sent))
		w.sent = append(w.sent, rec)
		batch = append(batch, []byte(rec))
	}
	first, err := p.AppendBatch(batch)
	if err == nil {
		w.acked = int(first) + n
		return
	}
	w.errs = append(w.errs, err)
	stored := 0
	if be, ok := errors.AsType[*BatchError](err); ok && be.Stored > 0 {
		stored, w.acked = be.Stored, int(be.First)+be.Stored
	}
	// If the outcome is unknown, the unacknowledged records may be stored too,
	// so they count as sent.
	if !errors.Is(err, ErrPoisoned) {
		w.sent = w.sent[:len(w.sent)-n+stored]
	}
}

// work opens the log, appends, and closes it.
func (w *workload) work(t *testing.T, fsys vfs.FS) {
	o := *w.opts
	o.FS = fsys
	p, err := Open("p", &o)
	if err != nil {
		w.errs = append(w.errs, err)
		return
	}
	w.send(p, 1)
	w.send(p, 4)
	if err := p.Sync(); err != nil {
		w.errs = append(w.errs, err)
	}
	w.send(p, 2)
	err = p.Close()
	if err != nil {
		w.errs = append(w.errs, err)
	}
	// SyncBuffered acknowledges what it has not written yet.
	w.sure = err == nil || o.Sync != SyncBuffered
}

// faultRun runs the workload with one fault and checks the log. It reports whether the workload reached that fault.
func faultRun(t *testing.T, f *faulty, mode SyncMode, before bool) bool {
	mem := vfstest.NewMem()
	w := &workload{opts: &Options{Sync: mode}}
	if before {
		// Two records, of which the index knows one, and a torn tail.
		put(t, mem, map[string]string{
			"00000000000000000000.jsonl": "{\"sent\":0}\n{\"sent\":1}\n{\"sent\"",
			"00000000000000000000.index": "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x0b\x00",
		})
		w.sent, w.acked, w.sure = []string{`{"sent":0}`, `{"sent":1}`}, 2, true
	}
	w.work(t, vfstest.NewFault(mem, f.hook))
	where := fmt.Sprintf("%v at operation %d: %v", f.err, f.n, f.hit)
	for _, err := range w.errs {
		_, corrupt := errors.AsType[*CorruptError](err)
		require.False(t, corrupt, "%s: %v", where, err)
		require.True(t, errors.Is(err, f.err) || errors.Is(err, ErrPoisoned), "%s: %v", where, err)
	}
	w.requireKept(t, mem, where)
	return f.hit != nil
}

// requireKept reopens the log without faults, and checks that it holds the acknowledged records and accepts another
// one.
func (w *workload) requireKept(t *testing.T, fsys vfs.FS, where string) {
	p, err := Open("p", &Options{FS: fsys})
	require.NoError(t, err, where)
	stored := read(t, p, 0)
	if w.sure {
		require.GreaterOrEqual(t, len(stored), w.acked, where)
	}
	require.LessOrEqual(t, len(stored), len(w.sent), where)
	for i, rec := range stored {
		require.Equal(t, w.sent[i], rec, where)
	}
	offset, err := p.Append([]byte(`"after"`))
	require.NoError(t, err, where)
	require.Equal(t, uint64(len(stored)), offset, where)
	require.NoError(t, p.Close(), where)
	require.Empty(t, verifyState(t, fsys, "p"), where)
}

// appendForever runs in a child process. It appends numbered records from several goroutines, and prints each
// acknowledged record with its offset.
func appendForever(path string) {
	mode, path, _ := strings.Cut(path, ":")
	sync, err := ParseSync(mode)
	if err != nil {
		panic(err)
	}
	p, err := Open(path, &Options{Sync: sync})
	if err != nil {
		panic(err)
	}
	for g := range 4 {
		go func() {
			for i := 0; ; i++ {
				rec := fmt.Sprintf(`{"g":%d,"i":%d}`, g, i)
				offset, err := p.Append([]byte(rec))
				if err != nil {
					panic(err)
				}
				// One system call for each line keeps a kill from leaving a partial line.
				os.Stdout.WriteString(fmt.Sprintf("%d %s\n", offset, rec))
			}
		}()
	}
	select {}
}

// streamForever runs in a child process. It stores an endless stream of numbered lines, and keeps printing the end of
// the log.
func streamForever(path string) {
	mode, path, _ := strings.Cut(path, ":")
	sync, err := ParseSync(mode)
	if err != nil {
		panic(err)
	}
	p, err := Open(path, &Options{Sync: sync, SegmentRecords: 5000})
	if err != nil {
		panic(err)
	}
	_, next := p.Bounds()
	go func() {
		for {
			time.Sleep(time.Millisecond)
			_, next := p.Bounds()
			os.Stdout.WriteString(fmt.Sprintf("%d stored}\n", next))
		}
	}()
	_, err = p.ReadFrom(&numberedLines{n: int(next), rng: rand.New(rand.NewPCG(next, 0))})
	panic(err)
}

// numberedLines is a Reader of line(n), line(n+1) and so on, whose reads end at random positions.
type numberedLines struct {
	n    int
	rest []byte
	rng  *rand.Rand
}

func (l *numberedLines) Read(p []byte) (int, error) {
	if len(l.rest) == 0 {
		for range 100 {
			l.rest = append(append(l.rest, line(l.n)...), '\n')
			l.n++
		}
	}
	n := copy(p, l.rest[:1+l.rng.IntN(len(l.rest))])
	l.rest = l.rest[n:]
	return n, nil
}

// If a process is killed while it stores a stream, every record that was visible survives, in order and without a gap,
// also across rolls.
func TestKillStream(t *testing.T) {
	testplan.From(t, testplan.CI)
	rounds := testplan.Count(1, 1, 4)
	for _, sync := range []SyncMode{SyncAlways, SyncInterval, SyncOS} {
		t.Run(sync.String(), func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "p")
			seen := map[uint64]string{}
			rng := testplan.Rand(t)
			for round := range rounds {
				killOnce(t, rng, "JLQ_STREAM", path, sync, seen, round%2 == 1)
			}
			p := mustOpen(t, path, nil)
			stored := read(t, p, 0)
			require.NoError(t, p.Close())
			require.NotEmpty(t, seen)
			for next := range seen {
				require.LessOrEqual(t, next, uint64(len(stored)))
			}
			for n, rec := range stored {
				require.Equal(t, string(line(n)), rec)
			}
			require.Empty(t, problems(t, path))
		})
	}
}

// If an appending process is killed repeatedly, every acknowledged record survives at its offset. SyncBuffered does not
// guarantee that.
func TestKill(t *testing.T) {
	testplan.From(t, testplan.CI)
	rounds := testplan.Count(1, 1, 5)
	for _, sync := range []SyncMode{SyncAlways, SyncInterval, SyncOS} {
		for _, name := range []string{"p", "p.jsonl"} {
			t.Run(sync.String()+" "+name, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), name)
				acked := map[uint64]string{}
				rng := testplan.Rand(t)
				for round := range rounds {
					killOnce(t, rng, "JLQ_APPEND", path, sync, acked, round%2 == 1)
				}
				p := mustOpen(t, path, nil)
				stored := read(t, p, 0)
				require.NoError(t, p.Close())
				for offset, rec := range acked {
					require.Equal(t, rec, stored[offset])
				}
				require.NotEmpty(t, acked)
				require.Empty(t, problems(t, path))
			})
		}
	}
}

// killOnce starts the child process that variable selects, and kills it shortly after its first acknowledgement. If
// early is set, the kill may come while the child is still recovering the log.
func killOnce(t *testing.T, rng *rand.Rand, variable, path string, mode SyncMode, acked map[uint64]string, early bool) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), variable+"="+mode.String()+":"+path)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	wait := time.Minute // On a busy machine, the child may take long to start.
	if early {
		wait = time.Duration(rng.IntN(100)) * time.Millisecond
	}
	timer := time.AfterFunc(wait, func() { _ = cmd.Process.Kill() })
	defer timer.Stop()
	var first sync.Once
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		first.Do(func() { timer.Reset(60 * time.Millisecond) })
		var offset uint64
		number, rec, whole := strings.Cut(lines.Text(), " ")
		if _, err := fmt.Sscan(number, &offset); err == nil && whole && strings.HasSuffix(rec, "}") {
			acked[offset] = rec
		}
	}
	_ = cmd.Wait()
}
