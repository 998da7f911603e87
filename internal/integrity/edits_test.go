package integrity_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// editable is a log in memory whose first segment a test edits.
type editable struct {
	*testing.T
	fsys  *vfstest.Mem
	lines []string // as they were appended
}

var editedPair = segment.PairAt("/p", 0)

func newEditable(t *testing.T, count int, sealed bool, length func(int) int) editable {
	e := editable{T: t, fsys: vfstest.NewMem()}
	for i := range count {
		e.lines = append(e.lines, fmt.Sprintf("[%*d]\n", length(i)-3, i))
	}
	p, err := partition.Open("/p", &partition.Options{FS: e.fsys})
	require.NoError(t, err)
	_, err = p.ReadFrom(strings.NewReader(strings.Join(e.lines, "")))
	require.NoError(t, err)
	if sealed {
		require.NoError(t, p.Roll())
	}
	require.NoError(t, p.Close())
	return e
}

func (e editable) stored() []string {
	data, err := vfs.ReadFile(e.fsys, editedPair.Records, 1<<30)
	require.NoError(e, err)
	return slices.Collect(strings.Lines(string(data)))
}

func (e editable) edit(change func([]string) []string) {
	require.NoError(e, vfs.ReplaceFile(e.fsys, editedPair.Records, []byte(strings.Join(change(e.stored()), "")), 0o600))
}

// setEntry overwrites entry i of the index.
func (e editable) setEntry(i int, value int64) {
	entries, err := vfs.ReadFile(e.fsys, editedPair.Index, 1<<30)
	require.NoError(e, err)
	copy(entries[i*index.EntrySize:], index.AppendEntry(nil, value))
	require.NoError(e, vfs.ReplaceFile(e.fsys, editedPair.Index, entries, 0o600))
}

func (e editable) repair(how partition.RepairOptions) partition.RepairReport {
	r, err := partition.Repair(e.Context(), "/p", &partition.Options{FS: e.fsys}, how)
	require.NoError(e, err)
	require.Empty(e, r.Left)
	return r
}

func (e editable) requireSound() {
	require.Empty(e, e.repair(partition.RepairOptions{}).Actions)
	p, err := partition.OpenReader("/p", &partition.Options{FS: e.fsys})
	require.NoError(e, err)
	defer p.Close()
	for problem, err := range p.Verify(e.Context()) {
		require.NoError(e, err)
		require.True(e, problem.Note, problem.Reason)
	}
}

// groups stores a group at each of the offsets, and returns a function that reads where they are.
func (e editable) groups(at ...uint64) func(fsys vfs.FS) []offsets.Entry {
	locate := func(fsys vfs.FS) offsets.Paths {
		paths, err := offsets.Locate(store.Local(fsys, "/p"))
		require.NoError(e, err)
		return paths
	}
	paths := locate(e.fsys)
	_, err := offsets.Update(paths, 0o600, func(f *offsets.File) error {
		for _, next := range at {
			check := position.Check([]byte(strings.TrimSuffix(e.lines[next-1], "\n")))
			f.Set(fmt.Sprint("g", next), paths.Key(paths.Partition), offsets.Entry{Next: next, Check: check})
		}
		return nil
	})
	require.NoError(e, err)
	return func(fsys vfs.FS) (entries []offsets.Entry) {
		file, _, err := offsets.Read(locate(fsys))
		require.NoError(e, err)
		for _, next := range at {
			entry, _ := file.Lookup(fmt.Sprint("g", next), paths.Key(paths.Partition))
			entries = append(entries, entry)
		}
		return entries
	}
}

// number returns the original offset of a line, or -1 if it has none.
func number(line string) (n int) {
	if _, err := fmt.Sscan(strings.Trim(line, "[] \n"), &n); err != nil {
		return -1
	}
	return n
}

func deleting(at ...int) func([]string) []string {
	return func(lines []string) []string {
		return slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(at, number(line)) })
	}
}

func replacing(every int, change func(string) string) func([]string) []string {
	return func(lines []string) []string {
		for i := every / 2; i < len(lines); i += every {
			lines[i] = change(lines[i])
		}
		return lines
	}
}

func shorten(line string) string { return strings.Replace(line, "   ", "", 1) }

func variedLength(i int) int { return 500 + i*i*7919%1009 }

