package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// openShared opens two shared writers of one log, which stand for two processes.
func openShared(t anyT, path string, opts Options) (a, b *Partition) {
	t.Helper()
	opts.Shared = true
	return mustOpen(t, path, &opts), mustOpen(t, path, &opts)
}

func TestShared(t *testing.T) {
	for _, sync := range []SyncMode{SyncAlways, SyncInterval, SyncOS} {
		for _, name := range []string{"p", "p.jsonl"} {
			t.Run(sync.String()+" "+name, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), name)
				a, b := openShared(t, path, Options{Sync: sync})
				var want []string
				for i := range 20 {
					p, other := a, b
					if i%3 == 0 {
						p, other = b, a
					}
					rec := string(line(i))
					offset, err := p.Append([]byte(rec))
					require.NoError(t, err)
					require.Equal(t, uint64(i), offset)
					want = append(want, rec)
					for _, q := range []*Partition{p, other} { // nothing is coalesced
						got, err := q.Get(offset)
						require.NoError(t, err)
						require.Equal(t, rec, string(got))
						_, next := q.Bounds()
						require.Equal(t, uint64(i+1), next)
					}
				}
				require.NoError(t, a.AppendAt(20, line(20), line(21)))
				conflict := new(ConflictError)
				require.ErrorAs(t, b.AppendAt(20, line(20)), &conflict)
				require.Equal(t, ConflictError{Expect: 20, Next: 22}, *conflict)
				want = append(want, string(line(20)), string(line(21)))
				require.Equal(t, want, read(t, a, 0))
				require.Equal(t, want, read(t, b, 0))
				require.NoError(t, b.Sync())
				require.Equal(t, uint64(22), b.Durable())
				require.NoError(t, errors.Join(a.Close(), b.Close()))
				require.Empty(t, problems(t, path))
				p := mustOpen(t, path, nil)
				require.Equal(t, RecoveryReport{}, p.Recovery())
				require.NoError(t, p.Close())
			})
		}
	}
}

func TestSharedRefusesBuffered(t *testing.T) {
	_, err := Open(filepath.Join(t.TempDir(), "p"), &Options{Shared: true, Sync: SyncBuffered})
	require.ErrorIs(t, err, fs.ErrInvalid)
}

// Each shared writer sees the rolls and trims of the other.
func TestSharedRolls(t *testing.T) {
	a, b := openShared(t, filepath.Join(t.TempDir(), "p"), Options{Sync: SyncOS, SegmentRecords: 3})
	for i := range 14 {
		p := a
		if i%2 == 0 {
			p = b
		}
		offset, err := p.Append(line(i))
		require.NoError(t, err)
		require.Equal(t, uint64(i), offset)
	}
	require.NoError(t, a.Roll())
	require.ErrorIs(t, b.Roll(), ErrEmptySegment)
	plan, err := b.PlanTrim(TrimPolicy{Before: 7})
	require.NoError(t, err)
	require.Equal(t, uint64(6), plan.NewStart)
	require.NoError(t, b.Trim(7))
	start, next := a.Bounds()
	require.Equal(t, []uint64{6, 14}, []uint64{start, next})
	_, err = a.AppendBatch([][]byte{line(14), line(15)})
	require.NoError(t, err)
	require.NoError(t, b.Trim(16)) // seals what the other appended to
	start, next = a.Bounds()
	require.Equal(t, []uint64{16, 16}, []uint64{start, next})
	offset, err := a.Append(line(16))
	require.NoError(t, err)
	require.Equal(t, uint64(16), offset)
	require.NoError(t, errors.Join(a.Close(), b.Close()))
	require.Empty(t, problems(t, a.Path()))
}

