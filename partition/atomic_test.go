package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// command returns the three events of command n.
func command(n int) (events [][]byte) {
	for i := range 3 {
		events = append(events, fmt.Appendf(nil, `{"command":%d,"event":%d}`, n, i))
	}
	return events
}

// requireCommand appends command n under its own key, and checks its first offset.
func requireCommand(t *testing.T, p *Partition, n int, want uint64) {
	t.Helper()
	first, err := p.AppendAtomic(command(n), &AppendOptions{Key: fmt.Sprint(n)})
	require.NoError(t, err)
	require.Equal(t, want, first)
}

// withLog runs do on an open log.
func withLog(t *testing.T, path string, opts *Options, do func(*Partition)) {
	t.Helper()
	p := mustOpen(t, path, opts)
	defer func() { require.NoError(t, p.Close()) }()
	do(p)
}

var atomicModes = []Options{{}, {Sync: SyncInterval}, {Sync: SyncOS}, {Sync: SyncBuffered}, {Shared: true}, {Shared: true, Sync: SyncOS}}

func TestAppendAtomic(t *testing.T) {
	for _, opts := range atomicModes {
		opts.FS, opts.SegmentRecords = vfstest.NewMem(), 2
		withLog(t, "/p", &opts, func(p *Partition) {
			_, err := p.Append([]byte(`0`))
			require.NoError(t, err)
			requireCommand(t, p, 1, 1)
			require.EqualValues(t, 4, p.Durable())
			requireCommand(t, p, 1, 1)

			for _, other := range [][][]byte{command(2), command(1)[:2], append(command(1), []byte(`0`)), nil} {
				_, err = p.AppendAtomic(other, &AppendOptions{Key: "1"})
				require.ErrorIs(t, err, ErrKeyReused)
			}
			for _, data := range [][][]byte{command(2), nil} {
				_, err = p.AppendAtomic(data, &AppendOptions{Key: "2", Expect: new(uint64(1))})
				require.Equal(t, &ConflictError{Expect: 1, Next: 4}, err)
			}
			_, err = p.AppendAtomic([][]byte{[]byte(`1`), []byte(`{`)}, &AppendOptions{Key: "2"})
			require.ErrorAs(t, err, new(*RecordError))
			for range 2 {
				first, err := p.AppendAtomic(command(2), &AppendOptions{Key: "2", Expect: new(uint64(4))})
				require.NoError(t, err)
				require.EqualValues(t, 4, first)
			}
			for _, want := range []uint64{7, 10} {
				first, err := p.AppendAtomic(command(2), nil)
				require.NoError(t, err)
				require.Equal(t, want, first)
			}
		})
	}
}

func TestAppendAtomicRefusals(t *testing.T) {
	opts := &Options{FS: vfstest.NewMem(), Validate: Frame}
	half := bytes.Repeat([]byte("x"), batches.MaxBytes/2-1)
	for path, data := range map[string][][]byte{"/plain.jsonl": command(0), "/p": {half, half, []byte("x")}} {
		withLog(t, path, opts, func(p *Partition) {
			_, err := p.AppendAtomic(data, nil)
			require.ErrorIs(t, err, ErrNotAtomic)
			require.Zero(t, p.Writer().Next())
		})
	}
	withLog(t, "/p", opts, func(p *Partition) {
		_, err := p.AppendAtomic([][]byte{half, half}, nil)
		require.NoError(t, err)
	})
	p, err := OpenReader("/p", opts)
	require.NoError(t, err)
	_, err = p.AppendAtomic(command(0), nil)
	require.ErrorIs(t, err, ErrReadOnly)
	require.NoError(t, p.Close())
}

func TestKeysOutliveSegments(t *testing.T) {
	dir, opts := t.TempDir(), &Options{SegmentRecords: 3, Compress: true}
	for _, before := range []uint64{0, 3, 12, 12} {
		withLog(t, dir, opts, func(p *Partition) {
			for n := range 4 {
				requireCommand(t, p, n, uint64(3*n))
			}
			require.NoError(t, p.Trim(before))
		})
	}
}

