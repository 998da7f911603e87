package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

var recordsFile, indexFile = segment.PairAt("p", 0).Records, segment.PairAt("p", 0).Index

// overwrite changes bytes of a file in place, or adds them at its end.
func overwrite(t *testing.T, fsys vfs.FS, name string, at int64, content string) {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte(content), at)
	require.NoError(t, err)
	require.NoError(t, errors.Join(f.Sync(), f.Close()))
}

// A writer with SyncAlways makes the unsynced records of a killed SyncOS writer durable when it opens the log. From
// then on, damage after them is a torn tail, but damage in them is corruption.
func TestModeChanged(t *testing.T) {
	weak := func() *vfstest.Mem {
		fsys := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: fsys, Sync: SyncOS})
		for _, rec := range []string{`{"n":0}`, `{"n":1}`, `{"n":2}`} {
			_, err := p.Append([]byte(rec))
			require.NoError(t, err)
		}
		require.NoError(t, p.Sync())
		_, err := p.AppendBatch([][]byte{[]byte(`{"n":3}`), []byte(`{"n":4}`)})
		require.NoError(t, err)
		killed := fsys.Kill()
		require.Error(t, p.Close())
		return killed
	}
	const five = "{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n{\"n\":3}\n{\"n\":4}\n"
	// changed opens under always and lets the power fail.
	changed := func(loss vfstest.DataLoss) *vfstest.Mem {
		fsys := weak()
		p := mustOpen(t, "p", &Options{FS: fsys})
		after := fsys.Crash(vfstest.CrashConfig{Data: loss})
		require.Error(t, p.Close())
		return after
	}
	for _, loss := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataZeroed, vfstest.DataGarbage} {
		fsys := changed(loss)
		require.Equal(t, five, taken(t, fsys)["00000000000000000000.jsonl"])

		overwrite(t, fsys, recordsFile, int64(len(five)), "\x00\x00\x00{\"n\":6}\n")
		report, err := openState(fsys, "p")
		require.NoError(t, err)
		require.Contains(t, report, "a torn tail of 11 bytes (NUL bytes)")
		require.Contains(t, report, "the next offset is 5")

		overwrite(t, fsys, recordsFile, int64(len(five)), "torn")
		overwrite(t, fsys, recordsFile, 28, "\x00\x00\x00\x00\x00\x00\x00")
		before := taken(t, fsys)
		report, err = openState(fsys, "p")
		corrupt, is := errors.AsType[*CorruptError](err)
		require.True(t, is, "%v", err)
		require.Equal(t, []int64{24, 40}, []int64{corrupt.Position, corrupt.End})
		require.Contains(t, report, "NUL bytes")
		require.Equal(t, before, taken(t, fsys), "the torn tail stays as well")
	}
}

// Open syncs the lines that it adopts, so a power loss removes neither them nor the records that were synced after
// them.
func TestAdoptedTwice(t *testing.T) {
	for _, mode := range []SyncMode{SyncAlways, SyncInterval, SyncOS, SyncBuffered} {
		for _, acknowledged := range []bool{false, true} {
			fsys := vfstest.NewMem()
			put(t, fsys, map[string]string{
				"00000000000000000000.jsonl": "{\"n\":0}\n",
				"00000000000000000000.index": parseIndex(t, "0 8"),
				"partition.json":             `{"format":1,"sync":"os","validate":"strict","batch":64,"start":0,"synced":{"base":0,"position":8}}`,
			})
			f, err := fsys.Open(recordsFile, os.O_RDWR|os.O_APPEND, 0)
			require.NoError(t, err)
			_, err = f.Write([]byte("{\"n\":1}\n{\"n\":2}\n")) // and never synced
			require.NoError(t, err)
			require.NoError(t, f.Close())

			p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode})
			require.Equal(t, uint64(2), p.Recovery().Adopted)
			want := []string{`{"n":0}`, `{"n":1}`, `{"n":2}`}
			if acknowledged {
				_, err := p.Append([]byte(`{"n":3}`))
				require.NoError(t, err)
				require.NoError(t, p.Sync())
				want = append(want, `{"n":3}`)
			}
			after := fsys.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
			require.Error(t, p.Close())
			again := mustOpen(t, "p", &Options{FS: after})
			require.Equal(t, want, read(t, again, 0))
			require.NoError(t, again.Close())
		}
	}
}

