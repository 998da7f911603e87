package restore_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// The log has three segments of 100 records, in checksum blocks of about 32. The copy has other boundaries, and lacks the
// records from backedUp on.
const (
	total    = 300
	backedUp = 290
)

func record(n int) []byte {
	return fmt.Appendf(nil, `{"n":%d,"secret":"s%03d","pad":"%s"}`, n, n, strings.Repeat("x", 2000+n%7))
}

func records(from, to int) (all [][]byte) {
	for n := from; n < to; n++ {
		all = append(all, record(n))
	}
	return all
}

// world is a file system with the partitions /log and /copy.
type world struct {
	*testing.T
	fs *vfstest.Mem
}

func options(fsys vfs.FS) *partition.Options {
	return &partition.Options{FS: fsys, Logger: slog.New(slog.DiscardHandler)}
}

func newWorld(t *testing.T) world {
	w := world{t, vfstest.NewMem()}
	w.fill("/log", 100, records(0, total))
	w.fill("/copy", 70, records(0, backedUp))
	w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
	return w
}

func (w world) fill(dir string, segmentRecords int, all [][]byte) {
	p, err := partition.Open(dir, options(w.fs))
	require.NoError(w, err)
	for i := 0; i < len(all); i += segmentRecords {
		if i > 0 {
			require.NoError(w, p.Roll())
		}
		_, err = p.AppendBatch(all[i:min(i+segmentRecords, len(all))])
		require.NoError(w, err)
	}
	require.NoError(w, p.Close())
}

func (w world) read(name string) []byte {
	data, err := vfs.ReadFile(w.fs, name, 1<<30)
	require.NoError(w, err)
	return data
}

func (w world) write(name string, data []byte) {
	require.NoError(w, vfs.ReplaceFile(w.fs, name, data, 0o600))
}

func file(base int, ext string) string { return fmt.Sprintf("/log/%020d.%s", base, ext) }

func (w world) remove(base int, exts ...string) {
	for _, ext := range exts {
		require.NoError(w, w.fs.Remove(file(base, ext)))
	}
	require.NoError(w, w.fs.SyncDir("/log"))
}

func (w world) edit(name string, change func([]byte) []byte) { w.write(name, change(w.read(name))) }

// swap replaces the line of record n.
func (w world) swap(n int, with string) {
	w.edit(file(n/100*100, "jsonl"), func(b []byte) []byte { return bytes.Replace(b, append(record(n), '\n'), []byte(with), 1) })
}

// overwrite puts text into the file at the start of record n, plus skip bytes.
func (w world) overwrite(n, skip int, text string) {
	w.edit(file(n/100*100, "jsonl"), func(b []byte) []byte {
		copy(b[bytes.Index(b, record(n))+skip:], text)
		return b
	})
}

func (w world) cut(name string, size int) { w.edit(name, func(b []byte) []byte { return b[:size] }) }

func (w world) compress() {
	_, err := partition.Compress(w.Context(), "/log", options(w.fs), partition.CompressOptions{})
	require.NoError(w, err)
}

func (w world) erase(dir string, e erasure.Entry) {
	_, err := private.Of(options(w.fs)).Erase(w.Context(), dir, e)
	require.NoError(w, err)
}

func (w world) repair(how partition.RepairOptions) partition.RepairReport {
	report, err := partition.Repair(w.Context(), "/log", options(w.fs), how)
	require.NoError(w, err)
	return report
}

var (
	restore    = partition.RepairOptions{From: "/copy", Execute: true}
	acceptLoss = partition.RepairOptions{Execute: true}
)

// files returns the content of the log's files, apart from lock files.
func (w world) files() map[string]string {
	names, err := w.fs.List("/log")
	require.NoError(w, err)
	all := map[string]string{}
	for _, name := range names {
		if path.Ext(name) != ".lock" {
			all[name] = string(w.read("/log/" + name))
		}
	}
	return all
}