// A restored backup can have a journal that is ahead of its records. A batch whose records are missing is stored again
// when its key is repeated.
func TestKeysOfLostRecords(t *testing.T) {
	for _, olderRelease := range []bool{false, true} {
		dir, backup := t.TempDir(), t.TempDir()
		withLog(t, dir, nil, func(p *Partition) { requireCommand(t, p, 0, 0) })
		require.NoError(t, os.CopyFS(backup, os.DirFS(dir)))
		withLog(t, dir, nil, func(p *Partition) { requireCommand(t, p, 1, 3) })

		grow := func(p *Partition) {
			_, err := p.AppendBatch(command(9))
			require.NoError(t, err)
		}
		if olderRelease { // it does not see the journal
			withLog(t, backup, nil, grow)
		}
		require.NoError(t, os.Rename(filepath.Join(dir, filename.Batches), filepath.Join(backup, filename.Batches)))
		var warnings strings.Builder
		withLog(t, backup, &Options{Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, func(p *Partition) {
			if !olderRelease {
				grow(p)
				require.NoError(t, p.Trim(6))
			}
			requireCommand(t, p, 0, 0)
			requireCommand(t, p, 1, 6)
			requireCommand(t, p, 1, 6)
		})
		require.Equal(t, olderRelease, strings.Contains(warnings.String(), "stored records again"))
	}
}

// If several callers send the same keyed batches between ordinary appends, each batch is stored once, and all callers
// get its offset.
func TestAppendAtomicConcurrently(t *testing.T) {
	const callers, commands = 6, 30
	for _, opts := range atomicModes {
		opts.FS, opts.SegmentRecords = vfstest.NewMem(), 50
		withLog(t, "/p", &opts, func(p *Partition) {
			writers := []*Partition{p, p}
			if opts.Shared {
				second, err := Open("/p", &opts)
				require.NoError(t, err)
				defer func() { require.NoError(t, second.Close()) }()
				writers[1] = second
			}
			var firsts [callers][commands]uint64
			var errs [callers]error
			var wg sync.WaitGroup
			for c := range callers {
				wg.Go(func() {
					for n := range commands {
						first, err := writers[c%2].AppendAtomic(command(n), &AppendOptions{Key: fmt.Sprint(n)})
						_, plainErr := writers[c%2].Append([]byte(`0`))
						firsts[c][n], errs[c] = first, errors.Join(errs[c], err, plainErr)
					}
				})
			}
			wg.Wait()
			require.NoError(t, errors.Join(errs[:]...))
			for c := range callers {
				require.Equal(t, firsts[0], firsts[c])
			}
			for n, first := range firsts[0] {
				for i, want := range command(n) {
					got, err := p.Get(first + uint64(i))
					require.NoError(t, err)
					require.Equal(t, want, got)
				}
			}
			_, next := p.Bounds()
			require.EqualValues(t, (3+callers)*commands, next)
		})
	}
}

// Every later version must recover this stored log, whose writer was killed during its third batch.
func TestGoldenJournal(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("..", "testdata", "batches-v1"))))
	withLog(t, dir, nil, func(p *Partition) {
		require.EqualValues(t, len(command(2)[0])+1, p.Recovery().TornBytes)
		require.EqualValues(t, 6, p.Durable())
		for n := range 3 {
			requireCommand(t, p, n, uint64(3*n))
		}
		require.EqualValues(t, 9, p.Durable())
	})
}

// The lookup of a key cannot check records that are trimmed. A loss of records must therefore be noticed before the
// trim, or a repeated batch would not be stored.
func TestKeysOfLostAndTrimmedRecords(t *testing.T) {
	opts := &Options{SegmentRecords: 6, Logger: slog.New(slog.DiscardHandler)}
	first := func(dir string) string { return segment.PairAt(dir, 0).Records }
	// trimUnseen trims as an older release does, or as another copy was before it replaced the log.
	trimUnseen := func(dir string, before uint64) error {
		journal, aside := filepath.Join(dir, filename.Batches), filepath.Join(t.TempDir(), "journal")
		require.NoError(t, os.Rename(journal, aside))
		withLog(t, dir, opts, func(p *Partition) { require.NoError(t, p.Trim(before)) })
		return os.Rename(aside, journal)
	}
	for name, c := range map[string]struct {
		change func(dir string) error
		want   []uint64 // the offsets of the repeats
	}{
		"missing":        {func(dir string) error { return os.Remove(first(dir)) }, []uint64{9, 12, 6}},
		"truncated":      {func(dir string) error { return os.Truncate(first(dir), 100) }, []uint64{0, 9, 6}},
		"partly trimmed": {func(dir string) error { return trimUnseen(dir, 6) }, []uint64{0, 3, 6}},
		"wholly trimmed": {func(dir string) error { return trimUnseen(dir, 9) }, []uint64{9, 12, 15}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			withLog(t, dir, opts, func(p *Partition) {
				for n := range 3 {
					requireCommand(t, p, n, uint64(3*n))
				}
			})
			require.NoError(t, c.change(dir))
			withLog(t, dir, opts, func(p *Partition) {
				require.NoError(t, p.Trim(9))
				for n, want := range c.want {
					requireCommand(t, p, n, want)
				}
			})
		})
	}
}

// fullIndex is a file system on which no space can be reserved.
type fullIndex struct{ vfs.FS }

type unreservable struct{ vfs.File }

func (f fullIndex) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.Open(name, flag, perm)
	return unreservable{file}, err
}

func (unreservable) Reserve(int64, int64) error { return syscall.ENOSPC }

func TestAtomicBatchReservesItsIndex(t *testing.T) {
	withLog(t, "/p", &Options{FS: fullIndex{vfstest.NewMem()}}, func(p *Partition) {
		_, err := p.AppendAtomic(slices.Repeat(command(0), 100), &AppendOptions{Key: "0"})
		require.ErrorIs(t, err, syscall.ENOSPC)
		requireCommand(t, p, 0, 0)
	})
}