// After a power loss at any step of its creation, a log opens, whichever names have survived. A record that was
// acknowledged with SyncAlways is still there.
func TestNewNamesLost(t *testing.T) {
	for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
		for n := 1; ; n++ {
			fsys := vfstest.NewMem()
			acked := 0
			p, err := Open("p", &Options{FS: vfstest.NewFault(fsys, vfstest.CrashAt(n))})
			if err == nil {
				if _, err = p.Append([]byte(`{"n":0}`)); err == nil {
					acked = 1
				}
				err = errors.Join(err, p.Close())
			}
			after := fsys.Crash(vfstest.CrashConfig{Names: names, Seed: uint64(n)})
			again := mustOpen(t, "p", &Options{FS: after})
			stored := read(t, again, 0)
			require.GreaterOrEqual(t, len(stored), acked, "crash at %d", n)
			require.LessOrEqual(t, len(stored), 1)
			require.NoError(t, again.Close())
			if err == nil {
				require.Greater(t, n, 20)
				break
			}
		}
	}
}

// Sync syncs the records and then the index. A record that is appended in between can be lost while its entry survives.
// Recovery reports that loss, and keeps the synced records.
func TestSyncedIndexOfLostRecords(t *testing.T) {
	for _, mode := range []SyncMode{SyncInterval, SyncOS} {
		mem := vfstest.NewMem()
		var p *Partition
		between := false
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			// The entries of these records are written by the time the index
			// is synced; the hook runs before that.
			if between && op.Kind == vfstest.OpSync && op.Path == indexFile {
				between = false
				f, err := mem.Open(recordsFile, os.O_RDWR|os.O_APPEND, 0)
				require.NoError(t, err)
				_, err = f.Write([]byte("{\"n\":1}\n"))
				require.NoError(t, err)
				require.NoError(t, f.Close())
				i, err := mem.Open(indexFile, os.O_RDWR|os.O_APPEND, 0)
				require.NoError(t, err)
				_, err = i.Write([]byte(parseIndex(t, "16")))
				require.NoError(t, err)
				require.NoError(t, i.Close())
			}
			return nil
		})
		p = mustOpen(t, "p", &Options{FS: fault, Sync: mode})
		_, err := p.Append([]byte(`{"n":0}`))
		require.NoError(t, err)
		between = true
		require.NoError(t, p.Sync())
		require.False(t, between)
		after := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost})
		require.Error(t, p.Close())
		require.Equal(t, "0 8 16\n", showIndex(taken(t, after)["00000000000000000000.index"]))
		report, err := openState(after, "p")
		require.NoError(t, err)
		require.Equal(t, "lost record 1: listed in the index but missing from the records file\nthe next offset is 1\n", report)
		require.Equal(t, "{\"n\":0}\n", taken(t, after)["00000000000000000000.jsonl"])
	}
}

func TestLostRecordsNeedRepair(t *testing.T) {
	for name, c := range map[string]struct {
		left string
		next uint64
	}{
		"cut between lines": {"1\n22\n333\n", 3},
		"cut within a line": {"1\n22\n333\n44", 3},
		"emptied":           {"", 0},
		"line deleted":      {"1\n333\n4444\n55555\n666666\n", 6},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			p := mustOpen(t, "p", &Options{FS: mem})
			_, err := p.ReadFrom(strings.NewReader("1\n22\n333\n4444\n55555\n666666\n"))
			require.NoError(t, err)
			opts := &Options{FS: mem.Kill()}
			require.Error(t, p.Close())
			require.NoError(t, vfs.ReplaceFile(opts.FS, segment.PairAt("p", 0).Records, []byte(c.left), 0o600))

			before := readDisk(t, opts.FS)
			_, err = Open("p", opts)
			require.ErrorAs(t, err, new(*CorruptError))
			require.Equal(t, before, readDisk(t, opts.FS))

			_, err = Repair(t.Context(), "p", opts, RepairOptions{Execute: true, Renumber: true, AcceptEdits: name == "line deleted"})
			require.NoError(t, err)
			p = mustOpen(t, "p", opts)
			require.NoError(t, p.AppendAt(c.next, []byte("7")))
			require.NoError(t, p.Close())
			for _, problem := range problemsOn(t, opts.FS, "p") {
				require.Equal(t, KindGap, problem.Kind)
			}
		})
	}
}

