package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// trimFiles returns a file system with the log "p", whose segments have 10, 10 and 5 records.
func trimFiles(t testing.TB) *vfstest.Mem {
	log := files{}
	for base := 0; base < 30; base += 10 {
		recs := ""
		for n := base; n < min(base+10, 25); n++ {
			recs += fmt.Sprintf("{\"n\":1%02d}\n", n)
		}
		name := fmt.Sprintf("%020d", base)
		log[name+".jsonl"], log[name+".index"] = recs, string(newlineIndex(recs))
	}
	log.promise(0, 20, 50)
	log["partition.json"] += "\n"
	log[fmt.Sprintf("%020d.torn-4", 0)] = "{\"n"
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("p", 0o700))
	// The order of the modification times decides which calls a trim makes.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(log))) {
		require.NoError(t, vfs.ReplaceFile(mem, "p/"+name, []byte(log[name]), 0o600))
	}
	return mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
}

// requireHolds checks in both directions that a log from trimFiles holds exactly the records [start, next).
func requireHolds(t testing.TB, p *Partition, start, next int) {
	t.Helper()
	gotStart, gotNext := p.Bounds()
	require.Equal(t, fmt.Sprint(start, next), fmt.Sprint(gotStart, gotNext))
	var want []string
	for n := start; n < next; n++ {
		want = append(want, fmt.Sprintf(`{"n":1%02d}`, n))
	}
	require.Equal(t, want, read(t, p, gotStart))
	slices.Reverse(want)
	var back []string
	for rec, err := range p.Backward(math.MaxUint64) {
		require.NoError(t, err)
		back = append(back, string(rec.Data))
	}
	require.Equal(t, want, back)
}

func requireGone(t testing.TB, err error, offset, start, next uint64) {
	t.Helper()
	gone, ok := errors.AsType[*RangeError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, RangeError{Offset: offset, Start: start, Next: next}, *gone)
	require.Equal(t, start-offset, gone.Gone())
}

// Trim drops only whole segments before the given offset, and keeps quarantine files. The new start survives a
// reopening.
func TestTrim(t *testing.T) {
	mem := trimFiles(t)
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, p.Trim(9), "no segment lies below it as a whole")
	requireHolds(t, p, 0, 25)
	require.NoError(t, p.Trim(24))
	requireHolds(t, p, 20, 25)
	require.Equal(t, []string{"20"}, basesOf(t, mem, ".jsonl"))
	require.Equal(t, []string{"20"}, basesOf(t, mem, ".index"))
	require.Equal(t, []string{"0"}, basesOf(t, mem, ".torn-4"), "rescued bytes are for a person to remove")
	_, err := p.Get(3)
	requireGone(t, err, 3, 20, 25)
	_, err = p.Reader(19).Next()
	requireGone(t, err, 19, 20, 25)
	require.NoError(t, p.Trim(10), "that is done already")
	_, err = p.Append([]byte(`{"n":125}`))
	require.NoError(t, err)
	require.NoError(t, p.Sync())
	require.NoError(t, p.Close())

	p = mustOpen(t, "p", &Options{FS: mem})
	require.Empty(t, p.Recovery().Lines())
	requireHolds(t, p, 20, 26)
	require.ErrorContains(t, p.Trim(27), "offset 27 does not exist yet")
	require.ErrorContains(t, p.Trim(Earliest), "Earliest can only start an iteration, so pass an offset: the log holds ")
	require.NoError(t, p.Close())
	require.ErrorIs(t, p.Trim(0), fs.ErrClosed)
}

