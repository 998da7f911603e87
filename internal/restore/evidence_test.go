package restore_test

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

var update = flag.Bool("update", false, "write the golden files of a new format")

// forked returns the records below end of a copy that has had its own appends from the offset fork on. Those have the
// lengths of the log's records, plus extra bytes.
func forked(fork, end, extra int) [][]byte {
	all := records(0, end)
	for n := fork; n < end; n++ {
		all[n] = bytes.Replace(all[n], []byte(`"pad":"x`), []byte(`"pad":"z`+strings.Repeat("z", extra)), 1)
	}
	return all
}

// addCopy creates a partition with the log's ID, and returns the options that restore from it.
func (w world) addCopy(dir string, all [][]byte) partition.RepairOptions {
	w.fill(dir, 70, all)
	w.write(dir+"/partition.json.id", w.read("/log/partition.json.id"))
	return partition.RepairOptions{From: dir, Execute: true}
}

func (w world) evidence(base uint64) lost.Evidence {
	e, _, err := lost.Load(w.fs, segment.PairAt("/log", base))
	require.NoError(w, err)
	return e
}

// requireRefused checks that a restore reports a diverged copy, and changes nothing.
func (w world) requireRefused(how partition.RepairOptions) {
	w.Helper()
	before := w.files()
	require.Contains(w, strings.Join(w.repair(how).Left, "\n"), "contradicts the lengths or checksums")
	require.True(w, maps.Equal(before, w.files()), "a file was changed")
}

func cutAndRepair(w world) {
	w.cut(file(100, "jsonl"), 70_001) // This loses the records from 134 on.
	require.Empty(w, w.repair(acceptLoss).Left)
}

// Without the index, lines may have been deleted before the cut, so an unattended repair must not extend the file.
func TestUnindexedTruncationNeedsConsent(t *testing.T) {
	for name, extra := range map[string]int{"between lines": 0, "in a line": 3} {
		t.Run(name, func(t *testing.T) {
			w := world{t, vfstest.NewMem()}
			all := records(0, 50)
			w.fill("/log", 20, all)
			honest := w.addCopy("/copy", all)
			w.cut(file(0, "jsonl"), len(all[0])+1+extra)
			w.remove(0, "index")
			w.remove(20, "index")
			truncated := w.read(file(0, "jsonl"))

			report := w.repair(partition.RepairOptions{Execute: true})
			require.Len(t, report.Left, 1)
			require.Contains(t, report.Left[0], "'jlq repair --renumber --execute ")
			require.Equal(t, truncated, w.read(file(0, "jsonl")))
			require.NotEmpty(t, w.read(file(20, "index")), "the other segment is repaired")

			report = w.repair(partition.RepairOptions{Execute: true, Renumber: true})
			require.Empty(t, report.Left)
			require.Len(t, report.Shifts, 1)
			require.Empty(t, w.repair(honest).Left)
			w.requireLog(all)
		})
	}
}

func TestEvidenceRefusesDivergedCopy(t *testing.T) {
	cut := func(w world) { w.cut(file(100, "jsonl"), 70_001) }
	for name, c := range map[string]struct {
		lose             func(w world)
		fork, end, extra int
	}{
		"other lengths":       {cut, 150, 153, 1},
		"equal lengths":       {cut, 150, 200, 0},
		"only the index":      {func(w world) { cut(w); w.remove(100, "crc") }, 150, 200, 1},
		"only the checksums":  {func(w world) { cut(w); w.remove(100, "index") }, 150, 200, 0},
		"hole":                {func(w world) { w.overwrite(150, 7, nuls(5000)) }, 151, 153, 0},
		"deleted line":        {func(w world) { w.swap(150, "") }, 150, 151, 0},
		"hole in active file": {func(w world) { w.overwrite(250, 7, nuls(5000)) }, 251, 253, 0},
		"compressed": {func(w world) {
			w.compress()
			w.edit(file(100, "jsonl.zst"), func(b []byte) []byte { b[100] ^= 1; return b })
		}, 150, 200, 0},
		"erasure before the loss": {func(w world) {
			w.erase("/log", erasure.Entry{Records: []erasure.Range{{From: 140, To: 141}}})
			cut(w)
		}, 150, 170, 0},
		"second accident": {func(w world) { cutAndRepair(w); w.cut(file(100, "jsonl"), 30_001) }, 150, 153, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			want := records(0, total)
			if strings.HasPrefix(name, "erasure") {
				erasure.Fill(want[140], erasure.Blank)
			}
			diverged := w.addCopy("/old", forked(c.fork, c.end, c.extra))
			c.lose(w)
			require.Empty(t, w.repair(partition.RepairOptions{Execute: true, AcceptEdits: name == "deleted line"}).Left)
			require.Contains(t, strings.Join(w.repair(diverged).Left, "\n"), "contradicts the lengths or checksums")
			require.Empty(t, w.repair(restore).Left)
			w.requireLog(want)
		})
	}
}

