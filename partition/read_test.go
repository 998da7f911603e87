package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/reader"
)

// A follower that reads only the files gets each record whole and at its offset, while a writer appends at full speed.
func TestReadBeside(t *testing.T) {
	testplan.Concurrent(t)
	path := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, path, &Options{Sync: SyncOS})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for n := range 20_000 {
			if _, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, n)); err != nil {
				panic(err)
			}
		}
	}()
	r, err := OpenReader(path, &Options{Poll: time.Millisecond})
	require.NoError(t, err)
	want := uint64(0)
	for rec, err := range r.Follow(t.Context(), 0) {
		require.NoError(t, err)
		require.Equal(t, want, rec.Offset)
		require.Equal(t, fmt.Sprintf(`{"n":%d}`, want), string(rec.Data))
		want++
		if want == 20_000 {
			break
		}
	}
	<-done
	require.NoError(t, errors.Join(r.Close(), p.Close()))
}

// During appends, Locate either returns the right position or reports that the record does not exist yet.
func TestLocateWhileAppended(t *testing.T) {
	const n = 50_000
	p := mustOpen(t, "log", &Options{FS: vfstest.NewMem(), Sync: SyncOS})
	var appending sync.WaitGroup
	appending.Go(func() {
		for range n {
			_, err := p.Append([]byte("{}"))
			if err != nil {
				t.Errorf("append: %v", err)
				return
			}
		}
	})
	for i := uint64(0); i < n && !t.Failed(); {
		path, position, length, err := p.Log().Locate(i)
		if err != nil {
			_, ok := errors.AsType[*RangeError](err)
			require.True(t, ok, "%v", err)
			continue
		}
		require.Equal(t, filepath.Join("log", "00000000000000000000.jsonl"), path)
		require.Equal(t, int64(3*i), position)
		require.Equal(t, 2, length)
		_, next := p.Bounds()
		i = max(i+1, min(next, n))
	}
	appending.Wait()
	require.NoError(t, p.Close())
}

// A follower that reads only the files gets each record once and in order, or an error with the offsets that were
// trimmed. That holds while the log rolls every few records, some rolls fail, and segments are trimmed.
func TestFollowRollingOutside(t *testing.T) {
	testplan.Concurrent(t)
	for _, mode := range concurrentCases(t, syncModes) {
		for _, trims := range []bool{false, true} {
			for _, fails := range []bool{false, true} {
				t.Run(fmt.Sprintf("%v trims %v fails %v", mode, trims, fails), func(t *testing.T) {
					followOutside(t, mode, trims, fails)
				})
			}
		}
	}
}

