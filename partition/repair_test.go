package partition_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// Repair quarantines damaged records and replaces them by blank lines. The later records keep their offsets, and the
// log accepts appends again.
func TestRepairMiddle(t *testing.T) {
	for _, sync := range []partition.SyncMode{partition.SyncAlways, partition.SyncOS} {
		fsys := vfstest.NewMem()
		writeLog(t, fsys, partition.Options{Sync: sync}, numbered(10)...)
		overwrite(t, fsys, logPair.Records, 20, strings.Repeat("\x00", 10))
		before := slurp(t, fsys, logPair.Records)

		r := repair(t, fsys, partition.RepairOptions{})
		require.Equal(t, "fill", actionsOf(r))
		require.False(t, r.Done)
		require.Equal(t, before, slurp(t, fsys, logPair.Records), "a plan changes nothing")

		r = repair(t, fsys, execute)
		require.True(t, r.Done)
		require.Equal(t, uint64(2), r.Actions[0].Offset)
		require.Equal(t, uint64(2), r.Actions[0].Lost)
		require.Equal(t, string(before[16:32]), string(slurp(t, fsys, r.Actions[0].Saved)))
		p, err := partition.OpenReader("log", &partition.Options{FS: fsys})
		require.NoError(t, err)
		for i, want := range numbered(10) {
			got, err := p.Get(uint64(i))
			require.NoError(t, err)
			if i == 2 || i == 3 {
				want = "       "
			}
			require.Equal(t, want, string(got))
		}
		require.NoError(t, p.Close())
		requireSound(t, fsys, 10)
	}
}

// promising returns a function that applies change to partition.json.
func promising(change func(*segment.Meta)) func(*testing.T, vfs.FS) {
	return func(t *testing.T, fsys vfs.FS) {
		m, _, err := segment.ReadMeta(fsys, "log")
		require.NoError(t, err)
		change(&m)
		require.NoError(t, segment.WriteMeta(fsys, "log", m, 0o600))
	}
}

// If synced records or metadata are lost, repair reports that once, and the log continues after the records that
// remain.
func TestRepairPromise(t *testing.T) {
	for name, c := range map[string]struct {
		damage  func(t *testing.T, fsys vfs.FS)
		actions string
		next    uint64
	}{
		"cut in a record":     {func(t *testing.T, fsys vfs.FS) { cutFile(t, fsys, logPair.Records, 77) }, "cut index promise", 9},
		"cut between records": {func(t *testing.T, fsys vfs.FS) { cutFile(t, fsys, logPair.Records, 72) }, "lost index promise", 9},
		"both files cut between records": {func(t *testing.T, fsys vfs.FS) {
			cutFile(t, fsys, logPair.Records, 72)
			cutFile(t, fsys, logPair.Index, 80)
		}, "promise", 9},
		"emptied":         {func(t *testing.T, fsys vfs.FS) { cutFile(t, fsys, logPair.Records, 0) }, "lost index promise", 0},
		"newline cut off": {func(t *testing.T, fsys vfs.FS) { cutFile(t, fsys, logPair.Records, 79) }, "newline", 10},
		"nothing but NUL bytes": {func(t *testing.T, fsys vfs.FS) {
			overwrite(t, fsys, logPair.Records, 0, strings.Repeat("\x00", 80))
		}, "cut index promise", 0},
		"partition.json does not parse": {func(t *testing.T, fsys vfs.FS) {
			require.NoError(t, vfs.ReplaceFile(fsys, "log/partition.json", []byte("{"), 0o600))
		}, "meta", 10},
		"partition.json promises too much":              {promising(func(m *segment.Meta) { m.Synced.Position = 200 }), "promise", 10},
		"partition.json names no line end":              {promising(func(m *segment.Meta) { m.Synced.Position = 75 }), "promise", 10},
		"partition.json begins where no segment does":   {promising(func(m *segment.Meta) { m.Start = 500 }), "promise", 10},
		"partition.json names a segment that never was": {promising(func(m *segment.Meta) { m.Synced = segment.Boundary{Base: 7} }), "promise", 10},
		"partition.json is huge": {func(t *testing.T, fsys vfs.FS) {
			require.NoError(t, vfs.ReplaceFile(fsys, "log/partition.json", bytes.Repeat([]byte(" "), 2<<20), 0o600))
		}, "meta", 10},
		"index removed": {func(t *testing.T, fsys vfs.FS) { require.NoError(t, fsys.Remove(logPair.Index)) }, "index", 10},
		"index shuffled": {func(t *testing.T, fsys vfs.FS) {
			overwrite(t, fsys, logPair.Index, 24, string(index.AppendEntry(index.AppendEntry(nil, 32), 24)))
		}, "index", 10},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			writeLog(t, fsys, partition.Options{}, numbered(10)...)
			c.damage(t, fsys)
			require.Equal(t, c.actions, actionsOf(repair(t, fsys, partition.RepairOptions{})))
			require.True(t, repair(t, fsys, execute).Done)
			if c.actions == "meta" {
				// The next writer saves the durable watermark again.
				writeLog(t, fsys, partition.Options{})
			}
			requireSound(t, fsys, c.next)
		})
	}
}

