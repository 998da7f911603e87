package erase

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

const (
	secret = "hunter2-4711"
	seg0   = "log/00000000000000000000"
	seg3   = "log/00000000000000000003"
	seg6   = "log/00000000000000000006"
)

// record returns the record at an offset of the test log. Offsets 1, 4 and 7 have the secret.
func record(n int) string {
	if n%3 == 1 {
		return fmt.Sprintf(`{"n":%d,"user":"ann","password":"%s"}`, n, secret)
	}
	return fmt.Sprintf(`{"n":%d,"user":"bob","comment":"nothing to hide"}`, n)
}

func put(t *testing.T, fsys vfs.FS, name, content string) {
	t.Helper()
	require.NoError(t, vfs.ReplaceFile(fsys, name, []byte(content), 0o644))
}

func content(t *testing.T, fsys vfs.FS, name string) string {
	t.Helper()
	data, err := store.Local(fsys, name).Read(1 << 20)
	require.NoError(t, err)
	return string(data)
}

func appendBytes(t *testing.T, fsys vfs.FS, name, text string) {
	t.Helper()
	f, err := fsys.Open(name, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.Write([]byte(text))
	require.NoError(t, errors.Join(err, f.Sync(), f.Close()))
}

// newLog returns "log" with a compressed, a sealed and an active segment of three records each.
func newLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	p, err := partition.Open("log", &partition.Options{FS: mem, SegmentRecords: 3})
	require.NoError(t, err)
	for n := range 9 {
		_, err := p.Append([]byte(record(n)))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	_, err = partition.Compress(t.Context(), "log", &partition.Options{FS: mem}, partition.CompressOptions{Before: new(uint64(3))})
	require.NoError(t, err)
	return mem
}

// newMessyLog is like newLog, with copies of the secret wherever a log can have them.
func newMessyLog(t *testing.T) *vfstest.Mem {
	mem := newLog(t)
	g, err := group.Open("log", "billing", &group.Options{FS: mem})
	require.NoError(t, err)
	m, err := g.Join(t.Context())
	require.NoError(t, err)
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		msg.Dead(errors.New("cannot process " + string(msg.Data)))
	}
	require.NoError(t, m.Close())
	const dead = "log/dead/billing/0/00000000000000000000.jsonl"
	letter := strings.Split(content(t, mem, dead), "\n")[1]
	appendBytes(t, mem, dead, letter[:len(letter)-2])
	appendBytes(t, mem, seg6+".jsonl", record(7)[:len(record(7))-2])
	put(t, mem, seg3+".unsaved-3", record(3)+"\n"+record(4)+"\n")
	put(t, mem, seg3+".torn-900", record(1)+"\n\x00\x00"+record(4)[20:]+"\n"+record(5)[:30])
	put(t, mem, seg3+".tmp", record(4))
	put(t, mem, seg0+".zst.bad", record(1))
	return mem
}

// holders returns the files beneath dir that hold text, as grep -r and zstdcat would find them.
func holders(t *testing.T, fsys vfs.FS, dir, text string) (found []string) {
	names, err := fsys.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := fsys.Stat(path)
		require.NoError(t, err)
		if info.Mode.IsDir() {
			found = append(found, holders(t, fsys, path, text)...)
			continue
		}
		data := []byte(content(t, fsys, path))
		if strings.HasSuffix(name, ".zst") {
			decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
			require.NoError(t, err)
			data, err = decoder.DecodeAll(data, data[:len(data):len(data)])
			decoder.Close()
			require.NoError(t, err)
		}
		if bytes.Contains(data, []byte(text)) {
			found = append(found, filepath.ToSlash(path))
		}
	}
	return found
}

func at(t *testing.T, texts ...string) (what Selection) {
	for _, text := range texts {
		r, err := query.ParseRange(text, time.Now())
		require.NoError(t, err)
		what.Ranges = append(what.Ranges, r)
	}
	return what
}

