package partition

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// secrets is the erasure that the tests apply. It erases records in both segments of the log from erasable, and masks
// the word "secret" in two others.
var secrets = erasure.Entry{
	Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Reason: "ticket 7",
	Records: []erasure.Range{{From: 2, To: 4}, {From: 12, To: 13}},
	Masks:   []erasure.Mask{{Offset: 6, Start: 9, End: 15}, {Offset: 11, Start: 9, End: 15}},
}

// secretLines returns 15 records of different lengths, some of which span two sectors.
func secretLines() (lines []string) {
	for i := range 15 {
		lines = append(lines, fmt.Sprintf(`{"text":"secret","n":%d,"pad":"%0*d"}`, i, 200+i*i, i))
	}
	return lines
}

// erasedLines returns secretLines as secrets leaves them.
func erasedLines() []string {
	text := []byte(strings.Join(secretLines(), "\n"))
	erasure.NewList(secrets).Apply(0, text)
	return strings.Split(string(text), "\n")
}

func secretBatch() (batch [][]byte) {
	for _, line := range secretLines() {
		batch = append(batch, []byte(line))
	}
	return batch
}

// erasable returns a log of secretLines whose first ten records are sealed. form describes that segment: "plain",
// "compressed", "both", or "unsummed" for one without checksums.
func erasable(t *testing.T, form string) *vfstest.Mem {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 10})
	_, err := p.AppendBatch(secretBatch())
	require.NoError(t, errors.Join(err, p.Close()))
	switch form {
	case "compressed":
		mustConvert(t, mem, false)
	case "both":
		text := fileText(t, mem, firstPair.Records)
		mustConvert(t, mem, false)
		require.NoError(t, vfs.ReplaceFile(mem, firstPair.Records, []byte(text), 0o600))
	case "unsummed":
		require.NoError(t, mem.Remove(firstPair.Checksums()))
	}
	require.NoError(t, vfs.ReplaceFile(mem, firstPair.Search(), []byte("old words"), 0o600))
	return mem
}

func eraseIn(t *testing.T, fsys vfs.FS, entries ...erasure.Entry) error {
	_, err := private.Of(&Options{FS: fsys}).Erase(t.Context(), "p", entries...)
	return err
}

func erasuresOf(t *testing.T, fsys vfs.FS) *erasure.List {
	list, err := erasure.Load(store.Local(fsys, "p"))
	require.NoError(t, err)
	return list
}

func recordsIn(t *testing.T, fsys vfs.FS) []string {
	t.Helper()
	p, err := OpenReader("p", &Options{FS: fsys})
	require.NoError(t, err)
	defer p.Close()
	return read(t, p, 0)
}

// findings returns the kinds and offsets of what Verify finds, apart from the notes unless those are wanted.
func findings(t *testing.T, fsys vfs.FS, notes bool) (found []string) {
	t.Helper()
	p, err := OpenReader("p", &Options{FS: fsys})
	require.NoError(t, err)
	defer p.Close()
	for problem, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		if notes || !problem.Note {
			found = append(found, fmt.Sprintf("%s %d+%d", problem.Kind, problem.Offset, problem.Records))
		}
	}
	return found
}

// requireErased checks that the erasure of secrets is complete, and has left nothing behind.
func requireErased(t *testing.T, fsys vfs.FS) {
	t.Helper()
	require.Equal(t, erasedLines(), recordsIn(t, fsys))
	require.Equal(t, []string{"erased 2+2", "erased 6+1", "erased 11+1", "erased 12+1"}, findings(t, fsys, true))
	require.Equal(t, []erasure.Entry{secrets}, erasuresOf(t, fsys).Entries())
	files := taken(t, fsys)
	for name := range files {
		require.NotContains(t, []filename.Kind{filename.Quarantine, filename.Conversion, filename.Search}, filename.Classify(name).Kind, name)
	}
	require.Contains(t, []string{"jsonl", "jsonl.zst"}, firstCopies(t, fsys))
}

