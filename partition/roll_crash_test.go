package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// The crash matrix of rolling: workloads in which segments are sealed, by hand
// and by a limit, crashed before each change, with each way to lose what was
// not synced, and again within the recovery from that.

var rollOps = []crashOp{
	{"one", func(s *session) { s.append(1) }},
	{"batch", func(s *session) { s.append(3) }},
	{"roll", (*session).roll},
	{"reopen", func(s *session) { s.reopen(s.mode) }},
	{"kill and switch", func(s *session) { s.kill(s.otherMode()) }},
}

// roll seals the active segment, which makes all acknowledged records durable.
func (s *session) roll() {
	err := s.p.Roll()
	if errors.Is(err, ErrEmptySegment) {
		return
	}
	if !s.failed(err) {
		s.power, s.killed = s.acked, s.acked
	}
}

// requireRolled recovers a log of several segments after a crash, checks it against owed, and returns its records. It
// also checks that the log can roll again, survives a second power loss, and then needs no further recovery.
func (l crashLog) requireRolled(t anyT, open *opened, after *vfstest.Mem, owed promise, sync SyncMode, what func() string) []string {
	p := open.must(t, l, after, sync, what)
	lines := read(t, p, 0)
	l.requireOwed(t, lines, owed, what)
	require.Equal(t, uint64(len(lines)), p.Durable(), "%s: what was opened is on the disk", lazy(what))
	l.requireReads(t, after, lines, what)
	l.requireJoined(t, after, lines, what)

	owed = promise{sent: slices.Clone(lines), atLeast: len(lines)}
	for range 2 {
		next := crashRec(len(owed.sent), 99)
		offset, err := p.Append([]byte(next))
		require.NoError(t, err, "%s", lazy(what))
		require.Equal(t, uint64(len(owed.sent)), offset, "%s", lazy(what))
		owed.sent = append(owed.sent, next)
		if err := p.Roll(); !errors.Is(err, ErrEmptySegment) {
			require.NoError(t, err, "%s", lazy(what))
		}
	}
	owed.atLeast += 2 // rolling syncs
	again := after.Crash(vfstest.CrashConfig{})
	open.drop(p)
	p = open.must(t, l, again, sync, what)
	requireLines(t, owed.sent, read(t, p, 0), what)
	require.NoError(t, open.close(p), "%s", lazy(what))
	closed := readDisk(t, again)
	p = open.must(t, l, again, sync, what)
	require.Equal(t, RecoveryReport{}, p.Recovery(), "%s", lazy(what))
	require.NoError(t, open.close(p), "%s", lazy(what))
	require.Equal(t, closed, readDisk(t, again), "%s", lazy(what))
	l.requireJoined(t, again, owed.sent, what)
	return lines
}

// requireJoined checks that the segments hold the given lines at their offsets, that each index matches, and that only
// the last segment is empty, if any.
func (l crashLog) requireJoined(t anyT, fsys vfs.FS, lines []string, what func() string) {
	found, err := segment.LocalLog{Path: l.path}.Segments(fsys).List()
	require.NoError(t, err)
	left := readDisk(t, fsys)
	for i, f := range found {
		recs := left[f.Records]
		require.True(t, f.HasRecords && f.HasIndex, "%s: %s", f.Records, lazy(what))
		require.Equal(t, newlineIndex(recs), []byte(left[f.Index]), "%s", lazy(what))
		require.True(t, recs != "" || i == len(found)-1, "%s is empty: %s", f.Records, lazy(what))
		n := 0
		for _, line := range lines[min(int(f.Base), len(lines)):] {
			if n+len(line)+1 > len(recs) {
				break
			}
			require.Equal(t, line+"\n", recs[n:n+len(line)+1], "%s: %s", f.Records, lazy(what))
			n += len(line) + 1
		}
		require.Equal(t, len(recs), n, "%s: %s", f.Records, lazy(what))
	}
}