func where(t *testing.T, expr string) Selection {
	f, err := query.CompileFilter(expr, time.Now())
	require.NoError(t, err)
	return Selection{Where: f}
}

// forms returns the three ways to erase the secret.
func forms(t *testing.T) map[string]Selection {
	return map[string]Selection{"offsets": at(t, "7", "1", "4:5", "-2"), "where": where(t, `.user == "ann"`), "text": {Text: secret}}
}

// requireErased checks that the secret is gone from a log of [newMessyLog], and that all else is there.
func requireErased(t *testing.T, fsys vfs.FS, what Selection) {
	t.Helper()
	require.Empty(t, holders(t, fsys, "log", secret[:7]))
	p, err := partition.OpenReader("log", &partition.Options{FS: fsys})
	require.NoError(t, err)
	defer p.Close()
	n := 0
	for rec, err := range p.Records(0) {
		require.NoError(t, err)
		want := strings.Replace(record(n), secret, strings.Repeat("*", len(secret)), 1)
		if n%3 == 1 && what.Text == "" {
			want = strings.Repeat(" ", len(want))
		}
		require.Equal(t, want, string(rec.Data))
		n++
	}
	require.Equal(t, 9, n)
	require.Contains(t, content(t, fsys, seg3+".unsaved-3"), record(3))
	require.Contains(t, content(t, fsys, seg3+".torn-900"), record(5)[:30])
}

func TestNoFileKeepsTheBytes(t *testing.T) {
	for name, what := range forms(t) {
		t.Run(name, func(t *testing.T) {
			mem := newMessyLog(t)
			before, torn := holders(t, mem, "log", secret), content(t, mem, seg3+".torn-900")
			require.Len(t, before, 8)

			watched := vfstest.NewFault(mem, nil)
			plan, err := Run(t.Context(), "log", what, &Options{fs: watched})
			require.NoError(t, err)
			for _, op := range watched.Ops() {
				require.NotContains(t, []vfstest.OpKind{vfstest.OpWrite, vfstest.OpWriteAt, vfstest.OpRemove, vfstest.OpRename, vfstest.OpLock}, op.Kind, op.Path)
			}

			report, err := Run(t.Context(), "log", what, &Options{Execute: true, Reason: "ticket", fs: mem})
			require.NoError(t, err)
			requireErased(t, mem, what)
			require.Len(t, content(t, mem, seg3+".torn-900"), len(torn))
			if what.Text == "" { // The lines of other records could be edited copies.
				require.Equal(t, quarantined(seg3+".torn-900", seg3+".unsaved-3"), report.Unreached)
			} else {
				require.Empty(t, report.Unreached)
			}
			for _, p := range []Partition{plan.Partitions[0], report.Partitions[0]} {
				require.Equal(t, Offsets{{1, 2}, {4, 5}, {7, 8}}, append(p.Erased, p.Masked...))
				require.EqualValues(t, 3, p.DeadLetters)
				require.Len(t, p.Removed, 2)
			}

			again, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
			require.NoError(t, err)
			require.Equal(t, name == "offsets", again.Found())
			list, err := erasure.Load(store.Local(mem, "log"))
			require.NoError(t, err)
			require.Len(t, list.Entries(), 1)
			require.Equal(t, "ticket", list.Entries()[0].Reason)
		})
	}
}