// requireLog checks that the log needs no repair and holds want.
func (w world) requireLog(want [][]byte) {
	report := w.repair(partition.RepairOptions{})
	require.Empty(w, report.Actions)
	require.Empty(w, report.Left)
	log, err := reader.Open("/log", &reader.Options{FS: w.fs, OnMismatch: reader.MismatchFail})
	require.NoError(w, err)
	defer log.Close()
	n := 0
	for r, err := range log.Records(0) {
		require.NoError(w, err)
		require.True(w, n < len(want) && bytes.Equal(want[n], r.Data), "record %d is %.40q", n, r.Data)
		n++
	}
	require.Equal(w, len(want), n)
}

type damage struct {
	name        string
	do          func(w world)
	unconfirmed bool
}

func crlf(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")) }

func nuls(n int) string { return strings.Repeat("\x00", n) }

var restorable = []damage{
	{name: "flip", do: func(w world) { w.overwrite(150, 50, "y") }},
	{name: "hole across blocks", do: func(w world) { w.overwrite(120, 7, nuls(90_000)) }},
	{name: "deleted line", do: func(w world) { w.swap(150, "") }},
	{name: "several edits", do: func(w world) { w.swap(101, "{}\n"); w.swap(199, "1\n2\n") }},
	{name: "inserted between blocks", do: func(w world) { w.swap(100, "{}\n"+string(record(100))+"\n") }},
	{name: "deleted beside newer records", do: func(w world) { w.swap(280, "") }},
	{name: "flip beside newer records", do: func(w world) { w.overwrite(289, 50, "y") }},
	{name: "line ends and mark", do: func(w world) {
		w.edit(file(200, "jsonl"), func(b []byte) []byte { return append([]byte("\xef\xbb\xbf"), crlf(b)...) })
	}},
	{name: "line ends and edit", do: func(w world) { w.swap(280, "{}\n"); w.edit(file(200, "jsonl"), crlf) }},
	{name: "truncated", do: func(w world) { w.cut(file(100, "jsonl"), 70_001) }},
	{name: "missing index", do: func(w world) { w.remove(100, "index"); w.remove(200, "index"); w.swap(250, "") }},
	{name: "foreign index", do: func(w world) { w.write(file(100, "index"), w.read(file(0, "index"))) }},
	{name: "missing records", do: func(w world) { w.remove(0, "jsonl"); w.remove(100, "jsonl", "index") }},
	{name: "compressed frame", do: func(w world) {
		w.compress()
		w.edit(file(100, "jsonl.zst"), func(b []byte) []byte { b[100] ^= 1; return b })
	}},
	{name: "compressed and truncated", do: func(w world) { w.compress(); w.cut(file(100, "jsonl.zst"), 200) }},
	{name: "resaved", do: func(w world) {
		w.compress()
		w.edit(file(100, "jsonl.zst"), func(b []byte) []byte { return append(b, '\n') })
	}},
	{name: "copy damaged nearby", do: func(w world) {
		w.swap(150, "")
		w.edit(fmt.Sprintf("/copy/%020d.jsonl", 140), func(b []byte) []byte { return bytes.Replace(b, []byte("s168"), []byte("s000"), 1) })
	}},
	{name: "copy erased more", do: func(w world) {
		w.swap(150, "")
		w.erase("/copy", erasure.Entry{Records: []erasure.Range{{From: 152, To: 153}}, Masks: []erasure.Mask{{Offset: 155, Start: 19, End: 23}}})
	}},
	{name: "lost ID", do: func(w world) { w.swap(150, ""); w.write("/log/partition.json.id", nil) }},

	{"missing segments", func(w world) { w.remove(0, "jsonl", "index", "crc"); w.remove(100, "jsonl", "index", "crc") }, true},
	{"missing middle segment", func(w world) { w.remove(100, "jsonl", "index", "crc") }, true},
	{"hole without checksums", func(w world) { w.remove(200, "crc"); w.overwrite(220, 7, nuls(9000)) }, true},
	{"edits without checksums", func(w world) { w.remove(200, "crc"); w.swap(210, "{}\n"); w.swap(250, ""); w.swap(289, "x\n") }, true},
	{"deletion without index or checksums", func(w world) { w.remove(100, "crc", "index"); w.swap(150, "") }, true},
	{"insertion without index or checksums", func(w world) { w.remove(100, "crc", "index"); w.swap(150, "{}\n"+string(record(150))+"\n") }, true},
	{"gaps", func(w world) { w.overwrite(150, 7, nuls(5000)); w.repair(acceptLoss) }, false},
}

func TestRestore(t *testing.T) {
	for _, d := range restorable {
		t.Run(d.name, func(t *testing.T) {
			w := newWorld(t)
			d.do(w)
			before := w.files()
			plan := w.repair(partition.RepairOptions{From: "/copy"})
			require.True(t, maps.Equal(before, w.files()), "the dry run changed a file")
			require.Empty(t, plan.Left)

			report := w.repair(restore)
			require.Empty(t, report.Left)
			require.Len(t, report.Actions, len(plan.Actions))
			require.Equal(t, d.unconfirmed, slices.ContainsFunc(report.Actions, func(a partition.RepairAction) bool { return a.Action == partition.ActionUnconfirmed }))
			w.requireLog(records(0, total))
			require.Empty(t, w.repair(restore).Actions)
			for name := range before {
				require.Contains(t, slices.Collect(maps.Keys(w.files())), name, "a compressed segment stays compressed")
			}
		})
	}
}

// A crash has left the first records without a checksum. The file is later cut off in the line that follows them.
func TestTruncationDirectlyAfterRecordsWithoutChecksum(t *testing.T) {
	for _, kept := range []int{1, 50, len(record(100))} {
		w := newWorld(t)
		const entryBytes = 32
		sums := w.read(file(100, "crc"))
		w.write(file(100, "crc"), sums[entryBytes:])
		secondBlock := int(binary.BigEndian.Uint64(sums[entryBytes+8:]))
		w.cut(file(100, "jsonl"), secondBlock+kept)
		require.Empty(t, w.repair(restore).Left)
		w.requireLog(records(0, total))
	}
}

func TestWhatIsNotRestoredStays(t *testing.T) {
	diverge := func(w world) {
		other := records(0, backedUp)
		for _, r := range other[140:] {
			r[len(r)-3] = 'z'
		}
		w.fill("/other", 70, other)
		for _, ext := range []string{"jsonl", "crc"} {
			name := fmt.Sprintf("/%020d.%s", 140, ext)
			w.write("/copy"+name, w.read("/other"+name))
		}
	}
	for _, c := range []struct {
		name, want string
		do         func(w world)
	}{
		{"newer than the copy", "the copy lacks", func(w world) { w.swap(295, "{}\n") }},
		{"deletion across the end of the copy", "the copy lacks", func(w world) {
			w.remove(200, "crc")
			for n := 270; n < 293; n++ {
				w.swap(n, "")
			}
		}},
		{"erased in the copy", "has erased", func(w world) {
			w.overwrite(150, 0, "?")
			w.erase("/copy", erasure.Entry{Records: []erasure.Range{{From: 150, To: 151}}})
		}},
		{"diverged", "do not match the log's checksum", func(w world) { diverge(w); w.overwrite(150, 0, "?") }},
		{"diverged without checksums", "no checksum confirms", func(w world) { diverge(w); w.remove(100, "crc"); w.overwrite(150, 0, "?") }},
		{"lost ID without checksums", "the log's ID", func(w world) { w.write("/log/partition.json.id", nil); w.remove(100, "crc"); w.overwrite(150, 0, "?") }},
		{"compressed frame that the copy has in part", "the compressed file is replaced only if", func(w world) {
			w.compress()
			w.edit(file(100, "jsonl.zst"), func(b []byte) []byte { b[100] ^= 1; return b })
			w.erase("/copy", erasure.Entry{Records: []erasure.Range{{From: 100, To: 101}}})
		}},
		{"both forms", "jsonl.zst", func(w world) {
			plain := w.read(file(100, "jsonl"))
			w.compress()
			w.write(file(100, "jsonl"), plain)
			w.overwrite(150, 0, "?")
		}},
		{"overlapping segments", "segment 150 begins among them", func(w world) { w.write(file(150, "jsonl"), []byte("{}\n")); w.swap(250, "") }},
		{"torn tail", "no newline", func(w world) { w.edit(file(200, "jsonl"), func(b []byte) []byte { return append(b, `{"a`...) }) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			c.do(w)
			before := w.files()
			require.Contains(t, strings.Join(w.repair(restore).Left, "\n"), c.want)
			require.True(t, maps.Equal(before, w.files()), "a file was changed")
		})
	}
}

// The end of the log is lost, and the copy has only a part of it.
func TestCopyIsBehind(t *testing.T) {
	for name, lose := range map[string]func(w world){
		"truncated":       func(w world) { w.cut(file(200, "jsonl"), 30_000) },
		"missing":         func(w world) { w.remove(200, "jsonl") },
		"without a trace": func(w world) { w.remove(200, "jsonl", "crc", "index") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			lose(w)
			require.Contains(t, strings.Join(w.repair(restore).Left, "\n"), " 290 ")
			require.Empty(t, w.repair(restore).Actions)
			require.Empty(t, w.repair(acceptLoss).Left)
			w.requireLog(records(0, backedUp))
		})
	}
}

