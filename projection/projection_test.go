package projection

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestRestart(t *testing.T) {
	s := newService(t)
	require.Zero(t, s.run())
	s.append(1, 2, 3)
	require.Equal(t, 3, s.run(1, 2, 3))
	require.Zero(t, s.run(1, 2, 3))
	s.append(4)
	require.Equal(t, 1, s.run(1, 2, 3, 4))
	require.Empty(t, s.warned())
}

func TestOpenRefuses(t *testing.T) {
	s := newService(t, 1)
	dir := filepath.Dir(s.log)
	plain := filepath.Join(dir, "app.jsonl")
	require.NoError(t, os.WriteFile(plain, []byte("{}\n"), 0o600))
	require.NoError(t, topic.Create(filepath.Join(dir, "orders"), 2, nil))
	for _, c := range []struct{ log, snapshot, group, want string }{
		{filepath.Join(dir, "typo"), s.snapshot, "", "create the log with partition.Open first"},
		{plain, s.snapshot, "", "needs a partition"},
		{filepath.Join(dir, "orders"), s.snapshot, "", "topic"},
		{s.log, "", "", "the path of a snapshot"},
		{s.log, dir, "", "name a file"},
		{s.log, filepath.Join(s.log, "partition.json"), "", "outside the directory of the log"},
		{s.log, s.snapshot, "No Name", "Options.Group"},
	} {
		_, err := Open(c.log, c.snapshot, add, &Options{Group: c.group})
		require.ErrorContains(t, err, c.want)
	}
	require.NoDirExists(t, filepath.Join(dir, "state"))
}

func TestOneUserOfSnapshot(t *testing.T) {
	s := newService(t, 1)
	p := s.open()
	_, err := Open(s.log, s.snapshot, add, s.options())
	require.ErrorIs(t, err, partition.ErrLocked)
	require.NoError(t, p.Close())
	s.run(1)
}

func TestClose(t *testing.T) {
	s := newService(t, 1)
	p := s.open()
	waited := make(chan error)
	go func() { waited <- p.Wait(patient(t), 2) }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, p.Wait(ctx, 2), context.Canceled)
	require.NoError(t, p.Close())
	require.ErrorIs(t, <-waited, fs.ErrClosed)
	require.ErrorIs(t, p.Close(), fs.ErrClosed)
	require.ErrorIs(t, p.Wait(t.Context(), 0), fs.ErrClosed)
	require.ErrorIs(t, p.View(func(*total, uint64) { t.Error("a closed projection shows its state") }), fs.ErrClosed)
}

// inMemory returns a service on a simulated file system.
func inMemory(t *testing.T, amounts ...int) *service {
	s := serviceIn(t, vfstest.NewMem(), "/")
	s.append(amounts...)
	return s
}

func TestCloseAbandonsLongReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := inMemory(t, 1)
		s.run(1)
		const many = 20_000
		amounts := []int{1}
		for range many {
			amounts = append(amounts, 2)
		}
		w, err := partition.Open(s.log, &partition.Options{FS: s.fs, SegmentRecords: many})
		require.NoError(t, err)
		_, err = w.AppendBatch(lines(amounts[1:]...))
		require.NoError(t, errors.Join(err, w.Close()))

		p, err := Open(s.log, s.snapshot, func(t *total, offset uint64, e entry) error {
			time.Sleep(time.Second)
			return add(t, offset, e)
		}, s.options())
		require.NoError(t, err)
		synctest.Wait()
		require.NoError(t, p.Close())
		require.Equal(t, many, s.run(amounts...))
	})
}

func TestViewPanics(t *testing.T) {
	s := newService(t, 1)
	p := s.open()
	require.PanicsWithValue(t, "bug", func() { require.NoError(t, p.View(func(*total, uint64) { panic("bug") })) })
	s.append(2)
	s.requireState(p, 1, 2)
}

// fragile panics when it decodes a negative amount.
type fragile struct{ entry }