// A power cut at any write is followed by a repeat, and that by another power cut.
func TestRepeatAfterCrash(t *testing.T) {
	base := newMessyLog(t)
	fresh := func() *vfstest.Mem {
		return base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
	}
	for name, what := range forms(t) {
		t.Run(name, func(t *testing.T) {
			clean := vfstest.NewFault(fresh(), nil)
			_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: clean})
			require.NoError(t, err)
			var points, always []int
			for _, op := range clean.Ops() {
				switch {
				case op.Kind == vfstest.OpSync && strings.Contains(op.Path, ".torn-900"):
					always = append(always, op.N)
				case op.Kind == vfstest.OpSync, op.Kind == vfstest.OpSyncDir, op.Kind == vfstest.OpWriteAt, op.Kind == vfstest.OpRename, op.Kind == vfstest.OpRemove:
					points = append(points, op.N)
				}
			}
			for _, n := range append(testplan.Sample(t, points, 3, 15), always...) {
				for _, kill := range []bool{false, true} {
					mem := fresh()
					_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: vfstest.NewFault(mem, vfstest.CrashAt(n))})
					require.Error(t, err, "operation %d", n)
					if kill {
						mem = mem.Kill()
					} else {
						mem = mem.Crash(vfstest.CrashConfig{})
					}
					_, err = Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
					require.NoError(t, err, "operation %d", n)
					requireErased(t, mem.Crash(vfstest.CrashConfig{}), what)
				}
			}
		})
	}
}

// networkFS claims that every directory is on another machine.
type networkFS struct{ vfs.FS }

func (networkFS) Network(string) (string, error) { return "nfs", nil }

func TestAllowNetworkReachesDeadLetters(t *testing.T) {
	mem, what := newMessyLog(t), Selection{Text: secret}
	before := holders(t, mem, "log", secret)
	_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: networkFS{mem}})
	require.ErrorIs(t, err, partition.ErrNetwork)
	require.Equal(t, before, holders(t, mem, "log", secret))

	_, err = Run(t.Context(), "log", what, &Options{Execute: true, AllowNetwork: true, fs: networkFS{mem}})
	require.NoError(t, err)
	requireErased(t, mem, what)
}

func TestRemovalIsDurable(t *testing.T) {
	mem := newLog(t)
	put(t, mem, seg3+".tmp", "gone")
	last := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpLock && strings.Contains(op.Path, "erasures") { // the next step, which syncs too
			return vfstest.ErrCrashed
		}
		return nil
	})
	_, err := Run(t.Context(), "log", Selection{Text: "gone"}, &Options{Execute: true, fs: last})
	require.ErrorIs(t, err, vfstest.ErrCrashed)
	require.Empty(t, holders(t, mem.Crash(vfstest.CrashConfig{}), "log", "gone"))
}

func TestUnindexedLines(t *testing.T) {
	for _, what := range []Selection{{Text: "arrival"}, at(t, "-1"), where(t, `.late == "arrival"`)} {
		mem := newLog(t)
		appendBytes(t, mem, seg6+".jsonl", `{"late":"arrival"}`+"\n")
		noSync := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync {
				return vfstest.ErrCrashed
			}
			return nil
		})
		_, err := Run(t.Context(), "log", what, &Options{fs: noSync})
		require.ErrorContains(t, err, "jlq repair --execute")

		preview, err := Run(t.Context(), "log", what, &Options{fs: mem})
		require.NoError(t, err)
		done, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
		require.NoError(t, err)
		require.Equal(t, done, preview)
		require.Empty(t, holders(t, mem, "log", "arrival"))
	}
}

// Recovery moves these lines to a quarantine file, which a preview cannot search yet.
func TestLinesAfterTornOne(t *testing.T) {
	mem := newLog(t)
	appendBytes(t, mem, seg6+".jsonl", "{\n"+`{"late":"arrival"}`+"\n")
	report, err := Run(t.Context(), "log", Selection{Text: "arrival"}, &Options{fs: mem})
	require.NoError(t, err)
	require.Equal(t, []Unreached{{KindUnindexedLines, "log"}}, report.Unreached)
	_, err = Run(t.Context(), "log", Selection{Text: "arrival"}, &Options{Execute: true, fs: mem})
	require.NoError(t, err)
	require.Empty(t, holders(t, mem, "log", "arrival"))
}