func TestLostNewlineNamesItsRecord(t *testing.T) {
	opts := &Options{FS: vfstest.NewMem()}
	p := mustOpen(t, "p", opts)
	require.NoError(t, p.AppendAt(0, []byte("1"), []byte("2")))
	require.NoError(t, p.Close())
	require.NoError(t, vfs.ReplaceFile(opts.FS, segment.PairAt("p", 0).Records, []byte("1\n2\x00"), 0o600))
	_, err := Open("p", opts)
	require.ErrorContains(t, err, "corrupt at offset 1,")
}

// Open refuses a damaged or edited partition.json and creates no file, because it could otherwise reuse offsets.
func TestDamagedMeta(t *testing.T) {
	for _, meta := range []string{
		`{"format":1,"sync":"always","validate":"strict","batch":16777217,"start":0,"synced":{"base":7,"position":0}}`,
		`{"format":1,"sync":"alwayz","validate":"strict","batch":16777217,"start":0,"synced":{"base":0,"position":0}}`,
		`{"format":1,"sync":"always","validate":"","batch":16777217,"start":0,"synced":{"base":0,"position":0}}`,
	} {
		dir := filepath.Join(t.TempDir(), "p")
		tenRecords(t, dir)
		writeFile(t, filepath.Join(dir, "partition.json"), meta)
		_, err := Open(dir, nil)
		_, corrupt := errors.AsType[*CorruptError](err)
		require.True(t, corrupt, "%s: %v", meta, err)
		names, err := vfs.OS.List(dir)
		require.NoError(t, err)
		names = slices.DeleteFunc(names, func(n string) bool { return n == "lock" }) // on Windows
		require.Len(t, names, 5)
	}
}

// Open refuses a last segment that does not begin where the previous one ends, with or without partition.json.
func TestStraySegment(t *testing.T) {
	for _, meta := range []bool{true, false} {
		for base, content := range map[string]string{
			"00000000000000000100": "", "00000000000000000011": "1\n", "00000000000000000003": "1\n",
		} {
			dir := filepath.Join(t.TempDir(), "p")
			tenRecords(t, dir)
			writeFile(t, filepath.Join(dir, base+".jsonl"), content)
			if !meta {
				require.NoError(t, os.Remove(filepath.Join(dir, "partition.json")))
			}
			_, err := Open(dir, nil)
			_, corrupt := errors.AsType[*CorruptError](err)
			_, away := errors.AsType[*SegmentAwayError](err)
			require.True(t, corrupt || away, "%v", err)
		}
	}
}

// Open fails if the segment of the durable watermark is missing, even if a later segment exists.
func TestSyncedSegmentAway(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("p", 0o700))
	pair := segment.PairAt("p", 100)
	require.NoError(t, vfs.ReplaceFile(mem, pair.Records, nil, 0o600))
	require.NoError(t, vfs.ReplaceFile(mem, pair.Index, make([]byte, 8), 0o600))
	meta := segment.Meta{Sync: "always", Validate: "strict", Batch: 1 << 20, Start: 50, Synced: segment.Boundary{Base: 50, Position: 8}}
	require.NoError(t, segment.WriteMeta(mem, "p", meta, 0o600))
	_, err := Open("p", &Options{FS: mem})
	away, is := errors.AsType[*SegmentAwayError](err)
	require.True(t, is, "%v", err)
	require.Equal(t, uint64(50), away.Base)
}