// Shared writers may use different sync and validation modes. partition.json has those of the writer that appended
// last.
func TestSharedModes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p")
	strict := mustOpen(t, path, &Options{Shared: true})
	frame := mustOpen(t, path, &Options{Shared: true, Sync: SyncOS, Validate: Frame})
	for i := range 3 {
		_, err := strict.Append(line(2 * i))
		require.NoError(t, err)
		require.Contains(t, readFile(t, path, "partition.json"), `"sync":"always","validate":"strict"`)
		_, err = frame.Append([]byte("no JSON"))
		require.NoError(t, err)
		require.Contains(t, readFile(t, path, "partition.json"), `"sync":"os","validate":"frame"`)
	}
	_, err := strict.Append(line(6))
	require.NoError(t, err)
	require.Equal(t, uint64(7), strict.Durable())
	require.NoError(t, errors.Join(strict.Close(), frame.Close()))
	p := mustOpen(t, path, nil)
	require.Len(t, read(t, p, 0), 7)
	require.NoError(t, p.Close())
}

// An exclusive writer can open the log between the turns of shared writers, and blocks them until it closes.
func TestSharedAndAlone(t *testing.T) {
	for _, name := range []string{"p", "p.jsonl"} {
		path := filepath.Join(t.TempDir(), name)
		shared := mustOpen(t, path, &Options{Shared: true, LockWait: time.Millisecond})
		_, err := shared.Append(line(0))
		require.NoError(t, err)
		alone := mustOpen(t, path, &Options{Sync: SyncOS})
		_, err = alone.Append(line(1))
		require.NoError(t, err)

		_, err = shared.Append([]byte(`"never"`))
		require.ErrorIs(t, err, ErrLocked)
		locked, ok := errors.AsType[*vfs.LockedError](err)
		require.True(t, ok)
		require.Contains(t, []int{0, os.Getpid()}, locked.PID)
		_, err = Open(path, &Options{Shared: true, LockWait: time.Millisecond})
		require.ErrorIs(t, err, ErrLocked)

		patient := make(chan *Partition)
		go func() {
			p, err := Open(path, &Options{Shared: true, LockWait: -1})
			if err != nil {
				t.Error(err)
			}
			patient <- p
		}()
		_, err = alone.Append(line(2))
		require.NoError(t, err)
		require.NoError(t, alone.Close())
		p := <-patient
		offset, err := p.Append(line(3))
		require.NoError(t, err)
		require.Equal(t, uint64(3), offset)
		offset, err = shared.Append(line(4)) // it goes on
		require.NoError(t, err)
		require.Equal(t, uint64(4), offset)
		require.NoError(t, errors.Join(p.Close(), shared.Close()))
		require.Empty(t, problems(t, path))
	}
}

// Close does not wait for the lock. Appends that are waiting for it fail with fs.ErrClosed, and store nothing.
func TestSharedCloseWhileWaiting(t *testing.T) {
	for _, mode := range []SyncMode{SyncAlways, SyncOS} {
		path := filepath.Join(t.TempDir(), "p")
		shared := mustOpen(t, path, &Options{Shared: true, LockWait: -1, Sync: mode, SegmentAge: time.Millisecond, SegmentBytes: 1 << 20,
			Retention: Retention{MaxSegments: 1}})
		_, err := shared.Append(line(0))
		require.NoError(t, err)
		var alone *Partition
		require.Eventually(t, func() bool { // a background roll may hold the lock
			alone, err = Open(path, nil)
			return !errors.Is(err, ErrLocked)
		}, time.Minute, time.Millisecond)
		require.NoError(t, err)
		var appends sync.WaitGroup
		for range 3 {
			appends.Go(func() {
				_, err := shared.Append([]byte(`"never"`))
				if !errors.Is(err, fs.ErrClosed) {
					t.Errorf("append: %v", err)
				}
			})
			appends.Go(func() {
				if err := shared.AppendAt(1, []byte(`"never"`)); !errors.Is(err, fs.ErrClosed) {
					t.Errorf("conditional append: %v", err)
				}
			})
		}
		require.NoError(t, shared.Close())
		appends.Wait()
		_, next := alone.Bounds()
		require.Equal(t, uint64(1), next)
		require.NoError(t, alone.Close())
	}
}

