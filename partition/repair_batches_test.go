package partition

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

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
		behind, _, err = p.Log().Behind()
		require.NoError(t, err)
		require.NoError(t, p.Close())
	})
	return kinds, behind
}

// eachRepairCrash calls check with every state that a repair of damaged can leave, including its result.
func eachRepairCrash(t *testing.T, damaged *vfstest.Mem, check func(*vfstest.Mem)) {
	kept, how := vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}, RepairOptions{Execute: true, Renumber: true}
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

			eachRepairCrash(t, crashed, func(after *vfstest.Mem) {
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
			plan, err := Repair(t.Context(), "/p", &Options{FS: mem}, RepairOptions{})
			require.NoError(t, err)
			require.Equal(t, c.path == keyedJournal || c.forgotten != nil, plan.Actions[0].Action == ActionBatches)

			eachRepairCrash(t, mem, func(after *vfstest.Mem) {
				if kinds, _ := diagnoseKeyed(t, after); kinds != nil {
					_, err := Repair(t.Context(), "/p", &Options{FS: after}, RepairOptions{Execute: true, Renumber: true})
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

// A missing segment may be restored, so its keys stay.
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