func (f *fragile) UnmarshalJSON(data []byte) error {
	if string(data) == `{"n":-1}` {
		panic("negative")
	}
	return decodeState(data, &f.entry)
}

func TestFailedRecord(t *testing.T) {
	for name, c := range map[string]struct {
		record string
		fail   func() error
		want   string
	}{
		"error":             {`{"n":13}`, func() error { return errors.New("overdrawn") }, "overdrawn"},
		"shortage":          {`{"n":13}`, func() error { return syscall.ENOSPC }, syscall.ENOSPC.Error()},
		"panic":             {`{"n":13}`, func() error { panic("nil map") }, "panic: nil map"},
		"decoding":          {`{"n":"x"}`, nil, "cannot unmarshal"},
		"unmarshaler panic": {`{"n":-1}`, nil, "panic: negative"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, 1)
			s.run(1)
			s.appendLines([]byte(`{"n":2}`), []byte(c.record), []byte(`{"n":3}`))
			before, err := os.ReadFile(s.snapshot)
			require.NoError(t, err)
			apply := func(t *total, offset uint64, e fragile) error {
				if err := add(t, offset, e.entry); err != nil || e.N != 13 {
					return err
				}
				return c.fail()
			}
			p, err := Open(s.log, s.snapshot, apply, s.options())
			require.NoError(t, err)
			waited := p.Wait(patient(t), 1)
			_, past := At(t.Context(), s.log, 4, apply)
			for _, err := range []error{waited, past, p.View(func(*total, uint64) { t.Error("the state is shown") }), p.Close(), p.Close()} {
				failed, ok := errors.AsType[*RecordError](err)
				require.True(t, ok, err)
				require.EqualValues(t, 2, failed.Offset)
				require.ErrorContains(t, err, c.want)
			}
			after, err := os.ReadFile(s.snapshot)
			require.NoError(t, err)
			require.Equal(t, before, after)

			s.opts.Skip = []uint64{2}
			p, err = Open(s.log, s.snapshot, apply, s.options())
			require.NoError(t, err)
			s.requireState(p, 1, 2, 0, 3)
			require.NoError(t, p.Close())
			require.Zero(t, s.run(1, 2, 0, 3))
		})
	}
}

func TestApplyExits(t *testing.T) {
	s := newService(t, 1)
	p, err := Open(s.log, s.snapshot, func(*total, uint64, entry) error {
		runtime.Goexit()
		return nil
	}, s.options())
	require.NoError(t, err)
	require.ErrorContains(t, p.Wait(patient(t), 1), "Goexit")
	require.ErrorContains(t, p.Close(), "Goexit")
}

func TestSnapshotsAtIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := inMemory(t, 1, 2, 3)
		s.opts.Group = "total"
		p := s.open()
		s.requireState(p, 1, 2, 3)
		g, err := group.Open(s.log, "total", &group.Options{FS: s.fs})
		require.NoError(t, err)
		requireLag := func(want uint64) {
			lags, err := g.Lag(t.Context())
			require.NoError(t, err)
			require.NoError(t, lags[0].Err)
			require.Equal(t, want, lags[0].Lag)
		}
		requireLag(3)
		require.Zero(t, s.trim(math.MaxUint64, false), "retention must wait for the first snapshot")

		time.Sleep(defaultSnapshotEvery)
		synctest.Wait()
		requireLag(0)
		s.append(4, 5)
		s.requireState(p, 1, 2, 3, 4, 5)
		requireLag(2)
		require.EqualValues(t, 3, s.trim(math.MaxUint64, false))
		require.NoError(t, p.Close())
		require.Zero(t, s.run(1, 2, 3, 4, 5))
	})
}

func (s *service) groups() []string {
	names, err := group.List(s.log, nil)
	require.NoError(s, err)
	return names
}