// If no segment begins at the start offset in partition.json, Open reports that segment as missing and changes nothing.
// Reads fail too.
func TestStartBeyondTheEnd(t *testing.T) {
	for _, start := range []uint64{5, 10, 11, segment.MaxOffset} {
		dir := filepath.Join(t.TempDir(), "p")
		tenRecords(t, dir)
		meta, _, err := segment.ReadMeta(vfs.OS, dir)
		require.NoError(t, err)
		meta.Start = start
		require.NoError(t, segment.WriteMeta(vfs.OS, dir, meta, 0o600))
		before := readFile(t, dir, "partition.json")

		_, err = Open(dir, nil)
		away, is := errors.AsType[*SegmentAwayError](err)
		require.True(t, is, "%v", err)
		require.Equal(t, start, away.Base)
		require.Equal(t, before, readFile(t, dir, "partition.json"))

		r, err := OpenReader(dir, nil)
		require.NoError(t, err)
		_, err = r.Get(start + 100)
		if start < 10 {
			require.Error(t, err)
		} else {
			_, is = errors.AsType[*SegmentAwayError](err)
			require.True(t, is, "%v", err)
		}
		require.NoError(t, r.Close())
	}
}

const (
	holeSize    = 125     // bytes of a record of the log with a hole
	holeBefore  = 1_000   // records before the hole, which are synced
	holeRecords = 800_000 // records that the hole has replaced
	holeBehind  = 1_000   // records after the hole
)

func holeRecord(n int) []byte {
	return append(fmt.Appendf(nil, `{"n":%d,"pad":"%0*d"}`, n, holeSize-16-len(fmt.Sprint(n)), 0), '\n')
}

// hole writes a log with SyncOS in which a power loss has replaced 100 MB of the records by NUL bytes, but has kept the
// whole index.
func hole(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "p")
	require.NoError(t, os.Mkdir(dir, 0o700))
	pair := segment.PairAt(dir, 0)
	f, err := os.Create(pair.Records)
	require.NoError(t, err)
	write := func(from, n int) {
		var b []byte
		for i := range n {
			b = append(b, holeRecord(from+i)...)
		}
		require.Equal(t, n*holeSize, len(b))
		_, err := f.WriteAt(b, int64(from)*holeSize)
		require.NoError(t, err)
	}
	write(0, holeBefore)
	write(holeBefore+holeRecords, holeBehind)
	require.NoError(t, f.Close())
	var idx []byte
	for i := range int64(holeBefore + holeRecords + holeBehind + 1) {
		idx = index.AppendEntry(idx, i*holeSize)
	}
	writeFile(t, pair.Index, string(idx))
	require.NoError(t, segment.WriteMeta(vfs.OS, dir, segment.Meta{
		Sync: "os", Validate: "strict", Batch: 16<<20 + 1, Synced: segment.Boundary{Position: holeBefore * holeSize},
	}, 0o600))
	return dir
}

// allocated is how many bytes do allocates.
func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// readBytes is how much of the records file was read.
func readBytes(ops []vfstest.Op, name string) (n int64) {
	for _, op := range ops {
		if op.Kind == vfstest.OpReadAt && op.Path == name {
			n += int64(op.Size)
		}
	}
	return n
}

