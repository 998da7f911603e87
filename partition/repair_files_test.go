package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// unsyncedNames syncs no directory.
type unsyncedNames struct{ vfs.FS }

func (unsyncedNames) SyncDir(string) error { return nil }

// Repair keeps an unreadable partition.json under another name, and syncs that name before it writes the new file.
func TestRepairKeepsBadMeta(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.Append([]byte("1"))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	meta := filepath.Join("p", filename.Partition)
	require.NoError(t, vfs.ReplaceFile(mem, meta, []byte("{bad"), 0o600))
	var moved, synced, renamed int
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		switch {
		case op.Kind == vfstest.OpRename && op.Path == meta:
			moved = op.N
		case op.Kind == vfstest.OpSyncDir && moved > 0 && synced == 0:
			synced = op.N
		case op.Kind == vfstest.OpRename && op.To == meta:
			renamed = op.N
		}
		return nil
	})
	_, err = Repair(t.Context(), "p", &Options{FS: fsys}, RepairOptions{Execute: true})
	require.NoError(t, err)
	require.Less(t, moved, synced)
	require.Less(t, synced, renamed)
	kept, err := vfs.ReadFile(mem, meta+".bad", 1<<20)
	require.NoError(t, err)
	require.Equal(t, "{bad", string(kept))

	// A second damaged file gets the next free name, and the report gives that name.
	require.NoError(t, vfs.ReplaceFile(mem, meta, []byte("{worse"), 0o600))
	report, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{Execute: true})
	require.NoError(t, err)
	require.Equal(t, ActionMeta, report.Actions[0].Action)
	require.Equal(t, meta+".bad-1", report.Actions[0].Saved)
	kept, err = vfs.ReadFile(mem, report.Actions[0].Saved, 1<<20)
	require.NoError(t, err)
	require.Equal(t, "{worse", string(kept))
}

// damagedLog returns a partition with a damaged record in the middle, a torn tail and a damaged index.
func damagedLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.AppendBatch([][]byte{[]byte(`"0"`), []byte(`"1"`), []byte(`"2"`)})
	require.NoError(t, err)
	require.NoError(t, p.Close())
	pair := segment.PairAt("p", 0)
	require.NoError(t, vfs.ReplaceFile(mem, pair.Records, []byte("\"0\"\n\x00\x00\x00\n\"2\"\n{torn"), 0o600))
	require.NoError(t, vfs.ReplaceFile(mem, pair.Index, make([]byte, 3), 0o600))
	return mem
}

// Repair writes partition.json last, because its durable watermark may cover only records and entries that are synced.
func TestRepairPromisesLast(t *testing.T) {
	mem := damagedLog(t)
	require.NoError(t, vfs.ReplaceFile(mem, filepath.Join("p", filename.Partition), []byte("{bad"), 0o600))
	fsys := vfstest.NewFault(mem, nil)
	_, err := Repair(t.Context(), "p", &Options{FS: fsys}, RepairOptions{Execute: true, Renumber: true})
	require.NoError(t, err)
	promised, last := 0, 0
	for _, op := range fsys.Ops() {
		switch {
		case op.Kind == vfstest.OpLink, op.Kind == vfstest.OpRename && op.To == filepath.Join("p", filename.Partition):
			promised = max(promised, op.N)
			require.Less(t, last, op.N)
		case op.Kind == vfstest.OpSync && op.Path == segment.PairAt("p", 0).Records,
			op.Kind == vfstest.OpRename && op.To == segment.PairAt("p", 0).Index:
			last = op.N
			require.Zero(t, promised)
		}
	}
	require.NotZero(t, last)
	require.NotZero(t, promised)
}

// Repair locks the records file too, because a writer that opened it through a link holds that lock but not the
// directory's.
func TestRepairLocksRecords(t *testing.T) {
	mem := damagedLog(t)
	records := segment.PairAt("p", 0).Records
	before, err := vfs.ReadFile(mem, records, 1<<20)
	require.NoError(t, err)
	lock, err := mem.Lock(records)
	require.NoError(t, err)
	_, err = Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
	require.ErrorIs(t, err, ErrLocked)
	require.NoError(t, lock.Close())
	after, err := vfs.ReadFile(mem, records, 1<<20)
	require.NoError(t, err)
	require.Equal(t, before, after)
}