// TestRepairOfEdits checks that each edit leads to a sound log with all remaining records, that these keep their offsets
// unless the repair says otherwise, and that no consumer group skips one.
func TestRepairOfEdits(t *testing.T) {
	insert := func(at int, line string) func([]string) []string {
		return func(l []string) []string { return slices.Insert(l, at, line) }
	}
	for name, c := range map[string]struct {
		length         func(int) int
		edit           func([]string) []string
		sealed, active string // the offsets that may change
	}{
		"shorten some":         {variedLength, replacing(7, shorten), "", ""},
		"shorten all":          {variedLength, replacing(1, shorten), "", ""},
		"shorten equal lines":  {equalLength, replacing(3, shorten), "", ""},
		"lengthen":             {variedLength, replacing(2, func(l string) string { return "[ " + l[1:] }), "", ""},
		"blank":                {variedLength, replacing(66, func(string) string { return "\n" }), "", ""},
		"delete":               {variedLength, deleting(0, 69, 70, 71, 150, 299), "", ""},
		"delete equal lines":   {equalLength, deleting(70, 200), "64 to 127, 192 to 255", "64 to 127, 192 to 255"},
		"delete, shorten far":  {variedLength, func(l []string) []string { l[290] = shorten(l[290]); return deleting(69)(l) }, "", ""},
		"delete, shorten near": {variedLength, func(l []string) []string { l[75] = shorten(l[75]); return deleting(69)(l) }, "69 to 75", "69 to 75"},
		"delete and insert":    {variedLength, func(l []string) []string { return deleting(69)(insert(76, "[]\n")(l)) }, "69 to 75", "69 to 75"},
		"swap":                 {variedLength, func(l []string) []string { l[69], l[72] = l[72], l[69]; return l }, "69 to 72", "69 to 72"},
		"move far":             {variedLength, func(l []string) []string { return slices.Concat(l[:10], l[290:291], l[10:290], l[291:]) }, "0 to 299", "0 to 299"},
		"move many":            {variedLength, func(l []string) []string { return slices.Concat(l[:10], l[50:], slices.Repeat([]string{"[]\n"}, 40)) }, "0 to 299", ""},
		"insert":               {variedLength, insert(69, "[]\n"), "", "from 69 on"},
		"duplicate":            {equalLength, func(l []string) []string { return slices.Insert(l, 69, l[20]) }, "", "from 64 on"},
	} {
		for _, sealed := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/sealed=%v", name, sealed), func(t *testing.T) {
				e, want := newEditable(t, 300, sealed, c.length), c.active
				if sealed {
					want = c.sealed
				}
				at := []uint64{1, 69, 70, 71, 73, 100, 201, 300}
				groups := e.groups(at...)
				e.edit(c.edit)
				edited := e.stored()

				planned := e.repair(partition.RepairOptions{AcceptEdits: true})
				require.True(t, planned.Edited)
				require.Equal(t, edited, e.stored())
				r := e.repair(partition.RepairOptions{Execute: true, AcceptEdits: true})
				require.Equal(t, want == "", r.Done, "%v", r.Shifts)
				if want != "" {
					require.Contains(t, r.Shifts[0], "the offsets "+want+" may change")
					r = e.repair(partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
				}
				require.Len(t, r.Actions, len(planned.Actions))
				e.requireSound()

				after := e.stored()
				for _, line := range edited {
					require.True(t, number(line) < 0 || slices.Contains(after, line), number(line))
				}
				for i, line := range after {
					require.True(t, want != "" || number(line) < 0 || number(line) == i, i)
				}
				require.True(t, len(after) == 300 || !sealed && len(after) > 300)
				for i, g := range groups(e.fsys) {
					require.True(t, want != "" || g.Next == at[i])
					for _, line := range after[:g.Next] {
						require.Less(t, number(line), int(at[i]), "the group skips this record")
					}
					if g.Check != "" {
						require.Equal(t, position.Check([]byte(strings.TrimSuffix(after[g.Next-1], "\n"))), g.Check)
					}
				}
			})
		}
	}
}

// A damaged last index entry must not set the length of the blank line that replaces a deleted record.
func TestRepairOfEditWithImpossibleLength(t *testing.T) {
	e := newEditable(t, 6, false, variedLength)
	e.edit(deleting(1))
	require.NoError(t, e.fsys.Remove(editedPair.Checksums()))
	e.setEntry(6, 20<<20)

	require.False(t, e.repair(partition.RepairOptions{Execute: true, AcceptEdits: true}).Done, "the offsets are in doubt")
	require.True(t, e.repair(partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true}).Done)
	require.True(t, slices.Equal(deleting(1)(e.lines), e.stored()))
	e.requireSound()
}