// The neighbors of unconfirmed records are read from the log, which may lack later segments too.
func TestLastSegmentsAreMissing(t *testing.T) {
	for _, bases := range [][]int{{100, 200}, {0, 100, 200}} {
		w := newWorld(t)
		for _, base := range bases {
			w.remove(base, "jsonl", "index", "crc")
		}
		require.Contains(t, strings.Join(w.repair(restore).Left, "\n"), " 290 ")
		require.Empty(t, w.repair(acceptLoss).Left)
		w.requireLog(records(0, backedUp))
	}
}

func TestLostStartIsReported(t *testing.T) {
	w := newWorld(t)
	require.NoError(t, w.fs.Remove("/log/partition.json"))
	w.remove(0, "jsonl", "index", "crc")
	var warnings bytes.Buffer
	_, err := partition.Repair(t.Context(), "/log", &partition.Options{FS: w.fs, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, restore)
	require.NoError(t, err)
	require.Contains(t, warnings.String(), "the copy has records before offset 100")
}

// No trim moves the start offset into a segment, but readers accept it there.
func TestStartWithinSegment(t *testing.T) {
	startAt := func(w world, offset string) {
		w.edit("/log/partition.json", func(b []byte) []byte {
			return bytes.Replace(b, []byte(`"start":0`), []byte(`"start":`+offset), 1)
		})
	}
	for name, damage := range map[string]func(world){
		"intact":           func(world) {},
		"damage before it": func(w world) { w.swap(110, "oops\n") },
		"damage after it":  func(w world) { w.swap(170, "oops\n") },
		"no checksums": func(w world) {
			w.remove(100, "crc")
			w.swap(110, "oops\n")
			w.swap(150, "oops\n")
		},
		"no index":       func(w world) { w.remove(100, "index") },
		"short index":    func(w world) { w.cut(file(100, "index"), 80) },
		"only the lines": func(w world) { w.remove(100, "index", "crc") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			want := w.read(file(100, "jsonl"))
			startAt(w, "150")
			damage(w)
			require.Empty(t, w.repair(restore).Left)
			require.Equal(t, want, w.read(file(100, "jsonl")))
			_, err := w.fs.Stat(file(150, "jsonl"))
			require.ErrorIs(t, err, fs.ErrNotExist)
		})
	}

	t.Run("trimmed segment before a lost one", func(t *testing.T) {
		w := newWorld(t)
		want := w.read(file(100, "jsonl"))
		startAt(w, "100")
		w.swap(10, string(record(10))+"\noops\n")
		w.remove(100, "jsonl", "index", "crc")
		require.Empty(t, w.repair(restore).Left)
		require.Equal(t, want, w.read(file(100, "jsonl")))
		require.Contains(t, string(w.read(file(0, "jsonl"))), "oops")
	})
}

