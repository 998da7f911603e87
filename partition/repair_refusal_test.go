package partition

import (
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// withCopy returns a oneSealed log, beside which the directory "copy" holds the same files.
func withCopy(t *testing.T) *vfstest.Mem {
	mem := oneSealed(t, false)
	files := taken(t, mem)
	require.NoError(t, mem.Rename("p", "copy"))
	put(t, mem, files)
	return mem
}

func TestRepairFromRefusesOptionsAndPlainFiles(t *testing.T) {
	mem := withCopy(t)
	overwrite(t, mem, firstPair.Records, 0, "x")
	before := taken(t, mem)
	for _, how := range []RepairOptions{{Renumber: true}, {AddChecksums: true}, {Rewind: true}, {Checkpoint: "saved"}} {
		how.From, how.Execute = "copy", true
		_, err := Repair(t.Context(), "p", &Options{FS: mem}, how)
		require.ErrorIs(t, err, fs.ErrInvalid)
		require.Equal(t, before, taken(t, mem))
	}
	require.NoError(t, vfs.ReplaceFile(mem, "plain.jsonl", []byte("x\n"), 0o600))
	_, err := Repair(t.Context(), "plain.jsonl", &Options{FS: mem}, RepairOptions{From: "copy", Execute: true})
	require.ErrorIs(t, err, ErrNoSegments)
	require.Equal(t, "x\n", fileText(t, mem, "plain.jsonl"))
}

// A repair from a copy corrects the watermark and the checksums only if that accepts no loss.
func TestRepairFromRebuildsOnlyWithoutLoss(t *testing.T) {
	meta := "p/" + filename.Partition
	for _, c := range []struct {
		name, path, old, new string
		action               string // "" if the repair must keep the file
	}{
		{"start past the end", meta, `"start":0`, `"start":99`, ActionPromise},
		{"watermark past the end", meta, `"position":45`, `"position":54`, ""},
		{"damaged checksums", firstPair.Checksums(), "", "junk", ActionChecksum},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := withCopy(t)
			text := fileText(t, mem, c.path)
			require.Contains(t, text, c.old)
			saveInPlace(t, mem, c.path, strings.Replace(text, c.old, c.new, 1))
			how, before := RepairOptions{From: "copy"}, fileText(t, mem, c.path)
			if c.action != "" {
				require.Equal(t, []string{c.action}, repairActions(t, mem, how))
				require.Equal(t, fileText(t, mem, "copy/"+firstStem+".jsonl"), fileText(t, mem, firstPair.Records))
				return
			}
			how.Execute = true
			report, err := Repair(t.Context(), "p", &Options{FS: mem}, how)
			require.NoError(t, err)
			require.NotEmpty(t, report.Left)
			require.Equal(t, before, fileText(t, mem, c.path))
		})
	}
}

// requireHashesKept checks that a repair leaves the problem want, and changes neither the checkpoint nor the hashes in a file.
func (l *signedLog) requireHashesKept(how RepairOptions, hashes, want string) {
	before := l.read(filename.Checkpoint) + l.read(hashes)
	how.Execute = true
	report, err := Repair(l.Context(), signedDir, &Options{FS: l.fs}, how)
	require.NoError(l, err)
	require.Contains(l, fmt.Sprint(report.Left), want)
	require.Equal(l, before, l.read(filename.Checkpoint)+l.read(hashes))
}

func TestRepairKeepsHashesIfCheckpointEndsBeforeStart(t *testing.T) {
	l := newSignedLog(t)
	opts := Options{SigningKey: l.key, SegmentRecords: 2}
	l.fill(opts, 1)
	old := l.read(filename.Checkpoint)
	p := l.open(opts)
	l.append(p, 1)
	l.append(p, 1)
	require.NoError(t, p.Trim(2))
	require.NoError(t, p.Close())
	l.write(filename.Checkpoint, old)
	l.requireHashesKept(RepairOptions{}, "00000000000000000002.hashes", "outside the signed records")
}

// The next writer would sign the records that a rewind makes unsigned, so a checksum is enough to prevent it.
func TestRewindRefusesRecordThatFailsItsChecksum(t *testing.T) {
	l := newSignedLog(t)
	opts := Options{SigningKey: l.key}
	l.fill(opts, 3)
	saved, hashes := l.read(filename.Checkpoint), l.read(firstStem+".hashes")
	l.fill(opts, 3)
	mem := l.fs.(*vfstest.Mem)
	source := &signedLog{t, copyOf(mem), l.key}
	source.fill(opts, 3)
	l.fs = copyOf(mem)
	l.write(filename.Checkpoint, source.read(filename.Checkpoint))
	l.remove(filename.SpareCheckpoint)
	l.write(firstStem+".hashes", hashes)
	l.write(firstStem+".jsonl", strings.Replace(l.read(firstStem+".jsonl"), "4", "7", 1))
	l.requireHashesKept(RepairOptions{Rewind: true, Checkpoint: saved}, firstStem+".hashes", ".crc contradicts")
}

func TestRepairKeepsReturnedRecordAmongMovedLines(t *testing.T) {
	mem := erasedLog(t, "plain")
	editLines(t, mem, func(lines []string) []string {
		lines[6] = secretLines()[6]
		return slices.Insert(lines[1:], 8, `"new"`)
	})
	var log strings.Builder
	before, opts := fileText(t, mem, firstPair.Records), &Options{FS: mem, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	report, err := Repair(t.Context(), "p", opts, RepairOptions{Execute: true, Renumber: true})
	require.NoError(t, err)
	require.True(t, report.Done)
	require.Contains(t, log.String(), "may hold erased records again, but their offsets are in doubt")
	require.Equal(t, before, fileText(t, mem, firstPair.Records))
}

// The first repair only unlists the offset, and the second one treats the line as damage.
func TestRepairOfInvalidLineAtErasedOffset(t *testing.T) {
	mem, want := erasedLog(t, "plain"), erasedLines()
	editLines(t, mem, func(lines []string) []string { return slices.Replace(lines, 2, 3, "junk") })
	report, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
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