// One wrong index entry must not hide that a deleted or inserted line has moved the later records.
func TestRepairOfEditWithWrongEntry(t *testing.T) {
	const count = 6
	edits := map[string]func([]string) []string{}
	for _, at := range []int{0, 1, 3} {
		edits[fmt.Sprint("deleted ", at)] = deleting(at)
		edits[fmt.Sprint("inserted ", at)] = func(lines []string) []string { return slices.Insert(lines, at, "{}\n") }
	}
	for name, edit := range edits {
		for entry := range count + 1 {
			for _, value := range []int64{0, 1, 1 << 62} {
				for _, checksums := range []bool{true, false} {
					e := newEditable(t, count, false, variedLength)
					e.edit(edit)
					e.setEntry(entry, value)
					if !checksums {
						require.NoError(t, e.fsys.Remove(editedPair.Checksums()))
					}
					if !e.repair(partition.RepairOptions{Execute: true, AcceptEdits: true}).Done {
						continue
					}
					for offset, line := range e.stored() {
						require.Contains(t, []int{offset, -1}, number(line), "%s, entry %d is %d, checksums %t", name, entry, value, checksums)
					}
				}
			}
		}
	}
}

// In the last checksum block, a deleted line looks like a truncation if the index is lost.
func TestRepairWithoutIndexWarnsOfDeletedLine(t *testing.T) {
	e := newEditable(t, 6, false, variedLength)
	e.edit(deleting(1))
	require.NoError(t, e.fsys.Remove(editedPair.Index))
	var warnings strings.Builder
	_, err := partition.Repair(t.Context(), "/p", &partition.Options{FS: e.fsys, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, partition.RepairOptions{})
	require.NoError(t, err)
	require.Contains(t, warnings.String(), "offsets from 0 may have changed")
}

// Damage at the start of the index alone is no sign that records have moved.
func TestRepairOfIndexStart(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"wrong first entry":   func(b []byte) []byte { return append(index.AppendEntry(nil, 1), b[index.EntrySize:]...) },
		"missing first entry": func(b []byte) []byte { return b[index.EntrySize:] },
		"text":                func([]byte) []byte { return []byte("a line of text.\n") },
	} {
		for _, length := range []func(int) int{variedLength, func(int) int { return 10 }} {
			e := newEditable(t, 40, false, length)
			entries, err := vfs.ReadFile(e.fsys, editedPair.Index, 1<<10)
			require.NoError(t, err)
			require.NoError(t, vfs.ReplaceFile(e.fsys, editedPair.Index, damage(entries), 0o600))
			require.True(t, e.repair(partition.RepairOptions{Execute: true}).Done, name)
			e.requireSound()
		}
	}
}

// TestRepairOfLaterEdits checks that the gaps of an earlier repair survive edits that move them.
func TestRepairOfLaterEdits(t *testing.T) {
	e := newEditable(t, 3000, true, func(i int) int { return 12 + i%50 })
	for _, edit := range []func([]string) []string{deleting(2500), deleting(1024, 7), replacing(4000, shorten), deleting(1)} {
		e.edit(edit)
		r := e.repair(partition.RepairOptions{Execute: true, AcceptEdits: true})
		require.True(t, r.Done, "%v", r.Shifts)
		for _, a := range r.Actions {
			require.True(t, a.Lost == 0 || a.Length == 0, "an old gap counts as damage: %v", a)
		}
		e.requireSound()
	}
	for i, line := range e.stored() {
		require.Equal(t, slices.Contains([]int{1, 7, 1024, 2500}, i), number(line) != i)
	}
}

// If the power fails at any step of a repair of deleted or inserted lines, a second repair reaches the result of an
// uninterrupted one. It must never take the first repair's blank lines for damage, or leave a consumer group after a
// record that the group has not consumed.
func TestRepairOfEditsCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	how := partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true}
	repairOn := func(fsys vfs.FS) error {
		_, err := partition.Repair(t.Context(), "/p", &partition.Options{FS: fsys}, how)
		return err
	}
	nothingLost := vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}
	losses := []vfstest.CrashConfig{
		{Data: vfstest.DataLost, Names: vfstest.NamesLost},
		{Data: vfstest.DataLost, Names: vfstest.NamesKept},
		nothingLost,
	}
	// The 12 lines have 10 to 21 bytes. Most come in pairs of equal length.
	lineLength := func(i int) int { return 10 + i/2*(i/6+1) + i/11 }

	for name, c := range map[string]struct {
		sealed bool
		edit   func([]string) []string
	}{
		"deleted":  {sealed: false, edit: deleting(2, 11)},
		"inserted": {sealed: true, edit: func(l []string) []string { return slices.Insert(l, 3, "[]\n") }},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEditable(t, 12, c.sealed, lineLength)
			readGroups := e.groups(3) // One group has consumed the first three records.
			e.edit(c.edit)
			edited := e.fsys
			copyOfEdited := func() *vfstest.Mem { return edited.Crash(nothingLost) }

			// An uninterrupted repair gives the expected result, and the operations at which to crash.
			e.fsys = copyOfEdited()
			uninterrupted := vfstest.NewFault(e.fsys, nil)
			require.NoError(t, repairOn(uninterrupted))
			wantRecords, wantGroupOffset := e.stored(), readGroups(e.fsys)[0].Next

			for _, op := range uninterrupted.Ops() {
				if !op.Kind.Changes() {
					continue
				}
				crashed := copyOfEdited()
				require.Error(t, repairOn(vfstest.NewFault(crashed, vfstest.CrashAt(op.N))))
				for _, loss := range losses {
					e.fsys = crashed.Crash(loss)
					for _, a := range e.repair(how).Actions {
						overwritesDamage := a.Action == partition.ActionFill && a.Length > 0
						require.False(t, overwritesDamage, "%v: %v", op, a)
					}
					require.Equal(t, wantRecords, e.stored(), op)
					require.Equal(t, wantGroupOffset, readGroups(e.fsys)[0].Next, op)
					e.requireSound()
					quarantined, err := segment.ListQuarantined(e.fsys, editedPair)
					require.NoError(t, err)
					require.NotEmpty(t, quarantined)
				}
			}
		})
	}
}