// After a crash during or after a roll, the log opens, loses no durable record, and reuses no offset of one.
func TestCrashRoll(t *testing.T) {
	testplan.From(t, testplan.CI)
	length := testplan.Count(2, 2, 3)
	for name, log := range map[string]crashLog{"by hand": rollLog, "by a limit": limitedLog(2)} {
		for _, mode := range []SyncMode{SyncAlways, SyncOS, SyncBuffered} {
			shared := newSeen()
			for _, second := range testplan.Sample(t, rollOps, 2, 2) {
				t.Run(fmt.Sprintf("%s/%v/%s", name, mode, second.name), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						m := &matrix{log: log, mode: mode, seen: shared, opened: trackOpened(t)}
						m.rolls(t, []crashOp{rollOps[0], second}, length)
					})
				})
			}
		}
	}
}

// rolls tests the crashes of work, and of every extension of it with up to length steps. If length exceeds 2, it also
// crashes the recovery of the shortest workloads.
func (m *matrix) rolls(t anyT, work []crashOp, length int) {
	m.depth = 0
	if len(work) == 2 && length > 2 {
		m.depth = 1
	}
	m.crashes(t, work)
	if len(work) == length {
		return
	}
	for _, op := range rollOps {
		m.rolls(t, append(slices.Clone(work), op), length)
	}
}

// rollFault is a fault hook that fails one kind of operation on one file, while broken is 1.
type rollFault struct {
	kind   vfstest.OpKind
	path   string // how the path ends
	err    error
	broken int32 // 1 while the operation fails
	hits   int32
}

// set turns the fault on or off. It is atomic, because the writer's goroutines may run the hook at any time.
func (f *rollFault) set(broken int32) { atomic.StoreInt32(&f.broken, broken) }

func (f *rollFault) hook(op vfstest.Op) error {
	if atomic.LoadInt32(&f.broken) == 0 || op.Kind != f.kind || !strings.HasSuffix(op.Path, f.path) {
		return nil
	}
	atomic.AddInt32(&f.hits, 1)
	return f.err
}

var (
	nextIndex   = "00000000000000000002.index"
	nextRecords = "00000000000000000002.jsonl"
)

// If the next segment cannot be created, appends continue in the old one, and no files are left. The reason is logged
// once, and the roll is retried after a second, not at every append.
func TestRollPutOff(t *testing.T) {
	for _, c := range []struct {
		name string
		at   rollFault
	}{
		{"no handle for the index", rollFault{kind: vfstest.OpOpen, path: nextIndex, err: syscall.EMFILE}},
		{"no room for entry 0", rollFault{kind: vfstest.OpWrite, path: nextIndex, err: vfstest.ShortWrite{N: 3, Err: syscall.ENOSPC}}},
		{"no handle for the records", rollFault{kind: vfstest.OpOpen, path: nextRecords, err: syscall.EMFILE}},
		{"no right to create", rollFault{kind: vfstest.OpOpen, path: nextRecords, err: syscall.EACCES}},
		{"lock refused", rollFault{kind: vfstest.OpLock, path: nextRecords, err: &vfs.LockedError{Path: nextRecords}}},
		{"no lock", rollFault{kind: vfstest.OpLock, path: nextRecords, err: syscall.ENOLCK}},
		{"directory not synced", rollFault{kind: vfstest.OpSyncDir, path: "p", err: syscall.EIO}},
		{"no room for partition.json", rollFault{kind: vfstest.OpWrite, path: ".tmp", err: syscall.ENOSPC}},
		{"partition.json not synced", rollFault{kind: vfstest.OpSync, path: ".tmp", err: syscall.EIO}},
		{"partition.json not renamed", rollFault{kind: vfstest.OpRename, path: ".tmp", err: syscall.EIO}},
	} {
		for _, mode := range syncModes {
			t.Run(c.name+"/"+mode.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { rollPutOff(t, c.at, mode) })
			})
		}
	}
}