// A power loss can leave a hole of 100 MB under 800,000 valid index entries. Reads return the records before and after
// it. Recovery quarantines everything from the hole on, and reports the loss. Neither holds the hole in memory or reads
// it more than about twice.
func TestHugeHole(t *testing.T) {
	testplan.From(t, testplan.CI)
	dir := hole(t)
	recs := segment.PairAt(dir, 0).Records
	const all = (holeBefore + holeRecords + holeBehind) * holeSize
	counted := vfstest.NewFault(vfs.OS, nil)

	read := allocated(func() {
		p, err := OpenReader(dir, &Options{FS: counted})
		require.NoError(t, err)
		n := 0
		for rec, err := range p.Records(0) {
			if err != nil {
				corrupt, is := errors.AsType[*CorruptError](err)
				require.True(t, is, "%v", err)
				require.Equal(t, uint64(holeBefore), corrupt.Offset)
				require.Equal(t, int64(holeBefore*holeSize), corrupt.Position)
				break
			}
			require.Equal(t, uint64(n), rec.Offset)
			n++
		}
		require.Equal(t, holeBefore, n)
		data, err := p.Get(holeBefore + holeRecords + 1)
		require.NoError(t, err)
		require.Equal(t, holeRecord(holeBefore+holeRecords+1), append(data, '\n'))
		require.NoError(t, p.Close())
	})
	require.Less(t, read, uint64(64<<20))
	require.Less(t, readBytes(counted.Ops(), recs), int64(2*all))

	counted = vfstest.NewFault(vfs.OS, nil)
	recovered := allocated(func() {
		p, err := Open(dir, &Options{FS: counted})
		require.NoError(t, err)
		r := p.Recovery()
		require.Equal(t, []uint64{holeBefore, holeBefore + holeRecords + holeBehind}, []uint64{r.LostFrom, r.LostTo})
		require.Equal(t, int64(all-holeBefore*holeSize), r.TornBytes)
		offset, err := p.Append([]byte(`"after"`))
		require.NoError(t, err)
		require.Equal(t, uint64(holeBefore), offset)
		require.NoError(t, p.Close())
		requireTail(t, r.TornPath)
	})
	require.Less(t, recovered, uint64(96<<20), "a line as long as the largest record is kept, no more")
	require.Less(t, readBytes(counted.Ops(), recs), int64(5*all/2))
	require.Empty(t, problems(t, dir))
}

// requireTail checks that the quarantine file begins with the hole, and ends with the last record after it.
func requireTail(t *testing.T, name string) {
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	last := make([]byte, holeSize)
	_, err = f.ReadAt(last, (holeRecords+holeBehind-1)*holeSize)
	require.NoError(t, err)
	require.Equal(t, holeRecord(holeBefore+holeRecords+holeBehind-1), last)
	first := make([]byte, holeSize)
	_, err = f.ReadAt(first, 0)
	require.NoError(t, err)
	require.Empty(t, bytes.Trim(first, "\x00"))
}

const (
	idFile                = "/p/" + filename.ID
	deletedID position.ID = "dddddddddddddddd"
)

func storedID(t *testing.T, fsys vfs.FS) position.ID {
	id, err := position.ReadID(fsys, "/p")
	require.NoError(t, err)
	return id
}

// deletedLog returns what release 0.3.0 leaves of a log that it deletes: a directory with only the ID.
func deletedLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("/p", 0o755))
	require.NoError(t, mem.SyncDir("/"))
	require.NoError(t, position.WriteID(mem, "/p", deletedID, 0o600))
	return mem
}

// olderLog returns a log with records and without an ID.
func olderLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	fill(t, "/p", &Options{FS: mem, Mode: 0o640}, golden)
	require.NoError(t, mem.Remove(idFile))
	require.NoError(t, mem.SyncDir("/p"))
	return mem
}

// interruptAppend opens a log and appends a record, with a crash or a single error at each change in turn.
// It calls check for each state that a kill or a power loss then leaves, with the ID that was visible before.
func interruptAppend(t *testing.T, prepare func(*testing.T) *vfstest.Mem, check func(after *vfstest.Mem, seen position.ID, acked bool)) {
	for _, once := range []bool{false, true} {
		for at, struck := 1, true; struck; at++ {
			mem, point := prepare(t), &crashPoint{at: at}
			fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if _, failed := point.state(); failed && once {
					return nil
				}
				return point.hook(op)
			})
			p, err := Open("/p", dirLog.options(fsys, SyncAlways))
			if err == nil {
				_, err = p.Append([]byte(`{"n":0}`))
			}
			_, struck = point.state()
			require.True(t, struck || err == nil, "%v", err)
			seen := storedID(t, mem)
			states := []*vfstest.Mem{mem.Kill(), mem.Crash(vfstest.CrashConfig{}), mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesKept})}
			for seed := range uint64(8) {
				states = append(states, mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed}))
			}
			if p != nil {
				_ = p.Close() // the power is gone
			}
			t.Logf("change %d fails; only that one: %t", at, once)
			for _, after := range states {
				check(after, seen, err == nil)
			}
		}
	}
}

func TestIDOfNewLogCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, prepare := range map[string]func(*testing.T) *vfstest.Mem{
		"no directory":  func(*testing.T) *vfstest.Mem { return vfstest.NewMem() },
		"an earlier ID": deletedLog,
		"an earlier ID whose removal is not synced": func(t *testing.T) *vfstest.Mem {
			mem := deletedLog(t)
			require.NoError(t, mem.Remove(idFile))
			return mem
		},
	} {
		t.Run(name, func(t *testing.T) {
			interruptAppend(t, prepare, func(after *vfstest.Mem, seen position.ID, acked bool) {
				p := mustOpen(t, "/p", dirLog.options(after, SyncAlways))
				_, next := p.Bounds()
				require.NoError(t, p.Close())
				id := storedID(t, after)
				require.NotEqual(t, deletedID, id)
				require.True(t, id.Valid() && !id.Provisional(), "%q", id)
				if acked || next > 0 {
					require.EqualValues(t, 1, next)
					require.Equal(t, seen, id, "a log with records keeps its ID")
				}
			})
		})
	}
}

// A log without an ID gets a provisional one, which a power loss can undo after a reader has seen it. That reader's
// saved position must stay valid.
func TestIDOfOlderLogCrash(t *testing.T) {
	interruptAppend(t, olderLog, func(after *vfstest.Mem, seen position.ID, _ bool) {
		survived := storedID(t, after)
		p := mustOpen(t, "/p", dirLog.options(after, SyncAlways))
		saved := position.Position{Log: seen, Offset: 1, Check: position.Check([]byte(golden[0]))}
		result, err := private.Of(p.log).Resume(t.Context(), saved)
		require.NoError(t, err)
		require.NoError(t, p.Close())
		require.Equal(t, position.Same, result.Verdict)
		require.True(t, result.Now.Log.Provisional())
		if survived != "" {
			require.Equal(t, survived, result.Now.Log)
		}
	})
}

func TestIDOfOlderLog(t *testing.T) {
	for name, content := range map[string][]byte{
		"missing":   nil,
		"empty":     {},
		"NULs":      make([]byte, 17),
		"truncated": []byte(deletedID[:9]),
		"too long":  bytes.Repeat([]byte(deletedID), 9),
	} {
		t.Run(name, func(t *testing.T) {
			mem := olderLog(t)
			if content != nil {
				require.NoError(t, vfs.ReplaceFile(mem, idFile, content, 0o640))
			}
			before := taken(t, mem)
			r, err := OpenReader("/p", &Options{FS: mem})
			require.NoError(t, err)
			require.Equal(t, golden, read(t, r, 0))
			saved, err := private.Of(r.log).PositionAt(t.Context(), 2)
			require.NoError(t, err)
			require.Empty(t, saved.Log)
			require.Equal(t, before, taken(t, mem), "readers write nothing")

			fill(t, "/p", &Options{FS: mem}, nil)
			result, err := private.Of(r.log).Resume(t.Context(), saved)
			require.NoError(t, err)
			require.NoError(t, r.Close())
			require.Equal(t, position.Same, result.Verdict)
			require.True(t, result.Now.Log.Provisional())
			require.Equal(t, result.Now.Log, storedID(t, mem.Crash(vfstest.CrashConfig{})))
		})
	}
}

// The ID file gets the permissions of the records, because everyone who reads them needs it.
func TestIDMode(t *testing.T) {
	for name, opts := range map[string]*Options{
		"an older log":  {FS: olderLog(t)},
		"a deleted log": {FS: deletedLog(t), Mode: 0o640},
	} {
		fill(t, "/p", opts, nil)
		info, err := opts.FS.Stat(idFile)
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o640), info.Mode.Perm(), name)
	}
}