// requireFinishable checks that an interrupted erasure of secrets has changed no other record, and that it can be
// finished. way selects how: by repeating it, by an empty erasure, or by a repair.
func requireFinishable(t *testing.T, fsys vfs.FS, way int) {
	t.Helper()
	list, got := erasuresOf(t, fsys), recordsIn(t, fsys)
	require.Len(t, got, 15)
	for i, line := range secretLines() {
		if !list.Changes(uint64(i), uint64(i+1)) {
			require.Equal(t, line, got[i])
		}
	}
	switch {
	case list == nil, way%3 == 0:
		require.NoError(t, eraseIn(t, fsys, secrets))
	case way%3 == 1:
		require.NoError(t, eraseIn(t, fsys))
	default:
		report, err := Repair(t.Context(), "p", &Options{FS: fsys}, RepairOptions{Execute: true})
		require.NoError(t, err)
		for _, a := range report.Actions {
			require.Equal(t, ActionErase, a.Action, a)
		}
	}
	requireErased(t, fsys)
}

func wholeRecords(from, to uint64) erasure.Entry {
	return erasure.Entry{Time: secrets.Time, Records: []erasure.Range{{From: from, To: to}}}
}

func TestEraseKeepsOtherRecords(t *testing.T) {
	for _, compressed := range []bool{false, true} {
		t.Run(fmt.Sprint("compressed=", compressed), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			p, err := Open(dir, &Options{SegmentRecords: 3000, Sync: SyncOS, FS: nosync.FS})
			require.NoError(t, err)
			var want []string
			for i := range 7000 {
				want = append(want, fmt.Sprintf(`{"text":"secret","n":%d,"pad":"%040d"}`, i, i))
			}
			_, err = p.ReadFrom(strings.NewReader(strings.Join(want, "\n")))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			if compressed {
				_, err = Compress(t.Context(), dir, nil, CompressOptions{})
				require.NoError(t, err)
			}

			e := erasure.Entry{
				Records: []erasure.Range{{From: 0, To: 1}, {From: 2000, To: 3002}, {From: 6999, To: 7000}},
				Masks:   []erasure.Mask{{Offset: 5000, Start: 9, End: 15}},
			}
			_, err = private.Of(&Options{}).Erase(t.Context(), dir, e)
			require.NoError(t, err)

			for _, r := range e.Records {
				for i := r.From; i < r.To; i++ {
					want[i] = strings.Repeat(" ", len(want[i]))
				}
			}
			want[5000] = strings.Replace(want[5000], "secret", "******", 1)
			p, err = OpenReader(dir, nil)
			require.NoError(t, err)
			defer p.Close()
			r := p.Reader(0)
			for _, line := range want {
				rec, err := r.Next()
				require.NoError(t, err)
				require.Equal(t, line, string(rec.Data))
			}
			_, err = r.Next()
			require.Equal(t, io.EOF, err)
		})
	}
}

func TestGoldenErasures(t *testing.T) {
	root := filepath.Join("..", "testdata", "erasures-v1")
	written := taken(t, erasedLog(t, "compressed"))
	if *update {
		delete(written, filename.Erasures+filename.LockExt)
		require.NoError(t, os.MkdirAll(root, 0o755))
		for name, content := range written {
			require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
		}
	}
	entries, err := os.ReadDir(root)
	require.NoError(t, err)
	files := map[string]string{}
	for _, e := range entries {
		files[e.Name()] = readFile(t, filepath.Join(root, e.Name()))
	}
	require.Equal(t, files[filename.Erasures], written[filename.Erasures])
	mem := vfstest.NewMem()
	put(t, mem, files)
	requireErased(t, mem)
}