func followOutside(t *testing.T, mode SyncMode, trims, fails bool) {
	const n = 150
	path := filepath.Join(t.TempDir(), "p")
	var tries atomic.Int32
	fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		// Some rolls fail when they lock the new segment or sync partition.json.
		step := op.Kind == vfstest.OpLock && strings.HasSuffix(op.Path, ".jsonl") || op.Kind == vfstest.OpSync && strings.HasSuffix(op.Path, ".tmp")
		if fails && step && tries.Add(1)%5 < 2 {
			return syscall.EIO
		}
		return nil
	})
	opts := Options{FS: fsys, Sync: mode, Interval: time.Hour}
	p := openInSpite(t, path, &opts)
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	var wg sync.WaitGroup
	failed := make(chan error, 16)
	for i := range 3 {
		other, err := OpenReader(path, &Options{Poll: time.Millisecond})
		require.NoError(t, err)
		defer other.Close()
		wg.Go(func() {
			if err := countThrough(ctx, other, n, time.Duration(i*i)*500*time.Microsecond); err != nil {
				failed <- fmt.Errorf("follower %d: %w", i, err)
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, uint64(mode)))
	for i := range n {
		appendOne(t, p, i)
		if rng.IntN(4) == 0 {
			err := p.Roll()
			if !fails {
				require.True(t, err == nil || errors.Is(err, ErrEmptySegment), "%v", err)
			}
		}
		if trims && rng.IntN(10) == 0 {
			_ = p.Trim(uint64(max(0, i-20))) // may fail as the file system does
		}
	}
	for range 5 {
		if err := p.Sync(); err == nil {
			break
		}
	}
	wg.Wait()
	close(failed)
	for err := range failed {
		require.NoError(t, err)
	}
	require.NotZero(t, p.Stats().Written.Rolls)
	require.Equal(t, fails, p.Stats().Written.RollsPutOff > 0)
	_ = p.Close() // likewise
}

// openInSpite retries Open, for a file system that sometimes fails.
func openInSpite(t testing.TB, path string, opts *Options) *Partition {
	t.Helper()
	for range 10 {
		if p, err := Open(path, opts); err == nil {
			return p
		}
	}
	return mustOpen(t, path, opts)
}

// countThrough follows a log of numbered records up to record n-1.
func countThrough(ctx context.Context, p *Partition, n uint64, pause time.Duration) error {
	next := uint64(0)
	for next < n {
		for rec, err := range p.Follow(ctx, next) {
			gone, dropped := errors.AsType[*RangeError](err)
			if dropped && gone.Gone() > 0 && gone.Offset == next {
				next = gone.Start
				break
			}
			if err != nil {
				return fmt.Errorf("at %d: %w", next, err)
			}
			if rec.Offset != next || string(rec.Data) != string(line(int(next))) {
				return fmt.Errorf("record %d is %q, want %d", rec.Offset, rec.Data, next)
			}
			next++
			if next == n {
				return nil
			}
			time.Sleep(pause)
		}
	}
	return nil
}

// shelf is a log's directory, and a second directory to which tests move its segments, as to cold storage.
type shelf struct {
	dir, cold string
}

// move moves the files of a segment that have the given extensions to another directory.
func (s *shelf) move(from, to string, base uint64, exts ...string) error {
	for _, ext := range exts {
		name := fmt.Sprintf("%020d%s", base, ext)
		if err := vfs.OS.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// Sealed segments, or single files of them, are moved away and back while the log grows and rolls. Every read returns
// the right records or an error that names the missing file, and no reader has to reopen the log.
func TestColdStorageBesideAll(t *testing.T) {
	testplan.Concurrent(t)
	for _, exts := range concurrentCases(t, [][]string{{".jsonl", ".index"}, {".jsonl"}, {".index"}}) {
		t.Run(strings.Join(exts, ""), func(t *testing.T) { coldStorage(t, exts) })
	}
}

func coldStorage(t *testing.T, exts []string) {
	base := t.TempDir()
	s := &shelf{filepath.Join(base, "p"), filepath.Join(base, "cold")}
	require.NoError(t, vfs.OS.Mkdir(s.cold, 0o700))
	p := mustOpen(t, s.dir, &Options{Sync: SyncOS, SegmentRecords: 5, TailCache: 4096})
	for i := range 50 {
		appendOne(t, p, i)
	}
	other, err := OpenReader(s.dir, &Options{Poll: time.Millisecond})
	require.NoError(t, err)
	done := make(chan struct{})
	var wg sync.WaitGroup
	failed := make(chan error, 16)
	run := func(what string, do func() error) {
		wg.Go(func() {
			if err := do(); err != nil {
				failed <- fmt.Errorf("%s: %w", what, err)
			}
		})
	}
	until := func(do func() error) func() error {
		return func() error {
			for {
				select {
				case <-done:
					return nil
				default:
				}
				if err := do(); err != nil {
					return err
				}
			}
		}
	}
	next := 50
	var appended, misses atomic.Uint64
	appended.Store(50)
	run("append", until(func() error {
		time.Sleep(time.Millisecond)
		_, err := p.Append(line(next))
		next++
		appended.Store(uint64(next))
		return err
	}))
	for name, log := range map[string]*Partition{"here": p, "outside": other} {
		gets, ranges := testplan.Rand(t), testplan.Rand(t)
		run("get "+name, until(func() error { return lookUp(log, gets, &misses) }))
		run("range "+name, until(func() error { return rangeOver(log, ranges, &misses) }))
	}
	rng := rand.New(rand.NewPCG(3, 4))
	noticed := func() bool { return misses.Load() > 0 || exts[0] == ".index" } // Readers derive an index that is away.
	for i := 0; i < 40 || i < 2000 && !noticed(); i++ {
		last := (appended.Load()-1)/5*5 - 5 // sealed for sure, and maybe the last
		which := []uint64{0, last / 2 / 5 * 5, last}[rng.IntN(3)]
		require.NoError(t, s.move(s.dir, s.cold, which, exts...))
		time.Sleep(time.Duration(rng.IntN(5)) * time.Millisecond)
		require.NoError(t, s.move(s.cold, s.dir, which, exts...))
	}
	close(done)
	wg.Wait()
	close(failed)
	for err := range failed {
		require.NoError(t, err)
	}
	require.True(t, noticed(), "nobody came while something was away")
	require.NoError(t, p.Sync())
	for _, log := range []*Partition{p, other} {
		requireNumbered(t, log, next)
	}
	require.NoError(t, other.Close())
	require.NoError(t, p.Close())
	require.Empty(t, problems(t, s.dir))
	p = mustOpen(t, s.dir, nil)
	requireNumbered(t, p, next)
	require.NoError(t, p.Close())
}

// missing reports whether err says that a segment or its index is not there.
func missing(err error) bool {
	if e, ok := errors.AsType[*SegmentAwayError](err); ok {
		return strings.HasSuffix(e.Path, fmt.Sprintf("%020d.jsonl", e.Base))
	}
	e, ok := errors.AsType[*CorruptError](err)
	return ok && strings.HasSuffix(e.Path, ".index") && errors.Is(err, ErrIndexMismatch)
}

// lookUp gets some records at random.
func lookUp(p *Partition, rng *rand.Rand, misses *atomic.Uint64) error {
	start, next := p.Bounds()
	for range 20 {
		at := start + rng.Uint64N(next-start)
		data, err := p.Get(at)
		switch {
		case missing(err):
			misses.Add(1)
		case err != nil:
			return fmt.Errorf("%d of %d: %w", at, next, err)
		case string(data) != string(line(int(at))):
			return fmt.Errorf("record %d is %q", at, data)
		}
	}
	return nil
}

// rangeOver checks a scan from a random offset to the end of the log or to a missing segment.
func rangeOver(p *Partition, rng *rand.Rand, misses *atomic.Uint64) error {
	_, next := p.Bounds()
	at := rng.Uint64N(next)
	for rec, err := range p.Records(at) {
		if err != nil {
			if missing(err) {
				misses.Add(1)
				return nil
			}
			return fmt.Errorf("at %d of %d: %w", at, next, err)
		}
		if rec.Offset != at || string(rec.Data) != string(line(int(at))) {
			return fmt.Errorf("record %d is %q, want %d", rec.Offset, rec.Data, at)
		}
		at++
	}
	if at < next {
		return fmt.Errorf("ended at %d of %d", at, next)
	}
	return nil
}

// A segment is sealed and loses its index after a reader has opened it as the active one. The reader must not take it
// for empty: it either returns all records, or fails with an error that names the index.
func TestSealedWithoutIndex(t *testing.T) {
	count := func(records iter.Seq2[Record, error]) (n int, err error) {
		for _, err := range records {
			if err != nil {
				return n, err
			}
			n++
		}
		return n, nil
	}
	for _, c := range []struct {
		name string
		want int
		ask  func(*Partition) (int, error)
	}{
		{"get", 1, func(r *Partition) (int, error) {
			r.Bounds() // looks at the names
			if _, err := r.Get(7); err != nil {
				return 0, err
			}
			return 1, nil
		}},
		{"range", 5, func(r *Partition) (int, error) { return count(r.Records(7)) }},
		{"backward", 12, func(r *Partition) (int, error) { return count(r.Backward(math.MaxUint64)) }},
	} {
		for _, meta := range []bool{true, false} { // partition.json also reveals the next segment
			t.Run(fmt.Sprintf("%s/meta=%t", c.name, meta), func(t *testing.T) {
				base := t.TempDir()
				s := &shelf{filepath.Join(base, "p"), base}
				p := mustOpen(t, s.dir, &Options{SegmentRecords: 5})
				for i := range 8 {
					appendOne(t, p, i)
				}
				r, err := OpenReader(s.dir, nil)
				require.NoError(t, err)
				for i := range 4 {
					appendOne(t, p, 8+i)
				}
				require.NoError(t, p.Close())
				if !meta {
					require.NoError(t, os.Remove(filepath.Join(s.dir, "partition.json")))
				}
				require.NoError(t, s.move(s.dir, s.cold, 5, ".index"))
				n, err := c.ask(r)
				if n < c.want {
					require.ErrorIs(t, err, ErrIndexMismatch)
					require.ErrorContains(t, err, "5.index")
				} else {
					require.NoError(t, err)
				}
				_, next, err := r.Log().Bounds(t.Context())
				require.NoError(t, err)
				require.EqualValues(t, 12, next)
				require.NoError(t, s.move(s.cold, s.dir, 5, ".index"))
				n, err = c.ask(r)
				require.NoError(t, err)
				require.Equal(t, c.want, n)
				require.NoError(t, r.Close())
			})
		}
	}
}

// If the segment after the one that a reader knows as the last is missing, the reader still finds the true end of the
// log. Only reads of that segment fail.
func TestNextAway(t *testing.T) {
	for _, mode := range syncModes[:3] { // Other processes cannot see buffered records.
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			base := t.TempDir()
			s := &shelf{filepath.Join(base, "p"), base}
			p := mustOpen(t, s.dir, &Options{SegmentRecords: 5, Sync: mode})
			for i := range 8 {
				appendOne(t, p, i)
			}
			require.NoError(t, p.Sync())
			r, err := OpenReader(s.dir, nil)
			require.NoError(t, err)
			_, next := r.Bounds()
			require.EqualValues(t, 8, next)
			for i := range 16 {
				appendOne(t, p, 8+i)
			}
			require.NoError(t, p.Sync())
			require.NoError(t, s.move(s.dir, s.cold, 10, ".jsonl"))
			_, next = r.Bounds()
			require.EqualValues(t, 24, next)
			for rec, err := range r.Records(0) {
				if err != nil {
					require.True(t, missing(err), "%v", err)
					break
				}
				require.Less(t, rec.Offset, uint64(10))
			}
			for rec, err := range r.Backward(math.MaxUint64) {
				require.NoError(t, err)
				require.EqualValues(t, 23, rec.Offset)
				break
			}
			_, err = r.Get(12)
			require.True(t, missing(err), "%v", err)
			_, err = r.Get(22)
			require.NoError(t, err)
			require.NoError(t, s.move(s.cold, s.dir, 10, ".jsonl"))
			requireNumbered(t, r, 24)
			require.NoError(t, r.Close())
			require.NoError(t, p.Close())
		})
	}
}

// Followers in the writer's process that have caught up get new records from the tail cache. They read and open no
// file, even across rolls.
func TestFollowersReadNoFile(t *testing.T) {
	for _, mode := range syncModes {
		for _, records := range []uint64{0, 100} {
			t.Run(fmt.Sprint(mode, records), func(t *testing.T) {
				fsys := vfstest.NewFault(vfstest.NewMem(), nil)
				p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode, SegmentRecords: records})
				defer p.Close()
				f := followers(t, p, 3)
				for i := range 50 {
					require.NoError(t, appendRun(p, i, 1))
				}
				f.wait(50)
				before, ops := p.Stats().Read, len(fsys.Ops())
				for i := 50; i < 1000; i += 10 {
					require.NoError(t, appendRun(p, i, 1))
					require.NoError(t, appendRun(p, i+1, 9))
					f.wait(uint64(i + 10))
				}
				after := p.Stats().Read
				for _, op := range fsys.Ops()[ops:] {
					require.False(t, op.Kind == vfstest.OpReadAt && strings.Contains(op.Path, "0000"), "%v", op)
				}
				require.Equal(t, before.Disk, after.Disk)
				require.Equal(t, before.Opens, after.Opens)
				require.Equal(t, after.Bytes-before.Bytes, after.Tail.Bytes-before.Tail.Bytes)
				require.Positive(t, after.Tail.Reads)
				require.Positive(t, after.TailHeld)
				require.LessOrEqual(t, after.TailHeld, after.TailBound)
				f.end(t)
			})
		}
	}
}

