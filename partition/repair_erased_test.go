package partition

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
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
		require.NotContains(t, repairActions(t, mem, RepairOptions{AcceptEdits: true}), ActionFill)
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
		require.Contains(t, repairActions(t, mem, RepairOptions{AcceptEdits: true}), ActionErasures)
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

// After lines were deleted and inserted, a repair moves the listed erasures with their records. No crash may let the
// next repair erase another record that has moved to a listed offset.
func TestRepairMovesErasures(t *testing.T) {
	start := erasedLog(t, "plain")
	var want []string
	editLines(t, start, func(lines []string) []string {
		lines = slices.Insert(slices.Delete(lines, 0, 1), 8, `"new"`)
		want = append(slices.Clone(lines), erasedLines()[10:]...)
		return lines
	})
	counted := vfstest.NewFault(copyOf(start), nil)
	how := RepairOptions{Execute: true, Renumber: true, AcceptEdits: true}
	report, err := Repair(t.Context(), "p", &Options{FS: counted}, how)
	require.NoError(t, err)
	require.Empty(t, report.Left, "a refused repair has no step to crash in")
	for _, op := range counted.Ops() {
		if op.Kind != vfstest.OpRename && op.Kind != vfstest.OpSyncDir {
			continue
		}
		mem := copyOf(start)
		_, err := Repair(t.Context(), "p", &Options{FS: vfstest.NewFault(mem, vfstest.CrashAt(op.N))}, how)
		require.Error(t, err)
		mem = mem.Kill()
		require.NotContains(t, repairActions(t, mem, RepairOptions{Renumber: true, AcceptEdits: true}), ActionFill)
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
		repairActions(t, mem, RepairOptions{Renumber: true, AcceptEdits: true})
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

func TestRepairKeepsReturnedRecordAmongMovedLines(t *testing.T) {
	mem := erasedLog(t, "plain")
	editLines(t, mem, func(lines []string) []string {
		lines[6] = secretLines()[6]
		return slices.Insert(lines[1:], 8, `"new"`)
	})
	var log strings.Builder
	before, opts := fileText(t, mem, firstPair.Records), &Options{FS: mem, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	report, err := Repair(t.Context(), "p", opts, RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
	require.NoError(t, err)
	require.True(t, report.Done)
	require.Contains(t, log.String(), "may hold erased records again, but their offsets are in doubt")
	require.Equal(t, before, fileText(t, mem, firstPair.Records))
}

// An invalid line at an erased offset takes two repairs. The first removes the offset from the list of erasures, and
// the second treats the line as damage.
func TestRepairOfInvalidLineAtErasedOffset(t *testing.T) {
	mem, want := erasedLog(t, "plain"), erasedLines()
	editLines(t, mem, func(lines []string) []string { return slices.Replace(lines, 2, 3, "junk") })
	report, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(report.Left), "run 'jlq repair' again")
	require.Contains(t, fileText(t, mem, firstPair.Records), "junk")
	require.Contains(t, repairActions(t, mem, RepairOptions{}), ActionFill)
	require.Equal(t, slices.Delete(want, 2, 3), slices.Delete(recordsIn(t, mem), 2, 3))
}

// Damage that appears after the planning stops the erasure in its segment only, and the report does not claim it.
func TestRepairSkipsErasureInSegmentDamagedMeanwhile(t *testing.T) {
	mem := interrupted(t, "plain")
	before := fileText(t, mem, firstPair.Records)
	report, err := executeRepair(t, changingBefore(mem, 1, vfstest.OpLock, firstPair.Records, func() {
		require.NoError(t, mem.Remove(firstPair.Index))
	}))
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(report.Left), "cannot erase in segment 0")
	require.Len(t, report.Actions, 1)
	require.Equal(t, uint64(11), report.Actions[0].Offset)
	require.Equal(t, before, fileText(t, mem, firstPair.Records))
	require.Contains(t, repairActions(t, mem, RepairOptions{}), ActionErase)
	requireErased(t, mem)
}

// The empty line of a lost record is the only one of its length. That must not identify a longer line that an edit has
// moved to its offset.
func TestRepairKeepsRecordAtErasedGap(t *testing.T) {
	h := newEditHistory(t, rand.New(rand.NewPCG(1, 1)))
	require.Nil(t, h.key, "an audit log would identify its records by their hashes")
	editLines(t, h.mem, func(lines []string) []string { return lines[:editedRecords-1] })
	require.True(t, h.repair(RepairOptions{Renumber: true}, -1).Done)
	require.NoError(t, eraseIn(t, h.mem, erasure.Entry{Records: []erasure.Range{{From: editedRecords - 1, To: editedRecords}}}))
	require.NoError(t, ignoreMissing(h.mem.Remove(firstPair.Checksums())))

	var moved string
	editLines(t, h.mem, func(lines []string) []string {
		moved = lines[editedRecords-2]
		return append(lines[:editedRecords-2], "", moved)
	})
	require.Contains(t, fmt.Sprint(h.repair(RepairOptions{}, -1).Shifts), "cannot tell whether erased data has come back")
	require.True(t, h.repair(RepairOptions{Renumber: true}, -1).Done)
	require.Contains(t, recordsIn(t, h.mem), moved)
}

// A damaged index entry leaves in doubt whether a returned line is the erased record. The old checksums describe that
// line as erased, so a repair that keeps it must replace them, also if it is killed and repeated.
func TestRepairChecksumsLineKeptInDoubt(t *testing.T) {
	for renames := -1; renames < 4; renames++ {
		h := newEditHistory(t, rand.New(rand.NewPCG(1, 1)))
		require.Nil(t, h.key, "an audit log would identify its records by their hashes")
		old := fileText(t, h.mem, firstPair.Records)
		require.NoError(t, eraseIn(t, h.mem, erasure.Entry{Records: []erasure.Range{{From: 4, To: 5}}}))
		require.NoError(t, vfs.ReplaceFile(h.mem, firstPair.Records, []byte(old), 0o600))
		entries := []byte(fileText(t, h.mem, firstPair.Index))
		entries[5*8] = 0x50 // This is the highest byte of the position at which record 4 ends.
		require.NoError(t, vfs.ReplaceFile(h.mem, firstPair.Index, entries, 0o600))

		require.Contains(t, fmt.Sprint(h.repair(RepairOptions{}, -1).Shifts), "cannot tell whether erased data has come back")
		h.repair(RepairOptions{Renumber: true}, renames)
		if renames >= 0 { // Once the erasure is unlisted, nothing explains the old checksum.
			h.repair(RepairOptions{Renumber: true, AcceptEdits: true}, -1)
		}
		require.Empty(t, findings(t, h.mem, false), "killed after %d renames", renames)
		require.Equal(t, old, fileText(t, h.mem, firstPair.Records), "killed after %d renames", renames)
	}
}

// TestRepairErasesOnlyErasedRecords mixes erasures, edits and repairs on records of equal length. No record that was
// never erased may vanish without a copy, and the advice of a repair that stops must lead to a working log.
func TestRepairErasesOnlyErasedRecords(t *testing.T) {
	seed := testplan.Seed(t)
	for i := range testplan.Count(25, 150, 5000) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			h := newEditHistory(t, rand.New(rand.NewPCG(seed, uint64(i))))
			for range 3 {
				old := fileText(t, h.mem, firstPair.Records)
				h.erase()
				for range 1 + h.rand.IntN(3) {
					h.edit(old)
				}
				if !h.mend() {
					return
				}
			}
		})
	}
}