// TestDeploys runs each release in a directory of its own, with a copy of the last snapshot.
func TestDeploys(t *testing.T) {
	s := newService(t)
	var amounts []int
	for release := range 4 {
		s.opts.Version = release / 2
		s.append(1)
		amounts = append(amounts, 1)
		s.run(amounts...)
		next := t.TempDir()
		require.NoError(t, os.CopyFS(next, os.DirFS(filepath.Dir(s.snapshot))))
		s.snapshot = filepath.Join(next, "total.json")
	}
	require.Len(t, s.groups(), 1)
	require.Regexp(t, `^projection-total-[0-9a-f]{8}$`, s.groups()[0])
	require.GreaterOrEqual(t, s.trim(math.MaxUint64, false), uint64(3))
	require.NotContains(t, s.warned(), "group")
}

func TestSecondGroup(t *testing.T) {
	for name, change := range map[string]func(s *service){
		"another directory without the snapshot": func(s *service) { s.snapshot = filepath.Join(s.TempDir(), "total.json") },
		"a name in the options":                  func(s *service) { s.opts.Group = "second" },
		"another file name": func(s *service) {
			require.NoError(s, os.Rename(s.snapshot, s.snapshot+".second"))
			s.snapshot += ".second"
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, 1)
			s.run(1)
			first := s.groups()[0]
			change(s)
			s.append(2, 3)
			s.run(1, 2, 3)
			require.Len(t, s.groups(), 2)
			require.EqualValues(t, 1, s.trim(math.MaxUint64, false))
			require.Regexp(t, `jlq group delete .*ledger.* `+first, s.warned())

			s.warnings.Reset()
			s.run(1, 2, 3)
			require.Empty(t, s.warned())
		})
	}
}

func TestMisplacedSnapshot(t *testing.T) {
	s := newService(t, 1, 2)
	s.run(1, 2)
	s.trim(1, false)
	s.snapshot = filepath.Join(t.TempDir(), "total.json")
	_, err := s.tryOpen()
	require.ErrorAs(t, err, new(*TrimmedError))
	require.Len(t, s.groups(), 1)
	require.Empty(t, s.warned(), "the real snapshot still needs its group")
}

// TestLinkedSnapshot gives each release a symbolic link to a shared file, which does not exist at first.
func TestLinkedSnapshot(t *testing.T) {
	testplan.NeedUnix(t, "it creates symbolic links")
	s := newService(t, 1)
	root := t.TempDir()
	release := func(name string) {
		dir, current := filepath.Join(root, "releases", name), filepath.Join(root, "current-"+name)
		require.NoError(t, os.MkdirAll(dir, 0o700))
		require.NoError(t, os.Symlink("../../shared/total.json", filepath.Join(dir, "total.json")))
		require.NoError(t, os.Symlink(dir, current))
		s.snapshot = filepath.Join(current, "total.json")
	}
	release("1")
	p := s.open()
	s.requireState(p, 1)
	release("2")
	_, err := Open(s.log, s.snapshot, add, s.options())
	require.ErrorIs(t, err, partition.ErrLocked)
	require.NoError(t, p.Close())
	require.Zero(t, s.run(1))

	require.NoError(t, os.Remove(filepath.Join(root, "shared", "total.json")))
	require.NoError(t, os.Symlink("shared", filepath.Join(root, "data")))
	s.snapshot = filepath.Join(root, "data", "total.json")
	require.Equal(t, 1, s.run(1))
	require.Len(t, s.groups(), 1)
}

// TestSamePathInTopic gives two partitions the same path for their snapshots, as two containers would.
func TestSamePathInTopic(t *testing.T) {
	s := serviceIn(t, nosync.FS, t.TempDir())
	orders := s.log
	require.NoError(t, topic.Create(orders, 2, nil))
	s.log = filepath.Join(orders, "0")
	s.append(1)
	s.run(1)
	s.append(2, 3)
	require.NoError(t, os.Remove(s.snapshot))

	other := serviceIn(t, nosync.FS, "")
	other.log, other.snapshot = filepath.Join(orders, "1"), s.snapshot
	other.append(7)
	other.run(7)
	require.Empty(t, other.warned())
	require.EqualValues(t, 1, s.trim(math.MaxUint64, false))
}