func TestEraseRenewsSearchIndex(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{SegmentRecords: 5, Sync: SyncOS})
	_, err := p.AppendBatch(secretBatch())
	require.NoError(t, errors.Join(err, p.Close()))
	log, err := reader.Open(dir, nil)
	require.NoError(t, err)
	defer log.Close()
	_, err = skipindex.Update(t.Context(), log, &skipindex.Options{TimeField: jsonl.TimeField{Name: "n"}})
	require.NoError(t, err)
	require.NoError(t, os.Remove(segment.PairAt(dir, 5).Search()))

	var done, total int64
	_, err = private.Of(&Options{Progress: func(d, t int64) { done, total = d, t }}).Erase(t.Context(), dir, erasure.Entry{Records: secrets.Records[:1]})
	require.NoError(t, err)
	require.True(t, done > 0 && done == total)
	require.FileExists(t, segment.PairAt(dir, 0).Search())
	require.NoFileExists(t, segment.PairAt(dir, 5).Search(), "another segment was read")
	require.Equal(t, "n", skipindex.TimeField(nil, log).Name)
	status, err := skipindex.Check(t.Context(), log)
	require.NoError(t, err)
	require.Empty(t, status.Wrong)
}

func TestEraseRefusesBeforeListing(t *testing.T) {
	for name, c := range map[string]struct {
		form   string
		damage func(*vfstest.Mem)
		want   string
	}{
		"changed block": {"plain", func(m *vfstest.Mem) { overwrite(t, m, firstPair.Records, 10, "E") }, "first restore the records with 'jlq repair --from COPY p'"},
		"bad frame":     {"compressed", func(m *vfstest.Mem) { overwrite(t, m, firstPair.Compressed(), 30, "????") }, "first restore the records with 'jlq repair --from COPY p'"},
		"added line": {"unsummed", func(m *vfstest.Mem) {
			saveInPlace(t, m, firstPair.Records, fileText(t, m, firstPair.Records)+"1\n")
		}, "first restore the records with 'jlq repair --from COPY p'"},
		"two forms":  {"both", func(m *vfstest.Mem) { overwrite(t, m, firstPair.Compressed(), 30, "????") }, "files differ"},
		"no index":   {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Remove(firstPair.Index)) }, "the index is missing"},
		"no segment": {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Remove(firstPair.Records)) }, "missing"},
		"no meta":    {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Remove("p/"+filename.Partition)) }, "run 'jlq roll p'"},
		"hard link":  {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Link(firstPair.Records, "backup")) }, "hard links"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := erasable(t, c.form)
			c.damage(mem)
			require.ErrorContains(t, eraseIn(t, mem, secrets), c.want)
			require.Nil(t, erasuresOf(t, mem))
		})
	}

	mem := erasable(t, "plain")
	require.ErrorAs(t, eraseIn(t, mem, erasure.Entry{Records: []erasure.Range{{From: 14, To: 16}}}), new(*RangeError))
	require.ErrorIs(t, eraseIn(t, mem, erasure.Entry{Records: []erasure.Range{{From: 4, To: 5}, {From: 1, To: 2}}}), fs.ErrInvalid)
	require.Nil(t, erasuresOf(t, mem))

	require.NoError(t, eraseIn(t, mem, secrets.Within(12, 13)))
	require.NoError(t, mem.Remove(segment.PairAt("p", 10).Records))
	require.ErrorAs(t, eraseIn(t, mem, secrets), new(*SegmentAwayError))
}

func TestEraseAgainChangesNothing(t *testing.T) {
	mem := erasable(t, "compressed")
	require.NoError(t, eraseIn(t, mem, secrets))
	counted := vfstest.NewFault(mem, nil)
	require.NoError(t, eraseIn(t, counted, secrets))
	for _, op := range counted.Ops() {
		require.NotContains(t, []vfstest.OpKind{vfstest.OpWrite, vfstest.OpWriteAt}, op.Kind)
	}
}