func rollPutOff(t *testing.T, at rollFault, mode SyncMode) {
	var log bytes.Buffer
	mem := rollDisk()
	opts := Options{
		FS: vfstest.NewFault(mem, at.hook), Sync: mode, SegmentRecords: 2,
		Interval: time.Hour, // a sync in the background would meet the fault too
		Logger:   slog.New(slog.NewTextHandler(&log, nil)),
	}
	p := mustOpen(t, "p", &opts)
	for i := range 2 {
		_, err := p.Append(line(i))
		require.NoError(t, err)
	}
	at.set(1)
	for i := range 20 {
		_, err := p.Append(line(i + 2))
		require.NoError(t, err, "appends go on")
	}
	require.NotZero(t, atomic.LoadInt32(&at.hits))
	s := p.Stats().Written
	require.Equal(t, uint64(1), s.RollsPutOff, "not with every append")
	require.Zero(t, s.Rolls)
	require.NotEmpty(t, s.RollError)
	require.Equal(t, []uint64{0}, bases(t, mem, "p"))
	left, err := mem.List("p")
	require.NoError(t, err)
	require.NotContains(t, left, nextIndex)
	requireNumbered(t, p, 22)

	time.Sleep(1100 * time.Millisecond)
	_, err = p.Append(line(22))
	require.NoError(t, err)
	if at.path != nextIndex && at.path != nextRecords { // the next attempt has other names
		require.Equal(t, uint64(2), p.Stats().Written.RollsPutOff)
		require.Equal(t, 1, strings.Count(log.String(), "appends continue in the current one"), "%s", &log)
	}
	at.set(0)
	time.Sleep(1100 * time.Millisecond)
	for i := range 3 {
		_, err = p.Append(line(i + 23))
		require.NoError(t, err)
	}
	s = p.Stats().Written
	require.NotZero(t, s.Rolls)
	require.Empty(t, s.RollError)
	requireNumbered(t, p, 26)
	require.NoError(t, p.Close())

	p = mustOpen(t, "p", &Options{FS: mem})
	requireNumbered(t, p, 26)
	require.NoError(t, p.Close())
}

// A roll fails rather than overwrite another file that has a name of the next segment. It reuses only the empty index
// of an interrupted roll.
func TestRollNameTaken(t *testing.T) {
	for _, c := range []struct {
		name, file, content string
		taken               bool
	}{
		{"index of records", nextIndex, strings.Repeat("\x00", 15) + "\x05", true},
		{"index that begins elsewhere", nextIndex, "\x00\x00\x00\x00\x00\x00\x00\x05", true},
		{"index of two zero entries", nextIndex, strings.Repeat("\x00", 16), true},
		{"records", nextRecords, "{}\n", true},
		{"empty records", nextRecords, "", true},
		{"index of nothing", nextIndex, strings.Repeat("\x00", 8), false},
		{"half an entry", nextIndex, "\x00\x00\x00", false},
		{"empty index", nextIndex, "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := rollDisk()
			p := mustOpen(t, "p", &Options{FS: mem})
			_, err := p.AppendBatch([][]byte{line(0), line(1)})
			require.NoError(t, err)
			name := filepath.Join("p", c.file)
			f, err := mem.Open(name, os.O_RDWR|os.O_CREATE, 0o600)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte(c.content), 0)
			require.NoError(t, errors.Join(err, f.Close()))
			err = p.Roll()
			if c.taken {
				require.ErrorIs(t, err, fs.ErrExist)
				require.ErrorContains(t, err, c.file)
				still, err := vfs.ReadFile(mem, name, 1<<10)
				require.NoError(t, err)
				require.Equal(t, c.content, string(still))
			} else {
				require.NoError(t, err)
			}
			_, err = p.Append(line(2))
			require.NoError(t, err)
			requireNumbered(t, p, 3)
			require.NoError(t, p.Close())
		})
	}
}