// If a segment's records cannot be assigned to offsets, repair leaves all of it unchanged, including damage that it
// could fill.
func TestRepairLeavesAlone(t *testing.T) {
	mem := damagedLog(t)
	first, next := segment.PairAt("p", 0), segment.PairAt("p", 2)
	content := "\"0\"\n\x00\x00\x00\n\"2\"\n\"3\"\n\"4\"\n"
	require.NoError(t, vfs.ReplaceFile(mem, first.Records, []byte(content), 0o600))
	require.NoError(t, vfs.ReplaceFile(mem, next.Records, []byte("\"5\"\n"), 0o600))
	report, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
	require.NoError(t, err)
	require.NotEmpty(t, report.Left)
	after, err := vfs.ReadFile(mem, first.Records, 1<<20)
	require.NoError(t, err)
	require.Equal(t, content, string(after))
}

// Planning a repair lists the directory only a few times, however many segments there are.
func TestRepairManySegments(t *testing.T) {
	mem := vfstest.NewMem()
	const n = 2000
	manySegments(t, mem, "p", n)
	counted := vfstest.NewFault(mem, nil)
	report, err := Repair(t.Context(), "p", &Options{FS: counted}, RepairOptions{})
	require.NoError(t, err)
	require.Empty(t, report.Actions)
	lists := 0
	for _, op := range counted.Ops() {
		if op.Kind == vfstest.OpList {
			lists++
		}
	}
	require.LessOrEqual(t, lists, 3)
}

// eventBytes is the length of each line of a command.
const eventBytes = 24

var keyedPair, keyedJournal = segment.PairAt("/p", 0), filepath.Join("/p", filename.Batches)

// keyedLog returns a log with the commands 0 to 3, two in each segment.
func keyedLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	withLog(t, "/p", &Options{FS: mem, SegmentRecords: 7}, func(p *Partition) {
		for n := range 4 {
			requireCommand(t, p, n, uint64(3*n))
		}
	})
	return mem
}

func changeBytes(t *testing.T, fsys vfs.FS, name string, change func([]byte) []byte) {
	b, err := vfs.ReadFile(fsys, name, 1<<20)
	require.NoError(t, err)
	require.NoError(t, vfs.ReplaceFile(fsys, name, change(b), 0o600))
}

// diagnoseKeyed returns the kinds of the log's problems, and the number of lines that await recovery.
func diagnoseKeyed(t *testing.T, fsys vfs.FS) (kinds []string, behind uint64) {
	synctest.Test(t, func(t *testing.T) {
		p, err := OpenReader("/p", &Options{FS: fsys})
		require.NoError(t, err)
		for problem, err := range p.Verify(t.Context()) {
			require.NoError(t, err)
			if !problem.Note {
				kinds = append(kinds, problem.Kind)
			}
		}
		require.NoError(t, p.Close())
		log, err := reader.Open("/p", (&Options{FS: fsys}).storedReader())
		require.NoError(t, err)
		behind, _, err = log.Behind()
		require.NoError(t, errors.Join(err, log.Close()))
	})
	return kinds, behind
}

// eachRepairCrash calls check with every state that a repair of damaged can leave, including its result.
func eachRepairCrash(t *testing.T, damaged *vfstest.Mem, acceptEdits bool, check func(*vfstest.Mem)) {
	kept := vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}
	how := RepairOptions{Execute: true, Renumber: true, AcceptEdits: acceptEdits}
	repaired := damaged.Crash(kept)
	whole := vfstest.NewFault(repaired, nil)
	_, err := Repair(t.Context(), "/p", &Options{FS: whole}, how)
	require.NoError(t, err)
	lost := vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost}
	again, err := Repair(t.Context(), "/p", &Options{FS: repaired.Crash(lost)}, RepairOptions{})
	require.NoError(t, err)
	require.Empty(t, again.Actions)
	check(repaired.Crash(lost))
	for _, op := range whole.Ops() {
		if !op.Kind.Changes() {
			continue
		}
		mem := damaged.Crash(kept)
		_, err := Repair(t.Context(), "/p", &Options{FS: vfstest.NewFault(mem, vfstest.CrashAt(op.N))}, how)
		require.Error(t, err)
		check(mem.Crash(lost))
		check(mem.Crash(kept))
	}
}