func appendRun(p *Partition, from, n int) error {
	var data [][]byte
	for i := range n {
		data = append(data, line(from+i))
	}
	_, err := p.AppendBatch(data)
	return err
}

// following is a set of goroutines that follow a log of line(0), line(1) and so on.
type following struct {
	stop context.CancelCauseFunc
	all  sync.WaitGroup
	mu   sync.Mutex
	more sync.Cond
	next []uint64
	errs []error
}

func followers(t *testing.T, p *Partition, n int) *following {
	ctx, stop := context.WithCancelCause(t.Context())
	f := &following{stop: stop, next: make([]uint64, n), errs: make([]error, n)}
	f.more.L = &f.mu
	for i := range n {
		f.all.Go(func() { f.follow(ctx, p, i) })
	}
	return f
}

func (f *following) follow(ctx context.Context, p *Partition, i int) {
	next := uint64(0)
	for rec, err := range p.Follow(ctx, 0) {
		if err == nil && (rec.Offset != next || string(rec.Data) != string(line(int(next)))) {
			err = fmt.Errorf("record %d is %d, %s", next, rec.Offset, rec.Data)
		}
		next++
		f.mu.Lock()
		f.next[i], f.errs[i] = next, err
		f.more.Broadcast()
		f.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// wait returns when every follower has received the records below next, or has failed.
func (f *following) wait(next uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.next {
		for f.next[i] < next && f.errs[i] == nil {
			f.more.Wait()
		}
	}
}

func (f *following) end(t *testing.T) {
	f.stop(errEnough)
	f.all.Wait()
	for _, err := range f.errs {
		require.ErrorIs(t, err, errEnough)
	}
}

// Without a tail cache, every record is readable as soon as it is appended. SyncBuffered still holds unwritten records
// in memory.
func TestTailCacheOff(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			p := mustOpen(t, "p", &Options{FS: vfstest.NewMem(), Sync: mode, TailCache: -1, SegmentRecords: 7})
			defer p.Close()
			for i := range 100 {
				require.NoError(t, appendRun(p, i, 1))
				got, err := p.Get(uint64(i))
				require.NoError(t, err)
				require.Equal(t, string(line(i)), string(got))
			}
			requireNumbered(t, p, 100)
			if mode != SyncBuffered {
				require.Zero(t, p.Stats().Read.TailHeld)
				require.Zero(t, p.Stats().Read.Tail)
			}
		})
	}
}