// A roll fails while another file is named like a segment that begins inside the active one, because readers would then
// take it for a sealed segment. The error names that file.
func TestRollNameWithin(t *testing.T) {
	for _, name := range []string{nextRecords, nextIndex} {
		for _, records := range []int{2, 3} { // the name is taken first, or lies within at once
			t.Run(fmt.Sprint(name, records), func(t *testing.T) {
				mem := rollDisk()
				p := mustOpen(t, "p", &Options{FS: mem})
				_, err := p.AppendBatch([][]byte{line(0), line(1)})
				require.NoError(t, err)
				foreign := filepath.Join("p", name)
				require.NoError(t, vfs.ReplaceFile(mem, foreign, []byte("\"of another\"\n"), 0o600))
				if records == 2 {
					require.ErrorIs(t, p.Roll(), fs.ErrExist)
				}
				_, err = p.Append(line(2))
				require.NoError(t, err)
				require.ErrorContains(t, p.Roll(), name)
				requireNumbered(t, p, 3)
				_, err = p.PlanTrim(TrimPolicy{Before: 1})
				require.NoError(t, err)
				requireNumbered(t, p, 3)
				require.NoError(t, mem.Remove(foreign))
				require.NoError(t, p.Roll())
				require.Equal(t, []uint64{0, 3}, bases(t, mem, "p"))
				requireNumbered(t, p, 3)
				require.NoError(t, p.Close())
			})
		}
	}
	t.Run("directory", func(t *testing.T) {
		mem := rollDisk()
		p := mustOpen(t, "p", &Options{FS: mem})
		_, err := p.AppendBatch([][]byte{line(0), line(1), line(2)})
		require.NoError(t, err)
		require.NoError(t, mem.Mkdir(filepath.Join("p", nextRecords), 0o700))
		require.ErrorContains(t, p.Roll(), nextRecords)
		requireNumbered(t, p, 3)
		require.NoError(t, p.Close())
	})
}

// If the directory cannot be synced after partition.json names the new segment, a power loss could undo the roll. The
// writer is poisoned, and the next Open recovers the log.
func TestRollUnknown(t *testing.T) {
	at := rollFault{kind: vfstest.OpSyncDir, path: "p", err: syscall.EIO}
	renamed := false
	mem := rollDisk()
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		renamed = renamed || op.Kind == vfstest.OpRename && atomic.LoadInt32(&at.broken) == 1
		if renamed {
			return at.hook(op)
		}
		return nil
	})
	p := mustOpen(t, "p", &Options{FS: fsys})
	for i := range 2 {
		_, err := p.Append(line(i))
		require.NoError(t, err)
	}
	at.set(1)
	require.ErrorIs(t, p.Roll(), ErrPoisoned)
	_, err := p.Append(line(2))
	require.ErrorIs(t, err, ErrPoisoned)
	require.ErrorIs(t, p.Close(), ErrPoisoned)

	p = mustOpen(t, "p", &Options{FS: mem})
	requireNumbered(t, p, 2)
	_, err = p.Append(line(2))
	require.NoError(t, err)
	requireNumbered(t, p, 3)
	require.NoError(t, p.Close())
}

// After a roll with an unknown outcome, nothing may write partition.json. A trim or a sync would replace the new
// segment in it by the old one.
func TestRollUnknownStays(t *testing.T) {
	var p *Partition
	var meanwhile error
	failing, renamed, tried := false, false, false
	mem := rollDisk()
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		renamed = renamed || failing && op.Kind == vfstest.OpRename
		if !renamed {
			return nil
		}
		// The writer is poisoned only after this file is closed, so the trim comes just before that.
		if op.Kind == vfstest.OpClose && strings.HasSuffix(op.Path, "00000000000000000004.jsonl") && !tried {
			tried = true
			meanwhile = p.Trim(2)
		}
		if op.Kind == vfstest.OpSyncDir {
			return syscall.EIO
		}
		return nil
	})
	p = mustOpen(t, "p", &Options{FS: fsys, SegmentRecords: 2, Sync: SyncOS})
	appendLines(t, p, 0, 4)
	failing = true
	require.ErrorIs(t, p.Roll(), ErrPoisoned)
	require.True(t, tried)
	require.ErrorIs(t, meanwhile, segment.ErrUncertain)
	after, err := vfs.ReadFile(mem, "p/partition.json", 1<<10)
	require.NoError(t, err)
	require.Contains(t, string(after), `"base":4`)

	failing, renamed = false, false // The fault has ended.
	require.ErrorIs(t, p.Trim(2), ErrPoisoned)
	require.ErrorIs(t, p.Roll(), ErrPoisoned)
	require.ErrorIs(t, p.Sync(), ErrPoisoned)
	require.ErrorIs(t, p.Close(), ErrPoisoned)
	still, err := vfs.ReadFile(mem, "p/partition.json", 1<<10)
	require.NoError(t, err)
	require.Equal(t, string(after), string(still))

	p = mustOpen(t, "p", &Options{FS: mem})
	requireNumbered(t, p, 4)
	require.NoError(t, p.Close())
}