func TestRepairInterruptedBatch(t *testing.T) {
	for _, c := range []struct {
		written, cut int
		kinds        []string
		behind       uint64
	}{
		{0, 0, nil, 0},
		{eventBytes, eventBytes, []string{KindTail}, 0},
		{2*eventBytes + 5, 2*eventBytes + 5, []string{KindTail}, 0},
		{3 * eventBytes, 0, []string{KindBehind}, 3},
	} {
		for _, opts := range []Options{{}, {Sync: SyncOS}} {
			mem, crashed := vfstest.NewMem(), (*vfstest.Mem)(nil)
			opts.FS = mem
			withLog(t, "/p", &opts, func(p *Partition) { requireCommand(t, p, 0, 0) })
			opts.FS = vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Path == keyedPair.Records && op.Kind.Changes() && op.Size == 3*eventBytes {
					crashed = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
				}
				return nil
			})
			p, err := Open("/p", &opts)
			require.NoError(t, err)
			_, err = p.AppendAtomic(command(1), &AppendOptions{Key: "1"})
			require.Error(t, err)
			require.Error(t, p.Close())
			part := append(bytes.Join(command(1), []byte("\n")), '\n')[:c.written]
			changeBytes(t, crashed, keyedPair.Records, func(b []byte) []byte { return append(b, part...) })

			kinds, behind := diagnoseKeyed(t, crashed)
			require.Equal(t, c.kinds, kinds)
			require.Equal(t, c.behind, behind)
			plan, err := Repair(t.Context(), "/p", &Options{FS: crashed}, RepairOptions{})
			require.NoError(t, err)
			require.Empty(t, plan.Shifts)
			require.EqualValues(t, c.cut, plan.Actions[0].Length)

			eachRepairCrash(t, crashed, false, func(after *vfstest.Mem) {
				withLog(t, "/p", &Options{FS: after}, func(p *Partition) {
					require.Equal(t, 3+c.behind, p.Writer().Next())
					requireCommand(t, p, 0, 0)
					requireCommand(t, p, 1, 3)
					require.EqualValues(t, 6, p.Writer().Next())
				})
				saved, err := segment.ListQuarantined(after, keyedPair)
				require.NoError(t, err)
				require.Equal(t, c.cut > 0, len(saved) > 0)
			})
		}
	}
}

func TestRepairForgetsKeys(t *testing.T) {
	testplan.From(t, testplan.CI)
	set := func(at int, to byte) func([]byte) []byte {
		return func(b []byte) []byte { return slices.Replace(b, at, at+1, to) }
	}
	cut := func(at int) func([]byte) []byte { return func(b []byte) []byte { return b[:at] } }
	last := segment.PairAt("/p", 6).Records
	for name, c := range map[string]struct {
		path      string
		change    func([]byte) []byte
		forgotten []int
	}{
		"blanked":       {keyedPair.Records, set(eventBytes, 0), []int{0}},
		"edited":        {keyedPair.Records, set(4*eventBytes-3, '7'), []int{1}},
		"cut":           {last, cut(eventBytes + 5), []int{2, 3}},
		"renumbered":    {last, func(b []byte) []byte { return slices.Insert(b, 3*eventBytes, '0', '\n') }, []int{3}},
		"newline":       {keyedPair.Records, set(eventBytes-1, 0), nil},
		"last newline":  {last, cut(6*eventBytes - 1), nil},
		"index":         {keyedPair.Index, cut(0), nil},
		"header":        {keyedJournal, set(12, 1), nil},
		"entry":         {keyedJournal, set(2*batches.EntrySize+16, 1), []int{1}},
		"short journal": {keyedJournal, cut(3*batches.EntrySize + 9), []int{2, 3}},
		"empty journal": {keyedJournal, cut(0), []int{0, 1, 2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := keyedLog(t)
			changeBytes(t, mem, c.path, c.change)
			kinds, _ := diagnoseKeyed(t, mem)
			require.Equal(t, c.path == keyedJournal, slices.Contains(kinds, KindBatches))
			isEdit := name == "edited" || name == "renumbered"
			plan, err := Repair(t.Context(), "/p", &Options{FS: mem}, RepairOptions{AcceptEdits: isEdit})
			require.NoError(t, err)
			require.Equal(t, c.path == keyedJournal || c.forgotten != nil, plan.Actions[0].Action == ActionBatches)

			eachRepairCrash(t, mem, isEdit, func(after *vfstest.Mem) {
				if kinds, _ := diagnoseKeyed(t, after); kinds != nil {
					_, err := Repair(t.Context(), "/p", &Options{FS: after}, RepairOptions{Execute: true, Renumber: true, AcceptEdits: isEdit})
					require.NoError(t, err)
				}
				withLog(t, "/p", &Options{FS: after}, func(p *Partition) {
					require.NoError(t, p.Trim(p.Writer().Next())) // only the journal can now show a loss
					for n := range 4 {
						want := uint64(3 * n)
						if slices.Contains(c.forgotten, n) {
							want = p.Writer().Next()
						}
						requireCommand(t, p, n, want)
					}
				})
			})
		})
	}
}