// Appends that arrive while a shared writer waits for the lock are stored together in one turn.
func TestSharedGoroutines(t *testing.T) {
	const goroutines, each = 16, 20
	path := filepath.Join(t.TempDir(), "p")
	a, b := openShared(t, path, Options{})
	alone := mustOpen(t, path, nil)
	var appends sync.WaitGroup
	for g := range goroutines {
		p := a
		if g%2 == 0 {
			p = b
		}
		appends.Go(func() {
			for i := range each {
				if _, err := p.Append(fmt.Appendf(nil, `{"g":%d,"i":%d}`, g, i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	require.NoError(t, alone.Close())
	appends.Wait()
	require.Len(t, read(t, a, 0), goroutines*each)
	require.Less(t, a.Stats().Written.Batches+b.Stats().Written.Batches, uint64(goroutines*each))
	require.NoError(t, errors.Join(a.Close(), b.Close()))
	require.Empty(t, problems(t, path))
}

// A shared writer adopts a line that another program has appended between two turns, as Open would.
func TestSharedPerson(t *testing.T) {
	for _, name := range []string{"p", "p.jsonl"} {
		path := filepath.Join(t.TempDir(), name)
		a, b := openShared(t, path, Options{})
		_, err := a.Append([]byte(`"a"`))
		require.NoError(t, err)
		f, err := os.OpenFile(private.Of(a.Log()).Files()[0].Records, os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		_, err = f.WriteString("\"by hand\"\n")
		require.NoError(t, errors.Join(err, f.Close()))
		offset, err := b.Append([]byte(`"b"`))
		require.NoError(t, err)
		require.Equal(t, uint64(2), offset)
		require.Equal(t, []string{`"a"`, `"by hand"`, `"b"`}, read(t, a, 0))
		require.NoError(t, errors.Join(a.Close(), b.Close()))
		require.Empty(t, problems(t, path))
	}
}

// For all shared writers, a segment's age counts from its first record, whichever of them stored that.
func TestSharedAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := openShared(t, "/p", Options{FS: vfstest.NewMem(), Sync: SyncOS, SegmentAge: time.Hour})
		c := mustOpen(t, "/p", &Options{FS: a.opts.FS, Shared: true, Sync: SyncOS})
		_, err := c.Append(line(0))
		require.NoError(t, err)
		require.NoError(t, c.Roll())
		time.Sleep(10 * time.Hour)
		_, err = a.Append(line(1)) // The segment was empty until now, so it has not aged.
		require.NoError(t, err)
		time.Sleep(30 * time.Minute)
		_, err = b.Append(line(2))
		require.NoError(t, err)
		require.NoError(t, b.Log().Refresh())
		require.Len(t, private.Of(b.Log()).Files(), 2)
		time.Sleep(31 * time.Minute)
		_, err = b.Append(line(3))
		require.NoError(t, err)
		_, err = a.Append(line(4))
		require.NoError(t, err)
		require.NoError(t, errors.Join(a.Close(), b.Close(), c.Close()))
		r, err := OpenReader("/p", &Options{FS: a.opts.FS})
		require.NoError(t, err)
		var bases []uint64
		for _, pair := range private.Of(r.Log()).Files() {
			bases = append(bases, pair.Base)
		}
		require.Equal(t, []uint64{0, 1, 3}, bases)
		require.NoError(t, r.Close())
	})
}

// The Sync of one shared writer also covers the records of the others, which learn of that at their next turn.
func TestSharedSyncs(t *testing.T) {
	a, b := openShared(t, filepath.Join(t.TempDir(), "p"), Options{Sync: SyncOS})
	for i, p := range []*Partition{a, b, a} {
		_, err := p.Append(line(i))
		require.NoError(t, err)
	}
	require.Equal(t, []uint64{0, 0}, []uint64{a.Durable(), b.Durable()})
	require.NoError(t, b.Sync())
	require.Equal(t, uint64(3), b.Durable())
	_, err := a.Append(line(3))
	require.NoError(t, err)
	require.Equal(t, uint64(3), a.Durable())
	require.NoError(t, errors.Join(a.Close(), b.Close()))
}

func TestSharedWriterAfterCompression(t *testing.T) {
	var warnings strings.Builder
	dir := t.TempDir()
	withLog(t, dir, &Options{Shared: true, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, func(p *Partition) {
		requireCommand(t, p, 0, 0)
		withLog(t, dir, &Options{Shared: true, SegmentRecords: 3, Compress: true}, func(other *Partition) { requireCommand(t, other, 1, 3) })
		requireCommand(t, p, 2, 6)
	})
	require.NotContains(t, warnings.String(), "WARN")
}

// slowUnlockFS takes a second to release its first lock, so that all other goroutines get to run.
type slowUnlockFS struct {
	vfs.FS
	attempts     atomic.Int32 // the number of calls of Lock
	beforeUnlock atomic.Int32 // the value of attempts when the first lock was released
}

func (f *slowUnlockFS) Lock(name string) (vfs.Lock, error) {
	first := f.attempts.Add(1) == 1
	lock, err := f.FS.Lock(name)
	if first && err == nil {
		lock = slowUnlock{lock, f}
	}
	return lock, err
}

type slowUnlock struct {
	vfs.Lock
	fs *slowUnlockFS
}

func (l slowUnlock) Close() error {
	time.Sleep(time.Second)
	l.fs.beforeUnlock.Store(l.fs.attempts.Load())
	return l.Lock.Close()
}

// TestSharedOpenUnlocksBeforeRollByAge opens a log whose segment has expired. If the roll began while
// Open was releasing its locks, Open could forget a lock of the roll, which would then stay taken.
func TestSharedOpenUnlocksBeforeRollByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: mem, SegmentAge: time.Hour})
		appendOne(t, p, 0)
		require.NoError(t, p.Close())
		time.Sleep(2 * time.Hour)

		slow := &slowUnlockFS{FS: mem}
		p = mustOpen(t, "p", &Options{FS: slow, Shared: true, SegmentAge: time.Hour})
		time.Sleep(time.Second)
		require.NoError(t, p.Close())
		require.EqualValues(t, 2, slow.beforeUnlock.Load(), "only Open may lock: the directory and the records file")

		p = mustOpen(t, "p", &Options{FS: mem})
		require.Len(t, p.Log().Info().Segments, 2)
		require.NoError(t, p.Close())
	})
}

