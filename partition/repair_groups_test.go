package partition

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// placeGroup stores the entry of the group g in the log "p". It returns a function that reads the entry.
func placeGroup(t *testing.T, fsys vfs.FS, entry offsets.Entry) func() offsets.Entry {
	paths, err := offsets.Locate(store.Local(fsys, "p"))
	require.NoError(t, err)
	_, err = offsets.Update(paths, 0o600, func(f *offsets.File) error {
		f.Set("g", paths.Key(0), entry)
		return nil
	})
	require.NoError(t, err)
	return func() offsets.Entry {
		file, _, err := offsets.Read(paths)
		require.NoError(t, err)
		now, _ := file.Lookup("g", paths.Key(0))
		return now
	}
}

func editFourthLine(lines []string) []string { return slices.Replace(lines, 3, 4, `"edited"`) }

func TestRepairForgetsAcksOfEditedRecords(t *testing.T) {
	mem, check := oneSealed(t, false), position.Check(line(1))
	acks := offsets.Progress{Acked: [][2]uint64{{3, 4}}, Check: position.Check(line(3))}
	group := placeGroup(t, mem, offsets.Entry{Next: 2, Check: check, Progress: acks})
	editLines(t, mem, editFourthLine)
	require.Contains(t, repairActions(t, mem, RepairOptions{}), ActionGroup)
	require.Equal(t, offsets.Entry{Next: 2, Check: check, Gen: 1}, group())
}

func TestRepairKeepsCommitMadeMeanwhile(t *testing.T) {
	mem, later := oneSealed(t, false), offsets.Entry{Next: 8, Check: position.Check(line(7))}
	group := placeGroup(t, mem, offsets.Entry{Next: 4, Check: position.Check(line(3))})
	editLines(t, mem, editFourthLine)
	index := fileText(t, mem, firstPair.Index)
	_, err := executeRepair(t, changingBefore(mem, 1, vfstest.OpOpen, firstPair.Records, func() { placeGroup(t, mem, later) }))
	require.ErrorContains(t, err, "group g has moved during the repair")
	require.Equal(t, later, group())
	require.Equal(t, index, fileText(t, mem, firstPair.Index))
}

// A group that an edit leaves past the end follows its last record, and the preview does not also move it to the end.
func TestRepairMovesGroupPastTheEndOnce(t *testing.T) {
	mem := oneSealed(t, false)
	group := placeGroup(t, mem, offsets.Entry{Next: 15, Check: position.Check(line(14))})
	saveInPlace(t, mem, segment.PairAt("p", 10).Records, "{\"n\":10}\n{\"n\":14}\n{\"n\":99}\n")
	require.Contains(t, repairActions(t, mem, RepairOptions{}), ActionGroup)
	require.Equal(t, uint64(12), group().Next, "the group must get the record that it has not seen")
}