// After the writer is poisoned, the acknowledged records stay readable, and those of a failed append do not appear.
func TestTailAfterPoison(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			broken := false
			fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
				switch {
				case broken && op.Kind == vfstest.OpWrite:
					return vfstest.ShortWrite{N: 3, Err: errEnough}
				case broken && op.Kind == vfstest.OpTruncate:
					return errEnough
				}
				return nil
			})
			p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode})
			require.NoError(t, appendRun(p, 0, 20))
			require.NoError(t, p.Sync())
			broken = true
			err := appendRun(p, 20, 5)
			require.Error(t, errors.Join(err, p.Sync()))
			next := 20
			if err == nil {
				next = 25 // SyncBuffered acknowledged the records before its write failed.
			}
			requireNumbered(t, p, next)
			require.Equal(t, mode == SyncBuffered, err == nil)
			require.ErrorIs(t, p.Close(), errEnough)
		})
	}
}

// Trimmed records cannot be read even if they are still in the tail cache. The retained records are read from that
// cache.
func TestTailAfterTrim(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			fsys := vfstest.NewFault(vfstest.NewMem(), nil)
			p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode, SegmentRecords: 10})
			appendLines(t, p, 0, 25)
			held, ok := p.owner.live.Hold(3)
			require.True(t, ok, "it is in memory")
			held.Release()
			require.NoError(t, p.Trim(20))
			held, ok = p.owner.live.Hold(3)
			require.True(t, ok, "it still is")
			held.Release()
			for _, offset := range []uint64{0, 3, 9, 10, 19} {
				_, err := p.Get(offset)
				requireGone(t, err, offset, 20, 25)
				_, err = p.GetInto(make([]byte, 64), offset)
				requireGone(t, err, offset, 20, 25)
				_, err = p.Reader(offset).Next()
				requireGone(t, err, offset, 20, 25)
				_, _, _, err = p.Log().Locate(offset)
				requireGone(t, err, offset, 20, 25)
				for _, err := range p.Records(offset) {
					requireGone(t, err, offset, 20, 25)
				}
				for _, err := range p.Follow(t.Context(), offset) {
					requireGone(t, err, offset, 20, 25)
				}
			}
			before := len(fsys.Ops())
			want := uint64(25)
			for rec, err := range p.Backward(25) {
				require.NoError(t, err)
				want--
				require.Equal(t, want, rec.Offset)
			}
			require.EqualValues(t, 20, want)
			for offset := uint64(20); offset < 25; offset++ {
				got, err := p.Get(offset)
				require.NoError(t, err)
				require.Equal(t, string(line(int(offset))), string(got))
			}
			for _, op := range fsys.Ops()[before:] {
				require.NotEqual(t, vfstest.OpReadAt, op.Kind, "%v", op)
			}
			require.NoError(t, p.Close())
		})
	}
}