func TestIDFailureIsWarning(t *testing.T) {
	identified := vfstest.NewMem()
	fill(t, "/p", &Options{FS: identified}, golden)
	for _, c := range []struct {
		mem  *vfstest.Mem
		kind vfstest.OpKind
		err  error
	}{
		{olderLog(t), vfstest.OpWrite, syscall.ENOSPC},
		{identified, vfstest.OpReadAt, syscall.EIO},
	} {
		before := storedID(t, c.mem)
		fsys := vfstest.NewFault(c.mem, func(op vfstest.Op) error {
			if op.Kind == c.kind && strings.Contains(op.Path, filename.ID) {
				return c.err
			}
			return nil
		})
		var warnings bytes.Buffer
		fill(t, "/p", &Options{FS: fsys, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, golden)
		require.Contains(t, warnings.String(), c.err.Error())
		require.Equal(t, before, storedID(t, c.mem))
		require.NotContains(t, taken(t, c.mem), filename.ID+filename.TempExt)
	}
}

// Every later version must keep the stored ID, and continue the stored position.
func TestGoldenID(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("..", "testdata", "id-v1"))))
	text, err := os.ReadFile(filepath.Join(dir, "position"))
	require.NoError(t, err)
	saved, err := position.ParseSet(strings.TrimSpace(string(text)))
	require.NoError(t, err)

	p := mustOpen(t, filepath.Join(dir, "log"), nil)
	now, err := private.Of(p.log).PositionAt(t.Context(), saved[0].Offset)
	require.NoError(t, err)
	require.NoError(t, p.Close())
	require.Equal(t, saved[0], now)
	require.Equal(t, string(text), position.Set{0: now}.String()+"\n")

	require.NoError(t, position.WriteID(p.opts.FS, dir, now.Log, 0))
	want, err := os.ReadFile(filepath.Join(dir, "log", filename.ID))
	require.NoError(t, err)
	got, err := os.ReadFile(filepath.Join(dir, filename.ID))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// idleLog returns a file system with a closed log /p of two segments.
func idleLog(t *testing.T, opts Options) *vfstest.Mem {
	mem := vfstest.NewMem()
	opts.FS = mem
	p := mustOpen(t, "/p", &opts)
	require.NoError(t, errors.Join(appendRecord(p), p.Roll(), appendRecord(p), p.Close()))
	return mem
}

// openPostponed opens the log /p as a topic opens its partitions.
func openPostponed(t *testing.T, fsys vfs.FS, opts Options) *Partition {
	opts.FS, opts.postpone, opts.parentSynced = fsys, true, true
	return mustOpen(t, "/p", &opts)
}

// syncsAndChanges describes each sync, write, rename and removal by its kind and the extension of its file.
func syncsAndChanges(fsys *vfstest.Fault) (steps []string) {
	for _, op := range fsys.Ops() {
		if op.Kind.Changes() && op.Kind != vfstest.OpOpen {
			steps = append(steps, op.Kind.String()+filepath.Ext(op.Path))
		}
	}
	return steps
}

func TestPostponedSyncsPrecedeChanges(t *testing.T) {
	atomic := func(p *Partition) error {
		_, err := p.AppendAtomic([][]byte{[]byte("1")}, nil)
		return err
	}
	for name, c := range map[string]struct {
		opts   Options
		change func(*Partition) error
		first  []string
	}{
		"append": {Options{}, appendRecord, []string{"syncdir"}},
		"shared": {Options{Shared: true}, appendRecord, []string{"syncdir"}},
		"os":     {Options{Sync: SyncOS}, appendRecord, []string{"sync.index", "syncdir"}},
		"atomic": {Options{}, atomic, []string{"syncdir"}},
		"roll":   {Options{}, (*Partition).Roll, []string{"sync.index", "syncdir"}},
		"trim":   {Options{}, func(p *Partition) error { return p.Trim(1) }, []string{"syncdir"}},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewFault(idleLog(t, c.opts), nil)
			p := openPostponed(t, fsys, c.opts)
			require.Empty(t, syncsAndChanges(fsys))
			require.NoError(t, errors.Join(c.change(p), p.Close()))
			steps := slices.DeleteFunc(syncsAndChanges(fsys), func(s string) bool { return s == "sync.jsonl" })
			require.Equal(t, c.first, steps[:min(len(c.first), len(steps))])
		})
	}
}