// Repair keeps the idempotency keys of a missing segment, because that segment may still be restored.
func TestRepairKeepsKeysOfAbsentSegments(t *testing.T) {
	for _, base := range []uint64{0, 6} {
		mem := keyedLog(t)
		require.NoError(t, mem.Remove(segment.PairAt("/p", base).Records))
		report, err := Repair(t.Context(), "/p", &Options{FS: mem}, RepairOptions{})
		require.NoError(t, err)
		require.Empty(t, report.Actions)
	}
}

func TestVerifyForbiddenJournal(t *testing.T) {
	kinds, _ := diagnoseKeyed(t, vfstest.NewFault(keyedLog(t), func(op vfstest.Op) error {
		if op.Path == keyedJournal {
			return fs.ErrPermission
		}
		return nil
	}))
	require.Empty(t, kinds)
}

func TestLinkedJournal(t *testing.T) {
	dir := t.TempDir()
	withLog(t, dir, nil, func(p *Partition) { requireCommand(t, p, 0, 0) })
	journal, target := filepath.Join(dir, filename.Batches), filepath.Join(t.TempDir(), "target")
	require.NoError(t, os.Rename(journal, target))
	testplan.Symlink(t, target, journal)
	_, err := Open(dir, nil)
	require.ErrorContains(t, err, "symbolic link")
	_, err = Repair(t.Context(), dir, nil, RepairOptions{Execute: true})
	require.ErrorContains(t, err, "symbolic link")
}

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
	require.Contains(t, repairActions(t, mem, RepairOptions{AcceptEdits: true}), ActionGroup)
	require.Equal(t, offsets.Entry{Next: 2, Check: check, Gen: 1}, group())
}

func TestRepairKeepsCommitMadeMeanwhile(t *testing.T) {
	mem, later := oneSealed(t, false), offsets.Entry{Next: 8, Check: position.Check(line(7))}
	group := placeGroup(t, mem, offsets.Entry{Next: 4, Check: position.Check(line(3))})
	editLines(t, mem, editFourthLine)
	index := fileText(t, mem, firstPair.Index)
	report, err := executeRepair(t, changingBefore(mem, 1, vfstest.OpOpen, firstPair.Records, func() { placeGroup(t, mem, later) }))
	require.ErrorContains(t, err, "group g has moved during the repair")
	require.Equal(t, ActionGroup, report.Actions[0].Action)
	require.False(t, report.Actions[0].Done, "the offsets were not saved")
	require.Equal(t, later, group())
	require.Equal(t, index, fileText(t, mem, firstPair.Index))
}