// Every kind of read returns exactly the appended records that were not trimmed, whether they come from the tail cache
// or from files. The test mixes records of all sizes with rolls, trims, reopenings and crashes.
func TestTailModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	rapid.Check(t, func(t *rapid.T) {
		m := &tailModel{mem: vfstest.NewMem(), opts: Options{
			Validate:       Frame,
			TailCache:      rapid.SampledFrom([]int{-1, 500, 20_000, 0}).Draw(t, "tail"),
			SegmentRecords: rapid.SampledFrom([]uint64{0, 9, 40}).Draw(t, "records"),
			SegmentBytes:   rapid.SampledFrom([]int64{0, 0, 30_000}).Draw(t, "bytes"),
			Retention: Retention{
				MaxRecords:  rapid.SampledFrom([]uint64{0, 0, 0, 50}).Draw(t, "most records"),
				MaxSegments: rapid.SampledFrom([]int{0, 0, 0, 3}).Draw(t, "most segments"),
				MaxBytes:    rapid.SampledFrom([]int64{0, 0, 0, 100_000}).Draw(t, "most bytes"),
			},
		}}
		m.open(t)
		defer func() { m.p.Close() }()
		t.Repeat(map[string]func(*rapid.T){
			"append": m.append, "stream": m.stream, "get": m.get, "seek": m.seek, "next": m.read,
			"backward": m.backward, "locate": m.locate, "trim": m.trim, "limits": m.limits,
			"roll": func(t *rapid.T) {
				if err := m.p.Roll(); !errors.Is(err, ErrEmptySegment) {
					require.NoError(t, err)
				}
			},
			"sync": func(t *rapid.T) { require.NoError(t, m.p.Sync()) },
			"reopen": func(t *rapid.T) {
				require.NoError(t, m.p.Close())
				m.open(t)
			},
			"kill": m.kill, "power cut": m.powerCut,
		})
	})
}