// A topic postpones the syncs of Open for its partitions. Open must still sync first if it has to change a file, as for
// a new sync mode or an interrupted roll, trim or signature.
func TestSyncsThatCannotBePostponed(t *testing.T) {
	weak := Options{Sync: SyncOS}
	opening := func(mem *vfstest.Mem, opts Options) []string {
		fsys := vfstest.NewFault(mem, nil)
		require.NoError(t, openPostponed(t, fsys, opts).Close())
		return syncsAndChanges(fsys)
	}
	require.Equal(t, "sync.index", opening(idleLog(t, weak), Options{})[0], "a new sync mode")

	mem := idleLog(t, weak)
	require.NoError(t, vfs.ReplaceFile(mem, segment.PairAt("/p", 2).Index, nil, 0o600))
	require.Equal(t, "sync.index", opening(mem, weak)[0], "an interrupted roll")

	mem = idleLog(t, Options{})
	meta, _, err := segment.ReadMeta(mem, "/p")
	require.NoError(t, err)
	require.NoError(t, segment.WriteMeta(mem, "/p", meta.WithTrim(0, 1), 0))
	require.Equal(t, "syncdir", opening(mem, Options{})[0], "an interrupted trim")

	text, _, err := merkle.GenerateKey("example.com/shop")
	require.NoError(t, err)
	key, err := merkle.ParseKey(text)
	require.NoError(t, err)
	signed := Options{SigningKey: key}
	mem = idleLog(t, signed)
	require.Empty(t, opening(mem, signed))
	spare := filepath.Join("/p", filename.SpareCheckpoint)
	old, err := vfs.ReadFile(mem, spare, 1<<20)
	require.NoError(t, err)
	p := openPostponed(t, mem, signed)
	require.NoError(t, errors.Join(appendRecord(p), p.Close(), vfs.ReplaceFile(mem, spare, old, 0)))
	require.Equal(t, []string{"syncdir"}, opening(mem, signed), "an interrupted signature")
}

func TestPostponedSyncFails(t *testing.T) {
	failOnce := func(why error) *Partition {
		return openPostponed(t, vfstest.NewFault(idleLog(t, Options{}), func(op vfstest.Op) (err error) {
			if op.Kind == vfstest.OpSyncDir {
				err, why = why, nil
			}
			return err
		}), Options{})
	}
	p := failOnce(syscall.EIO)
	require.ErrorIs(t, p.Trim(1), syscall.EIO)
	require.ErrorIs(t, appendRecord(p), ErrPoisoned)
	require.Len(t, read(t, p, 0), 2)
	require.ErrorIs(t, p.Close(), syscall.EIO)

	p = failOnce(syscall.EMFILE)
	require.ErrorIs(t, appendRecord(p), syscall.EMFILE)
	require.NoError(t, errors.Join(appendRecord(p), p.Close()))

	mem := idleLog(t, Options{})
	p = openPostponed(t, mem, Options{})
	require.NoError(t, mem.Rename("/p", "/moved"))
	require.ErrorIs(t, appendRecord(p), ErrReplaced)
	require.ErrorIs(t, p.Close(), ErrReplaced)
}

func TestLinkedPartitionSyncsItsOwnParent(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "0")
	testplan.Symlink(t, dir, link)
	fsys := vfstest.NewFault(vfs.OS, nil)
	require.NoError(t, mustOpen(t, link, &Options{FS: fsys, parentSynced: true}).Close())
	require.True(t, slices.ContainsFunc(fsys.Ops(), func(op vfstest.Op) bool {
		return op.Kind == vfstest.OpSyncDir && filepath.Base(op.Path) == ".."
	}))
}