// A background sync must not race with a turn that loads another writer's appends. Only the race detector can show
// that.
func TestSharedSyncsBesideTurns(t *testing.T) {
	testplan.Concurrent(t)
	opts := &Options{Shared: true, Sync: SyncInterval, Interval: 100 * time.Microsecond}
	dir := t.TempDir()
	logs := []*Partition{mustOpen(t, dir, opts), mustOpen(t, dir, opts)}
	var wg sync.WaitGroup
	for _, p := range logs {
		wg.Go(func() {
			for range 100 {
				_, err := p.Append([]byte("1"))
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	for _, p := range logs {
		require.NoError(t, p.Close())
	}
	p, err := OpenReader(dir, nil)
	require.NoError(t, err)
	require.Len(t, read(t, p, 0), 200)
	require.NoError(t, p.Close())
}

// If an editor replaces the records file or the index between two turns, shared writers append to the new file.
func TestSharedReplaced(t *testing.T) {
	for _, name := range []string{"p", "p.jsonl"} {
		for _, index := range []bool{false, true} {
			path := filepath.Join(t.TempDir(), name)
			a, b := openShared(t, path, Options{})
			_, err := a.Append([]byte(`"one"`))
			require.NoError(t, err)
			pair := private.Of(a.Log()).Files()[0]
			saved := pair.Records
			if index {
				saved = pair.Index
			}
			require.NoError(t, vfs.ReplaceFile(vfs.OS, saved, []byte(readFile(t, saved)), 0o600))
			for _, p := range []*Partition{a, b, a} {
				_, err = p.Append([]byte(`"more"`))
				require.NoError(t, err)
			}
			require.Equal(t, "\"one\"\n\"more\"\n\"more\"\n\"more\"\n", readFile(t, pair.Records))
			require.NoError(t, errors.Join(a.Close(), b.Close()))
			require.Empty(t, problems(t, path))
		}
	}
}

// If a process died during a roll before it updated partition.json, a shared writer finishes that roll instead of
// appending to the old segment.
func TestSharedRollBegun(t *testing.T) {
	for _, records := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "p")
		a, b := openShared(t, path, Options{})
		for i, p := range []*Partition{a, b, a} {
			_, err := p.Append(line(i))
			require.NoError(t, err)
		}
		next := segment.PairAt(path, 3)
		writeFile(t, next.Index, strings.Repeat("\x00", 8))
		if records {
			writeFile(t, next.Records, "")
		}
		for i, p := range []*Partition{b, a} {
			_, err := p.Append(line(3 + i))
			require.NoError(t, err)
			r, err := OpenReader(path, nil)
			require.NoError(t, err)
			require.Len(t, read(t, r, 0), 4+i)
			require.NoError(t, r.Close())
		}
		require.Equal(t, string(line(3))+"\n"+string(line(4))+"\n", readFile(t, next.Records))
		require.NoError(t, errors.Join(a.Close(), b.Close()))
		require.Empty(t, problems(t, path))
	}
}

// A shared writer that saves partition.json does not undo another writer's trim.
func TestSharedStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p")
	a, b := openShared(t, path, Options{Sync: SyncOS})
	for i := range 6 {
		_, err := a.Append(line(i))
		require.NoError(t, err)
		if i == 3 {
			require.NoError(t, a.Roll())
		}
	}
	_, err := b.Append(line(6)) // both have the second segment
	require.NoError(t, err)
	require.NoError(t, b.Trim(4))
	_, err = a.Append(line(7))
	require.NoError(t, err)
	require.NoError(t, a.Sync())
	meta, ok, err := segment.ReadMeta(vfs.OS, path)
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, uint64(4), meta.Start)
	require.Zero(t, meta.Dropping)
	require.Equal(t, uint64(4), meta.Synced.Base)
	require.NoError(t, errors.Join(a.Close(), b.Close()))
	require.Empty(t, problems(t, path))
}

