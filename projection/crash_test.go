package projection

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// crashAtChange returns a file system that fails from its nth change on, and a function that reports whether it has.
func crashAtChange(fsys vfs.FS, n int) (_ vfs.FS, crashed func() bool) {
	var changes atomic.Int64
	crashed = func() bool { return changes.Load() >= int64(n) }
	return vfstest.NewFault(fsys, func(op vfstest.Op) error {
		if op.Kind.Changes() {
			changes.Add(1)
		}
		if crashed() {
			return vfstest.ErrCrashed
		}
		return nil
	}), crashed
}

// runUntilCrash catches up and closes a projection on a file system that may fail at any moment.
func (s *service) runUntilCrash(crashed func() bool) {
	p, err := s.tryOpen()
	if err == nil {
		err = errors.Join(p.Wait(patient(s.T), 0), p.Close())
	}
	require.True(s, err == nil || crashed(), err)
}

// TestCrashMatrix kills a projection before each change of a file. The log is then trimmed as far as the group allows,
// before or after a restart, and the power fails. The state must be right after that.
func TestCrashMatrix(t *testing.T) {
	testplan.Concurrent(t)
	for _, start := range []string{"first", "later"} {
		for _, then := range []string{"trim", "restart and trim"} {
			t.Run(start+"/"+then, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for n, finished := 1, false; !finished; n++ {
						s := inMemory(t, 1, 2)
						mem := s.fs.(*vfstest.Mem)
						s.opts.snapshotEvery = -1
						if start == "later" {
							s.run(1, 2)
						}
						s.append(3, 4, 5)
						var crashed func() bool
						s.fs, crashed = crashAtChange(mem, n)
						s.runUntilCrash(crashed)
						finished = !crashed()

						mem = mem.Kill()
						s.fs = mem
						var restarted *Projection[total]
						if then == "restart and trim" {
							restarted = s.open()
							synctest.Wait()
						}
						// Without a group, nothing has promised to keep any record.
						if _, err := mem.Stat(filepath.Join(s.log, "offsets.json")); err == nil {
							s.trim(math.MaxUint64, false)
						}
						for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
							after := serviceIn(t, mem.Crash(vfstest.CrashConfig{Names: names, Seed: uint64(n)}), "/")
							after.run(1, 2, 3, 4, 5)
							require.Empty(t, after.warned(), "change %d", n)
						}
						if restarted != nil {
							require.ErrorIs(t, restarted.Close(), vfstest.ErrCrashed)
						}
					}
				})
			})
		}
	}
}

func TestSnapshotIsNotAheadOfLog(t *testing.T) {
	s := inMemory(t, 1)
	w, err := partition.Open(s.log, &partition.Options{FS: s.fs, Sync: partition.SyncOS, SegmentRecords: 100})
	require.NoError(t, err)
	_, err = w.AppendBatch(lines(2, 3))
	require.NoError(t, err)
	s.run(1, 2, 3)
	s.fs = s.fs.(*vfstest.Mem).Crash(vfstest.CrashConfig{})
	require.Error(t, w.Close())
	s.write(func(w *partition.Partition) error { return w.AppendAt(3, lines(4)...) })
	require.Equal(t, 1, s.run(1, 2, 3, 4))
}

func TestFailedSave(t *testing.T) {
	for kind, stops := range map[vfstest.OpKind]bool{vfstest.OpWrite: false, vfstest.OpSync: true} {
		synctest.Test(t, func(t *testing.T) {
			s := inMemory(t, 1)
			s.fs = vfstest.NewFault(s.fs, func(op vfstest.Op) error {
				if op.Kind == kind && filepath.Base(op.Path) == "total.json.tmp" {
					return syscall.EIO
				}
				return nil
			})
			p := s.open()
			time.Sleep(defaultSnapshotEvery)
			synctest.Wait()
			require.Equal(t, stops, p.Wait(t.Context(), 1) != nil)
			require.ErrorIs(t, p.Close(), syscall.EIO)
			require.Zero(t, s.trim(math.MaxUint64, false))
		})
	}
}

// TestModel mixes appends, snapshots and trims with kills and power losses. Every state that a view shows must be that
// of a prefix of the log, and each restart must reach the state of the whole log.
func TestModel(t *testing.T) {
	testplan.Concurrent(t)
	for i := range testplan.Count(2, 10, 200) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			random := testplan.Rand(t)
			synctest.Test(t, func(t *testing.T) {
				s := inMemory(t)
				mem := s.fs.(*vfstest.Mem)
				var amounts []int
				for range 8 {
					w, err := partition.Open(s.log, &partition.Options{FS: mem, Sync: partition.SyncOS, SegmentRecords: 4})
					require.NoError(t, err)
					_, next := w.Bounds()
					amounts = amounts[:next] // A power loss takes the records that were not synced.
					require.NoError(t, w.Sync())
					s.fs = mem
					s.run(amounts...)

					var crashed func() bool
					s.fs, crashed = crashAtChange(mem, 1+random.IntN(150))
					p, err := s.tryOpen()
					for step := 0; err == nil && step < 12; step++ {
						switch batch := []int{1 + random.IntN(3), 1 + random.IntN(3)}; random.IntN(5) {
						case 0:
							_, failed := w.AppendAtomic(lines(batch...), nil)
							require.NoError(t, failed)
							amounts = append(amounts, batch...)
						case 1, 2:
							_, failed := w.AppendBatch(lines(batch...))
							require.NoError(t, failed)
							amounts = append(amounts, batch...)
						case 3:
							time.Sleep(defaultSnapshotEvery)
							synctest.Wait()
						case 4:
							_, failed := w.ApplyTrim(partition.TrimPolicy{Before: uint64(len(amounts))})
							require.NoError(t, failed)
						}
						if err = p.Wait(patient(t), uint64(len(amounts))); err == nil {
							err = p.View(func(got *total, next uint64) { require.Equal(t, model(amounts[:next]...), *got) })
						}
					}
					require.True(t, err == nil || crashed(), err)

					synctest.Wait()
					if random.IntN(2) == 0 {
						mem = mem.Kill()
					} else {
						data := []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept, vfstest.DataTorn}[random.IntN(3)]
						mem = mem.Crash(vfstest.CrashConfig{Data: data, Names: vfstest.NamesSubset, Seed: random.Uint64()})
					}
					require.Error(t, w.Close())
					if p != nil {
						require.ErrorIs(t, p.Close(), vfstest.ErrCrashed)
					}
				}
				require.NotContains(t, s.warned(), "rebuilding")
			})
		})
	}
}