// editHistory is a log "p" with one sealed segment, and a copy "c" that may lack the later records.
type editHistory struct {
	*testing.T
	rand   *rand.Rand
	mem    *vfstest.Mem
	key    *SigningKey
	pad    int
	made   int             // the number of different lines so far
	wanted map[string]bool // the records of the log that were never erased

	shifted bool // a repair may have accepted an edit, after which the copy has other offsets
}

const editedRecords = 12

func newEditHistory(t *testing.T, r *rand.Rand) *editHistory {
	h := &editHistory{T: t, rand: r, mem: vfstest.NewMem(), wanted: map[string]bool{}}
	if r.IntN(6) == 0 {
		h.key = newSignedLog(t).key
	}
	if r.IntN(5) == 0 {
		h.pad = 17_000 // The segment then has three checksum blocks.
	}
	backedUp := min(r.IntN(2*editedRecords), editedRecords-1)
	t.Logf("audit log: %t, padding: %d, last record of the copy: %d", h.key != nil, h.pad, backedUp)
	require.NoError(t, mustOpen(t, "c", &Options{FS: h.mem}).Close())
	p := mustOpen(t, "p", &Options{FS: h.mem, SigningKey: h.key})
	for i := range editedRecords {
		line := h.newLine()
		h.wanted[line] = true
		_, err := p.Append([]byte(line))
		require.NoError(t, err)
		if i == backedUp {
			for name, content := range taken(t, h.mem) {
				require.NoError(t, vfs.ReplaceFile(h.mem, "c/"+name, []byte(content), 0o600))
			}
		}
	}
	require.NoError(t, errors.Join(p.Roll(), p.Close()))
	return h
}

func (h *editHistory) newLine() string {
	h.made++
	return fmt.Sprintf(`"s%02d n%02[1]d%s"`, h.made-1, strings.Repeat("x", h.pad))
}

// erase erases or masks a few records, and is sometimes killed halfway.
func (h *editHistory) erase() {
	var e erasure.Entry
	for i, line := range recordsIn(h.T, h.mem) {
		switch n := h.rand.IntN(12); {
		case n == 0 && h.key == nil && strings.HasPrefix(line, `"`):
			e.Masks = append(e.Masks, erasure.Mask{Offset: uint64(i), Start: 1, End: 4})
		case n <= 1:
			e.Add(uint64(i))
		default:
			continue
		}
		delete(h.wanted, line)
	}
	killAt := []string{firstPair.Checksums(), firstPair.Records, "", "", "", ""}[h.rand.IntN(6)]
	h.Logf("erase %v and %v; kill before a write to %q", e.Records, e.Masks, killAt)
	err := h.killable(func(op vfstest.Op) bool { return op.Kind == vfstest.OpWriteAt && op.Path == killAt }, func(fsys vfs.FS) error {
		_, err := private.Of(&Options{FS: fsys, SigningKey: h.key}).Erase(h.Context(), "p", e)
		return err
	})
	require.NoError(h, err)
}

