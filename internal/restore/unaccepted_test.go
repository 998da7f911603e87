package restore_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// A repair accepts no changed record, whatever else it repairs, so a restore still brings the original back.
func TestRestoreAfterRepairOfTheRest(t *testing.T) {
	const active = 200
	edit := func(w world, n int, change func(line []byte) []byte) {
		w.edit(file(n/100*100, "jsonl"), func(b []byte) []byte { return bytes.Replace(b, record(n), change(record(n)), 1) })
	}
	edits := map[string]func([]byte) []byte{
		"flipped": func(line []byte) []byte { line[len(line)-5] ^= 1; return line },
		"longer":  func(line []byte) []byte { return append([]byte(" "), line...) },
		"shorter": func(line []byte) []byte { return append(line[:len(line)-5:len(line)-5], line[len(line)-4:]...) },
	}
	for damageName, c := range map[string]struct {
		edited int
		damage func(world)
	}{
		"nothing else":             {150, func(world) {}},
		"lost index":               {150, func(w world) { w.remove(100, "index") }},
		"lost index of last block": {199, func(w world) { w.remove(100, "index") }},
		"hole in another block":    {190, func(w world) { w.overwrite(105, 7, nuls(5000)) }},
		"lost end":                 {105, func(w world) { w.cut(file(100, "jsonl"), 150_001) }},
		"lost last newline":        {199, func(w world) { w.edit(file(100, "jsonl"), bytes.TrimSpace) }},
		"zeroed newline":           {152, func(w world) { w.overwrite(150, len(record(150)), nuls(1)) }},
		"torn tail": {total - 1, func(w world) {
			w.edit(file(active, "jsonl"), func(b []byte) []byte { return append(b, `{"n":`...) })
		}},
		"damaged checksum of another block": {190, func(w world) {
			w.edit(file(100, "crc"), func(b []byte) []byte { b[3] ^= 1; return b })
		}},
	} {
		for editName, change := range edits {
			t.Run(damageName+"/"+editName, func(t *testing.T) {
				w := newWorld(t)
				c.damage(w)
				edit(w, c.edited, change)
				how := partition.RepairOptions{Execute: true, Renumber: true, AddChecksums: true}
				for range 2 {
					report := w.repair(how)
					require.Len(t, report.Left, 1)
					require.Contains(t, report.Left[0], "--accept-edits")
					require.False(t, report.Edited)
				}
				if editName == "flipped" {
					accepted := w.repair(partition.RepairOptions{AcceptEdits: true})
					require.Len(t, accepted.Actions, 1, "everything else is repaired")
				}
				w.repair(w.addCopy("/complete", records(0, total)))
				require.Contains(t, string(w.read(file(c.edited/100*100, "jsonl"))), "\n"+string(record(c.edited))+"\n")
				require.Empty(t, w.repair(acceptLoss).Left)
				w.requireLog(records(0, total))
			})
		}
	}
}

// After a crash, the blank lines of a repair fail the old checksums. The next repair must not take them for an edit, and
// must still keep the checksum of a real one.
func TestInterruptedRepairIsNoEdit(t *testing.T) {
	testplan.From(t, testplan.CI)
	kept := vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}
	for name, c := range map[string]struct {
		damage func(world)
		left   int
	}{
		"hole":      {func(w world) { w.overwrite(150, 7, nuls(5000)) }, 0},
		"truncated": {func(w world) { w.cut(file(100, "jsonl"), 70_001) }, 0},
		"emptied":   {func(w world) { w.cut(file(100, "jsonl"), 0) }, 0},
		"lost end":  {func(w world) { w.cut(file(200, "jsonl"), 70_001) }, 0},
		"hole and flipped bit": {func(w world) {
			w.overwrite(150, 7, nuls(5000))
			w.overwrite(190, 100, "?")
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			damaged := newWorld(t)
			c.damage(damaged)
			whole := vfstest.NewFault(damaged.fs.Crash(kept), nil)
			_, err := partition.Repair(t.Context(), "/log", options(whole), acceptLoss)
			require.NoError(t, err)
			for _, op := range whole.Ops() {
				if !op.Kind.Changes() {
					continue
				}
				mem := damaged.fs.Crash(kept)
				_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(mem, vfstest.CrashAt(op.N))), acceptLoss)
				require.Error(t, err)
				for _, loss := range []vfstest.CrashConfig{kept, {Data: vfstest.DataLost, Names: vfstest.NamesLost}} {
					w := world{t, mem.Crash(loss)}
					require.Len(t, w.repair(partition.RepairOptions{Execute: true, Renumber: true}).Left, c.left, op)
				}
			}
		})
	}
}
