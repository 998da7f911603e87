package restore_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

var renumber = partition.RepairOptions{Execute: true, Renumber: true}

// partlyRestored returns a log whose middle segment was deleted, and restored from a copy that ends at record 150.
func partlyRestored(t *testing.T) world {
	w := newWorld(t)
	w.fill("/early", 70, records(0, 150))
	w.write("/early/partition.json.id", w.read("/log/partition.json.id"))
	w.remove(100, "jsonl", "index", "crc")
	require.Len(t, w.repair(partition.RepairOptions{From: "/early", Execute: true}).Left, 1)
	return w
}

// requireGap checks that the log needs no repair, and has every record at its offset except those from 150 to 199.
func (w world) requireGap() {
	report := w.repair(partition.RepairOptions{})
	require.Empty(w, report.Actions)
	require.Empty(w, report.Left)
	log, err := reader.Open("/log", &reader.Options{FS: w.fs, OnMismatch: reader.MismatchFail})
	require.NoError(w, err)
	defer log.Close()
	var lines []byte
	for block, err := range log.Blocks(0, total) {
		require.NoError(w, err)
		lines = append(lines, block.Data...)
	}
	want := slices.Concat(records(0, 150), make([][]byte, 50), records(200, total), [][]byte{nil})
	require.True(w, bytes.Equal(bytes.Join(want, []byte("\n")), lines))
}

func TestPartialRestoreIsAcceptedOnlyWithRenumber(t *testing.T) {
	w := partlyRestored(t)
	before := w.files()
	report := w.repair(acceptLoss)
	require.Len(t, report.Left, 1)
	require.Contains(t, report.Left[0], "lacks 50 records before the next segment at offset 200")
	require.Contains(t, report.Left[0], "'jlq repair --renumber --execute ")
	require.Equal(t, before, w.files())

	report = w.repair(renumber)
	require.Empty(t, report.Left)
	require.Contains(t, report.Shifts[0], "the offsets 100 to 199 may have changed")
	w.requireGap()
	require.Empty(t, w.repair(restore).Left)
	w.requireLog(records(0, total))
}

func TestCompleteCopyFinishesPartialRestore(t *testing.T) {
	w := partlyRestored(t)
	require.Empty(t, w.repair(restore).Left)
	w.requireLog(records(0, total))
}

// Blank lines must not take the offsets of a segment that may come back, or of one that exists.
func TestRenumberPadsNoOtherSegment(t *testing.T) {
	stray := func(w world, base, from, to int) {
		w.write(file(base, "jsonl"), append(bytes.Join(records(from, to), []byte("\n")), '\n'))
	}
	for name, c := range map[string]struct {
		do    func(w world)
		short int // the segment that must stay as it is
	}{
		"its index shows its end":      {func(w world) { w.remove(100, "jsonl", "index", "crc"); w.remove(0, "crc") }, 0},
		"its checksums show its end":   {func(w world) { w.remove(100, "jsonl", "index", "crc"); w.remove(0, "index") }, 0},
		"it lies in the previous one":  {func(w world) { stray(w, 150, 150, 160) }, 150},
		"the next one lies in it":      {func(w world) { w.remove(100, "index"); stray(w, 100, 100, 110); stray(w, 150, 150, 160) }, 100},
		"the next base is implausible": {func(w world) { w.remove(200, "index", "crc"); stray(w, 1<<28+201, 0, 1) }, 200},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.do(w)
			report := w.repair(partition.RepairOptions{Renumber: true})
			require.NotEmpty(t, report.Left)
			for _, a := range report.Actions {
				require.False(t, a.Action == partition.ActionFill && a.Offset >= uint64(c.short), "%v", a)
			}
		})
	}
}

// TestPaddingCrashes loses power before each step of the repair that accepts a partial restore, and repeats that repair.
func TestPaddingCrashes(t *testing.T) {
	testplan.From(t, testplan.CI)
	start := partlyRestored(t).fs
	copyOfStart := func() *vfstest.Mem {
		return start.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
	}
	run := func(fsys vfs.FS) error {
		_, err := partition.Repair(t.Context(), "/log", options(fsys), renumber)
		return err
	}
	whole := vfstest.NewFault(copyOfStart(), nil)
	require.NoError(t, run(whole))
	type crash struct {
		op   int
		loss vfstest.CrashConfig
	}
	var crashes []crash
	for _, op := range slices.DeleteFunc(whole.Ops(), func(op vfstest.Op) bool { return !changesLog(op) }) {
		for _, data := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept, vfstest.DataTorn, vfstest.DataZeroed} {
			crashes = append(crashes, crash{op.N, vfstest.CrashConfig{Data: data, Names: vfstest.NamesSubset, Seed: uint64(op.N)}})
		}
	}
	for _, c := range testplan.Sample(t, crashes, 5, 15) {
		mem := copyOfStart()
		require.Error(t, run(vfstest.NewFault(mem, vfstest.CrashAt(c.op))))
		t.Logf("operation %d, %+v", c.op, c.loss)
		w := world{t, mem.Crash(c.loss)}
		require.Empty(t, w.repair(renumber).Left)
		w.requireGap()
		require.Empty(t, w.repair(restore).Left)
		w.requireLog(records(0, total))
		w.requireNoTemps()
	}
}