// An editor that drops the last newline costs no record, and changes nothing about the repair of its other edits.
func TestRepairOfEditWithoutLastNewline(t *testing.T) {
	for name, edit := range map[string]func([]string) []string{
		"shorten one":   replacing(2000, shorten),
		"shorten all":   replacing(1, shorten),
		"lengthen last": func(l []string) []string { l[1023] = "[ " + l[1023][1:]; return l },
		"string":        func(l []string) []string { l[1023] = `"redacted"` + "\n"; return l },
		"delete":        deleting(7),
	} {
		for _, sealed := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/sealed=%v", name, sealed), func(t *testing.T) {
				// The lines fill a page of the matcher's table exactly, or do so once one is deleted.
				count := 1024
				if name == "delete" {
					count++
				}
				length := func(i int) int { return variedLength(i) / 10 }
				want, e := newEditable(t, count, sealed, length), newEditable(t, count, sealed, length)
				want.edit(edit)
				want.repair(partition.RepairOptions{Execute: true, AcceptEdits: true})

				e.edit(edit)
				e.edit(func(l []string) []string { return []string{strings.TrimSuffix(strings.Join(l, ""), "\n")} })
				r := e.repair(partition.RepairOptions{Execute: true, AcceptEdits: true})
				require.True(t, r.Done && r.Edited, "%v", r)
				require.Equal(t, want.stored(), e.stored())
				e.requireSound()
			})
		}
	}
}

// White space in the place of the last newline is damage, although the line is still valid JSON.
func TestRepairRestoresOverwrittenLastNewline(t *testing.T) {
	for _, with := range []string{" ", "\t", "\r", "z"} {
		for _, sealed := range []bool{true, false} {
			t.Run(fmt.Sprintf("%q/sealed=%v", with, sealed), func(t *testing.T) {
				e := newEditable(t, 10, sealed, variedLength)
				want := e.stored()
				e.edit(func(l []string) []string { l[9] = strings.TrimSuffix(l[9], "\n") + with; return l })
				r := e.repair(partition.RepairOptions{Execute: true})
				require.True(t, r.Done && !r.Edited, "%v", r)
				require.Equal(t, want, e.stored())
				e.requireSound()
			})
		}
	}
}

// A whole value after the last record was never acknowledged. If repair kept it, an audit log's next writer would sign it.
func TestRepairQuarantinesUnacknowledgedValue(t *testing.T) {
	for name, edit := range map[string]func([]string) []string{
		"intact":    slices.Clone[[]string],
		"shortened": replacing(1, shorten),
		"joined":    func(l []string) []string { return slices.Replace(l, 3, 4, strings.Repeat("\x00", len(l[3]))) },
	} {
		t.Run(name, func(t *testing.T) {
			const fragment = `{"forged":1}`
			e := newEditable(t, 10, false, variedLength)
			e.edit(func(l []string) []string { return append(edit(l), fragment) })
			r := e.repair(partition.RepairOptions{Execute: true, Renumber: name == "shortened", AcceptEdits: name == "shortened"})
			require.Len(t, e.stored(), 10)
			cut := slices.IndexFunc(r.Actions, func(a partition.RepairAction) bool { return a.Action == partition.ActionCut })
			require.GreaterOrEqual(t, cut, 0, "%v", r)
			saved, err := vfs.ReadFile(e.fsys, r.Actions[cut].Saved, 1<<20)
			require.NoError(t, err)
			require.Equal(t, fragment, string(saved))
			e.requireSound()
		})
	}
}