// Records that need not be JSON, because their writer used Frame or is unknown, do not become damage after a strict
// writer has appended.
func TestRepairUnchecked(t *testing.T) {
	for name, first := range map[string]func(t *testing.T, fsys vfs.FS){
		"frame": func(t *testing.T, fsys vfs.FS) {
			writeLog(t, fsys, partition.Options{Validate: partition.Frame}, "plain text", "more of it")
		},
		"no partition.json": func(t *testing.T, fsys vfs.FS) {
			writeLog(t, fsys, partition.Options{Validate: partition.Frame}, "plain text", "more of it")
			require.NoError(t, fsys.Remove("log/partition.json"))
		},
		"partition.json repaired": func(t *testing.T, fsys vfs.FS) {
			writeLog(t, fsys, partition.Options{Validate: partition.Frame}, "plain text", "more of it")
			require.NoError(t, vfs.ReplaceFile(fsys, "log/partition.json", nil, 0o600))
			require.Equal(t, "meta", actionsOf(repair(t, fsys, execute)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			first(t, fsys)
			writeLog(t, fsys, partition.Options{}, "1", "2")
			writeLog(t, fsys, partition.Options{}, "3")
			before := slurp(t, fsys, logPair.Records)
			require.Empty(t, repair(t, fsys, execute).Actions)
			require.Equal(t, before, slurp(t, fsys, logPair.Records))
			requireVerified(t, fsys)

			overwrite(t, fsys, logPair.Records, int64(len(before))-4, "x")
			require.Equal(t, "fill", actionsOf(repair(t, fsys, execute)), "what the strict writer wrote is strict")
		})
	}
}

// After partition.json is lost, records that exceed the default size limit are not taken for damage.
func TestRepairLargeRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	fsys := vfstest.NewMem()
	large := `"` + strings.Repeat("x", 17<<20) + `"`
	writeLog(t, fsys, partition.Options{MaxRecordBytes: 32 << 20}, "1", large, "3")
	require.NoError(t, vfs.ReplaceFile(fsys, "log/partition.json", nil, 0o600))
	require.Equal(t, "meta", actionsOf(repair(t, fsys, execute)))
	writeLog(t, fsys, partition.Options{}, "4")
	require.Empty(t, repair(t, fsys, execute).Actions)
	requireSound(t, fsys, 4)
}

// If another program appends to a plain file during a repair, the repair fails without removing or overwriting those
// bytes.
func TestRepairForeignWrite(t *testing.T) {
	for name, text := range map[string]string{
		"cut":  "{\"n\":1}\n{\"n\":",
		"fill": "{\"n\":1}\n\x00\x00\x00\x00\n{\"n\":2}\n",
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			require.NoError(t, vfs.ReplaceFile(mem, "app.jsonl", []byte(text), 0o600))
			const more = "2}\n{\"n\":3}\n"
			appended := false
			fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind == vfstest.OpSync && strings.Contains(op.Path, ".torn-") && !appended {
					appended = true
					f, err := mem.Open("app.jsonl", os.O_RDWR|os.O_APPEND, 0)
					require.NoError(t, err)
					_, err = f.Write([]byte(more))
					require.NoError(t, err)
					require.NoError(t, f.Close())
				}
				return nil
			})
			_, err := partition.Repair(context.Background(), "app.jsonl", &partition.Options{FS: fault}, partition.RepairOptions{Execute: true, Renumber: true})
			require.ErrorIs(t, err, partition.ErrForeignWrite)
			require.True(t, appended)
			require.Equal(t, text+more, string(slurp(t, mem, "app.jsonl")))
		})
	}
}