func TestPartitionOfTopic(t *testing.T) {
	s := serviceIn(t, nosync.FS, t.TempDir())
	orders := s.log
	require.NoError(t, topic.Create(orders, 2, nil))
	other := serviceIn(t, nosync.FS, "")
	s.log, other.log = filepath.Join(orders, "1"), filepath.Join(orders, "0")
	s.append(1, 2)
	other.append(7, 8, 9)
	s.run(1, 2)
	s.append(3, 4)
	require.EqualValues(t, 2, s.trim(math.MaxUint64, false))
	require.GreaterOrEqual(t, other.trim(math.MaxUint64, false), uint64(2), "the group must not hold another partition")
	s.run(1, 2, 3, 4)
}

func TestAt(t *testing.T) {
	s := newService(t, 1, 2, 3)
	s.run(1, 2, 3)
	for end := range 4 {
		past, err := At(t.Context(), s.log, uint64(end), add)
		require.NoError(t, err)
		require.Equal(t, model([]int{1, 2, 3}[:end]...), *past)
	}
	_, err := At(t.Context(), s.log, 4, add)
	require.ErrorAs(t, err, new(*partition.RangeError))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = At(ctx, s.log, 3, add)
	require.ErrorIs(t, err, context.Canceled)
	s.trim(1, false)
	_, err = At(t.Context(), s.log, 3, add)
	require.ErrorAs(t, err, new(*TrimmedError))
}

// TestHalfPublishedBatch stops the writer after it has indexed only the first record of an atomic batch.
func TestHalfPublishedBatch(t *testing.T) {
	s := inMemory(t, 1)
	armed := false
	faulty := vfstest.NewFault(s.fs, func(op vfstest.Op) error {
		if armed && op.Kind == vfstest.OpWrite && filepath.Ext(op.Path) == ".index" && op.Size > 16 {
			return vfstest.ShortWrite{N: 7, Err: syscall.EIO}
		}
		return nil
	})
	w, err := partition.Open(s.log, &partition.Options{FS: faulty, SegmentRecords: 100})
	require.NoError(t, err)
	armed = true
	_, err = w.AppendAtomic(lines(5, -2, -3), nil)
	require.ErrorIs(t, err, syscall.EIO)
	r, err := partition.OpenReader(s.log, &partition.Options{FS: s.fs})
	require.NoError(t, err)
	_, next := r.Bounds()
	require.NoError(t, r.Close())
	require.EqualValues(t, 2, next, "a reader sees a part of the batch")

	s.run(1)
	require.Error(t, w.Close())
	s.run(1, 5, -2, -3)
}

// TestTransfers lets goroutines decide from the state, append atomic batches at the expected offset, and read their writes.
func TestTransfers(t *testing.T) {
	testplan.Concurrent(t)
	s := newService(t)
	s.opts.snapshotEvery = time.Millisecond
	w, err := partition.Open(s.log, &partition.Options{FS: s.fs, SegmentRecords: 50})
	require.NoError(t, err)
	defer w.Close()
	p := s.open()
	ctx := patient(t)
	const workers, each = 4, 40
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for done := 0; done < each; {
				var expect uint64
				err := p.View(func(state *total, next uint64) {
					expect = next
					if state.Sum != 0 {
						t.Errorf("offset %d is inside a batch", next)
					}
				})
				if err == nil {
					_, err = w.AppendAtomic(lines(5, -2, -3), &partition.AppendOptions{Expect: &expect})
				}
				if err == nil {
					done++
				} else if !errors.As(err, new(*partition.ConflictError)) {
					t.Error(err)
					return
				}
				if err := p.Wait(ctx, expect+3); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	require.NoError(t, p.Close())
	require.Equal(t, 3*workers*each, s.applied)
	require.Empty(t, s.warned())
}