// The evidence must not describe anything but the acknowledged records.
func TestEvidenceAcceptsHonestCopy(t *testing.T) {
	for name, lose := range map[string]func(w world){
		"foreign index": func(w world) {
			w.write(file(100, "index"), w.read(file(0, "index")))
			w.overwrite(150, 7, nuls(50))
		},
		"blank lines of a release without evidence": func(w world) {
			cutAndRepair(w)
			require.NoError(w, w.fs.Remove(file(100, "index.recount")))
			w.cut(file(100, "jsonl"), 30_001)
		},
		"accepted edit": func(w world) {
			w.overwrite(150, 50, "y")
			w.swap(190, "{}\n")
			w.repair(acceptLoss)
			w.cut(file(100, "jsonl"), 70_001)
		},
		"damaged evidence": func(w world) {
			cutAndRepair(w)
			w.edit(file(100, "index.recount"), func(b []byte) []byte { return bytes.Replace(b, []byte("[20"), []byte("[21"), 1) })
		},
		"erasure by a release without evidence": func(w world) {
			cutAndRepair(w)
			old := w.read(file(100, "index.recount"))
			mask := erasure.Entry{Masks: []erasure.Mask{{Offset: 133, Start: 19, End: 23}}}
			w.erase("/log", mask)
			w.write(file(100, "index.recount"), old)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			lose(w)
			require.Empty(t, w.repair(partition.RepairOptions{Execute: true, Renumber: true}).Left)
			require.Empty(t, w.repair(restore).Left)
			require.True(t, bytes.HasSuffix(w.read(file(100, "jsonl")), append(bytes.Join(records(134, 200), []byte("\n")), '\n')))
		})
	}
}

// The offsets of records that a repair cuts off are reused, so their evidence would contradict the new records.
func TestEvidenceEndsWithTheLog(t *testing.T) {
	w := newWorld(t)
	w.overwrite(280, 7, nuls(50))
	w.repair(acceptLoss)
	require.NotZero(t, new(w.evidence(200)).Length(80))
	w.cut(file(200, "jsonl"), 30_001)
	w.repair(acceptLoss)
	require.Zero(t, w.evidence(200))
}

func TestErasureDropsChecksumsOfEvidence(t *testing.T) {
	for name, e := range map[string]erasure.Entry{
		"lost record":      {Records: []erasure.Range{{From: 140, To: 141}}},
		"surviving record": {Masks: []erasure.Mask{{Offset: 133, Start: 19, End: 23}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			cutAndRepair(w)
			before := w.evidence(100)
			w.write(file(100, "index.recount.tmp"), w.read(file(100, "index.recount")))
			w.erase("/log", e)
			require.Equal(t, lost.Evidence{Runs: before.Runs, Blocks: before.Blocks[1:]}, w.evidence(100))
			for name, content := range w.files() {
				require.NotContains(t, content, fmt.Sprint(before.Blocks[0].CRC), name)
			}
			w.requireRefused(w.addCopy("/old", forked(150, 153, 1)))
			require.Empty(t, w.repair(restore).Left)
		})
	}
}

func TestTrimRemovesEvidence(t *testing.T) {
	w := newWorld(t)
	cutAndRepair(w)
	p, err := partition.Open("/log", options(w.fs))
	require.NoError(t, err)
	err = p.Trim(200)
	require.NoError(t, err)
	require.NoError(t, p.Close())
	_, err = w.fs.Lstat(file(100, "index.recount"))
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// TestCrashesKeepEvidence stops a repair and an erasure at each step. Their repeat must leave the evidence that an
// undisturbed run does.
func TestCrashesKeepEvidence(t *testing.T) {
	testplan.From(t, testplan.CI)
	var all [][]byte
	for n := range 30 {
		all = append(all, fmt.Appendf(nil, "[%*d]", 5+n%7*3, n))
	}
	repair := func(o *partition.Options) error {
		_, err := partition.Repair(t.Context(), "/log", o, acceptLoss)
		return err
	}
	erase := func(o *partition.Options) error {
		_, err := private.Of(o).Erase(t.Context(), "/log", erasure.Entry{Records: []erasure.Range{{From: 15, To: 16}}})
		return err
	}
	w := world{t, vfstest.NewMem()}
	w.fill("/log", 10, all)
	w.cut(file(10, "jsonl"), 30)
	for i, run := range []func(*partition.Options) error{repair, erase} {
		before := w.fs.Kill()
		w.fs = before.Kill()
		require.NoError(t, run(options(w.fs)))
		want := w.evidence(10)
		require.Len(t, want.Runs, 1)
		require.Len(t, want.Blocks, 1-i)
		for step, done := 0, false; !done; step++ {
			for _, failure := range []error{vfstest.ErrCrashed, syscall.ENOSPC} {
				mem, left := before.Kill(), step
				err := run(options(vfstest.NewFault(mem, func(op vfstest.Op) error {
					if changesLog(op) {
						left--
					}
					if changesLog(op) && left < 0 {
						return failure
					}
					return nil
				})))
				done = left >= 0
				for _, after := range []*vfstest.Mem{
					mem.Crash(vfstest.CrashConfig{}),
					mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesSubset, Seed: uint64(step)}),
					mem.Kill(),
				} {
					if err != nil {
						require.NoError(t, run(options(after)), "run %d, step %d", i, step)
					}
					got := world{t, after.Crash(vfstest.CrashConfig{})}.evidence(10)
					got.Edited = nil // To a repeat, blank lines under the old checksums look like an edit.
					require.Equal(t, want, got, "run %d, step %d", i, step)
				}
			}
		}
	}
}