// After all records are trimmed, offsets continue from the old end, even after a kill.
func TestTrimAll(t *testing.T) {
	for _, mode := range syncModes {
		for _, before := range []uint64{10, math.MaxUint64} {
			t.Run(fmt.Sprint(mode, " ", before), func(t *testing.T) {
				mem := vfstest.NewMem()
				p := mustOpen(t, "p", &Options{FS: mem, Sync: mode})
				appendLines(t, p, 0, 10)
				plan, err := p.ApplyTrim(TrimPolicy{Before: before})
				require.NoError(t, err)
				require.True(t, plan.Done)
				_, records, _ := plan.Dropped()
				require.Equal(t, "x-", shape(plan))
				require.EqualValues(t, 10, records)
				requireEmpty(t, p, 10)
				require.NoError(t, p.Trim(10), "there is nothing more to drop")
				require.NoError(t, p.Trim(math.MaxUint64))

				// The trim must survive a kill before Close.
				left := mem.Kill()
				_ = p.Close()
				r, err := OpenReader("p", &Options{FS: left})
				require.NoError(t, err)
				requireEmpty(t, r, 10)
				for found, err := range r.Verify(t.Context()) {
					require.NoError(t, err)
					require.Fail(t, "a problem", "%v", found)
				}
				require.NoError(t, r.Close())
				report, err := Repair(t.Context(), "p", &Options{FS: left}, RepairOptions{})
				require.NoError(t, err)
				require.Empty(t, report.Actions)

				p = mustOpen(t, "p", &Options{FS: left, Sync: mode})
				require.Empty(t, p.Recovery().Lines())
				requireEmpty(t, p, 10)
				appendLines(t, p, 10, 12)
				require.Equal(t, []string{string(line(10)), string(line(11))}, read(t, p, 10))
				require.NoError(t, p.Trim(12))
				requireEmpty(t, p, 12)
				require.NoError(t, p.Close())
			})
		}
	}
}

func requireEmpty(t testing.TB, p *Partition, next uint64) {
	t.Helper()
	start, end := p.Bounds()
	require.Equal(t, fmt.Sprint(next, next), fmt.Sprint(start, end))
	require.Empty(t, read(t, p, next))
	for _, err := range p.Backward(math.MaxUint64) {
		require.NoError(t, err)
		require.Fail(t, "a record")
	}
	for _, err := range p.Log().Tail(5).Records() {
		require.NoError(t, err)
		require.Fail(t, "a record")
	}
	_, err := p.Get(next - 1)
	requireGone(t, err, next-1, next, next)
}

// Without Force, a trim keeps the held records. It drops nothing if the holds cannot be read.
func TestTrimHolds(t *testing.T) {
	mem := trimFiles(t)
	released := 0
	var holds []Hold
	var failure error
	retention := Retention{Hold: func() ([]Hold, func(), error) { return holds, func() { released++ }, failure }}
	p := mustOpen(t, "p", &Options{FS: mem, Retention: retention})
	failure = errors.New("the offsets cannot be read")
	err := p.Trim(20)
	require.ErrorIs(t, err, failure)
	require.ErrorContains(t, err, "nothing was dropped")
	requireHolds(t, p, 0, 25)

	failure, holds = nil, []Hold{{"billing", 12}, {"audit", 25}}
	plan, err := p.ApplyTrim(TrimPolicy{Before: 20, Retention: retention})
	require.NoError(t, err)
	require.Equal(t, "x--", shape(plan))
	require.Equal(t, []Hold{{"billing", 12}}, plan.Held)
	require.Equal(t, plan.Held, p.Stats().Retention.Held)
	requireHolds(t, p, 10, 25)
	require.Equal(t, 2, released)

	_, err = p.ApplyTrim(TrimPolicy{Before: 20, Retention: retention, Force: true})
	require.NoError(t, err)
	requireHolds(t, p, 20, 25)
	require.EqualValues(t, 2, p.Stats().Retention.Segments)
	require.EqualValues(t, 20, p.Stats().Retention.Records)
	require.EqualValues(t, 200, p.Stats().Retention.Bytes)
	require.NoError(t, p.Close())
}

// If the log's directory was replaced, a trim fails and changes nothing in the new one.
func TestTrimOfAnotherDirectory(t *testing.T) {
	mem := trimFiles(t)
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, mem.Rename("p", "moved"))
	require.NoError(t, mem.Mkdir("p", 0o700))
	other := segment.PairAt("p", 0)
	for _, name := range []string{other.Records, other.Index, segment.PairAt("p", 20).Records, "p/partition.json"} {
		require.NoError(t, vfs.ReplaceFile(mem, name, []byte("other\n"), 0o600))
	}
	before := taken(t, mem)
	require.ErrorIs(t, p.Trim(20), ErrReplaced)
	require.Equal(t, before, taken(t, mem))
	require.NoError(t, p.Close(), "it had nothing to sync")
}