// After a deleted line, the intact part of a damaged index can reach the end of the file. That is no sign of a missing segment.
func TestDeletedLineAndWrongLastEntry(t *testing.T) {
	for _, last := range []string{"", "\x00\x00\x00\x00\x00\x00\x00\x05", "garbage!", "\xffgarbage"} {
		w := newWorld(t)
		want := w.read(file(100, "jsonl"))
		w.remove(100, "crc")
		w.swap(139, "")
		w.edit(file(100, "index"), func(b []byte) []byte { return append(b[:len(b)-index.EntrySize], last...) })
		require.Empty(t, w.repair(restore).Left, "%q", last)
		require.True(t, bytes.Equal(want, w.read(file(100, "jsonl"))), "%q", last)
		_, err := w.fs.Stat(file(199, "jsonl"))
		require.ErrorIs(t, err, fs.ErrNotExist, "%q", last)
	}
}

// TestRandomEdits checks that a restore which leaves nothing has restored every byte, and that no other loses a record.
func TestRandomEdits(t *testing.T) {
	for seed := range testplan.Count(5, 20, 3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, random := newWorld(t), rand.New(rand.NewPCG(uint64(seed), 0))
			base, summed := 100+100*random.IntN(2), random.IntN(3) > 0
			for _, i := range random.Perm(100)[:1+random.IntN(4)] {
				switch n := base + i; random.IntN(6) {
				case 0:
					w.swap(n, "")
				case 1:
					w.swap(n, "{}\n")
				case 2:
					w.swap(n, "[]\n"+string(record(n))+"\n")
				case 3:
					w.swap(n, nuls(len(record(n))+1))
				case 4:
					w.swap(n, "?"+string(record(n)[1:])+"\n")
				case 5:
					w.edit(file(base, "jsonl"), func(b []byte) []byte { return b[:len(b)-random.IntN(len(b)/2)] })
				}
			}
			if !summed {
				w.remove(base, "crc")
			}
			before := w.read(file(base, "jsonl"))
			left := w.repair(restore).Left
			t.Logf("segment %d, checksums %v: %v", base, summed, left)
			if len(left) == 0 {
				w.requireLog(records(0, total))
			}
			require.True(t, len(left) == 0 || base == 200, "the copy has the whole segment")
			after := w.read(file(base, "jsonl"))
			for _, r := range records(base, base+100) {
				require.True(t, bytes.Count(after, r) == 1 || !bytes.Contains(before, r) && !bytes.Contains(after, r), "%.10s", r)
			}
		})
	}
}