// If an edit may have shifted offsets, repair changes nothing unless Renumber is set.
func TestRepairShift(t *testing.T) {
	fsys := vfstest.NewMem()
	writeLog(t, fsys, partition.Options{}, numbered(10)...)
	data := slurp(t, fsys, logPair.Records)
	edited := append(append(bytes.Clone(data[:32]), `{"by":"hand"}`+"\n"...), data[32:]...)
	require.NoError(t, vfs.ReplaceFile(fsys, logPair.Records, edited, 0o600))

	r := repair(t, fsys, partition.RepairOptions{Execute: true, AcceptEdits: true})
	require.False(t, r.Done)
	require.Len(t, r.Shifts, 1)
	require.Contains(t, r.Shifts[0], "offsets from 4 on")
	require.Equal(t, edited, slurp(t, fsys, logPair.Records))

	r = repair(t, fsys, partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
	require.True(t, r.Done)
	require.Equal(t, edited, slurp(t, fsys, logPair.Records))
	requireSound(t, fsys, 11)
}

// Repair refuses a log that a writer has open.
func TestRepairLocked(t *testing.T) {
	for _, path := range []string{"log", "log.jsonl"} {
		fsys := vfstest.NewMem()
		p, err := partition.Open(path, &partition.Options{FS: fsys})
		require.NoError(t, err)
		_, err = partition.Repair(context.Background(), path, &partition.Options{FS: fsys}, execute)
		require.ErrorIs(t, err, partition.ErrLocked)
		require.NoError(t, p.Close())
		_, err = partition.Repair(context.Background(), path, &partition.Options{FS: fsys}, execute)
		require.NoError(t, err)
	}
}

// Repair fills a damaged sealed segment with blank lines up to the first offset of the next one. It only reports a
// missing segment.
func TestRepairSegments(t *testing.T) {
	put := func(t *testing.T) *vfstest.Mem {
		fsys := vfstest.NewMem()
		writeLog(t, fsys, partition.Options{}, numbered(4)...)
		second := segment.PairAt("log", 4)
		require.NoError(t, vfs.ReplaceFile(fsys, second.Records, []byte("{\"n\":4}\n{\"n\":5}\n"), 0o600))
		require.NoError(t, vfs.ReplaceFile(fsys, second.Index, index.AppendEntry(index.AppendEntry(index.AppendEntry(nil, 0), 8), 16), 0o600))
		m, _, err := segment.ReadMeta(fsys, "log")
		require.NoError(t, err)
		m.Synced = segment.Boundary{Base: 4, Position: 16}
		require.NoError(t, segment.WriteMeta(fsys, "log", m, 0o600))
		return fsys
	}
	t.Run("hole in the first, its index gone", func(t *testing.T) {
		fsys := put(t)
		overwrite(t, fsys, logPair.Records, 4, strings.Repeat("\x00", 10))
		require.NoError(t, fsys.Remove(logPair.Index))
		require.Equal(t, "fill index", actionsOf(repair(t, fsys, execute)))
		require.Equal(t, strings.Repeat("       \n", 2)+"{\"n\":2}\n{\"n\":3}\n", string(slurp(t, fsys, logPair.Records)))
		requireSound(t, fsys, 6)
	})
	t.Run("the first is cut short", func(t *testing.T) {
		fsys := put(t)
		cutFile(t, fsys, logPair.Records, 16)
		require.Equal(t, "fill index", actionsOf(repair(t, fsys, execute)))
		require.Equal(t, "{\"n\":0}\n{\"n\":1}\n\n\n", string(slurp(t, fsys, logPair.Records)))
		requireSound(t, fsys, 6)
	})
	t.Run("the first is away", func(t *testing.T) {
		fsys := put(t)
		require.NoError(t, fsys.Remove(logPair.Records))
		r := repair(t, fsys, execute)
		require.Len(t, r.Left, 1)
		require.Contains(t, r.Left[0], "is missing")
	})
	t.Run("the last is away", func(t *testing.T) {
		fsys := put(t)
		require.NoError(t, fsys.Remove(segment.PairAt("log", 4).Records))
		require.Contains(t, strings.Join(repair(t, fsys, execute).Left, " "), "is missing")
	})
	t.Run("too many records in the first", func(t *testing.T) {
		fsys := put(t)
		require.NoError(t, vfs.ReplaceFile(fsys, logPair.Records, []byte(strings.Repeat("{}\n", 5)), 0o600))
		r := repair(t, fsys, partition.RepairOptions{Execute: true, AcceptEdits: true})
		require.False(t, r.Begun)
		require.Contains(t, r.Shifts[0], "the offsets 0 to 3 may change")
	})
}

// Open refuses a log whose durable records are truncated or whose last records file is missing, because appends would
// reuse offsets.
func TestOpenSegments(t *testing.T) {
	put := func(t *testing.T) *vfstest.Mem {
		fsys := vfstest.NewMem()
		writeLog(t, fsys, partition.Options{}, numbered(4)...)
		second := segment.PairAt("log", 4)
		require.NoError(t, vfs.ReplaceFile(fsys, second.Records, []byte("{\"n\":4}\n"), 0o600))
		require.NoError(t, vfs.ReplaceFile(fsys, second.Index, index.AppendEntry(index.AppendEntry(nil, 0), 8), 0o600))
		return fsys
	}
	t.Run("sealed and cut", func(t *testing.T) {
		fsys := put(t)
		cutFile(t, fsys, logPair.Records, 29)
		_, err := partition.Open("log", &partition.Options{FS: fsys})
		corrupt, ok := errors.AsType[*partition.CorruptError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, []int64{29, 32}, []int64{corrupt.Position, corrupt.End})
	})
	t.Run("the records of the last are away", func(t *testing.T) {
		fsys := put(t)
		require.NoError(t, fsys.Remove(segment.PairAt("log", 4).Records))
		_, err := partition.Open("log", &partition.Options{FS: fsys})
		away, ok := errors.AsType[*partition.SegmentAwayError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, uint64(4), away.Base)
	})
	t.Run("the records of one are away that begins within another", func(t *testing.T) {
		fsys := vfstest.NewMem()
		writeLog(t, fsys, partition.Options{}, numbered(4)...)
		orphan := segment.PairAt("log", 2)
		entries := index.AppendEntry(index.AppendEntry(nil, 0), 8)
		require.NoError(t, vfs.ReplaceFile(fsys, orphan.Index, entries, 0o600))
		_, err := partition.Open("log", &partition.Options{FS: fsys})
		away, ok := errors.AsType[*partition.SegmentAwayError](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, uint64(2), away.Base)
		require.Equal(t, entries, slurp(t, fsys, orphan.Index))
	})
}

// Open refuses a plain file whose index would have the name of a segment's index.
func TestOpenSharedIndex(t *testing.T) {
	fsys := vfstest.NewMem()
	writeLog(t, fsys, partition.Options{}, numbered(4)...)
	want := slurp(t, fsys, logPair.Index)
	_, err := partition.Open("log/00000000000000000000.records", &partition.Options{FS: fsys})
	require.ErrorContains(t, err, "use the partition directory instead")
	for _, name := range []string{"log/00000000000000000000.records", "log/00000000000000000000"} {
		require.NoError(t, vfs.ReplaceFile(fsys, name, []byte("1\n"), 0o600))
		_, err := partition.Open(name, &partition.Options{FS: fsys})
		require.ErrorContains(t, err, "use the partition directory instead", name)
	}
	require.Equal(t, want, slurp(t, fsys, logPair.Index))
}

// The repair of a plain file keeps every complete line, quarantines a partial last one, and creates no index.
func TestRepairPlain(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "app.jsonl")
	text := "text\n\n{\"n\":2}\n{\"n\":"
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	r, err := partition.Repair(context.Background(), name, nil, execute)
	require.NoError(t, err)
	require.Equal(t, "cut", actionsOf(r))
	got, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, text[:14], string(got))
	saved, err := os.ReadFile(name + ".torn-14")
	require.NoError(t, err)
	require.Equal(t, text[14:], string(saved))
	_, err = os.Stat(name + ".index")
	require.ErrorIs(t, err, os.ErrNotExist)
}