// Repair ignores segments before the start of the log, even if they are damaged or incomplete.
func TestRepairHonoursStart(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, mem *vfstest.Mem){
		"one put back": func(t *testing.T, mem *vfstest.Mem) { takeAway(t, mem, 10, true) },
		"damaged": func(t *testing.T, mem *vfstest.Mem) {
			require.NoError(t, vfs.ReplaceFile(mem, segment.PairAt("p", 10).Records, []byte("{\"n\":1\x00\x00}\n"), 0o600))
		},
		"without index": func(t *testing.T, mem *vfstest.Mem) {
			require.NoError(t, mem.Remove(segment.PairAt("p", 0).Index))
			require.NoError(t, mem.Remove(segment.PairAt("p", 10).Index))
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := trimFiles(t)
			require.NoError(t, vfs.ReplaceFile(mem, "p/partition.json", []byte(`{"format":1,"sync":"always","validate":"strict","batch":100,"start":20,"synced":{"base":20,"position":50}}`), 0o600))
			spoil(t, mem)
			before := taken(t, mem)
			report, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{Execute: true})
			require.NoError(t, err)
			require.Empty(t, report.Actions)
			require.Empty(t, report.Left)
			require.Equal(t, before, taken(t, mem))
		})
	}
}

// A trim caches the sizes of sealed segments, so its number of stat calls does not grow with the segments that it
// keeps.
func TestTrimLooksOnce(t *testing.T) {
	var looks atomic.Int32 // the goroutines of the writer look, too
	fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
		if op.Kind == vfstest.OpStat && strings.HasSuffix(op.Path, ".jsonl") {
			looks.Add(1)
		}
		return nil
	})
	p := mustOpen(t, "p", &Options{FS: fsys, SegmentRecords: 1, Sync: SyncOS})
	appendLines(t, p, 0, 200)
	require.NoError(t, p.Trim(1))
	looks.Store(0)
	for n := range 20 {
		require.NoError(t, p.Trim(uint64(n+2)))
		_, err := p.Append(line(n + 200))
		require.NoError(t, err)
	}
	require.Less(t, looks.Load(), int32(20*12))
	plan, err := p.PlanTrim(TrimPolicy{Retention: Retention{MaxBytes: 99 * int64(len(line(100))+1)}})
	require.NoError(t, err)
	require.Equal(t, 99, len(plan.Segments)-plan.dropped(), "all sizes are known")
	require.NoError(t, p.Close())
}

// A trim by age uses the current modification time of a file, not a cached one.
func TestTrimOfTouchedFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{SegmentRecords: 10, Sync: SyncOS})
	appendLines(t, p, 0, 45)
	plan := func() string {
		plan, err := p.PlanTrim(TrimPolicy{Retention: Retention{MaxAge: 24 * time.Hour}})
		require.NoError(t, err)
		return shape(plan)
	}
	touch := func(base uint64, age time.Duration) {
		at := time.Now().Add(-age)
		require.NoError(t, os.Chtimes(segment.PairAt(dir, base).Records, at, at))
	}
	require.Equal(t, "-----", plan())
	touch(0, 48*time.Hour)
	require.Equal(t, "x----", plan())
	touch(0, 0)
	touch(10, 48*time.Hour)
	require.Equal(t, "-----", plan())
	touch(0, 48*time.Hour)
	require.Equal(t, "xx---", plan())
	touch(10, 0)
	require.Equal(t, "x----", plan())
	require.NoError(t, p.Close())
}

// A reader that has mapped a segment can still get its records after another process has trimmed it. After Refresh,
// they are reported as trimmed.
func TestGetOfUnlinkedMapping(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{SegmentRecords: 10, Sync: SyncOS, TailCache: -1})
	appendLines(t, p, 0, 25)
	require.NoError(t, p.Sync())
	r, err := OpenReader(dir, nil)
	require.NoError(t, err)
	requireLine := func(n int) {
		t.Helper()
		for range 100 { // often enough to be mapped
			got, err := r.Get(uint64(n))
			require.NoError(t, err)
			require.Equal(t, string(line(n)), string(got))
		}
	}
	requireLine(3)
	requireLine(13)
	before := r.Stats().Read
	require.NoError(t, p.Trim(20))
	_, err = os.Stat(segment.PairAt(dir, 0).Records)
	require.ErrorIs(t, err, fs.ErrNotExist)
	requireLine(3)
	requireLine(5)
	requireLine(13)
	require.Equal(t, before.Opens, r.Stats().Read.Opens, "nothing was opened for it")
	_, err = p.Get(3)
	requireGone(t, err, 3, 20, 25)
	requireLine(22)
	require.NoError(t, r.Log().Refresh())
	for _, offset := range []uint64{3, 5, 13} {
		_, err = r.Get(offset)
		requireGone(t, err, offset, 20, 25)
	}
	requireLine(22)
	require.NoError(t, errors.Join(r.Close(), p.Close()))
}