// The new bytes pass through a temporary file, and are written in several pieces.
func TestLargeDamage(t *testing.T) {
	all := records(0, 1200)
	for name, damage := range map[string]func([]byte) []byte{
		"same size": func(b []byte) []byte { clear(b[5000 : len(b)-5000]); return b },
		"shorter":   func(b []byte) []byte { return b[:5000] },
		"longer":    func(b []byte) []byte { return slices.Concat(b[:5000], make([]byte, 2*len(b)), b[len(b)-5000:]) },
	} {
		t.Run(name, func(t *testing.T) {
			w := world{t, vfstest.NewMem()}
			w.fill("/log", len(all), all)
			w.fill("/copy", len(all), all)
			w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
			w.edit(file(0, "jsonl"), damage)
			require.Empty(t, w.repair(restore).Left)
			w.requireLog(all)
		})
	}
}

// An editor saves the file after the plan is made, so the positions in the plan no longer apply.
func TestEditDuringRestore(t *testing.T) {
	w := example.create(t)
	edited := expand("9 " + example.file)
	_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(w.fs, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && strings.Contains(op.Path, "torn") {
			w.write(file(0, "jsonl"), edited)
		}
		return nil
	})), restore)
	require.ErrorIs(t, err, segment.ErrReplaced)
	require.Equal(t, edited, w.read(file(0, "jsonl")))
}

func TestDamagedListOfErasures(t *testing.T) {
	w := example.create(t)
	w.write("/log/partition.json.erasures", []byte("?"))
	before := w.files()
	_, err := partition.Repair(t.Context(), "/log", options(w.fs), restore)
	require.ErrorContains(t, err, "erased records could come back")
	require.Equal(t, before, w.files())
}