// The golden log has lost the records 4 to 9 of its first segment.
func TestGoldenEvidence(t *testing.T) {
	root := filepath.Join("..", "..", "testdata", "evidence-v1")
	var all [][]byte
	for n := range 12 {
		all = append(all, fmt.Appendf(nil, `{"n":%d}`, n*n))
	}
	written := world{t, vfstest.NewMem()}
	written.fill("/log", 10, all)
	written.cut(file(0, "jsonl"), 35)
	written.repair(acceptLoss)
	if *update {
		require.NoError(t, os.MkdirAll(root, 0o755))
		for name, content := range written.files() {
			require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
		}
	}
	w := world{t, vfstest.NewMem()}
	require.NoError(t, w.fs.Mkdir("/log", 0o700))
	entries, err := os.ReadDir(root)
	require.NoError(t, err)
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(root, e.Name()))
		require.NoError(t, err)
		w.write("/log/"+e.Name(), data)
	}
	require.Equal(t, string(w.read(file(0, "index.recount"))), string(written.read(file(0, "index.recount"))))
	w.requireRefused(w.addCopy("/longer", append(slices.Clone(all[:5]), []byte(`{"n":250}`))))
	w.requireRefused(w.addCopy("/alike", append(slices.Clone(all[:9]), []byte(`{"n":18}`))))
	require.Equal(t, partition.ActionRestore, w.repair(w.addCopy("/copy", all[:10])).Actions[0].Action)
	w.requireLog(all)
}