// A program that consumes its own log may trim after every append. Such trims roll only after 64 KiB or a long time,
// and only once while a hold keeps all records.
func TestFrequentTrims(t *testing.T) {
	for _, held := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			opts := &Options{FS: vfstest.NewMem()}
			if held {
				opts.Retention.Hold = func() ([]Hold, func(), error) { return []Hold{{Name: "g"}}, nil, nil }
			}
			p := mustOpen(t, "p", opts)
			defer func() { require.NoError(t, p.Close()) }()
			for n := range 200 {
				offset, err := p.Append(fmt.Appendf(nil, "%1023d", n))
				require.NoError(t, err)
				require.NoError(t, p.Trim(offset))
			}
			start, _ := p.Bounds()
			if held {
				require.Zero(t, start)
				require.EqualValues(t, 1, p.Writer().Stats().Rolls, "more segments would free nothing")
				return
			}
			require.EqualValues(t, 3*64, start)
			require.EqualValues(t, 3, p.Writer().Stats().Rolls)

			time.Sleep(time.Hour)
			require.NoError(t, p.Trim(199))
			require.EqualValues(t, 4, p.Writer().Stats().Rolls, "a quiet log must not wait for 64 KiB")
		})
	}
}

// MaxAge also drops the only segment of a log that was written without an age limit, although partition.json lacks the
// time of its first record.
func TestMaxAgeOfOldLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{FS: vfstest.NewMem()}
		for _, age := range []time.Duration{0, time.Hour} {
			opts.Retention.MaxAge = age
			p := mustOpen(t, "p", opts)
			_, err := p.Append(line(0))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			time.Sleep(2 * time.Hour)
		}
		p, err := OpenReader("p", opts)
		require.NoError(t, err)
		start, next := p.Bounds()
		require.NoError(t, p.Close())
		require.Equal(t, []uint64{1, 2}, []uint64{start, next})
	})
}

func TestTrimKeepsOverlappingSegment(t *testing.T) {
	log, policy := tens(0, 0, 0, 0, 0), TrimPolicy{Before: 30, Force: true}
	log.segs[1].indexed = 10
	require.Equal(t, "xxx-", shape(decide(log, policy, nil, true)))
	log.segs[1].indexed = 11
	plan := decide(log, policy, nil, true)
	require.Equal(t, "x---", shape(plan))
	require.Contains(t, plan.Segments[1].Reason, "overlaps the next segment")
}

// Without the key and a readable history, only a deliberate, unsigned trim drops records of an audit log.
func TestTrimWithoutKeyOrHistory(t *testing.T) {
	l := newSignedLog(t)
	l.fill(Options{SigningKey: l.key, SegmentRecords: 2}, 5)
	p := l.open(Options{})
	l.write(filename.History, " "+l.read(filename.History))
	for want, policy := range map[error]TrimPolicy{
		ErrNoKey:         {Before: 2, Sign: true},
		ErrAuditMismatch: {Retention: Retention{MaxRecords: 1}, routine: true},
	} {
		_, err := p.ApplyTrim(policy)
		require.ErrorIs(t, err, want)
		require.Len(t, read(t, p, 0), 5)
	}
	plan, err := p.ApplyTrim(TrimPolicy{Before: 2})
	require.NoError(t, err)
	require.True(t, plan.Unauthorized)
	require.Equal(t, []uint64{2, 4}, bases(t, l.fs, signedDir))
	require.NoError(t, p.Close())
}

// putBack copies the files of a segment from one disk to another, as a person
// would that had moved them away before.
func putBack(t testing.TB, from, to vfs.FS, base uint64) {
	t.Helper()
	pair := segment.PairAt("p", base)
	for _, name := range []string{pair.Records, pair.Index} {
		data, err := vfs.ReadFile(from, name, 1<<20)
		require.NoError(t, err)
		require.NoError(t, vfs.ReplaceFile(to, name, data, 0o600))
	}
}