func TestUnindexedLinesAreKept(t *testing.T) {
	w := newWorld(t)
	w.edit(file(200, "jsonl"), func(b []byte) []byte { return append(append(b, record(total)...), '\n') })
	w.swap(280, "")
	require.Empty(t, w.repair(restore).Left)
	w.requireLog(records(0, total+1))
}

func TestErasedRecordsStayErased(t *testing.T) {
	for name, do := range map[string]func(w world, old []byte){
		"missing":           func(w world, _ []byte) { w.remove(100, "jsonl") },
		"without checksums": func(w world, _ []byte) { w.remove(100, "jsonl", "crc", "index") },
		"old file":          func(w world, old []byte) { w.write(file(100, "jsonl"), old) },
		"old edited file":   func(w world, old []byte) { w.write(file(100, "jsonl"), old); w.swap(149, "") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			old := w.read(file(100, "jsonl"))
			w.erase("/log", erasure.Entry{Records: []erasure.Range{{From: 150, To: 151}}, Masks: []erasure.Mask{{Offset: 152, Start: 19, End: 23}}})
			do(w, old)
			require.Empty(t, w.repair(restore).Left)
			want := records(0, total)
			want[150], want[152] = bytes.Repeat([]byte(" "), len(want[150])), bytes.Replace(want[152], []byte("s152"), []byte("****"), 1)
			w.requireLog(want)
			for name, content := range w.files() {
				require.False(t, strings.Contains(content, "s150") || strings.Contains(content, "s152"), name)
			}
		})
	}
}

func TestOnlyTheDamageIsReadAndWritten(t *testing.T) {
	w := newWorld(t)
	w.overwrite(150, 50, "y")
	damaged := bytes.SplitAfter(w.read(file(100, "jsonl")), []byte("\n"))[50]
	fsys := vfstest.NewFault(w.fs, nil)
	report, err := partition.Repair(t.Context(), "/log", options(fsys), restore)
	require.NoError(t, err)
	require.Equal(t, damaged, w.read(report.Actions[0].Saved))
	written := 0
	for _, op := range fsys.Ops() {
		if op.Kind == vfstest.OpReadAt {
			require.NotEqual(t, fmt.Sprintf("/copy/%020d.jsonl", 0), op.Path)
		} else if op.Kind == vfstest.OpWriteAt || op.Kind == vfstest.OpWrite {
			written += op.Size
		}
	}
	require.Equal(t, 2*len(damaged), written)
}

func TestRefusals(t *testing.T) {
	w := newWorld(t)
	w.fill("/other", 100, records(0, 1))
	for from, want := range map[string]string{"/other": "is not a copy", "/log": "the log itself", file(0, "jsonl"): "plain file"} {
		_, err := partition.Repair(t.Context(), "/log", options(w.fs), partition.RepairOptions{From: from})
		require.ErrorIs(t, err, fs.ErrInvalid)
		require.ErrorContains(t, err, want)
	}
	_, err := partition.Repair(t.Context(), "/log", options(w.fs), partition.RepairOptions{From: "/none"})
	require.ErrorIs(t, err, os.ErrNotExist)

	p, err := partition.Open("/log", options(w.fs))
	require.NoError(t, err)
	defer p.Close()
	_, err = partition.Repair(t.Context(), "/log", options(w.fs), restore)
	require.ErrorIs(t, err, partition.ErrLocked)
}

func TestUnsavedFile(t *testing.T) {
	for _, lost := range [][]string{nil, {"crc"}} {
		w := newWorld(t)
		unsaved := file(200, "unsaved-280")
		w.write(unsaved, append(bytes.Join(records(280, 295), []byte("\n")), '\n'))
		w.overwrite(280, 50, "y")
		w.swap(290, "")
		w.remove(200, lost...)
		require.Empty(t, w.repair(partition.RepairOptions{From: unsaved, Execute: true}).Left)
		w.requireLog(records(0, total))
	}
}

