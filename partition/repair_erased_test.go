package partition

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
)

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
		h.repair(RepairOptions{Renumber: true}, -1)
	}
	if h.rand.IntN(3) == 0 || h.key != nil {
		h.repair(RepairOptions{From: "c"}, -1)
	}
	if h.rand.IntN(4) == 0 {
		h.repair(RepairOptions{Renumber: true}, h.rand.IntN(4))
	}
	before := taken(h.T, h.mem)
	report := h.repair(RepairOptions{}, -1)
	if len(report.Shifts) > 0 {
		require.True(h, maps.Equal(before, taken(h.T, h.mem)), "a repair that stopped has changed a file")
		report = h.repair(RepairOptions{Renumber: true}, -1)
	}
	if strings.Contains(strings.Join(report.Left, ""), "run 'jlq repair' again") {
		report = h.repair(RepairOptions{Renumber: true}, -1)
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