// Segments that are copied back after they were trimmed are not part of the log. No trim, retention or Open removes
// them, and Verify notes them.
func TestTrimPutBack(t *testing.T) {
	mem, archive := trimFiles(t), trimFiles(t)
	p := mustOpen(t, "p", &Options{FS: mem, Retention: Retention{MaxSegments: 1}})
	require.NoError(t, p.Trim(10))
	require.NoError(t, p.Trim(20))
	putBack(t, archive, mem, 0)
	there := func(what string, want ...string) {
		t.Helper()
		require.Equal(t, want, basesOf(t, mem, ".jsonl"), what)
		require.Equal(t, want, basesOf(t, mem, ".index"), what)
	}
	require.NoError(t, p.Trim(20))
	there("after a trim of nothing", "0", "20")
	requireHolds(t, p, 20, 25)
	require.NoError(t, p.Roll())
	require.NoError(t, p.Trim(25))
	there("after a trim", "0", "25")
	require.NoError(t, p.Close())
	there("after Close", "0", "25")

	putBack(t, archive, mem, 10)
	p = mustOpen(t, "p", &Options{FS: mem, Retention: Retention{MaxSegments: 1}})
	require.Empty(t, p.Recovery().Lines())
	there("after opening", "0", "10", "25")
	requireEmpty(t, p, 25)
	require.NoError(t, p.Close())

	r, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	var notes []string
	for found, err := range r.Verify(t.Context()) {
		require.NoError(t, err)
		require.True(t, found.Note, "%v", found)
		notes = append(notes, found.Reason)
	}
	require.Equal(t, []string{"2 segments (376 bytes) are before the start of the log (offset 25) and ignored; to read the records, move the files to a separate directory and run 'jlq cat' on it"}, notes)
	require.NoError(t, r.Close())
}

// If a trim cannot clear its pending range in partition.json after it has removed the files, the next trim does.
func TestTrimForgets(t *testing.T) {
	mem := trimFiles(t)
	renames := 0
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind != vfstest.OpRename {
			return nil
		}
		renames++
		if renames == 2 {
			return vfs.ErrTooLarge
		}
		return nil
	})})
	renames = 0
	require.ErrorIs(t, p.Trim(20), vfs.ErrTooLarge)
	meta, _, err := segment.ReadMeta(mem, "p")
	require.NoError(t, err)
	require.Equal(t, segment.Span{From: 0, To: 20}, meta.Dropping)
	require.NoError(t, p.Trim(20))
	meta, _, err = segment.ReadMeta(mem, "p")
	require.NoError(t, err)
	require.Equal(t, segment.Span{}, meta.Dropping)
	require.NoError(t, p.Close())
}

// At every step of a trim, a reader in another process sees either the old or the new start, and every record from
// there on.
func TestTrimBesideReaders(t *testing.T) {
	mem := trimFiles(t)
	starts := map[uint64]bool{}
	look := func() {
		r, err := OpenReader("p", &Options{FS: mem})
		require.NoError(t, err)
		start, next := r.Bounds()
		starts[start] = true
		require.EqualValues(t, 25, next)
		require.Len(t, read(t, r, start), int(next-start))
		_, err = r.Get(3)
		if start > 0 {
			requireGone(t, err, 3, start, next)
		} else {
			require.NoError(t, err)
		}
		require.NoError(t, r.Close())
	}
	early, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	other, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	inside := other.Reader(5)
	_, err = inside.Next()
	require.NoError(t, err)
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind.Changes() {
			look()
			// A reader that was opened before the trim makes its first read of this segment.
			if _, err := early.Get(13); err != nil {
				requireGone(t, err, 13, 20, 25)
			}
		}
		return nil
	})})
	within := p.Reader(5)
	_, err = within.Next()
	require.NoError(t, err)
	require.NoError(t, p.Trim(20))
	require.Equal(t, map[uint64]bool{0: true, 20: true}, starts)
	// A Reader finishes the segment that it has begun, in this process and in others.
	for offset := uint64(6); offset < 10; offset++ {
		for _, r := range []interface{ Next() (Record, error) }{inside, within} {
			rec, err := r.Next()
			require.NoError(t, err)
			require.Equal(t, offset, rec.Offset)
		}
	}
	_, err = inside.Next()
	requireGone(t, err, 10, 20, 25)
	_, err = within.Next()
	requireGone(t, err, 10, 20, 25)
	require.NoError(t, p.Close())
	require.NoError(t, errors.Join(early.Close(), other.Close()))
}