func TestEraseBesideWriter(t *testing.T) {
	for _, mode := range []SyncMode{SyncAlways, SyncInterval, SyncOS, SyncBuffered} {
		for _, shared := range []bool{false, mode != SyncBuffered} {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 10, Sync: mode, Shared: shared, Validate: Frame, MaxRecordBytes: 1 << 25})
				_, err := p.AppendBatch(secretBatch())
				require.NoError(t, errors.Join(err, p.Sync()))
				before, _, err := segment.ReadMeta(mem, "p")
				require.NoError(t, err)

				if err := eraseIn(t, mem, secrets); shared {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, ErrLocked)
					require.Equal(t, []erasure.Entry{secrets.Within(0, 10)}, erasuresOf(t, mem).Entries())
				}
				_, err = p.Append([]byte("15"))
				require.NoError(t, errors.Join(err, p.Close()))
				require.NoError(t, eraseIn(t, mem, secrets))

				require.Equal(t, append(erasedLines(), "15"), recordsIn(t, mem))
				require.Empty(t, findings(t, mem, false))
				after, _, err := segment.ReadMeta(mem, "p")
				require.NoError(t, err)
				require.Equal(t, []any{before.Sync, before.Validate, before.Batch}, []any{after.Sync, after.Validate, after.Batch})
			})
		}
	}
}

func TestEraseKeepsKeys(t *testing.T) {
	mem := vfstest.NewMem()
	repeat := func() {
		t.Helper()
		p := mustOpen(t, "p", &Options{FS: mem})
		for i, batch := range [][][]byte{secretBatch()[:5], secretBatch()[5:10], secretBatch()[10:]} {
			first, err := p.AppendAtomic(batch, &AppendOptions{Key: strings.Repeat("k", i+1)})
			require.NoError(t, err)
			require.EqualValues(t, 5*i, first)
		}
		require.NoError(t, p.Close())
	}
	repeat()
	require.NoError(t, eraseIn(t, mem, secrets))
	repeat()
	require.Empty(t, repairActions(t, mem, RepairOptions{}))
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, errors.Join(p.Trim(15), p.Close()))
	repeat()
}

func TestEraseLeavesPlainFile(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "a.jsonl", []byte("1\n"), 0o600))
	_, err := private.Of(&Options{FS: mem}).Erase(t.Context(), "a.jsonl", wholeRecords(0, 1))
	require.ErrorIs(t, err, ErrNoSegments)
	require.Equal(t, "1\n", fileText(t, mem, "a.jsonl"))
}

func TestFullListForgetsOnlyTrimmedErasures(t *testing.T) {
	mem := erasable(t, "plain")
	old := wholeRecords(9, 11)
	old.Masks = make([]erasure.Mask, erasure.MaxItems-1)
	for i := range old.Masks {
		old.Masks[i] = erasure.Mask{Start: 2 * i, End: 2*i + 1}
	}
	add := func() error { // Erase would spend seconds on reading such a list from its file.
		target, err := private.Of(&Options{FS: mem}).locateForErase(store.Local(mem, "p"), nil)
		require.NoError(t, err)
		_, err = target.addErasures(erasure.NewList(old), []erasure.Entry{wholeRecords(12, 13)})
		return err
	}
	require.ErrorIs(t, add(), erasure.ErrTooMany)
	require.Nil(t, erasuresOf(t, mem))

	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, errors.Join(p.Trim(10), p.Close()))
	require.NoError(t, add())
	require.Equal(t, []erasure.Entry{wholeRecords(10, 11), wholeRecords(12, 13)}, erasuresOf(t, mem).Entries())
}

func TestEraseAcrossGapInChecksums(t *testing.T) {
	mem, want := erasable(t, "plain"), secretLines()
	text := fileText(t, mem, firstPair.Records)
	start := strings.Index(text, want[5])
	last := checksum.Block{First: 5, Next: 10, Start: int64(start), End: int64(len(text)), CRC: checksum.Update(0, []byte(text[start:]))}
	saveInPlace(t, mem, firstPair.Checksums(), string(checksum.Blocks{last}.Encode()))

	require.NoError(t, eraseIn(t, mem, wholeRecords(4, 6)))
	want[4] = strings.Repeat(" ", len(want[4]))
	want[5] = strings.Repeat(" ", len(want[5]))
	require.Equal(t, want, recordsIn(t, mem))
	sums, err := checksum.ReadAll(mem, firstPair.Checksums())
	require.NoError(t, err)
	require.True(t, sums[0].Matches([]byte(fileText(t, mem, firstPair.Records)[start:])))
}