// Repair replaces a large hole of NUL bytes by one blank line for each lost record, so the index stays the same. The
// quarantine file is sparse.
func TestRepairHole(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	const before, behind, size = 1000, 1000, 125
	lost := testplan.Count(80_000, 80_000, 800_000)
	dir := filepath.Join(t.TempDir(), "log")
	require.NoError(t, os.Mkdir(dir, 0o700))
	pair := segment.PairAt(dir, 0)
	line := func(i int) string { return fmt.Sprintf(`{"n":%*d}`+"\n", size-7, i) }
	f, err := os.Create(pair.Records)
	require.NoError(t, err)
	for i := range before + behind {
		at := i
		if i >= before {
			at += lost
		}
		_, err := f.WriteAt([]byte(line(at)), int64(at*size))
		require.NoError(t, err)
	}
	require.NoError(t, f.Close())
	var entries []byte
	for i := range before + lost + behind + 1 {
		entries = index.AppendEntry(entries, int64(i*size))
	}
	require.NoError(t, os.WriteFile(pair.Index, entries, 0o600))
	meta := segment.Meta{Sync: "os", Validate: "strict", Synced: segment.Boundary{Position: 500 * size}}
	require.NoError(t, segment.WriteMeta(vfs.OS, dir, meta, 0o600))

	r, err := partition.Repair(context.Background(), dir, nil, execute)
	require.NoError(t, err)
	require.True(t, r.Done)
	require.Equal(t, "fill", actionsOf(r))
	require.Equal(t, uint64(lost), r.Actions[0].Lost)
	got, err := os.ReadFile(pair.Index)
	require.NoError(t, err)
	require.True(t, bytes.Equal(entries, got))
	p, err := partition.Open(dir, nil)
	require.NoError(t, err)
	defer p.Close()
	rec, err := p.Get(uint64(before + lost + 7))
	require.NoError(t, err)
	require.Equal(t, line(before+lost+7), string(rec)+"\n")
	require.Empty(t, p.Recovery().Lines())
	requireSparse(t, r.Actions[0].Saved)
}