// tailModel is a partition and what was appended to it.
type tailModel struct {
	mem   *vfstest.Mem
	opts  Options
	p     *Partition
	r     *reader.Reader
	at    uint64 // of r
	start uint64 // the start of the log at the last check
	want  [][]byte
}

func (m *tailModel) open(t *rapid.T) {
	m.opts.FS, m.opts.Sync = m.mem, rapid.SampledFrom(syncModes).Draw(t, "mode")
	p, err := Open("p", &m.opts)
	require.NoError(t, err)
	m.p = p
	m.bounds(t)
	m.r, m.at = p.Reader(m.start), m.start
}

// bounds checks the bounds of the log, and returns its start. Without retention, only a trim may move the start.
func (m *tailModel) bounds(t *rapid.T) (start uint64) {
	start, next := m.p.Bounds()
	require.Equal(t, uint64(len(m.want)), next)
	require.GreaterOrEqual(t, start, m.start)
	require.True(t, start == m.start || m.opts.Retention.any())
	m.start = start
	return start
}

// gone reports whether err says that the record at offset was trimmed, and checks that this is true. before is the
// start of the log before the read.
func (m *tailModel) gone(t *rapid.T, before, offset uint64, err error) bool {
	if err == nil {
		require.GreaterOrEqual(t, offset, before, "it was dropped")
		return false
	}
	out, ok := errors.AsType[*RangeError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, offset, out.Offset)
	require.Less(t, offset, m.bounds(t))
	return true
}

