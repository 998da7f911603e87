package partition

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// repairActions previews and executes a repair, which must leave no problem, and returns the kinds of its actions.
func repairActions(t *testing.T, fsys vfs.FS, how RepairOptions) (kinds []string) {
	t.Helper()
	before := taken(t, fsys)
	preview, err := Repair(t.Context(), "p", &Options{FS: fsys}, how)
	require.NoError(t, err)
	require.Equal(t, before, taken(t, fsys))
	how.Execute = true
	report, err := Repair(t.Context(), "p", &Options{FS: fsys}, how)
	require.NoError(t, err)
	require.True(t, report.Done, report)
	require.Empty(t, report.Left)
	require.Len(t, preview.Actions, len(report.Actions))
	require.Empty(t, findings(t, fsys, false))
	for _, a := range report.Actions {
		kinds = append(kinds, a.Action)
	}
	return slices.Compact(kinds)
}

func erasedLog(t *testing.T, form string) *vfstest.Mem {
	mem := erasable(t, form)
	require.NoError(t, eraseIn(t, mem, secrets))
	return mem
}

// editLines replaces the lines of the first segment with the result of edit.
func editLines(t *testing.T, fsys vfs.FS, edit func(lines []string) []string) {
	lines := strings.Split(strings.TrimSuffix(fileText(t, fsys, firstPair.Records), "\n"), "\n")
	require.NoError(t, vfs.ReplaceFile(fsys, firstPair.Records, []byte(strings.Join(edit(lines), "\n")+"\n"), 0o600))
}

func TestErasedRecordsComeBack(t *testing.T) {
	for _, form := range []string{"plain", "compressed", "unsummed"} {
		old := taken(t, erasable(t, form))
		for _, exts := range [][]string{{"jsonl", "jsonl.zst"}, {"jsonl", "jsonl.zst", "crc"}} {
			for _, byRepair := range []bool{false, true} {
				mem := erasedLog(t, form)
				for _, ext := range exts {
					if name := "00000000000000000000." + ext; old[name] != "" {
						require.NoError(t, vfs.ReplaceFile(mem, "p/"+name, []byte(old[name]), 0o600))
					}
				}
				require.Equal(t, []string{"erasure 2+2", "erasure 6+1"}, findings(t, mem, false))
				if byRepair {
					require.Equal(t, []string{ActionErase}, repairActions(t, mem, RepairOptions{}))
				} else {
					require.NoError(t, eraseIn(t, mem, secrets))
				}
				requireErased(t, mem)
			}
		}
	}
}

func TestRepairKeepsErasedLines(t *testing.T) {
	t.Run("lost index", func(t *testing.T) {
		mem := erasedLog(t, "plain")
		require.NoError(t, mem.Remove(firstPair.Index))
		require.Equal(t, []string{ActionIndex}, repairActions(t, mem, RepairOptions{}))
		requireErased(t, mem)
	})
	t.Run("shorter line", func(t *testing.T) {
		mem := erasedLog(t, "plain")
		editLines(t, mem, func(lines []string) []string { return slices.Replace(lines, 1, 2, `"short"`) })
		require.NotContains(t, repairActions(t, mem, RepairOptions{}), ActionFill)
		require.Equal(t, []erasure.Entry{secrets}, erasuresOf(t, mem).Entries())
	})
	t.Run("hole in a pending block", func(t *testing.T) {
		mem := interrupted(t, "plain")
		overwrite(t, mem, firstPair.Records, 200, strings.Repeat("\x00", 100))
		require.ErrorContains(t, eraseIn(t, mem), "first restore the records with 'jlq repair --from COPY p', or run 'jlq repair p'")
		require.Equal(t, []string{ActionFill, ActionErase}, repairActions(t, mem, RepairOptions{}))
		require.Equal(t, erasedLines()[2:], recordsIn(t, mem)[2:])
	})
	t.Run("missing pending segment", func(t *testing.T) {
		mem := interrupted(t, "plain")
		require.NoError(t, mem.Rename(firstPair.Records, "away"))
		require.NoError(t, eraseIn(t, mem))
		require.NoError(t, mem.Rename("away", firstPair.Records))
		require.Equal(t, []string{ActionErase}, repairActions(t, mem, RepairOptions{}))
		requireErased(t, mem)
	})
	t.Run("edited masked record", func(t *testing.T) {
		mem := erasedLog(t, "plain")
		editLines(t, mem, func(lines []string) []string { return slices.Replace(lines, 6, 7, `{"number":12345678}`) })
		require.Contains(t, repairActions(t, mem, RepairOptions{}), ActionErasures)
		require.Equal(t, `{"number":12345678}`, recordsIn(t, mem)[6])
	})
}