// Whatever bytes are overwritten, each intact record keeps its position, unless the repair reports a shift.
func TestRepairSurvivors(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fsys := vfstest.NewMem()
		var recs []string
		for i := range rapid.IntRange(1, 30).Draw(t, "records") {
			recs = append(recs, fmt.Sprintf(`{"n":%d,"pad":"%s"}`, i, strings.Repeat("x", rapid.IntRange(0, 20).Draw(t, "pad"))))
		}
		validate := partition.Validate(rapid.IntRange(0, 1).Draw(t, "validate"))
		writeLog(t, fsys, partition.Options{Validate: validate}, recs...)
		before := slurp(t, fsys, logPair.Records)
		for range rapid.IntRange(1, 3).Draw(t, "damages") {
			at := rapid.IntRange(0, len(before)-1).Draw(t, "at")
			n := min(rapid.IntRange(1, 60).Draw(t, "length"), len(before)-at)
			with := rapid.SampledFrom([]string{"\x00", "z", "\n", "}", " "}).Draw(t, "with")
			overwrite(t, fsys, logPair.Records, int64(at), strings.Repeat(with, n))
		}
		damaged := slurp(t, fsys, logPair.Records)

		r, err := partition.Repair(context.Background(), "log", &partition.Options{FS: fsys}, partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
		after := slurp(t, fsys, logPair.Records)
		if errors.Is(err, partition.ErrForeignFormat) && bytes.Count(damaged[:4], []byte{0}) >= 2 {
			require.Equal(t, damaged, after, "a file that starts like UTF-16 or UTF-32 is refused unchanged")
			return
		}
		require.NoError(t, err)
		require.True(t, r.Done)
		end := int64(0)
		for i, rec := range recs {
			start := end
			end += int64(len(rec)) + 1
			if len(r.Shifts) > 0 {
				break
			}
			if bytes.Equal(before[start:end-1], damaged[start:end-1]) && (i == 0 || start <= int64(len(after)) && after[start-1] == '\n') && end <= int64(len(after)) {
				require.Equal(t, string(before[start:end]), string(after[start:end]), "record %d", i)
			}
		}
		requireSoundAs(t, fsys, uint64(bytes.Count(after, []byte("\n"))), validate)
	})
}

