package restore_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// TestCrashes stops a restore at each step that changes a file, and repeats it.
func TestCrashes(t *testing.T) {
	testplan.From(t, testplan.CI)
	type crash struct {
		damage
		op  int
		how int // an index into losses, or past them for a kill and for a full disk
	}
	losses := []vfstest.CrashConfig{{Data: vfstest.DataLost, Names: vfstest.NamesKept}, {Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: 1}}
	var crashes []crash
	for _, d := range restorable {
		if !slices.Contains([]string{"flip beside newer records", "missing index", "missing middle segment", "compressed and truncated", "gaps"}, d.name) {
			continue
		}
		w := newWorld(t)
		d.do(w)
		fsys := vfstest.NewFault(w.fs, nil)
		_, err := partition.Repair(t.Context(), "/log", options(fsys), restore)
		require.NoError(t, err)
		changes := slices.DeleteFunc(fsys.Ops(), func(op vfstest.Op) bool { return !changesLog(op) })
		for op := range len(changes) + 1 {
			for how := range len(losses) + 2 {
				crashes = append(crashes, crash{d, op, how})
			}
		}
	}
	for _, c := range testplan.Sample(t, crashes, 5, 30) {
		w := newWorld(t)
		c.do(w)
		failure, left := vfstest.ErrCrashed, c.op
		if c.how > len(losses) {
			failure = syscall.ENOSPC
		}
		_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(w.fs, func(op vfstest.Op) error {
			if !changesLog(op) {
				return nil
			}
			left--
			if left < 0 {
				return failure
			}
			return nil
		})), restore)
		if c.how < len(losses) {
			w.fs = w.fs.Crash(losses[c.how])
		} else {
			w.fs = w.fs.Kill()
		}
		t.Logf("%s, step %d, loss %d: %v", c.name, c.op, c.how, err)
		if err != nil {
			require.Empty(t, w.repair(restore).Left)
		}
		w.requireLog(records(0, total))
	}
}

func changesLog(op vfstest.Op) bool { return op.Kind.Changes() && op.Kind != vfstest.OpOpen }

// A killed restore may have left its records unsynced. The next one must sync them before it indexes them.
func TestRepeatSyncsTheRecords(t *testing.T) {
	w := newWorld(t)
	w.remove(100, "index")
	w.overwrite(150, 50, "y")
	written := false // A rewrite also syncs the file before it writes.
	_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(w.fs, func(op vfstest.Op) error {
		written = written || op.Kind == vfstest.OpWriteAt && filepath.ToSlash(op.Path) == file(100, "jsonl")
		if written && op.Kind == vfstest.OpSync && filepath.ToSlash(op.Path) == file(100, "jsonl") {
			return vfstest.ErrCrashed
		}
		return nil
	})), restore)
	require.ErrorIs(t, err, vfstest.ErrCrashed)
	w.fs = w.fs.Kill()
	w.repair(restore)
	w.fs = w.fs.Crash(vfstest.CrashConfig{})
	w.requireLog(records(0, total))
}

// An edit has moved the newest records, and the file has kept its size. The copy could not bring them back after a torn write.
func TestNewerRecordsAreNotOverwritten(t *testing.T) {
	w := newWorld(t)
	w.swap(280, "")
	w.swap(298, string(record(298))+"\n"+strings.Repeat("1", len(record(280)))+"\n")
	fsys := vfstest.NewFault(w.fs, nil)
	report, err := partition.Repair(t.Context(), "/log", options(fsys), restore)
	require.NoError(t, err)
	require.Empty(t, report.Left)
	for _, op := range fsys.Ops() {
		require.False(t, op.Kind == vfstest.OpWriteAt && filepath.ToSlash(op.Path) == file(200, "jsonl"), "the file was overwritten in place")
	}
	w.requireLog(records(0, total))
}

