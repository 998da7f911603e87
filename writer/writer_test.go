package writer

import (
	"errors"
	"io/fs"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAppend(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		fsys := vfstest.NewMem()
		w, live := mustOpen(t, fsys, Options{Sync: sync})
		for n := range 3 {
			offset, err := w.Append(rec(n))
			require.NoError(t, err)
			require.Equal(t, uint64(n), offset)
			require.Equal(t, uint64(n+1), live.Next(), "visible in the process at once")
		}
		first, err := w.AppendBatch(recs(3, 10))
		require.NoError(t, err)
		require.Equal(t, uint64(3), first)
		require.NoError(t, w.AppendAt(10, recs(10, 12)...))
		first, err = w.AppendBatch(nil)
		require.NoError(t, err)
		require.Equal(t, uint64(12), first)
		require.NoError(t, w.Close())
		require.Equal(t, lines(0, 12), stored(t, fsys))

		w, _ = mustOpen(t, fsys, Options{Sync: sync})
		require.Equal(t, uint64(12), w.Next())
		require.NoError(t, w.Close())
	})
}

func TestAppendRefuses(t *testing.T) {
	fsys := vfstest.NewMem()
	w, _ := mustOpen(t, fsys, Options{MaxRecordBytes: 20})
	for data, want := range map[string]error{
		"":                                  jsonl.ErrEmpty,
		"{\n}":                              jsonl.ErrNewline,
		`"` + strings.Repeat("x", 20) + `"`: jsonl.ErrTooLarge,
	} {
		_, err := w.Append([]byte(data))
		require.ErrorIs(t, err, want, "%q", data)
	}
	_, err := w.Append([]byte(`{"a":01}`))
	syntax, ok := errors.AsType[*jsonl.SyntaxError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, 6, syntax.Position)

	// If one record is invalid, no record of its batch is stored.
	_, err = w.AppendBatch([][]byte{rec(0), []byte("nonsense"), rec(2)})
	refused, ok := errors.AsType[*RecordError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, 1, refused.Index)
	require.NoError(t, w.Close())
	require.Empty(t, stored(t, fsys))
}

func TestRefusedNewlineHasARemedy(t *testing.T) {
	strict, _ := mustOpen(t, vfstest.NewMem(), Options{})
	defer strict.Close()
	compacting, _ := mustOpen(t, vfstest.NewMem(), Options{Compact: true})
	defer compacting.Close()
	for record, want := range map[string]string{
		"{\"n\":1}\n":        "invalid record at byte 7: newline at the end, as json.Encoder writes it; remove the newline, or set Options.Compact",
		"{\n  \"n\": 1\n}\n": "invalid record at byte 1: newline, as in indented JSON; encode the record on one line, or set Options.Compact",
		"{}\n{}":             "invalid record at byte 2: newline",
		"text\n":             "invalid record at byte 4: newline",
	} {
		_, err := strict.Append([]byte(record))
		require.ErrorIs(t, err, jsonl.ErrNewline)
		require.IsType(t, &jsonl.SyntaxError{}, err)
		require.EqualError(t, err, want)
		_, err = strict.AppendBatch([][]byte{[]byte("{}"), []byte(record)})
		require.ErrorContains(t, err, want)
		_, err = compacting.Append([]byte(record))
		require.Equal(t, strings.Contains(want, "Options.Compact"), err == nil, "the remedy is given exactly if it works: %q", record)
	}
}

func TestAppendCompact(t *testing.T) {
	fsys := vfstest.NewMem()
	w, _ := mustOpen(t, fsys, Options{Compact: true})
	pretty := []byte("{\n  \"n\" : 1.10\n}")
	_, err := w.AppendBatch([][]byte{rec(0), pretty})
	require.NoError(t, err)
	_, err = w.Append([]byte("{\n"))
	require.Error(t, err)
	require.NoError(t, w.Close())
	require.Equal(t, []string{`{"n":0}`, `{"n":1.10}`}, stored(t, fsys))
	require.Equal(t, "{\n  \"n\" : 1.10\n}", string(pretty))
}

func TestAppendAt(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		fsys := vfstest.NewMem()
		w, _ := mustOpen(t, fsys, Options{Sync: sync})
		require.NoError(t, w.AppendAt(0, rec(0)))
		err := w.AppendAt(0, rec(0))
		conflict, ok := errors.AsType[*ConflictError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, ConflictError{Expect: 0, Next: 1}, *conflict)
		require.NoError(t, w.Close())
		require.Equal(t, lines(0, 1), stored(t, fsys))
	})
}