// The empty files of an interrupted roll are not damage, and do not end the previous segment. Repair leaves them for
// Open to handle.
func TestRepairBrokenOffRoll(t *testing.T) {
	for base, c := range map[uint64]struct {
		actions string
		next    uint64
	}{2: {"", 4}, 4: {"", 4}} {
		fsys := vfstest.NewMem()
		writeLog(t, fsys, partition.Options{}, numbered(4)...)
		pair := segment.PairAt("log", base)
		require.NoError(t, vfs.ReplaceFile(fsys, pair.Records, nil, 0o600))
		require.NoError(t, vfs.ReplaceFile(fsys, pair.Index, nil, 0o600))
		r, err := partition.Repair(t.Context(), "log", &partition.Options{FS: fsys}, execute)
		require.NoError(t, err)
		require.Empty(t, r.Left)
		require.Equal(t, c.actions, actionsOf(r), "%d", base)
		p, err := partition.Open("log", &partition.Options{FS: fsys})
		require.NoError(t, err)
		_, next := p.Bounds()
		require.Equal(t, c.next, next)
		require.NoError(t, p.Close())
	}
}

// An empty segment that begins after the end of the previous one proves that records are missing. Repair reports them,
// and changes nothing.
func TestRepairBeyondTheEnd(t *testing.T) {
	fsys := vfstest.NewMem()
	writeLog(t, fsys, partition.Options{}, numbered(4)...)
	pair := segment.PairAt("log", 7)
	require.NoError(t, vfs.ReplaceFile(fsys, pair.Records, nil, 0o600))
	require.NoError(t, vfs.ReplaceFile(fsys, pair.Index, make([]byte, 8), 0o600))
	r, err := partition.Repair(t.Context(), "log", &partition.Options{FS: fsys}, execute)
	require.NoError(t, err)
	require.Empty(t, r.Actions)
	require.Len(t, r.Left, 1)
	require.Contains(t, r.Left[0], "the next segment starts at offset 7 instead of 4")
	require.Equal(t, []uint64{4}, r.Missing)
}

// Repair rebuilds the index of a sealed segment if it is missing or too short.
func TestRepairSealedIndex(t *testing.T) {
	for _, left := range [][]byte{nil, make([]byte, 8)} {
		fsys := vfstest.NewMem()
		p, err := partition.Open("log", &partition.Options{FS: fsys, SegmentRecords: 2})
		require.NoError(t, err)
		for _, rec := range numbered(5) {
			_, err := p.Append([]byte(strings.TrimSuffix(rec, "\n")))
			require.NoError(t, err)
		}
		require.NoError(t, p.Close())
		pair := segment.PairAt("log", 2)
		want := slurp(t, fsys, pair.Index)
		require.NoError(t, fsys.Remove(pair.Index))
		if left != nil {
			require.NoError(t, vfs.ReplaceFile(fsys, pair.Index, left, 0o600))
		}
		r, err := partition.Repair(t.Context(), "log", &partition.Options{FS: fsys}, execute)
		require.NoError(t, err)
		require.Equal(t, "index", actionsOf(r))
		require.Equal(t, want, slurp(t, fsys, pair.Index))
	}
}