// If the sync of the old segment fails, the writer is poisoned, and the next segment is not created.
func TestRollSyncFails(t *testing.T) {
	for _, file := range []string{"00000000000000000000.jsonl", "00000000000000000000.index"} {
		at := rollFault{kind: vfstest.OpSync, path: file, err: syscall.EIO}
		mem := rollDisk()
		p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, at.hook), Sync: SyncOS})
		_, err := p.Append(line(0))
		require.NoError(t, err)
		at.set(1)
		require.ErrorIs(t, p.Roll(), ErrPoisoned)
		require.Equal(t, []uint64{0}, bases(t, mem, "p"))
		require.ErrorIs(t, p.Close(), ErrPoisoned)
	}
}

// A roll does not seal a segment to which another program has written.
func TestRollForeignWrite(t *testing.T) {
	for _, mode := range syncModes {
		mem := rollDisk()
		p := mustOpen(t, "p", &Options{FS: mem, Sync: mode})
		_, err := p.Append(line(0))
		require.NoError(t, err)
		require.NoError(t, p.Sync())
		f, err := mem.Open(segment.PairAt("p", 0).Records, os.O_RDWR|os.O_APPEND, 0)
		require.NoError(t, err)
		_, err = f.Write([]byte("{}\n"))
		require.NoError(t, errors.Join(err, f.Close()))
		require.ErrorIs(t, p.Roll(), ErrPoisoned)
		require.Equal(t, []uint64{0}, bases(t, mem, "p"))
		require.ErrorIs(t, p.Close(), ErrPoisoned)
	}
}

// A failed roll removes its new segment. Readers that have already seen that segment continue in the old one, in the
// writer's process and in others.
func TestReadersOfTakenBackSegment(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			mem := rollDisk()
			var p, other *Partition
			var broken atomic.Bool
			fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if !broken.Load() || op.Kind != vfstest.OpSyncDir || !strings.HasSuffix(op.Path, "p") {
					return nil
				}
				// The files of the new segment exist, so a refresh opens them.
				for _, r := range []*Partition{p, other} {
					require.NoError(t, r.Log().Refresh())
					_, err := r.Get(3)
					require.Error(t, err)
					requireNumbered(t, r, 3)
				}
				return syscall.EIO
			})
			p = mustOpen(t, "p", &Options{FS: fsys, Sync: mode, Interval: time.Hour, TailCache: -1})
			for i := range 3 {
				appendOne(t, p, i)
			}
			require.NoError(t, p.Sync())
			var err error
			other, err = OpenReader("p", &Options{FS: mem, Poll: time.Millisecond})
			require.NoError(t, err)
			inside, outside := p.Reader(2), other.Reader(2) // These reach the end before the roll fails.
			for _, r := range []interface{ Offset() uint64 }{inside, outside} {
				require.Equal(t, uint64(2), r.Offset())
			}
			for _, r := range []*Partition{p, other} {
				requireNumbered(t, r, 3)
			}
			_, err = inside.Next()
			require.NoError(t, err)
			_, err = outside.Next()
			require.NoError(t, err)

			broken.Store(true)
			require.ErrorIs(t, p.Roll(), syscall.EIO)
			broken.Store(false)
			require.Equal(t, []uint64{0}, bases(t, mem, "p"))
			for i := range 3 {
				appendOne(t, p, i+3)
			}
			require.NoError(t, p.Sync())
			for _, r := range []*Partition{p, other} {
				data, err := r.Get(3)
				require.NoError(t, err)
				require.Equal(t, string(line(3)), string(data))
			}
			rec, err := inside.Next()
			require.NoError(t, err)
			require.Equal(t, uint64(3), rec.Offset)
			rec, err = outside.Next()
			require.NoError(t, err)
			require.Equal(t, uint64(3), rec.Offset)
			for _, r := range []*Partition{p, other} {
				requireNumbered(t, r, 6)
			}

			require.NoError(t, p.Roll())
			appendOne(t, p, 6)
			require.NoError(t, p.Sync())
			for _, r := range []*Partition{p, other} {
				requireNumbered(t, r, 7)
				requireFollowed(t, r, 7)
			}
			require.NoError(t, other.Close())
			require.NoError(t, p.Close())
		})
	}
}