// kill simulates a kill and reopens the log. With SyncBuffered, it syncs first, so that no record is lost.
func (m *tailModel) kill(t *rapid.T) {
	if m.opts.Sync == SyncBuffered {
		require.NoError(t, m.p.Sync())
	}
	after := m.mem.Kill()
	m.p.Close()
	m.mem = after
	m.open(t)
}

// powerCut syncs, simulates a power loss and reopens the log. Its records and its start must survive.
func (m *tailModel) powerCut(t *rapid.T) {
	require.NoError(t, m.p.Sync())
	after := m.mem.Crash(vfstest.CrashConfig{
		Data:  rapid.SampledFrom(dataLosses).Draw(t, "data"),
		Names: rapid.SampledFrom([]vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset}).Draw(t, "names"),
		Seed:  rapid.Uint64().Draw(t, "seed"),
	})
	m.p.Close()
	m.mem = after
	m.open(t)
}

func (m *tailModel) trim(t *rapid.T) {
	before := rapid.IntRange(0, len(m.want)).Draw(t, "before")
	plan, err := m.p.ApplyTrim(TrimPolicy{Before: uint64(before)})
	require.NoError(t, err)
	require.LessOrEqual(t, plan.NewStart, max(uint64(before), plan.Start))
	m.start = plan.NewStart
	if before == len(m.want) {
		require.Equal(t, uint64(before), m.bounds(t), "all of it")
	}
	m.bounds(t)
}

// limits runs retention once, and checks that it has kept no segment that the limits do not need.
func (m *tailModel) limits(t *rapid.T) {
	r := m.opts.Retention
	if !r.any() {
		return
	}
	plan, err := m.p.trimmer.trim(&TrimPolicy{Retention: r}, false)
	require.NoError(t, err)
	start, left := m.bounds(t), trimCandidate{}
	for i, s := range slices.Backward(plan.Segments) {
		if s.Action == TrimDrop {
			break
		}
		enough := r.MaxRecords > 0 && left.newerRecords >= r.MaxRecords || r.MaxBytes > 0 && left.newerBytes >= r.MaxBytes ||
			r.MaxSegments > 0 && left.newerSegments >= r.MaxSegments
		require.True(t, !enough || i == len(plan.Segments)-1, "segment %d of %d need not be there", i, len(plan.Segments))
		left.newerRecords, left.newerBytes = left.newerRecords+s.Records, left.newerBytes+s.Bytes
		if s.Records > 0 {
			left.newerSegments++
		}
	}
	require.Equal(t, uint64(len(m.want))-start, left.newerRecords)
}

func (m *tailModel) append(t *rapid.T) {
	data := m.lines(t)
	first, err := m.p.AppendBatch(data)
	require.NoError(t, err)
	require.Equal(t, uint64(len(m.want)), first)
	m.want = append(m.want, data...)
}

func (m *tailModel) stream(t *rapid.T) {
	data := m.lines(t)
	text := bytes.Join(data, []byte("\n"))
	n, err := m.p.ReadFrom(bytes.NewReader(text))
	require.NoError(t, err)
	require.EqualValues(t, len(text), n)
	m.want = append(m.want, data...)
}