func TestOldSegmentPutBack(t *testing.T) {
	for name, what := range forms(t) {
		mem := newLog(t)
		old, sums := content(t, mem, seg3+".jsonl"), content(t, mem, seg3+".crc")
		for round := range 3 {
			_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
			require.NoError(t, err, name)
			require.Empty(t, holders(t, mem, "log", secret), "%s, round %d", name, round)
			put(t, mem, seg3+".jsonl", old)
			if round == 0 { // In the next round the checksums are those of the erased records.
				put(t, mem, seg3+".crc", sums)
			}
		}
	}
}

func TestUnreached(t *testing.T) {
	mem := newLog(t)
	old := content(t, mem, seg0+".jsonl.zst")
	p, err := partition.Open("log", &partition.Options{FS: mem})
	require.NoError(t, err)
	_, err = p.ApplyTrim(partition.TrimPolicy{Before: 3})
	require.NoError(t, errors.Join(err, p.Close()))
	put(t, mem, seg0+".jsonl.zst", old)
	put(t, mem, seg0+".zst.bad", old)
	put(t, mem, seg0+".torn-7", record(1))
	put(t, mem, seg3+".jsonl~", record(4))
	put(t, mem, "log/sedA1b2C3", record(4))
	put(t, mem, "log/offsets.json", `{"format":1,"groups":{"billing":{},"mirror-0a1b2c3d":{}}}`)
	report, err := Run(t.Context(), "log", Selection{Text: secret}, &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, ErrIncomplete)
	require.Equal(t, []Unreached{
		{KindTrimmedRecords, "log"}, {KindTrimmedSegment, filepath.FromSlash(seg0 + ".jsonl.zst")}, {KindQuarantine, filepath.FromSlash(seg0 + ".zst.bad")},
		{KindUnknownFile, filepath.FromSlash(seg3 + ".jsonl~")}, {KindUnknownFile, filepath.FromSlash("log/sedA1b2C3")}, {KindMirror, "mirror-0a1b2c3d"},
	}, report.Unreached)
	require.NotContains(t, content(t, mem, seg0+".torn-7"), secret)
}

func TestTextInEarlierReason(t *testing.T) {
	mem := newLog(t)
	_, err := Run(t.Context(), "log", at(t, "1"), &Options{Execute: true, Reason: "leak of " + secret, fs: mem})
	require.NoError(t, err)
	report, err := Run(t.Context(), "log", Selection{Text: secret}, &Options{fs: mem})
	require.NoError(t, err)
	require.Equal(t, []Unreached{{KindReason, filepath.FromSlash("log/partition.json.erasures")}}, report.Unreached)
}

func TestTextInNameOfGroup(t *testing.T) {
	mem := newLog(t)
	named := `{"format":1,"groups":{"billing":{},"export-` + secret + `":{}}}`
	put(t, mem, "log/offsets.json", named)
	report, err := Run(t.Context(), "log", Selection{Text: secret}, &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, ErrIncomplete)
	require.NotContains(t, err.Error(), secret)
	require.Equal(t, []Unreached{{KindGroup, filepath.FromSlash("log/offsets.json")}}, report.Unreached)
	require.NotContains(t, content(t, mem, seg3+".jsonl"), secret)

	// The group has been deleted.
	put(t, mem, "log/offsets.json.prev", named)
	put(t, mem, "log/offsets.json", `{"format":1,"groups":{"billing":{}}}`)
	for _, execute := range []bool{false, true} {
		report, err = Run(t.Context(), "log", Selection{Text: secret}, &Options{Execute: execute, fs: mem})
		require.NoError(t, err)
		require.Empty(t, report.Unreached)
		require.Equal(t, !execute, strings.Contains(content(t, mem, "log/offsets.json.prev"), secret))
	}
}