func TestEraseRefusesBlockPastTheEnd(t *testing.T) {
	mem := erasable(t, "plain")
	sums, err := checksum.ReadAll(mem, firstPair.Checksums())
	require.NoError(t, err)
	sums[0].End++
	saveInPlace(t, mem, firstPair.Checksums(), string(sums.Encode()))
	before := fileText(t, mem, firstPair.Records)
	require.ErrorIs(t, eraseIn(t, mem, secrets), segment.ErrIndexMismatch)
	require.Equal(t, before, fileText(t, mem, firstPair.Records))
	require.Nil(t, erasuresOf(t, mem))
}

func TestUnreadableErasuresAllowAppends(t *testing.T) {
	mem, path := erasedLog(t, "plain"), "p/"+filename.Erasures
	saveInPlace(t, mem, path, "damaged")
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.Append([]byte("15"))
	require.NoError(t, errors.Join(err, p.Close()))
	require.Equal(t, append(erasedLines(), "15"), recordsIn(t, mem))
	require.Equal(t, "damaged", fileText(t, mem, path))
}

func TestFirstSignatureWaitsForErasure(t *testing.T) {
	mem := erasedLog(t, "plain")
	unfinished := wholeRecords(0, 1)
	unfinished.Pending = true
	require.NoError(t, erasure.NewList(secrets, unfinished).Save(store.Local(mem, "p"), 0o600))
	opts := private.Of(&Options{FS: mem, SigningKey: newSignedLog(t).key})
	require.ErrorContains(t, opts.InitAudit(t.Context(), "p", merkle.Member{}), "an erasure is running or was interrupted")

	require.NoError(t, eraseIn(t, mem), "the log is not signed, so the erasure needs no key")
	require.Empty(t, strings.TrimSpace(recordsIn(t, mem)[0]))
	require.NoError(t, opts.InitAudit(t.Context(), "p", merkle.Member{}))
}

// The erasure of a missing record is not signed, because the signature would conceal the loss of that record.
func TestErasureOfAbsentRecordIsNotSigned(t *testing.T) {
	l := newSignedLog(t)
	p := l.open(Options{SigningKey: l.key})
	defer p.Close()
	l.append(p, 3)
	require.NoError(t, p.Sync())
	require.ErrorContains(t, p.signErasure(t.Context(), wholeRecords(2, 4)), "outside the signed offsets [0, 3)")

	require.NoError(t, errors.Join(p.Roll(), p.Trim(3))) // as when retention overtakes an erasure
	require.ErrorContains(t, p.signErasure(t.Context(), wholeRecords(1, 3)), "the signed record 1 is missing")

	dir := store.Local(l.fs, signedDir)
	head, err := merkle.CheckpointAt(dir)
	require.NoError(t, err)
	signed, err := merkle.ErasedAt(dir, head)
	require.NoError(t, err)
	require.Equal(t, wholeRecords(0, 4).Records, signed.Lacking(wholeRecords(0, 4).Records))
}

// eraseStep is one file operation in the erasure of secrets.
type eraseStep struct {
	vfstest.Op
	mem *vfstest.Mem
	way int // for requireFinishable
}

// eachEraseStep runs test for the operations that can change a file. Below level full, it takes a sample.
func eachEraseStep(t *testing.T, test func(*testing.T, eraseStep)) {
	for _, form := range []string{"plain", "compressed", "both", "unsummed"} {
		t.Run(form, func(t *testing.T) {
			start := erasable(t, form)
			counted := vfstest.NewFault(copyOf(start), nil)
			require.NoError(t, eraseIn(t, counted, secrets))
			ops := slices.DeleteFunc(counted.Ops(), func(op vfstest.Op) bool { return !op.Kind.Changes() || op.Kind == vfstest.OpOpen })
			for _, op := range testplan.Sample(t, ops, 3, 12) {
				s := eraseStep{op, copyOf(start), op.N}
				if op == ops[len(ops)-1] {
					s.way = 0 // only the list is still unsynced, which a repair cannot see
				}
				t.Run(fmt.Sprintf("%d-%v", op.N, op.Kind), func(t *testing.T) { test(t, s) })
			}
		})
	}
}