// If deleted lines leave a group's offset past the end, repair moves it to just after the last record that it consumed.
// It must not also move the group to the end, which would skip a record.
func TestRepairMovesGroupPastTheEndOnce(t *testing.T) {
	mem := oneSealed(t, false)
	group := placeGroup(t, mem, offsets.Entry{Next: 15, Check: position.Check(line(14))})
	saveInPlace(t, mem, segment.PairAt("p", 10).Records, "{\"n\":10}\n{\"n\":14}\n{\"n\":99}\n")
	require.Contains(t, repairActions(t, mem, RepairOptions{AcceptEdits: true}), ActionGroup)
	require.Equal(t, uint64(12), group().Next, "the group must get the record that it has not seen")
}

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
	for _, how := range []RepairOptions{{AcceptEdits: true}, {Renumber: true}, {AddChecksums: true}, {Rewind: true}, {Checkpoint: "saved"}} {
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

// A rewind makes the latest records unsigned, and the next writer would sign them. It is therefore refused if one of
// them fails its checksum.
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

// plainZstd compresses text as the zstd program does, without a seek table.
func plainZstd(t *testing.T, text string) []byte {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<10))
	require.NoError(t, err)
	return encoder.EncodeAll([]byte(text), nil)
}

// resaved returns a oneSealed log whose compressed segment an editor has saved, and the saved text.
func resaved(t *testing.T, edit func(lines []string)) (*vfstest.Mem, string) {
	lines := strings.SplitAfter(fileText(t, oneSealed(t, false), firstPair.Records), "\n")
	edit(lines)
	mem, text := oneSealed(t, true), strings.Join(lines, "")
	require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), plainZstd(t, text), 0o600))
	return mem, text
}

func editNothing([]string) {}

func editLonger(lines []string) { lines[3] = " " + lines[3] }

func executeRepair(t *testing.T, fsys vfs.FS) (RepairReport, error) {
	return Repair(t.Context(), "p", &Options{FS: fsys}, RepairOptions{Execute: true, AcceptEdits: true})
}

// requireRepairable checks that a repair leaves a sound log whose first segment is text, compressed.
func requireRepairable(t *testing.T, fsys vfs.FS, text string) {
	t.Helper()
	report, err := executeRepair(t, fsys)
	require.NoError(t, err)
	require.Empty(t, report.Left)
	require.Empty(t, verifyState(t, fsys, "p"))
	require.Equal(t, 1, mustConvert(t, fsys, true).Segments)
	require.Equal(t, text, fileText(t, fsys, firstPair.Records))
}

// An edit of a compressed segment has the same outcome as that edit of a plain one.
func TestResavedIsRepairedLikePlain(t *testing.T) {
	for name, edit := range map[string]func([]string){
		"unchanged":    editNothing,
		"longer":       editLonger,
		"equal length": func(l []string) { l[3] = strings.Replace(l[3], "3", "7", 1) },
		"invalid":      func(l []string) { l[3] = "x" + l[3][1:] },
		"emptied line": func(l []string) { l[3] = "\n" },
		"deleted":      func(l []string) { l[3] = "" },
		"inserted":     func(l []string) { l[3] += "1\n" },
		"two edits":    func(l []string) { l[3], l[7] = " "+l[3], "  "+l[7] },
		"no newline":   func(l []string) { l[9] = strings.TrimSpace(l[9]) },
	} {
		t.Run(name, func(t *testing.T) {
			mem, text := resaved(t, edit)
			plain := oneSealed(t, false)
			require.NoError(t, vfs.ReplaceFile(plain, firstPair.Records, []byte(text), 0o600))
			want, err := executeRepair(t, plain)
			require.NoError(t, err)

			before := taken(t, mem)
			planned, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{AcceptEdits: true})
			require.NoError(t, err)
			require.Equal(t, before, taken(t, mem))
			got, err := executeRepair(t, mem)
			require.NoError(t, err)
			require.Len(t, got.Actions, len(planned.Actions))
			require.Len(t, got.Left, len(want.Left))
			require.Len(t, got.Shifts, len(want.Shifts))
			if len(want.Left)+len(want.Shifts) > 0 {
				require.NotContains(t, fmt.Sprint(got.Left), "seek table")
				require.Equal(t, before, taken(t, mem))
				return
			}
			require.Len(t, got.Actions, 1+len(want.Actions))
			require.Equal(t, ActionCompress, got.Actions[0].Action)
			require.Equal(t, readState(t, plain, "p"), readState(t, mem, "p"))
			require.Equal(t, verifyState(t, plain, "p"), verifyState(t, mem, "p"))
		})
	}
}