// requireFollowed follows a log up to record n-1.
func requireFollowed(t testing.TB, p *Partition, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	at := 0
	for rec, err := range p.Follow(ctx, 0) {
		require.NoError(t, err)
		require.Equal(t, string(line(at)), string(rec.Data))
		at++
		if at == n {
			return
		}
	}
}

// rollingLog returns a closed log of three records, to which an interrupted roll has added the unsynced files in made.
func rollingLog(t *testing.T, made map[string]string) *vfstest.Mem {
	t.Helper()
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	for i := range 3 {
		_, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, i))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	for name, content := range made {
		f, err := mem.Open("p/"+name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0o600)
		require.NoError(t, err)
		if content != "" {
			_, err = f.Write([]byte(content))
			require.NoError(t, err)
		}
		require.NoError(t, f.Close())
	}
	return mem
}

// Open finishes an interrupted roll. After any power loss during that, the next Open reaches the same result.
func TestRollBrokenOffCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	const rec, idx = "00000000000000000003.jsonl", "00000000000000000003.index"
	for name, made := range map[string]map[string]string{
		"index":       {idx: ""},
		"entry":       {idx: "\x00\x00\x00\x00\x00\x00\x00\x00"},
		"both":        {rec: "", idx: "\x00\x00\x00\x00\x00\x00\x00\x00"},
		"records":     {rec: ""},
		"left behind": {"00000000000000000002.jsonl": "", "00000000000000000001.index": "", idx: ""},
	} {
		t.Run(name, func(t *testing.T) {
			mem := rollingLog(t, made)
			for at := 1; crashedRoll(t, mem, at); at++ {
			}
		})
	}
}

func crashedRoll(t *testing.T, mem *vfstest.Mem, at int) (crashed bool) {
	dead, point := mem.Kill(), &crashPoint{at: at}
	p, err := Open("p", &Options{FS: vfstest.NewFault(dead, point.hook)})
	if err == nil {
		require.Equal(t, uint64(3), p.owner.live.Base())
		_, crashed = point.state()
		point.halt()
		_ = p.Close() // it has crashed
	} else {
		require.ErrorIs(t, err, vfstest.ErrCrashed)
		crashed = true
	}
	ways := cuts(uint64(at))
	for seed := range uint64(16) { // Each seed keeps another subset of the unsynced names.
		ways = append(ways, cut{fmt.Sprint("names ", seed), vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed}})
	}
	for _, c := range testplan.Sample(t, ways, 6, 6) {
		what := fmt.Sprintf("crashed before change %d, %s", at, c.name)
		after := dead.Crash(c.config)
		p, err := Open("p", &Options{FS: after})
		require.NoError(t, err, what)
		require.Equal(t, []string{`{"n":0}`, `{"n":1}`, `{"n":2}`}, read(t, p, 0), what)
		offset, err := p.Append([]byte("3"))
		require.NoError(t, err, what)
		require.Equal(t, uint64(3), offset, what)
		require.NoError(t, p.Close(), what)
		p = mustOpen(t, "p", &Options{FS: after})
		require.Zero(t, p.Recovery(), what)
		require.NoError(t, p.Close())
		left, err := segment.LocalLog{Path: "p"}.Segments(after).List()
		require.NoError(t, err)
		require.LessOrEqual(t, len(left), 2, what)
	}
	return crashed
}