// A roll removes the empty files that another process's failed roll has left.
func TestSharedLeftovers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p")
	a, b := openShared(t, path, Options{Sync: SyncOS})
	for i := range 3 {
		_, err := a.Append(line(i))
		require.NoError(t, err)
	}
	left := segment.PairAt(path, 2)
	writeFile(t, left.Index, strings.Repeat("\x00", 8))
	writeFile(t, left.Records, "")
	require.NoError(t, b.Roll())
	require.NoFileExists(t, left.Index)
	require.NoFileExists(t, left.Records)
	offset, err := a.Append(line(3))
	require.NoError(t, err)
	require.Equal(t, uint64(3), offset)
	require.NoError(t, errors.Join(a.Close(), b.Close()))
	require.Empty(t, problems(t, path))
}

// Close syncs a shared writer's records even while another process holds the lock, and changes nothing else.
func TestSharedCloseSyncs(t *testing.T) {
	mem := vfstest.NewMem()
	fault := vfstest.NewFault(mem, nil)
	p := mustOpen(t, "/p", &Options{FS: fault, Shared: true, Sync: SyncOS})
	_, err := p.Append(line(0))
	require.NoError(t, err)
	alone := mustOpen(t, "/p", &Options{FS: mem, Sync: SyncOS})
	before := len(fault.Ops())
	require.NoError(t, p.Close())
	synced := false
	for _, op := range fault.Ops()[before:] {
		require.False(t, op.Kind.Changes() && op.Kind != vfstest.OpSync, "%+v: the log is another's", op)
		synced = synced || op.Kind == vfstest.OpSync && filepath.Ext(op.Path) == ".jsonl"
	}
	require.True(t, synced)
	require.NoError(t, alone.Close())
}