func TestResavedKeepsAgeAndReaders(t *testing.T) {
	mem, _ := resaved(t, editNothing)
	before, err := mem.Stat(firstPair.Compressed())
	require.NoError(t, err)
	p, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	_, err = p.Get(3)
	require.ErrorContains(t, err, "jlq repair")
	_, err = executeRepair(t, mem)
	require.NoError(t, err)
	require.Len(t, read(t, p, 0), 15)
	require.NoError(t, p.Close())
	after, err := mem.Stat(firstPair.Compressed())
	require.NoError(t, err)
	require.Equal(t, []any{before.Mode, before.ModTime}, []any{after.Mode, after.ModTime})
}

// Repair does not change a compressed file that it cannot decode to the end, because that could drop records.
func TestResavedAndDamaged(t *testing.T) {
	mem, text := resaved(t, editNothing)
	whole := plainZstd(t, text)
	files := [][]byte{[]byte(text), slices.Concat(whole, []byte("1\n")), slices.Concat(whole[:len(whole)-4], []byte("XXXX"))}
	for size := range whole {
		files = append(files, whole[:size])
	}
	for _, data := range files {
		require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), data, 0o600))
		before := taken(t, mem)
		report, err := executeRepair(t, mem)
		require.NoError(t, err)
		require.Len(t, report.Left, 1, "%q", data)
		require.Equal(t, before, taken(t, mem))
	}
}

// eachResavedStep runs test for every file operation in the repair of a resaved log. repair calls
// its hook before that operation.
func eachResavedStep(t *testing.T, edit func([]string), test func(op vfstest.Op, mem *vfstest.Mem, text string, repair func(hook func() error) error)) {
	start, text := resaved(t, edit)
	counted := vfstest.NewFault(copyOf(start), nil)
	report, err := executeRepair(t, counted)
	require.NoError(t, err)
	require.NotEmpty(t, report.Actions)
	for _, step := range counted.Ops() {
		mem := copyOf(start)
		test(step, mem, text, func(hook func() error) error {
			_, err := executeRepair(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.N == step.N {
					return hook()
				}
				return nil
			}))
			return err
		})
	}
}

func TestResavedCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, edit := range []func([]string){editNothing, editLonger} {
		seen := map[string]bool{}
		eachResavedStep(t, edit, func(op vfstest.Op, mem *vfstest.Mem, text string, repair func(func() error) error) {
			if !op.Kind.Changes() {
				return // the same states as before the next step
			}
			var killed *vfstest.Mem
			require.ErrorIs(t, repair(func() error { killed = mem.Kill(); return nil }), vfstest.ErrCrashed)
			requireRepairable(t, killed, text)
			for seed := range uint64(36) {
				after := mem.Crash(vfstest.CrashConfig{Data: dataLosses[int(seed)%len(dataLosses)], Names: vfstest.NamesSubset, Seed: seed})
				if state := fmt.Sprint(taken(t, after)); !seen[state] {
					seen[state] = true
					requireRepairable(t, after, text)
				}
			}
		})
	}
}

func TestResavedRepairIsDurable(t *testing.T) {
	mem, _ := resaved(t, editNothing)
	_, err := executeRepair(t, mem)
	require.NoError(t, err)
	for seed := range uint64(16) {
		after := mem.Crash(vfstest.CrashConfig{Data: dataLosses[int(seed)%len(dataLosses)], Names: vfstest.NamesSubset, Seed: seed})
		require.Empty(t, verifyState(t, after, "p"))
	}
}

func TestResavedIOError(t *testing.T) {
	testplan.From(t, testplan.CI)
	eachResavedStep(t, editLonger, func(op vfstest.Op, mem *vfstest.Mem, text string, repair func(func() error) error) {
		if err := repair(func() error { return syscall.EIO }); err != nil {
			require.ErrorIs(t, err, syscall.EIO, "%v", op)
		} else {
			require.Empty(t, verifyState(t, mem, "p"), "%v", op)
		}
		require.NotContains(t, strings.Fields(firstCopies(t, mem)), "tmp", "%v", op)
		requireRepairable(t, mem, text)
	})
}