// damagedLog returns a log of ten durable records with a hole, a lost newline and a truncated end. All of that damage
// is synced.
func damagedLog(t *testing.T) *vfstest.Mem {
	fsys := vfstest.NewMem()
	writeLog(t, fsys, partition.Options{}, numbered(10)...)
	overwrite(t, fsys, logPair.Records, 20, strings.Repeat("\x00", 8))
	overwrite(t, fsys, logPair.Records, 47, "x")
	cutFile(t, fsys, logPair.Records, 76)
	return fsys.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
}

const repairedLog = "{\"n\":0}\n{\"n\":1}\n       \n       \n{\"n\":4}\n{\"n\":5}\n{\"n\":6}\n{\"n\":7}\n{\"n\":8}\n"

func tryRepair(fsys vfs.FS) error {
	_, err := partition.Repair(context.Background(), "log", &partition.Options{FS: fsys}, execute)
	return err
}

// requireRepaired repeats an interrupted repair, and checks that the result is that of an uninterrupted one.
func requireRepaired(t *testing.T, fsys vfs.FS, what string) {
	require.NoError(t, tryRepair(fsys), what)
	require.Equal(t, repairedLog, string(slurp(t, fsys, logPair.Records)), what)
	requireSound(t, fsys, 9)
}

// After a power loss at any step, a repeated repair has the same result. A writer that opens the log instead is either
// refused or keeps every intact record.
func TestRepairLogCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	whole := vfstest.NewFault(damagedLog(t), nil)
	require.NoError(t, tryRepair(whole))
	for _, op := range whole.Ops() {
		if !op.Kind.Changes() {
			continue
		}
		mem := damagedLog(t)
		require.Error(t, tryRepair(vfstest.NewFault(mem, vfstest.CrashAt(op.N))))
		for _, data := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept, vfstest.DataTorn, vfstest.DataZeroed, vfstest.DataGarbage, vfstest.DataSubset} {
			for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
				what := fmt.Sprintf("crash at %d, data %v, names %v", op.N, data, names)
				crash := func() *vfstest.Mem {
					return mem.Crash(vfstest.CrashConfig{Data: data, Names: names, Seed: uint64(op.N)})
				}
				requireRepaired(t, crash(), what)
				requireSurvivors(t, crash(), what)
			}
		}
	}
}

// requireSurvivors opens a log whose repair was interrupted. Open must either report corruption or keep every intact
// record.
func requireSurvivors(t *testing.T, fsys vfs.FS, what string) {
	p, err := partition.Open("log", &partition.Options{FS: fsys})
	if err != nil {
		_, corrupt := errors.AsType[*partition.CorruptError](err)
		require.True(t, corrupt, "%s: %v", what, err)
		return
	}
	require.NoError(t, p.Close())
	after := slurp(t, fsys, logPair.Records)
	for _, line := range strings.SplitAfter(repairedLog, "\n") {
		require.True(t, bytes.Contains(after, []byte(strings.TrimSpace(line))), what)
	}
}

// Repair returns an I/O error from any step, and can then be repeated.
func TestRepairLogError(t *testing.T) {
	testplan.From(t, testplan.CI)
	for n := 1; ; n++ {
		mem := damagedLog(t)
		fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.N == n && op.Kind != vfstest.OpClose {
				return syscall.EIO
			}
			return nil
		})
		err := tryRepair(fault)
		if len(fault.Ops()) < n {
			require.NoError(t, err)
			return
		}
		if op := fault.Ops()[n-1]; op.Kind != vfstest.OpClose {
			require.ErrorIs(t, err, syscall.EIO, "operation %+v", op)
		}
		requireRepaired(t, mem, fmt.Sprintf("error at %d", n))
	}
}

// A repair with a canceled context returns the cause, and changes nothing.
func TestRepairStops(t *testing.T) {
	fsys := damagedLog(t)
	before := slurp(t, fsys, logPair.Records)
	ctx, stop := context.WithCancelCause(context.Background())
	stop(errors.New("enough"))
	_, err := partition.Repair(ctx, "log", &partition.Options{FS: fsys}, execute)
	require.ErrorContains(t, err, "enough")
	require.Equal(t, before, slurp(t, fsys, logPair.Records))
	requireRepaired(t, fsys, "stopped")
}