// If another process rolls during a background sync, the old records file stays open until that sync has ended.
func TestSharedSyncOfOld(t *testing.T) {
	mem := vfstest.NewMem()
	old := segment.PairAt("/p", 0).Records
	var armed, syncing, early atomic.Bool
	begun, goOn := make(chan struct{}), make(chan struct{})
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		switch {
		case op.Path != old:
		case op.Kind == vfstest.OpSync && armed.Swap(false):
			syncing.Store(true)
			close(begun)
			<-goOn
			syncing.Store(false)
		case op.Kind == vfstest.OpClose && syncing.Load():
			early.Store(true)
		}
		return nil
	})
	a := mustOpen(t, "/p", &Options{FS: fault, Shared: true, Sync: SyncInterval, Interval: time.Millisecond})
	b := mustOpen(t, "/p", &Options{FS: mem, Shared: true, Sync: SyncInterval, Interval: time.Hour})
	armed.Store(true)
	_, err := a.Append(line(0))
	require.NoError(t, err)
	// The sync may begin before that append closes its lock on the same path.
	early.Store(false)
	<-begun // The sync runs in the background, outside any turn.
	require.NoError(t, b.Roll())
	appended := make(chan error, 1)
	go func() { _, err := a.Append(line(1)); appended <- err }()
	select {
	case err = <-appended: // it did not wait
		appended <- err
	case <-time.After(20 * time.Millisecond): // The append is waiting for the sync, or has not reached it.
	}
	close(goOn)
	require.NoError(t, <-appended)
	require.False(t, early.Load(), "the file was closed while it was synced")
	require.NoError(t, errors.Join(a.Close(), b.Close()))
	require.Empty(t, problemsOn(t, mem, "/p"))
}

// After its turn, a shared writer pauses so that others can take the lock. It does so after every turn while it sees
// contention, and otherwise only occasionally.
func TestTurnPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHandoff(0, func(error) {})
		took := func() time.Duration {
			begin := time.Now()
			require.NoError(t, h.wait(func() error { return nil }))
			h.released = time.Now()
			return time.Since(begin)
		}
		require.Zero(t, took())
		require.Zero(t, took())
		h.contended = time.Now()
		require.Equal(t, pollLock, took())
		require.Equal(t, pollLock, took())
		time.Sleep(contentionWindow)
		require.Zero(t, took(), "it was free for long enough")
		require.Zero(t, took(), "they seem to have gone")
		paused := 0
		for range 1000 { // a turn of 1 ms each, one after the other
			require.NoError(t, h.wait(func() error { return nil }))
			time.Sleep(time.Millisecond)
			h.released = time.Now()
			if time.Since(h.paused) < 2*time.Millisecond {
				paused++
			}
		}
		require.GreaterOrEqual(t, paused, 9)
	})
}

// The wait for a turn ends with the lock, another error, the timeout or Close. A long wait is reported once.
func TestTurnWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := 0
		h := newHandoff(10*time.Second, func(error) { told++ })
		busy := func() error { return &vfs.LockedError{Path: "p", PID: 1} }
		begin := time.Now()
		err := h.wait(busy)
		require.ErrorIs(t, err, ErrLocked)
		require.ErrorContains(t, err, "process 1")
		require.InDelta(t, 10, time.Since(begin).Seconds(), 0.1)
		require.Equal(t, 1, told)

		tries := 0
		require.NoError(t, h.wait(func() error {
			tries++
			if tries < 100 {
				return busy()
			}
			return nil
		}))
		require.Equal(t, 100, tries)
		require.ErrorIs(t, h.wait(func() error { return fs.ErrPermission }), fs.ErrPermission)

		time.AfterFunc(time.Second, h.stop)
		begin = time.Now()
		err = h.wait(busy)
		require.ErrorIs(t, err, fs.ErrClosed)
		require.ErrorIs(t, err, ErrLocked)
		require.InDelta(t, 1, time.Since(begin).Seconds(), 0.1)
		begin = time.Now()
		require.ErrorIs(t, h.wait(busy), fs.ErrClosed)
		require.InDelta(t, closeWait.Seconds(), time.Since(begin).Seconds(), 0.01)
	})
}