// The records of a call get consecutive offsets even if they need several batches and other goroutines append.
func TestLargeCall(t *testing.T) {
	testplan.Concurrent(t)
	each(t, func(t *testing.T, sync SyncMode) {
		fsys := vfstest.NewMem()
		w, _ := mustOpen(t, fsys, Options{Sync: sync, MaxRecordBytes: 1 << 20})
		large := strings.Repeat("x", 1<<20-2)
		var others sync2
		others.start(func() { _, _ = w.Append(rec(7)) })
		batch := make([][]byte, 9)
		for i := range batch {
			batch[i] = []byte(`"` + large + `"`)
		}
		first, err := w.AppendBatch(batch)
		others.stop()
		require.NoError(t, err)
		require.NoError(t, w.Close())
		lines := stored(t, fsys)
		require.Len(t, lines, int(w.Next()))
		require.GreaterOrEqual(t, len(lines), int(first)+len(batch))
		for i, line := range lines {
			in := uint64(i) >= first && uint64(i) < first+9
			require.Equal(t, in, len(line) == 1<<20, "record %d", i)
		}
	})
}

// sync2 repeats a function in the background.
type sync2 struct {
	quit chan struct{}
	wg   sync.WaitGroup
}

func (s *sync2) start(f func()) {
	s.quit = make(chan struct{})
	s.wg.Go(func() {
		for {
			select {
			case <-s.quit:
				return
			default:
				f()
			}
		}
	})
}

func (s *sync2) stop() {
	close(s.quit)
	s.wg.Wait()
}

// Each concurrent append returns the offset at which its own record is stored.
func TestConcurrent(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		fsys := vfstest.NewMem()
		w, _ := mustOpen(t, fsys, Options{Sync: sync})
		const goroutines, each = 16, 50
		offsets := make([][]uint64, goroutines)
		inParallel(goroutines, func(g int) {
			for i := range each {
				offset, err := w.Append(rec(g*each + i))
				if err != nil {
					panic(err)
				}
				offsets[g] = append(offsets[g], offset)
			}
		})
		require.NoError(t, w.Close())
		got := stored(t, fsys)
		require.Len(t, got, goroutines*each)
		for g := range offsets {
			for i, offset := range offsets[g] {
				require.Equal(t, string(rec(g*each+i)), got[offset])
			}
		}
	})
}

func inParallel(n int, f func(int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}

// Appends that arrive during a commit share the next one, so 64 of them need at most three fsyncs.
func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && op.Path == pair.Records {
				time.Sleep(time.Millisecond)
			}
			return nil
		})
		w, _ := mustOpen(t, fsys, Options{})
		inParallel(64, func(n int) {
			if _, err := w.Append(rec(n)); err != nil {
				panic(err)
			}
		})
		require.LessOrEqual(t, w.Stats().Batches, uint64(3))
		require.Equal(t, uint64(64), w.Durable())
		require.NoError(t, w.Close())
	})
}

// After an idle period, other processes see a record at once, except with SyncBuffered. Without SyncAlways, they see
// the rest of a burst within 2 ms, or within 10 ms with SyncBuffered.
func TestPublishDelay(t *testing.T) {
	for sync, delay := range map[SyncMode]time.Duration{
		SyncAlways: 0, SyncInterval: 2 * time.Millisecond, SyncOS: 2 * time.Millisecond, SyncBuffered: 10 * time.Millisecond,
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := vfstest.NewMem()
			w, live := mustOpen(t, fsys, Options{Sync: sync})
			n := 0
			for _, burst := range []int{1, 1, 2, 50, 1} {
				for i := range burst {
					_, err := w.Append(rec(n))
					require.NoError(t, err)
					n++
					require.Equal(t, uint64(n), live.Next())
					atOnce := sync == SyncAlways || i == 0 && sync != SyncBuffered
					require.Equal(t, atOnce, live.Published() == uint64(n), "%v: record %d", sync, n)
				}
				time.Sleep(delay)
				synctest.Wait()
				require.Equal(t, uint64(n), live.Published())
				require.Equal(t, lines(0, n), stored(t, fsys))
			}
			require.NoError(t, w.Close())
		})
	}
}

// Once a burst has slowed to single appends, each record is published at once again.
func TestPublishAfterBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, live := mustOpen(t, vfstest.NewMem(), Options{Sync: SyncOS})
		const burst, settled = 10, 20
		for n := range 40 {
			if n >= burst {
				time.Sleep(300 * time.Microsecond)
			}
			_, err := w.Append(rec(n))
			require.NoError(t, err)
			if n >= settled {
				require.Equal(t, live.Next(), live.Published())
			}
		}
		require.NoError(t, w.Close())
	})
}