// run erases, and calls hook before the step.
func (s eraseStep) run(t *testing.T, hook func() error) error {
	return eraseIn(t, vfstest.NewFault(s.mem, func(op vfstest.Op) error {
		if op.N == s.N {
			return hook()
		}
		return nil
	}), secrets)
}

// eachLostState calls check for each of the different states that a power loss can leave.
func eachLostState(t *testing.T, mem *vfstest.Mem, check func(after *vfstest.Mem, n int)) {
	seen := map[string]bool{}
	for seed := range testplan.Count(6, 12, 60) {
		after := mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: uint64(seed), File: func(name string) vfstest.DataLoss {
			if strings.HasSuffix(name, "15.index") {
				return vfstest.DataLost // any roll leaves this empty index unsynced, for the next writer to repair
			}
			return dataLosses[seed%len(dataLosses)]
		}})
		if state := fmt.Sprint(taken(t, after)); !seen[state] {
			seen[state] = true
			check(after, len(seen))
		}
	}
}

func TestEraseCrash(t *testing.T) {
	eachEraseStep(t, func(t *testing.T, s eraseStep) {
		var killed *vfstest.Mem
		require.ErrorIs(t, s.run(t, func() error { killed = s.mem.Kill(); return nil }), vfstest.ErrCrashed)
		requireFinishable(t, killed, s.way)
		requireErased(t, killed.Crash(vfstest.CrashConfig{}))
		eachLostState(t, s.mem, func(after *vfstest.Mem, n int) { requireFinishable(t, after, s.N+n) })
	})
}

// A full disk or a failed sync is reported, unless it concerns only the checksums that the roll saves.
func TestEraseIOError(t *testing.T) {
	eachEraseStep(t, func(t *testing.T, s eraseStep) {
		cause := syscall.ENOSPC
		if s.Kind == vfstest.OpSync || s.Kind == vfstest.OpSyncDir {
			cause = syscall.EIO
		}
		if err := s.run(t, func() error { return vfstest.ShortWrite{N: 20, Err: cause} }); err != nil {
			require.ErrorIs(t, err, cause)
			requireFinishable(t, s.mem, s.way)
		}
		requireErased(t, s.mem.Crash(vfstest.CrashConfig{}))
	})
}

// An erasure writes, syncs and renames its files in exactly this order. A mistake would show only after an unlucky
// power loss, or to another process, so the crash tests could miss it.
func TestEraseOrder(t *testing.T) {
	for form, want := range map[string]string{
		"plain":      "sync crc, sync jsonl, write jsonl, sync jsonl",
		"both":       "sync crc, sync jsonl, write jsonl, sync jsonl",
		"compressed": "sync crc, write tmp, sync tmp, rename tmp, syncdir",
	} {
		counted := vfstest.NewFault(erasable(t, form), nil)
		require.NoError(t, eraseIn(t, counted, secrets.Within(0, 10)))
		verbs := map[vfstest.OpKind]string{vfstest.OpWrite: "write", vfstest.OpWriteAt: "write", vfstest.OpSync: "sync", vfstest.OpRename: "rename", vfstest.OpRemove: "remove"}
		var steps []string
		for _, op := range counted.Ops() {
			_, ext, _ := strings.Cut(strings.Replace(op.Path, filename.Erasures+filename.TempExt, ".list", 1), ".")
			if op.Kind == vfstest.OpSyncDir {
				steps = append(steps, "syncdir")
			} else if verb := verbs[op.Kind]; verb != "" {
				steps = append(steps, verb+" "+ext)
			}
		}
		const save = "write list, sync list, rename list, syncdir"
		first := "syncdir, "
		if form == "both" {
			first += "sync jsonl, syncdir, remove jsonl.zst, syncdir, "
		}
		require.Equal(t, first+save+", remove search, syncdir, write crc, "+want+", "+save, strings.Join(slices.Compact(steps), ", "))
	}
}