// A segment with an erasure is overwritten with the file of another, whose last records the copy lacks.
func TestOtherRecordsAreSavedBesideErasures(t *testing.T) {
	w := newWorld(t)
	w.erase("/log", erasure.Entry{Records: []erasure.Range{{From: 195, To: 196}}})
	require.NoError(t, w.fs.Rename(file(200, "jsonl"), file(100, "jsonl")))
	w.edit(file(100, "jsonl"), bytes.TrimSpace) // A last line counts as a record even without its newline.
	report := w.repair(restore)
	require.True(t, bytes.Contains(w.read(report.Actions[0].Saved), bytes.Join(records(backedUp, total), []byte("\n"))))
}

// Without partition.json, the limit on a record is the default. A longer record that a checksum confirms must stay.
func TestRecordOverTheLimit(t *testing.T) {
	testplan.From(t, testplan.CI)
	w := world{t, vfstest.NewMem()}
	long := []byte(`"` + strings.Repeat("x", 17<<20) + `"`)
	opts := options(w.fs)
	opts.MaxRecordBytes = 32 << 20
	p, err := partition.Open("/log", opts)
	require.NoError(t, err)
	_, err = p.Append(long)
	require.NoError(t, errors.Join(err, p.Close()))
	w.fill("/copy", 1, records(0, 1))
	w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))

	require.NoError(t, w.fs.Remove("/log/partition.json"))
	w.write(file(0, "jsonl"), append(bytes.Clone(long), "\r\n"...))
	w.repair(restore)
	require.True(t, bytes.Equal(append(long, '\n'), w.read(file(0, "jsonl"))), "the file must hold the original record")
}

// A repair gives the blank lines of a truncated segment other lengths than the records had. The copy has all of those
// records, or ends among them.
func TestRestoreAfterGapIsFilled(t *testing.T) {
	for name, lose := range map[string]func(w world){
		"within a line":   func(w world) { w.cut(file(100, "jsonl"), 70_001) },
		"between lines":   func(w world) { w.cut(file(100, "jsonl"), len(bytes.Join(records(100, 130), []byte("\n")))+1) },
		"before newline":  func(w world) { w.cut(file(100, "jsonl"), len(bytes.Join(records(100, 130), []byte("\n")))) },
		"emptied":         func(w world) { w.cut(file(100, "jsonl"), 0) },
		"without a trace": func(w world) { w.remove(100, "index", "crc"); w.cut(file(100, "jsonl"), 0) },
		"hole":            func(w world) { w.remove(100, "index"); w.overwrite(120, 7, nuls(90_000)) },
	} {
		for _, copied := range []int{total, 150} {
			for _, erased := range []int{-1, 110, 130, 134, 140, 160} {
				t.Run(fmt.Sprintf("%s/copied=%d/erased=%d", name, copied, erased), func(t *testing.T) {
					if erased > 0 && erased != 140 {
						testplan.From(t, testplan.CI)
					}
					w := world{t, vfstest.NewMem()}
					w.fill("/log", 100, records(0, total))
					w.fill("/copy", 70, records(0, copied))
					w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
					if erased > 0 {
						w.erase("/log", erasure.Entry{Records: []erasure.Range{{From: uint64(erased), To: uint64(erased) + 1}}})
					}
					lose(w)
					require.Empty(t, w.repair(acceptLoss).Left)
					kept := w.read(file(100, "jsonl"))

					report := w.repair(restore)
					require.Empty(t, report.Left)
					unconfirmed := slices.ContainsFunc(report.Actions, func(a partition.RepairAction) bool { return a.Action == partition.ActionUnconfirmed })
					require.Equal(t, copied < total || name == "without a trace", unconfirmed, "only a whole block can match its old checksum")
					require.Empty(t, w.repair(partition.RepairOptions{}).Actions)
					require.Empty(t, w.repair(restore).Actions)
					lines := bytes.Split(w.read(file(100, "jsonl")), []byte("\n"))
					require.Len(t, lines, 101)
					for i, line := range lines[:100] {
						if n := 100 + i; n != erased && (n < copied || bytes.Contains(kept, record(n))) {
							require.True(t, bytes.Equal(record(n), line), "record %d is %.40q", n, line)
						} else {
							require.Empty(t, bytes.TrimSpace(line), n)
						}
					}
				})
			}
		}
	}
}