// With SyncInterval, a record survives a power loss once the interval has passed.
func TestInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfstest.NewMem()
		w, _ := mustOpen(t, fsys, Options{Sync: SyncInterval})
		_, err := w.Append(rec(0))
		require.NoError(t, err)
		time.Sleep(time.Second + time.Millisecond)
		synctest.Wait()
		require.Equal(t, uint64(1), w.Durable())
		after := fsys.Crash(vfstest.CrashConfig{})
		require.Equal(t, lines(0, 1), stored(t, after))
		_ = w.Close()
	})
}

// With SyncInterval, appends wait if syncing falls two intervals behind.
func TestIntervalStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := false
		fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
			if slow && op.Kind == vfstest.OpSync && op.Path == pair.Records {
				time.Sleep(5 * time.Second)
			}
			return nil
		})
		w, _ := mustOpen(t, fsys, Options{Sync: SyncInterval})
		slow = true
		_, err := w.Append(rec(0))
		require.NoError(t, err)
		time.Sleep(2500 * time.Millisecond) // the sync began after 1 s and takes 5
		begin := time.Now()
		_, err = w.Append(rec(1))
		require.NoError(t, err)
		require.Equal(t, 3500*time.Millisecond, time.Since(begin))
		slow = false
		require.NoError(t, w.Close())
	})
}

func TestClosed(t *testing.T) {
	each(t, func(t *testing.T, sync SyncMode) {
		w, live := mustOpen(t, vfstest.NewMem(), Options{Sync: sync})
		waits := make(chan error)
		go func() { waits <- live.Wait(t.Context(), 0) }()
		require.NoError(t, w.Close())
		require.ErrorIs(t, <-waits, fs.ErrClosed)
		_, err := w.Append(rec(0))
		require.ErrorIs(t, err, fs.ErrClosed)
		require.ErrorIs(t, w.AppendAt(0, rec(0)), fs.ErrClosed)
		require.ErrorIs(t, w.Sync(), fs.ErrClosed)
		require.ErrorIs(t, w.Close(), fs.ErrClosed)
	})
}

// If another program extends, replaces or removes the files, the next append fails and the writer is poisoned.
func TestForeignWrite(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(t *testing.T, fsys vfs.FS)
		want error
	}{
		"records grow": {func(t *testing.T, fsys vfs.FS) { grow(t, fsys, pair.Records) }, segment.ErrForeignWrite},
		"index grows":  {func(t *testing.T, fsys vfs.FS) { grow(t, fsys, pair.Index) }, segment.ErrForeignWrite},
		"changed by an editor": {func(t *testing.T, fsys vfs.FS) {
			require.NoError(t, vfs.ReplaceFile(fsys, pair.Records, rec(9), 0o600))
		}, segment.ErrReplaced},
		"removed": {func(t *testing.T, fsys vfs.FS) { require.NoError(t, fsys.Remove(pair.Records)) }, segment.ErrReplaced},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			w, _ := mustOpen(t, fsys, Options{})
			_, err := w.Append(rec(0))
			require.NoError(t, err)
			c.do(t, fsys)
			_, err = w.Append(rec(1))
			require.ErrorIs(t, err, c.want)
			require.ErrorIs(t, err, ErrPoisoned)
			batch, ok := errors.AsType[*BatchError](err)
			require.True(t, ok && batch.Unknown, "%v", err)
			_, err = w.Append(rec(2))
			require.ErrorIs(t, err, ErrPoisoned)
			require.ErrorIs(t, w.Close(), ErrPoisoned)
		})
	}
}

func grow(t *testing.T, fsys vfs.FS, name string) {
	data := readFile(t, fsys, name)
	f, err := fsys.Open(name, 2, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("{}\n"), int64(len(data)))
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// A goroutine that makes conditional appends without a pause does not starve Close.
func TestCloseGetsItsTurn(t *testing.T) {
	w, _ := mustOpen(t, vfstest.NewMem(), Options{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			err := w.AppendAt(w.Next(), rec(0))
			if errors.Is(err, fs.ErrClosed) {
				return
			}
		}
	}()
	for w.Next() < 100 {
		runtime.Gosched()
	}
	require.NoError(t, w.Close())
	<-stopped
	require.LessOrEqual(t, w.tickets.next-w.tickets.serving, uint64(1))
}