func TestDeadLettersOfTrimmedRange(t *testing.T) {
	for text, want := range map[string]uint64{"1:2": 1, ":2": 2, "1:5": 4, "1:": 8, "2:-5": 2, "0:-8": 0, "-7:5": 2, "4:5": 1, "end:": 0} {
		mem := newMessyLog(t)
		p, err := partition.Open("log", &partition.Options{FS: mem})
		require.NoError(t, err)
		require.NoError(t, errors.Join(p.Trim(3), p.Close()))
		for _, execute := range []bool{false, true} {
			report, err := Run(t.Context(), "log", at(t, text), &Options{Execute: execute, fs: mem})
			require.NoError(t, err)
			require.Equal(t, want, report.Partitions[0].DeadLetters, text)
		}
	}
}

func TestExclusiveWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := newLog(t)
		w, err := partition.Open("log", &partition.Options{FS: mem})
		require.NoError(t, err)
		report, err := Run(t.Context(), "log", Selection{Text: secret}, &Options{Execute: true, fs: mem})
		require.ErrorIs(t, err, partition.ErrLocked)
		require.Equal(t, Offsets{{1, 2}, {4, 5}}, report.Partitions[0].Masked)
		require.Equal(t, Offsets{{7, 8}}, report.Partitions[0].Remaining)
		require.NoError(t, w.Roll())
		_, err = Run(t.Context(), "log", Selection{Text: secret}, &Options{Execute: true, fs: mem})
		require.NoError(t, errors.Join(err, w.Close()))
		require.Empty(t, holders(t, mem, "log", secret))
	})
}

func TestDamageStopsOnlyWhatItConcerns(t *testing.T) {
	mem := newLog(t)
	put(t, mem, seg3+".jsonl", strings.Replace(content(t, mem, seg3+".jsonl"), "hunter", "hunted", 1))
	for name, what := range forms(t) {
		_, err := Run(t.Context(), "log", what, &Options{Execute: true, fs: mem})
		require.ErrorAs(t, err, new(*partition.CorruptError), name)
	}
	require.Len(t, holders(t, mem, "log", secret), 2)

	watched := vfstest.NewFault(mem, nil)
	_, err := Run(t.Context(), "log", at(t, "1"), &Options{Execute: true, fs: watched})
	require.NoError(t, err)
	for _, op := range watched.Ops() {
		require.False(t, op.Kind == vfstest.OpReadAt && strings.HasSuffix(op.Path, "3.jsonl"), "an offset needs no scan")
	}
}

// The error names every protected file that has a selected record, and does not blame the permissions.
func TestAppendOnlyAdvice(t *testing.T) {
	mem := newLog(t)
	files := []string{filepath.FromSlash(seg0 + ".jsonl.zst"), filepath.FromSlash(seg3 + ".jsonl")}
	for _, file := range files {
		require.NoError(t, mem.SetAppendOnly(file, true))
	}
	_, err := Run(t.Context(), "log", at(t, "1", "4"), &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, fs.ErrPermission)
	for _, file := range files {
		require.ErrorContains(t, err, "chattr -a "+human.ShellPath(file))
	}
	require.NotContains(t, err.Error(), "change the permissions")
}

func TestRefusals(t *testing.T) {
	mem := newLog(t)
	for want, what := range map[string]Selection{
		"select either":    {Text: "a", Ranges: at(t, "1").Ranges},
		"either offsets":   {},
		"only asterisks":   {Text: "**"},
		"not valid UTF-8":  {Text: "\xff"},
		"reason contains":  {Text: "tick"},
		"offset 9":         at(t, "1", "9"),
		"too few":          at(t, "1", "-10"),
		"has no partition": at(t, "orders-0@1"),
	} {
		_, err := Run(t.Context(), "log", what, &Options{Execute: true, Reason: "ticket", fs: mem})
		require.ErrorContains(t, err, want)
	}
	_, err := Run(t.Context(), seg3+".jsonl", at(t, "1"), &Options{Execute: true, fs: mem})
	require.ErrorContains(t, err, "use the partition directory")
	_, err = mem.Stat("log/partition.json.erasures")
	require.ErrorIs(t, err, fs.ErrNotExist)
}