// Repair replaces an editor's compressed file only if that file is unchanged and the new one reads back the same. It
// locks its temporary file against other conversions.
func TestResavedChangedDuringRepair(t *testing.T) {
	for want, change := range map[string]func(mem *vfstest.Mem, temp, text string) (saved string){
		segment.ErrEdited.Error(): func(mem *vfstest.Mem, _, text string) string {
			require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), plainZstd(t, " "+text), 0o600))
			return " " + text
		},
		"does not read back": func(mem *vfstest.Mem, temp, text string) string {
			require.NoError(t, vfs.ReplaceFile(mem, temp, []byte("junk"), 0o600))
			return text
		},
	} {
		mem, text := resaved(t, editNothing)
		_, err := executeRepair(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && strings.HasSuffix(op.Path, "0.tmp") {
				_, err := mem.Lock(op.Path)
				require.ErrorIs(t, err, vfs.ErrLocked)
				text = change(mem, op.Path, text)
			}
			return nil
		}))
		require.ErrorContains(t, err, want)
		requireRepairable(t, mem, text)
	}
}

func TestRepairKeepsStalePlainFileThatGrows(t *testing.T) {
	mem := oneSealed(t, true)
	require.NoError(t, vfs.ReplaceFile(mem, firstPair.Records, append(line(0), '\n'), 0o600))
	_, err := executeRepair(t, changingBefore(mem, 1, vfstest.OpSync, firstPair.Compressed(), func() {
		overwrite(t, mem, firstPair.Records, 8, "\"new\"\n")
	}))
	require.ErrorIs(t, err, segment.ErrForeignWrite)
	require.Equal(t, "{\"n\":0}\n\"new\"\n", fileText(t, mem, firstPair.Records))
}

// The plan of a repair describes the compressed file that an editor saved. The repair stops if another file replaces
// that one meanwhile.
func TestResavedReplacedAfterItsTableIsRestored(t *testing.T) {
	mem, _ := resaved(t, editLonger)
	other := fileText(t, oneSealed(t, true), firstPair.Compressed())
	index := fileText(t, mem, firstPair.Index)
	// The first sync of the directory saves the evidence of the edit, and the second the restored table.
	_, err := executeRepair(t, changingBefore(mem, 2, vfstest.OpSyncDir, "p", func() {
		require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), []byte(other), 0o600))
	}))
	require.ErrorIs(t, err, segment.ErrReplaced)
	require.Equal(t, other, fileText(t, mem, firstPair.Compressed()))
	require.Equal(t, index, fileText(t, mem, firstPair.Index))
}

func TestResavedSymlinkIsNotReplaced(t *testing.T) {
	testplan.NeedUnix(t, "creating a symbolic link needs a privilege")
	mem, _ := resaved(t, editNothing)
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "cold.zst")
	for name, content := range taken(t, mem) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	link := segment.PairAt(dir, 0).Compressed()
	require.NoError(t, os.Rename(link, target))
	require.NoError(t, os.Symlink(target, link))
	report, err := Repair(t.Context(), dir, nil, RepairOptions{Execute: true})
	require.NoError(t, err)
	require.Len(t, report.Left, 1)
	require.Contains(t, report.Left[0], segment.ErrSymlink.Error())
	_, err = os.Readlink(link)
	require.NoError(t, err)
	require.Equal(t, fileText(t, mem, firstPair.Compressed()), readFile(t, target))
}

// Only a sealed segment is compressed, so a log that ends with one has lost its end, and must not reuse those offsets.
func TestRepairOfLogThatEndsCompressed(t *testing.T) {
	mem, last := oneSealed(t, true), segment.PairAt("p", 10)
	for _, path := range []string{last.Records, last.Index, last.Checksums(), "p/" + filename.Partition} {
		require.NoError(t, mem.Remove(path))
	}
	before := taken(t, mem)
	report, err := executeRepair(t, mem)
	require.NoError(t, err)
	require.Equal(t, []uint64{10}, report.Missing)
	require.Equal(t, before, taken(t, mem))
}