// TestRandomLosses tries a diverged copy before and after a repair has accepted a loss, and then follows the advice for an
// honest copy. Every offset must then hold the acknowledged record or a reported gap, and no record that the honest copy
// holds may be left out. A wrong record is allowed only if no evidence could expose it, and it was reported as unconfirmed.
func TestRandomLosses(t *testing.T) {
	for seed := range testplan.Count(5, 40, 3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, random := world{t, vfstest.NewMem()}, rand.New(rand.NewPCG(uint64(seed), 1))
			w.fill("/log", 100, records(0, total))
			sums, err := checksum.ReadAll(w.fs, file(100, "crc"))
			require.NoError(t, err)

			// Without its index, a segment can be repaired only if it has a single damaged range.
			removed := []string{"", "", "crc", "index"}[random.IntN(4)]
			damaged := random.Perm(100)[:1+random.IntN(3)]
			if removed == "index" {
				damaged = damaged[:1]
			}
			edited := false // A deleted line is an edit, which a repair accepts only when asked.
			for _, i := range damaged {
				at := bytes.Index(w.read(file(100, "jsonl")), record(100+i))
				switch kind := random.IntN(4); {
				case at < 0:
				case kind == 0 && removed == "" && len(damaged) == 1:
					w.swap(100+i, "")
					edited = true
				case kind == 1:
					w.overwrite(100+i, 7, nuls(1+random.IntN(40_000)))
				case kind == 2:
					w.overwrite(100+i, 0, "?")
				default:
					w.cut(file(100, "jsonl"), at+1+random.IntN(1000))
				}
			}
			if removed != "" {
				w.remove(100, removed)
			}
			fork, extra := 100+max(damaged[0]+random.IntN(20)-3, 0), random.IntN(2)
			forkEnd := fork + 1 + random.IntN(60)
			diverged := w.addCopy("/old", forked(fork, forkEnd, extra))
			start, end := random.IntN(4)/3*140, 141+random.IntN(80)
			honest := w.addCopy("/copy", records(0, end))
			p, err := partition.Open("/copy", options(w.fs))
			require.NoError(t, err)
			err = p.Trim(uint64(start))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			t.Logf("damage at %v without %q; fork at %d to %d with %d more bytes; honest copy %d to %d", damaged, removed, fork, forkEnd, extra, start, end)

			unconfirmed := map[int]bool{}
			run := func(how partition.RepairOptions) (left, again bool) {
				report, details, err := private.Of(options(w.fs)).Repair(t.Context(), "/log", how)
				require.NoError(t, err)
				t.Logf("from %q: %v %v", how.From, report.Actions, report.Left)
				for _, a := range report.Actions {
					for n := a.Offset; n < a.Offset+a.Records && a.Action == partition.ActionUnconfirmed; n++ {
						unconfirmed[int(n)] = true
					}
				}
				return len(report.Left) > 0, details.CopyHoldsMore
			}
			accept := partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: edited}
			if random.IntN(2) == 0 {
				run(diverged)
			}
			if random.IntN(3) > 0 {
				run(accept)
				run(diverged)
			}
			if left, again := run(honest); left {
				run(accept)
				if again {
					run(honest)
				}
			}
			run(diverged)

			require.Empty(t, w.repair(partition.RepairOptions{}).Actions)
			quarantined, err := segment.ListQuarantined(w.fs, segment.PairAt("/log", 100))
			require.NoError(t, err)
			lines := bytes.Split(w.read(file(100, "jsonl")), []byte("\n"))
			require.Len(t, lines, 101)
			position, misled := int64(0), false
			for k, line := range lines[:100] {
				n := 100 + k
				block := sums[slices.IndexFunc(sums, func(b checksum.Block) bool { return b.Next > uint64(k) })]
				exposed := removed != "index" && extra > 0 || removed != "crc" && 100+int(block.Next) <= forkEnd
				switch {
				case bytes.Equal(line, record(n)):
				case quarantined.Gap(line, position, position+int64(len(line))) != "":
					require.True(t, n < start || n >= end || misled, "the honest copy holds record %d", n)
				default:
					require.True(t, unconfirmed[n] && !exposed, "record %d is %.40q", n, line)
					misled = true // The honest copy now looks diverged.
				}
				position += int64(len(line)) + 1
			}
		})
	}
}

func TestDamagedEvidenceIsReported(t *testing.T) {
	w := newWorld(t)
	cutAndRepair(w)
	w.write(file(100, "index.recount"), []byte(`{"format":2}`))
	_, err := partition.Repair(t.Context(), "/log", options(w.fs), restore)
	require.ErrorIs(t, err, segment.ErrNewerFormat)

	w.write(file(100, "index.recount"), []byte("?"))
	var warnings strings.Builder
	report, err := partition.Repair(t.Context(), "/log", &partition.Options{FS: w.fs, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, restore)
	require.NoError(t, err)
	require.Contains(t, warnings.String(), "it cannot confirm the records")
	require.Equal(t, partition.ActionUnconfirmed, report.Actions[0].Action)
}

// A release without evidence has repaired a segment, and its quarantine file outlasts any restore.
func TestEvidenceUnderOldQuarantine(t *testing.T) {
	const size = 10 // of each line
	for name, c := range map[string]struct {
		lose     func(w world)
		restored bool
	}{
		"restored cut":                         {func(w world) { w.cut(file(0, "jsonl"), 15*size+3) }, true},
		"restored cut between lines":           {func(w world) { w.cut(file(0, "jsonl"), 15*size) }, true},
		"restored cut whose range ends a line": {func(w world) { w.cut(file(0, "jsonl"), 20*size+3) }, true},
		"cut":                                  {func(w world) { w.cut(file(0, "jsonl"), 15*size+3) }, false},
		"hole of one byte for each later record": {func(w world) {
			w.edit(file(0, "jsonl"), func(b []byte) []byte { b[30*size+3] = 0; return b })
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var all [][]byte
			for n := range 42 {
				all = append(all, fmt.Appendf(nil, `{"n":%d}`, 100+n))
			}
			w := world{t, vfstest.NewMem()}
			w.fill("/log", 40, all)
			honest := w.addCopy("/copy", all)
			diverged := w.addCopy("/old", append(slices.Clone(all[:39]), []byte(`{"n":999}`)))
			c.lose(w)
			require.Empty(t, w.repair(acceptLoss).Left)
			w.remove(0, "index.recount")
			if c.restored {
				require.Empty(t, w.repair(honest).Left)
			}
			w.cut(file(0, "jsonl"), 5*size+3)
			require.Empty(t, w.repair(acceptLoss).Left)
			if c.restored {
				w.requireRefused(diverged)
			}
			require.Empty(t, w.repair(honest).Left)
			w.requireLog(all)
		})
	}
}