func TestRepairDamagedErasures(t *testing.T) {
	mem, path := erasedLog(t, "plain"), "p/"+filename.Erasures
	damaged := strings.Replace(fileText(t, mem, path), "[2,4]", "[2,5]", 1)
	saveInPlace(t, mem, path, damaged)
	require.Equal(t, []string{"erasure 0+0"}, findings(t, mem, false))
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
	require.Equal(t, []string{ActionErasures}, repairActions(t, mem, RepairOptions{}))
	require.Equal(t, erasedLines(), recordsIn(t, mem))
	require.Equal(t, secrets.Records, erasuresOf(t, mem).Within(0, 15).Records)
	require.Equal(t, damaged, fileText(t, mem, path+filename.BadExt))
}

// No crash of a repair lets the next one erase a record that has moved to a listed offset.
func TestRepairMovesErasures(t *testing.T) {
	start := erasedLog(t, "plain")
	var want []string
	editLines(t, start, func(lines []string) []string {
		lines = slices.Insert(slices.Delete(lines, 0, 1), 8, `"new"`)
		want = append(slices.Clone(lines), erasedLines()[10:]...)
		return lines
	})
	counted := vfstest.NewFault(copyOf(start), nil)
	how := RepairOptions{Execute: true, Renumber: true}
	_, err := Repair(t.Context(), "p", &Options{FS: counted}, how)
	require.NoError(t, err)
	for _, op := range counted.Ops() {
		if op.Kind != vfstest.OpRename && op.Kind != vfstest.OpSyncDir {
			continue
		}
		mem := copyOf(start)
		_, err := Repair(t.Context(), "p", &Options{FS: vfstest.NewFault(mem, vfstest.CrashAt(op.N))}, how)
		require.Error(t, err)
		mem = mem.Kill()
		require.NotContains(t, repairActions(t, mem, RepairOptions{Renumber: true}), ActionFill)
		require.Equal(t, want, recordsIn(t, mem))
		require.Equal(t, []string{"erased 1+2", "erased 5+1", "erased 11+1", "erased 12+1"}, findings(t, mem, true))
	}
}

func TestRepairErasesNoMovedRecord(t *testing.T) {
	for first, e := range map[string]erasure.Entry{
		`   `: {Records: []erasure.Range{{From: 1, To: 2}}},
		`"*"`: {Masks: []erasure.Mask{{Offset: 1, Start: 1, End: 2}}},
	} {
		mem := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: mem})
		_, err := p.AppendBatch([][]byte{[]byte(`"a"`), []byte(`"b"`), []byte(`"c"`)})
		require.NoError(t, errors.Join(err, p.Close()))
		require.NoError(t, eraseIn(t, mem, e))
		editLines(t, mem, func(lines []string) []string { return slices.Sorted(slices.Values(lines)) })
		repairActions(t, mem, RepairOptions{Renumber: true})
		require.Equal(t, []string{first, `"a"`, `"c"`}, recordsIn(t, mem))
	}
}

func TestErasedOffsetsAreNotReused(t *testing.T) {
	mem := erasedLog(t, "plain")
	for _, name := range slices.Concat(filename.SegmentFiles(10), filename.SegmentFiles(15), []string{filename.Partition}) {
		require.NoError(t, ignoreMissing(mem.Remove("p/"+name)))
	}
	require.Equal(t, []string{"erasure 10+0"}, findings(t, mem, false))
	_, err := Open("p", &Options{FS: mem})
	require.ErrorContains(t, err, "past the end of the log")
	require.Equal(t, []string{ActionErasures}, repairActions(t, mem, RepairOptions{}))
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err = p.AppendBatch(secretBatch()[10:])
	require.NoError(t, errors.Join(err, p.Close()))
	require.Empty(t, repairActions(t, mem, RepairOptions{}))
	require.Equal(t, append(erasedLines()[:10], secretLines()[10:]...), recordsIn(t, mem))
}

func TestVerifyLimitsErasedNotes(t *testing.T) {
	mem, n := vfstest.NewMem(), testplan.Count(400, 4000, 40_000)
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.AppendBatch(someLines(0, n))
	require.NoError(t, errors.Join(err, p.Close()))
	var e erasure.Entry
	for offset := 0; offset < n; offset += 2 {
		e.Add(uint64(offset))
	}
	old := fileText(t, mem, segment.PairAt("p", 0).Records)
	require.NoError(t, eraseIn(t, mem, e))
	found := findings(t, mem, true)
	require.Equal(t, []string{"erased 198+1", fmt.Sprintf("erased 200+%d", n/2-100)}, found[99:])
	saveInPlace(t, mem, firstPair.Records, old)
	require.Len(t, findings(t, mem, false), 101)
}