// If records are trimmed while a backward read takes them from the tail cache, the only possible error is a RangeError.
func TestTrimBesideBackward(t *testing.T) {
	testplan.Concurrent(t)
	p := mustOpen(t, "p", &Options{FS: vfstest.NewMem(), Sync: SyncOS})
	var done atomic.Bool
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for !done.Load() {
				for _, err := range p.Backward(math.MaxUint64) {
					if err == nil {
						continue
					}
					if gone, ok := errors.AsType[*RangeError](err); !ok || gone.Gone() == 0 {
						t.Error(err)
					}
				}
			}
		})
	}
	for n := range 500 {
		appendOne(t, p, n)
		require.NoError(t, p.Trim(uint64(n+1)))
	}
	done.Store(true)
	readers.Wait()
	require.NoError(t, p.Close())
}

// If another goroutine rolls just before a trim would seal the active segment, the trim succeeds without its own roll.
func TestTrimBesideRoll(t *testing.T) {
	var p *Partition
	trimming, lists := false, 0
	p = mustOpen(t, "p", &Options{FS: vfstest.NewFault(trimFiles(t), func(op vfstest.Op) error {
		if trimming && op.Kind == vfstest.OpList {
			// The first listing belongs to a refresh, which would block the roll.
			lists++
			if lists == 2 {
				trimming = false
				require.NoError(t, p.Roll())
			}
		}
		return nil
	})})
	trimming = true
	require.NoError(t, p.Trim(25))
	require.False(t, trimming)
	require.Empty(t, p.Stats().Retention.Error)
	requireEmpty(t, p, 25)
	require.NoError(t, p.Close())
}

// A plan ignores the new segment of an unfinished roll, because that roll may still fail.
func TestTrimDuringRoll(t *testing.T) {
	mem := trimFiles(t)
	var p *Partition
	var plan TrimPlan
	p = mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if p != nil && op.Kind == vfstest.OpRename {
			var err error
			plan, err = p.PlanTrim(TrimPolicy{Before: 25})
			require.NoError(t, err)
			return syscall.ENOSPC
		}
		return nil
	})})
	require.ErrorIs(t, p.Roll(), syscall.ENOSPC)
	require.Equal(t, "xxx", shape(plan))
	require.True(t, plan.Seals, "it is still the one that is appended to")
	require.NoError(t, p.Close())
}

// A record that is appended after a trim has decided to drop the active segment keeps that segment in the log.
func TestTrimAppendedMeanwhile(t *testing.T) {
	var p *Partition
	appended := false
	p = mustOpen(t, "p", &Options{FS: vfstest.NewFault(trimFiles(t), func(op vfstest.Op) error {
		if p != nil && !appended && op.Kind == vfstest.OpStat && strings.HasSuffix(op.Path, "20.jsonl") {
			appended = true
			_, err := p.Append([]byte(`{"n":125}`))
			return err
		}
		return nil
	})})
	// The watermark was read before the sizes.
	plan, err := p.ApplyTrim(TrimPolicy{Before: 25})
	require.NoError(t, err)
	require.True(t, appended)
	require.Equal(t, "xx--", shape(plan))
	requireHolds(t, p, 20, 26)
	require.NoError(t, p.Close())
}

// Close waits for a running trim, because no file may change after the lock is released.
func TestCloseWaitsForTrim(t *testing.T) {
	armed := false
	reached, goOn := make(chan struct{}), make(chan struct{})
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(trimFiles(t), func(op vfstest.Op) error {
		if armed && op.Kind == vfstest.OpRename {
			armed = false
			close(reached)
			<-goOn
		}
		return nil
	})})
	armed = true
	trimmed, closed := make(chan error, 1), make(chan error, 1)
	go func() { trimmed <- p.Trim(10) }()
	<-reached
	go func() { closed <- p.Close() }()
	select {
	case err := <-closed:
		t.Error("closed in the middle of a trim")
		closed <- err
	case <-time.After(20 * time.Millisecond):
	}
	close(goOn)
	require.NoError(t, <-trimmed)
	require.NoError(t, <-closed)
}