// A copy that differs before the gap has other records, and the report says that it could not be used.
func TestGapIsNotFilledFromDivergedCopy(t *testing.T) {
	w := world{t, vfstest.NewMem()}
	w.fill("/log", 100, records(0, total))
	w.fill("/copy", 70, append(records(0, 120), records(500, 680)...))
	w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
	w.cut(file(100, "jsonl"), 70_001)
	w.repair(acceptLoss)
	before := w.files()
	require.NotEmpty(t, w.repair(restore).Left)
	require.True(t, maps.Equal(before, w.files()), "a file was changed")
}

// A repair has put one blank line in the place of three records. To restore them would move the later ones again.
func TestGapOfRenumberedRecordsStays(t *testing.T) {
	var all [][]byte
	for n := range 20 {
		all = append(all, record(100+7*n)) // These have equal lengths.
	}
	w := world{t, vfstest.NewMem()}
	w.fill("/log", 20, all)
	w.fill("/copy", 20, all)
	w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
	w.remove(0, "index", "crc")
	w.edit(file(0, "jsonl"), func(b []byte) []byte { clear(b[5*(len(all[0])+1) : 8*(len(all[0])+1)-1]); return b })
	w.repair(partition.RepairOptions{Execute: true, Renumber: true})
	before := w.files()
	require.NotEmpty(t, w.repair(restore).Left)
	require.True(t, maps.Equal(before, w.files()), "a file was changed")
}

// An empty file accepts the loss of a segment only if the segment before it ends there.
func TestEmptyFileAmongRecordsIsNotFilled(t *testing.T) {
	w := newWorld(t)
	w.write(file(150, "jsonl"), nil)
	require.NotEmpty(t, w.repair(acceptLoss).Left)
	require.Empty(t, w.read(file(150, "jsonl")))
}

// A copy that diverged within a gap differs only after it. Without a later record, the report says that none was compared.
func TestGapIsComparedWithLaterRecord(t *testing.T) {
	const warning = "share no later record to compare"
	for name, c := range map[string]struct {
		copied         [][]byte
		erased         bool // the record after the gap is erased
		forgotten      bool // the repair has kept no evidence, as in an earlier release
		refused, warns bool
	}{
		"same":                    {copied: records(0, 210)},
		"same, next one erased":   {copied: records(0, 210), erased: true},
		"diverged":                {copied: append(records(0, 150), records(500, 560)...), refused: true},
		"diverged, next erased":   {copied: append(records(0, 150), records(500, 560)...), erased: true, forgotten: true, refused: true},
		"ends with the gap":       {copied: append(records(0, 150), records(500, 550)...), refused: true},
		"same, ends with the gap": {copied: records(0, 200)},
		"no evidence":             {copied: append(records(0, 150), records(500, 550)...), forgotten: true, warns: true},
		"diverged, no evidence":   {copied: append(records(0, 150), records(500, 560)...), forgotten: true, refused: true},
		"ends within the gap":     {copied: records(0, 170), warns: true},
		"ends with an erased one": {copied: records(0, 201), erased: true, forgotten: true, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := world{t, vfstest.NewMem()}
			w.fill("/log", 100, records(0, total))
			w.fill("/copy", 70, c.copied)
			w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))
			if c.erased {
				w.erase("/log", erasure.Entry{Records: []erasure.Range{{From: 200, To: 201}}})
			}
			w.cut(file(100, "jsonl"), 70_001)
			w.repair(acceptLoss)
			if c.forgotten {
				w.remove(100, "index.recount")
			}
			before := w.files()
			report := w.repair(restore)
			require.Equal(t, c.refused, len(report.Left) > 0, "%v", report)
			require.Equal(t, c.refused, maps.Equal(before, w.files()))
			require.Equal(t, c.warns, strings.Contains(fmt.Sprint(report.Actions), warning), "%v", report)
		})
	}
}