// A user who does not own a segment cannot set its time, so the erasure replaces the file.
func TestEraseCrashAsOtherUser(t *testing.T) {
	start := erasable(t, "plain")
	asOther := func(mem *vfstest.Mem, point *crashPoint) error {
		return eraseIn(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && op.Path == firstPair.Records {
				return syscall.EACCES
			}
			return point.hook(op)
		}), secrets)
	}
	mem, whole := copyOf(start), &crashPoint{}
	before, err := mem.Stat(firstPair.Records)
	require.NoError(t, err)
	require.NoError(t, asOther(mem, whole))
	after, err := mem.Stat(firstPair.Records)
	require.NoError(t, err)
	require.Equal(t, time.Second, after.ModTime.Sub(before.ModTime))
	requireErased(t, mem.Crash(vfstest.CrashConfig{}))

	var points []int
	for n := range whole.n {
		points = append(points, n+1)
	}
	for _, at := range testplan.Sample(t, points, 3, 12) {
		mem := copyOf(start)
		if err := asOther(mem, &crashPoint{at: at}); err != nil {
			require.ErrorIs(t, err, vfstest.ErrCrashed)
		}
		eachLostState(t, mem, func(after *vfstest.Mem, n int) { requireFinishable(t, after, n) })
	}
}

func TestEraseBesideIndexer(t *testing.T) {
	mem := erasable(t, "plain")
	require.NoError(t, eraseIn(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpWriteAt && op.Path == firstPair.Records {
			return vfs.ReplaceFile(mem, firstPair.Search(), []byte("old words"), 0o600)
		}
		return nil
	}), secrets))
	requireErased(t, mem)
}

func TestEraseBesideOtherWork(t *testing.T) {
	eachEraseStep(t, func(t *testing.T, s eraseStep) {
		trimmed := false
		require.NoError(t, s.run(t, func() error {
			_, err := Repair(t.Context(), "p", &Options{FS: s.mem}, RepairOptions{Execute: true})
			require.ErrorIs(t, err, ErrLocked)
			other, err := locate(store.Local(s.mem, "p"), (&Options{FS: s.mem}).withDefaults())
			require.NoError(t, err)
			var report CompressReport
			if err := convert(t.Context(), other, firstPair, false, func(int64) {}, &report); err != nil {
				require.ErrorIs(t, err, ErrLocked)
			}
			require.Empty(t, report.Skipped)
			if p, err := Open("p", &Options{FS: s.mem}); err != nil {
				require.ErrorIs(t, err, ErrLocked)
			} else if trimmed = s.N%2 == 0; trimmed {
				require.NoError(t, errors.Join(p.Trim(10), p.Close()))
			} else {
				require.NoError(t, p.Close())
			}
			return nil
		}))
		if !trimmed {
			requireErased(t, s.mem)
			return
		}
		require.Empty(t, firstCopies(t, s.mem))
		require.Equal(t, []string{"erased 11+1", "erased 12+1"}, findings(t, s.mem, true))
	})
}

// interrupted returns a log whose erasure of secrets was killed after it renewed the first checksums.
func interrupted(t *testing.T, form string) (killed *vfstest.Mem) {
	mem := erasable(t, form)
	require.Error(t, eraseIn(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if killed == nil && op.Kind == vfstest.OpSync && op.Path == firstPair.Checksums() {
			killed = mem.Kill()
		}
		return nil
	}), secrets))
	return killed
}

func TestEraseAfterInterruption(t *testing.T) {
	mem := interrupted(t, "plain")
	require.Equal(t, []string{"erasure 2+5"}, findings(t, mem, false))
	require.NoError(t, eraseIn(t, mem, erasure.Entry{Records: []erasure.Range{{From: 8, To: 9}}}))
	require.Empty(t, findings(t, mem, false))
}