// meanwhileAt calls use with options for a file system that calls meanwhile before each operation whose number
// satisfies when. It returns the number of operations.
func meanwhileAt(mem *vfstest.Mem, when func(op int) bool, meanwhile func(), use func(*Options)) (ops int) {
	busy := false
	use(&Options{FS: vfstest.NewFault(mem, func(vfstest.Op) error {
		if !busy && when(ops) {
			busy = true
			meanwhile()
			busy = false
		}
		ops++
		return nil
	})})
	return ops
}

// everywhere repeats use once for each of its file operations, with a trim to offset 20 just before that operation.
func everywhere(t *testing.T, use func(t *testing.T, o *Options)) {
	for at, ops := 0, 1; at < ops; at++ {
		mem := trimFiles(t)
		p := mustOpen(t, "p", &Options{FS: mem})
		ops = meanwhileAt(mem, func(op int) bool { return op == at }, func() { require.NoError(t, p.Trim(20)) },
			func(o *Options) { use(t, o) })
		require.NoError(t, p.Close())
	}
}

// A trim at any moment of Verify causes at most a note, and never a problem or an error.
func TestVerifyBesideTrim(t *testing.T) {
	notes := 0
	everywhere(t, func(t *testing.T, o *Options) {
		p, err := OpenReader("p", o)
		require.NoError(t, err)
		var n Verified
		for problem, err := range p.VerifyCount(context.Background(), &n) {
			require.NoError(t, err)
			require.True(t, problem.Note, "%+v", problem)
			require.Contains(t, problem.Reason, "trimmed before they could be verified")
			notes++
		}
		require.NoError(t, p.Close())
	})
	require.NotZero(t, notes)
}

// A trim at any moment of OpenReader, Bounds, Get or PlanTrim causes no error, except that Get may report its record as
// trimmed.
func TestOpenBesideTrim(t *testing.T) {
	everywhere(t, func(t *testing.T, o *Options) {
		p, err := OpenReader("p", o)
		require.NoError(t, err)
		_, next := p.Bounds()
		require.EqualValues(t, 25, next)
		if _, err = p.Get(3); err != nil {
			requireGone(t, err, 3, 20, 25)
		}
		_, err = p.PlanTrim(TrimPolicy{Before: 1})
		require.NoError(t, err)
		require.NoError(t, p.Close())
	})
}

// Another process rolls and trims every segment before each file operation of a read, more often than the reader's
// usual limit of retries. The read must still succeed or return a RangeError.
func TestOvertaken(t *testing.T) {
	testplan.Concurrent(t)
	for name, use := range map[string]func(*Partition) error{
		"bounds": func(p *Partition) error { _, _, err := p.Log().Bounds(t.Context()); return err },
		"get":    func(p *Partition) error { _, err := p.Get(24); return err },
		"plan":   func(p *Partition) error { _, err := p.PlanTrim(TrimPolicy{Before: 1}); return err },
		"follow": func(p *Partition) error {
			for _, err := range p.Follow(t.Context(), 24) {
				return err
			}
			return nil
		},
		"backward": func(p *Partition) error {
			for _, err := range p.Backward(math.MaxUint64) {
				return err
			}
			return nil
		},
		"verify": func(p *Partition) error {
			for problem, err := range p.Verify(t.Context()) {
				if err == nil && !problem.Note {
					err = fmt.Errorf("%+v", problem)
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
	} {
		for _, opening := range []bool{true, false} {
			t.Run(fmt.Sprint(name, opening), func(t *testing.T) {
				mem := trimFiles(t)
				w := mustOpen(t, "p", &Options{FS: mem, Sync: SyncOS})
				begun, from := opening, 0
				meanwhileAt(mem, func(op int) bool {
					from += map[bool]int{true: 1}[begun]
					return begun && from < 200
				}, func() {
					_, err := w.Append(line(1))
					require.NoError(t, err)
					require.NoError(t, w.Roll())
					_, err = w.Append(line(2))
					require.NoError(t, err)
					_, next := w.Bounds()
					require.NoError(t, w.Trim(next-1))
				}, func(o *Options) {
					p, err := OpenReader("p", o)
					require.NoError(t, err)
					begun = true
					err = use(p)
					if _, overtaken := errors.AsType[*RangeError](err); !overtaken {
						require.NoError(t, err)
					}
					require.NoError(t, p.Close())
				})
				require.NoError(t, w.Close())
			})
		}
	}
}