// lines draws a batch of records of very different sizes.
func (m *tailModel) lines(t *rapid.T) (data [][]byte) {
	size := rapid.OneOf(rapid.IntRange(1, 20), rapid.IntRange(1, 3000), rapid.IntRange(1, 40_000))
	for i, n := range rapid.SliceOfN(size, 1, 12).Draw(t, "sizes") {
		rec := make([]byte, n)
		for j := range rec {
			rec[j] = byte('a' + (7*(len(m.want)+i)+j)%26)
		}
		data = append(data, rec)
	}
	return data
}

// offset draws an offset that exists or was trimmed, and favors the last ten.
func (m *tailModel) offset(t *rapid.T) (offset uint64, ok bool) {
	n := len(m.want)
	if n == 0 {
		return 0, false
	}
	back := rapid.OneOf(rapid.IntRange(1, min(n, 10)), rapid.IntRange(1, n)).Draw(t, "from the end")
	return uint64(n - back), true
}

func (m *tailModel) get(t *rapid.T) {
	offset, ok := m.offset(t)
	if !ok {
		return
	}
	start := m.bounds(t)
	data, err := m.p.Get(offset)
	if !m.gone(t, start, offset, err) {
		require.Equal(t, string(m.want[offset]), string(data))
	}
}

func (m *tailModel) seek(t *rapid.T) {
	offset, ok := m.offset(t)
	if !ok {
		return
	}
	require.NoError(t, m.r.Seek(offset), "whether it was dropped, reading says")
	m.at = offset
}

// read checks the next few records of the model's Reader. It may still return trimmed records from a segment that it
// has begun.
func (m *tailModel) read(t *rapid.T) {
	for range rapid.IntRange(1, 60).Draw(t, "records") {
		rec, err := m.r.Next()
		if m.at == uint64(len(m.want)) {
			require.Equal(t, io.EOF, err)
			return
		}
		if m.gone(t, 0, m.at, err) {
			m.r, m.at = m.p.Reader(m.start), m.start
			return
		}
		m.compare(t, rec, m.at)
		m.at++
	}
}

func (m *tailModel) compare(t *rapid.T, rec Record, offset uint64) {
	require.Equal(t, offset, rec.Offset)
	require.Equal(t, string(m.want[offset]), string(rec.Data))
	require.Equal(t, len(rec.Data), cap(rec.Data))
}

func (m *tailModel) backward(t *rapid.T) {
	before, ok := m.offset(t)
	if !ok {
		return
	}
	start, at := m.bounds(t), before+1
	for rec, err := range m.p.Backward(at) {
		if err != nil { // A trim has overtaken the read.
			require.True(t, m.opts.Retention.any(), "%v", err)
			_, out := errors.AsType[*RangeError](err)
			require.True(t, out, "%v", err)
			return
		}
		at--
		m.compare(t, rec, at)
		if at+30 < uint64(len(m.want)) {
			return
		}
	}
	require.GreaterOrEqual(t, at, min(start, before+1))
	require.LessOrEqual(t, at, max(m.bounds(t), start), "it goes on to where the log begins")
}

// locate checks that the file holds a record at the position that Locate reports.
func (m *tailModel) locate(t *rapid.T) {
	offset, ok := m.offset(t)
	if !ok {
		return
	}
	require.NoError(t, m.p.Sync())
	start := m.bounds(t)
	path, position, length, err := m.p.Log().Locate(offset)
	if m.gone(t, start, offset, err) {
		return
	}
	f, err := m.mem.Open(path, 0, 0)
	if errors.Is(err, fs.ErrNotExist) {
		require.Less(t, offset, m.bounds(t))
		return
	}
	require.NoError(t, err)
	defer f.Close()
	got := make([]byte, length+1)
	_, err = f.ReadAt(got, position)
	require.NoError(t, err)
	require.Equal(t, string(m.want[offset])+"\n", string(got))
}