// A torn write over a blank line can leave spaces within a string. That is valid JSON, and no checksum covers it yet.
func TestTornRefillChangesNoRecord(t *testing.T) {
	w := newWorld(t)
	w.overwrite(150, 7, nuls(5000))
	w.repair(acceptLoss)
	w.remove(100, "index.recount") // Its old checksum would expose a torn record, but not every loss has one.
	written := false
	_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(w.fs, func(op vfstest.Op) error {
		if written && op.Kind == vfstest.OpSync {
			return vfstest.ErrCrashed
		}
		written = written || op.Kind == vfstest.OpWriteAt && op.Size >= len(record(150))
		return nil
	})), restore)
	require.ErrorIs(t, err, vfstest.ErrCrashed)
	for seed := range uint64(8) {
		crashed := world{t, w.fs.Crash(vfstest.CrashConfig{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: seed})}
		require.Empty(t, crashed.repair(restore).Left)
		crashed.requireLog(records(0, total))
	}
}

func TestCrashWhileCreatingEmptySegment(t *testing.T) {
	for step, done := 0, false; !done; step++ {
		w := world{t, vfstest.NewMem()}
		w.fill("/log", 1, records(0, 1))
		w.fill("/copy", 1, records(0, 1))
		w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
		p, err := partition.Open("/log", options(w.fs))
		require.NoError(t, err)
		require.NoError(t, p.Roll())
		require.NoError(t, p.Close())
		w.remove(1, "jsonl", "index")
		left := step
		_, err = partition.Repair(t.Context(), "/log", options(vfstest.NewFault(w.fs, func(op vfstest.Op) error {
			if changesLog(op) {
				left--
			}
			if left < 0 {
				return vfstest.ErrCrashed
			}
			return nil
		})), restore)
		w.fs, done = w.fs.Crash(vfstest.CrashConfig{}), left >= 0
		if err != nil {
			require.Empty(t, w.repair(restore).Left)
		}
		w.requireLog(records(0, 1))
	}
}

// TestCrashesAroundGap stops, at each step, the repair that fills a gap and the restore that replaces a part of it. The
// repeated command must give the same file as an undisturbed one.
func TestCrashesAroundGap(t *testing.T) {
	testplan.From(t, testplan.CI)
	var all [][]byte
	for n := range 30 {
		all = append(all, fmt.Appendf(nil, "[%*d]", 5+n%7*3, n))
	}
	emptied := func(w world) { w.remove(10, "index", "crc"); w.cut(file(10, "jsonl"), 0) }
	for name, c := range map[string]struct {
		do  func(w world)
		how partition.RepairOptions
	}{
		"fill":    {emptied, acceptLoss},
		"restore": {func(w world) { emptied(w); w.repair(acceptLoss) }, restore},
		"restore within the same size": {func(w world) {
			w.remove(10, "index")
			w.edit(file(10, "jsonl"), func(b []byte) []byte { clear(b[len(all[10])+1 : len(bytes.Join(all[10:15], []byte("\n")))]); return b })
			w.repair(acceptLoss)
		}, restore},
	} {
		t.Run(name, func(t *testing.T) {
			damaged := world{t, vfstest.NewMem()}
			damaged.fill("/log", 10, all)
			damaged.fill("/copy", 10, all[:15])
			damaged.write("/copy/partition.json.id", damaged.read("/log/partition.json.id"))
			c.do(damaged)
			whole := world{t, damaged.fs.Kill()}
			require.Empty(t, whole.repair(c.how).Left)
			for step, done := 0, false; !done; step++ {
				mem, left := damaged.fs.Kill(), step
				_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(mem, func(op vfstest.Op) error {
					if changesLog(op) {
						left--
					}
					if left >= 0 {
						return nil
					}
					if left == -1 && op.Kind == vfstest.OpWriteAt {
						return vfstest.ShortWrite{N: op.Size / 2, Err: vfstest.ErrCrashed}
					}
					return vfstest.ErrCrashed
				})), c.how)
				done = err == nil
				for _, loss := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept, vfstest.DataZeroed} {
					t.Logf("step %d, loss %d", step, loss)
					w := world{t, mem.Crash(vfstest.CrashConfig{Data: loss, Names: vfstest.NamesSubset, Seed: uint64(step)})}
					require.Empty(t, w.repair(c.how).Left)
					require.Equal(t, string(whole.read(file(10, "jsonl"))), string(w.read(file(10, "jsonl"))))
					require.Empty(t, w.repair(partition.RepairOptions{}).Actions)
				}
			}
		})
	}
}