// Open syncs the files of an interrupted roll into the directory before partition.json refers to them. Otherwise a
// power loss could make that segment seem to be missing.
func TestRollBrokenOffNames(t *testing.T) {
	testplan.From(t, testplan.CI)
	mem := rollingLog(t, map[string]string{
		"00000000000000000003.index": "\x00\x00\x00\x00\x00\x00\x00\x00", "00000000000000000003.jsonl": "",
	})
	for at, crashed := 1, true; crashed; at++ {
		dead, point := mem.Kill(), &crashPoint{at: at}
		p, err := Open("p", &Options{FS: vfstest.NewFault(dead, point.hook)})
		if _, crashed = point.state(); err == nil {
			point.halt()
			_ = p.Close() // it has crashed
		}
		for seed := range uint64(64) {
			after := dead.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed})
			r, err := OpenReader("p", &Options{FS: after})
			require.NoError(t, err)
			require.Equal(t, []string{`{"n":0}`, `{"n":1}`, `{"n":2}`}, read(t, r, 0), "crashed before change %d, names %d", at, seed)
			require.NoError(t, r.Close())
			p, err := Open("p", &Options{FS: after})
			require.NoError(t, err, "crashed before change %d, names %d", at, seed)
			require.NoError(t, p.Close())
		}
	}
}

// After Open has finished an interrupted roll, it holds the lock of the new segment and not that of the old one.
func TestRollUnlocked(t *testing.T) {
	mem := rollingLog(t, map[string]string{"00000000000000000003.index": "", "00000000000000000003.jsonl": ""})
	p := mustOpen(t, "p", &Options{FS: mem})
	lock, err := mem.Lock(segment.PairAt("p", 0).Records)
	require.NoError(t, err)
	require.NoError(t, lock.Close())
	_, err = mem.Lock(segment.PairAt("p", 3).Records)
	require.ErrorIs(t, err, ErrLocked)
	require.NoError(t, p.Close())
}

// While the files of a failed roll cannot be removed, later rolls fail too, because those files would then lie among
// the sealed segments. Readers ignore them.
func TestRollLeavesNothingBehind(t *testing.T) {
	mem := vfstest.NewMem()
	var syncs, removals bool
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if syncs && op.Kind == vfstest.OpSyncDir || removals && op.Kind == vfstest.OpRemove {
			return syscall.EACCES
		}
		return nil
	})
	p := mustOpen(t, "p", &Options{FS: fsys})
	_, err := p.AppendBatch([][]byte{line(0), line(1)})
	require.NoError(t, err)
	syncs, removals = true, true
	require.ErrorIs(t, p.Roll(), syscall.EACCES)
	require.Equal(t, []uint64{0, 2}, bases(t, mem, "p"))
	_, err = p.Append(line(2))
	require.NoError(t, err)
	syncs = false
	require.ErrorIs(t, p.Roll(), syscall.EACCES)
	_, err = p.Append(line(3))
	require.NoError(t, err)
	require.Equal(t, []uint64{0, 2}, bases(t, mem, "p"))
	for range 2 {
		requireNumbered(t, p, 4)
		other, err := OpenReader("p", &Options{FS: mem})
		require.NoError(t, err)
		requireNumbered(t, other, 4)
		require.NoError(t, other.Close())
		if removals {
			removals = false
			require.NoError(t, p.Roll())
		}
	}
	require.Equal(t, []uint64{0, 4}, bases(t, mem, "p"))
	require.NoError(t, p.Close())
}