// killable runs do, and kills it at the first operation that when selects.
func (h *editHistory) killable(when func(vfstest.Op) bool, do func(vfs.FS) error) error {
	mem := h.mem
	err := do(vfstest.NewFault(mem, func(op vfstest.Op) error {
		if h.mem == mem && when(op) {
			h.mem = mem.Kill()
		}
		return nil
	}))
	if h.mem != mem {
		return nil
	}
	return err
}

// edit changes the segment by hand. old is its content before the latest erasure.
func (h *editHistory) edit(old string) {
	editLines(h.T, h.mem, func(lines []string) []string {
		i, j := h.rand.IntN(len(lines)), h.rand.IntN(len(lines))
		kind := h.rand.IntN(11)
		switch kind {
		case 0:
			lines = slices.Delete(lines, i, i+1)
		case 1:
			lines = slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
		case 2:
			lines = slices.Insert(lines, i, h.newLine())
		case 3:
			lines = slices.Insert(lines, i, lines[j])
		case 4:
			lines[i], lines[j] = lines[j], lines[i]
		case 5:
			line := lines[i]
			lines = slices.Insert(slices.Delete(lines, i, i+1), j, line)
		case 6:
			slices.Sort(lines)
		case 7:
			lines[i] = strings.Replace(lines[i], " n", []string{" m", " long", `"n`}[j%3], 1)
		case 8:
			require.NoError(h, ignoreMissing(h.mem.Remove([]string{firstPair.Checksums(), firstPair.Index}[i%3/2])))
		default:
			lines = strings.Split(strings.TrimSuffix(old, "\n"), "\n")
		}
		h.Logf("edit %d at %d: %.10q", kind, i, lines)
		return lines
	})
}

// mend repairs the log as the reports advise, and reports whether that is possible without another edit or copy.
func (h *editHistory) mend() bool {
	if h.key != nil {
		h.repair(RepairOptions{Renumber: true, AcceptEdits: true}, -1)
	}
	if h.rand.IntN(3) == 0 || h.key != nil {
		h.repair(RepairOptions{From: "c"}, -1)
	}
	if h.rand.IntN(4) == 0 {
		h.repair(RepairOptions{Renumber: true, AcceptEdits: true}, h.rand.IntN(4))
	}
	before := taken(h.T, h.mem)
	report := h.repair(RepairOptions{AcceptEdits: true}, -1)
	if len(report.Shifts) > 0 {
		require.True(h, maps.Equal(before, taken(h.T, h.mem)), "a repair that stopped has changed a file")
		report = h.repair(RepairOptions{Renumber: true, AcceptEdits: true}, -1)
	}
	for _, advice := range []string{"run 'jlq repair --renumber", "run 'jlq repair' again"} {
		if strings.Contains(strings.Join(report.Left, ""), advice) {
			report = h.repair(RepairOptions{Renumber: true, AcceptEdits: true}, -1)
		}
	}
	if len(report.Left) > 0 {
		if h.key == nil {
			require.Contains(h, report.Left[0], "the next segment starts at")
		}
		return false
	}
	require.Empty(h, findings(h.T, h.mem, false))
	return true
}

// repair executes a repair, and checks that it has destroyed no record. It kills the repair after that many renames,
// unless the number is negative.
func (h *editHistory) repair(how RepairOptions, renames int) (report RepairReport) {
	before := fileText(h.T, h.mem, firstPair.Records)
	how.Execute = true
	h.Logf("repair from %q, renumber: %t, renames: %d", how.From, how.Renumber, renames)
	err := h.killable(func(op vfstest.Op) bool {
		if op.Kind != vfstest.OpRename {
			return false
		}
		renames--
		return renames == -1
	}, func(fsys vfs.FS) (err error) {
		report, err = Repair(h.Context(), "p", &Options{FS: fsys}, how)
		return err
	})
	require.NoError(h, err)
	h.Logf("%v: %.10q", report, strings.Split(fileText(h.T, h.mem, firstPair.Records), "\n"))
	after := strings.Join(slices.Collect(maps.Values(taken(h.T, h.mem))), "\n")
	if how.From == "" {
		h.shifted = h.key == nil
	} else if h.shifted {
		after += fileText(h.T, h.mem, "c/00000000000000000000.jsonl")
	}
	for line := range strings.SplitSeq(before, "\n") {
		require.False(h, h.wanted[line] && !strings.Contains(after, line), "%.10s has vanished", line)
	}
	return report
}
