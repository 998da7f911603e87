package partition

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// A trim makes its new start durable before it removes any file. It removes each records file before its index, and
// only then clears the pending range in partition.json.
func TestTrimOrder(t *testing.T) {
	mem := trimFiles(t)
	var steps []string
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		switch op.Kind {
		case vfstest.OpRename, vfstest.OpRemove, vfstest.OpSyncDir:
			steps = append(steps, op.Kind.String()+" "+strings.TrimLeft(filepath.Base(op.Path), "0"))
		}
		return nil
	})
	p := mustOpen(t, "p", &Options{FS: fsys, Retention: Retention{Hold: func() ([]Hold, func(), error) {
		return nil, func() { steps = append(steps, "release") }, nil
	}}})
	steps = nil
	require.NoError(t, p.Trim(20))
	require.Equal(t, []string{"rename partition.json.tmp", "syncdir p", "release",
		"remove .jsonl", "remove .index", "remove 10.jsonl", "remove 10.index", "syncdir p",
		"rename partition.json.tmp", "syncdir p"}, steps)
	require.NoError(t, p.Close())
}

// After a power loss at any step of a trim, the log opens with its old or its new start. It holds every record from
// there on, and Open removes the earlier segments.
func TestTrimCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	trim := func(fsys vfs.FS) error {
		p, err := Open("p", &Options{FS: fsys})
		if err != nil {
			return err
		}
		return errors.Join(p.Trim(20), p.Close())
	}
	whole := vfstest.NewFault(trimFiles(t), nil)
	require.NoError(t, trim(whole))
	starts := map[uint64]int{}
	for _, op := range whole.Ops() {
		if !op.Kind.Changes() {
			continue
		}
		mem := trimFiles(t)
		require.Error(t, trim(vfstest.NewFault(mem, vfstest.CrashAt(op.N))))
		for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
			for seed := range uint64(8) {
				after := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: names, Seed: seed})
				starts[requireTrimmed(t, after, fmt.Sprintf("crash before %v, names %v, seed %d", op, names, seed))]++
			}
		}
	}
	require.Len(t, starts, 2, "it is done or it is not")
}

// Open finishes a trim whose process was killed. The log stays valid after a power loss at any step of that.
func TestTrimCrashInOpening(t *testing.T) {
	testplan.From(t, testplan.CI)
	trim := func(fsys vfs.FS) error {
		p, err := Open("p", &Options{FS: fsys})
		if err != nil {
			return err
		}
		return errors.Join(p.Trim(20), p.Close())
	}
	open := func(fsys vfs.FS) error {
		p, err := Open("p", &Options{FS: fsys})
		if err != nil {
			return err
		}
		return p.Close()
	}
	killed := func(at int) *vfstest.Mem {
		mem := trimFiles(t)
		require.Error(t, trim(vfstest.NewFault(mem, vfstest.CrashAt(at))))
		return mem.Kill()
	}
	whole := vfstest.NewFault(trimFiles(t), nil)
	require.NoError(t, trim(whole))
	for _, op := range whole.Ops() {
		if op.Kind != vfstest.OpRemove && op.Kind != vfstest.OpSyncDir {
			continue // A kill at any other operation leaves one of the same states.
		}
		second := vfstest.NewFault(killed(op.N), nil)
		require.NoError(t, open(second))
		for _, again := range second.Ops() {
			if !again.Kind.Changes() {
				continue
			}
			mem := killed(op.N)
			require.Error(t, open(vfstest.NewFault(mem, vfstest.CrashAt(again.N))))
			for seed := range uint64(6) {
				names := vfstest.NameLoss(min(seed, uint64(vfstest.NamesSubset)))
				after := mem.Crash(vfstest.CrashConfig{Names: names, Seed: seed})
				requireTrimmed(t, after, fmt.Sprintf("killed before %v, crash before %v, names %v, seed %d", op, again, names, seed))
			}
		}
	}
}

func requireTrimmed(t *testing.T, fsys *vfstest.Mem, what string) (start uint64) {
	r, err := OpenReader("p", &Options{FS: fsys})
	require.NoError(t, err, what)
	start, _ = r.Bounds()
	require.Contains(t, []uint64{0, 20}, start, what)
	requireHolds(t, r, int(start), 25)
	for p, err := range r.Verify(t.Context()) {
		require.NoError(t, err, what)
		require.Fail(t, "a problem", "%s: %v", what, p)
	}
	require.NoError(t, r.Close())

	p, err := Open("p", &Options{FS: fsys})
	require.NoError(t, err, what)
	requireHolds(t, p, int(start), 25)
	want := []string{"0", "10", "20"}[start/10:]
	require.Equal(t, want, basesOf(t, fsys, ".jsonl"), what)
	require.Equal(t, want, basesOf(t, fsys, ".index"), what)
	offset, err := p.Append([]byte(`{"n":125}`))
	require.NoError(t, err, what)
	require.EqualValues(t, 25, offset, what)
	require.NoError(t, p.Close(), what)
	return start
}

// A trim syncs the records that count toward its limit before it drops older ones. Otherwise a power loss could leave
// fewer records than the limit.
func TestTrimKeepsWhatIsDurable(t *testing.T) {
	const keep = 10
	for _, mode := range []SyncMode{SyncInterval, SyncOS, SyncBuffered} {
		t.Run(mode.String(), func(t *testing.T) {
			mem := vfstest.NewMem()
			p, err := Open("p", &Options{FS: mem, Sync: mode})
			require.NoError(t, err)
			for n := range 25 {
				if n == 9 || n == 18 {
					require.NoError(t, p.Roll())
				}
				_, err := p.Append(fmt.Append(nil, n))
				require.NoError(t, err)
			}
			plan, err := p.ApplyTrim(TrimPolicy{Retention: Retention{MaxRecords: keep}})
			require.NoError(t, err)
			require.EqualValues(t, 9, plan.NewStart)

			after := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
			require.Error(t, p.Close(), "its file system is gone")
			p, err = Open("p", &Options{FS: after})
			require.NoError(t, err)
			start, next := p.Bounds()
			require.EqualValues(t, 9, start)
			require.GreaterOrEqual(t, next-start, uint64(keep))
			require.NoError(t, p.Close())
		})
	}
}

// If a trim cannot seal the active segment, it still drops the earlier segments, and returns the error.
func TestTrimSealFails(t *testing.T) {
	mem := trimFiles(t)
	full := false
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if full && op.Kind == vfstest.OpOpen && strings.HasSuffix(op.Path, "25.index") {
			return syscall.ENOSPC
		}
		return nil
	})})
	full = true
	plan, err := p.ApplyTrim(TrimPolicy{Before: math.MaxUint64})
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, "xx-", shape(plan))
	require.True(t, plan.Done)
	requireHolds(t, p, 20, 25)
	full = false
	require.NoError(t, p.Trim(25))
	requireEmpty(t, p, 25)
	require.NoError(t, p.Close())
}

// Trimmed segments leave the log even if their files cannot be removed. The next trim or Open removes them.
func TestTrimUnlinkFails(t *testing.T) {
	for name, later := range map[string]func(p *Partition, fsys vfs.FS) *Partition{
		"next trim": func(p *Partition, _ vfs.FS) *Partition {
			require.NoError(t, p.Trim(20))
			return p
		},
		"next opening": func(p *Partition, fsys vfs.FS) *Partition {
			require.NoError(t, p.Close())
			p = mustOpen(t, "p", &Options{FS: fsys})
			require.Equal(t, []string{"removed 2 segments left by an interrupted trim"}, p.Recovery().Lines())
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := trimFiles(t)
			busy := true
			fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if busy && op.Kind == vfstest.OpRemove && strings.HasSuffix(op.Path, "0.jsonl") {
					return syscall.EBUSY
				}
				return nil
			})
			p := mustOpen(t, "p", &Options{FS: fsys})
			require.ErrorIs(t, p.Trim(20), syscall.EBUSY)
			require.Contains(t, p.Stats().Retention.Error, "busy")
			require.Equal(t, []string{"0", "10", "20"}, basesOf(t, mem, ".index"), "no records without their index")
			requireHolds(t, p, 20, 25)
			require.ErrorIs(t, p.Trim(20), syscall.EBUSY)
			busy = false
			p = later(p, fsys)
			require.Equal(t, []string{"20"}, basesOf(t, mem, ".jsonl"))
			require.Equal(t, []string{"20"}, basesOf(t, mem, ".index"))
			requireHolds(t, p, 20, 25)
			require.NoError(t, p.Close())
		})
	}
}

// Open succeeds with a warning if it cannot remove the files of an interrupted trim.
func TestTrimLeftoversStay(t *testing.T) {
	mem := trimFiles(t)
	require.NoError(t, vfs.ReplaceFile(mem, "p/partition.json", []byte(`{"format":1,"sync":"always","validate":"strict","batch":100,"start":10,"synced":{"base":20,"position":50},"dropping":{"from":0,"to":10}}`), 0o600))
	var logged strings.Builder
	p := mustOpen(t, "p", &Options{Logger: slog.New(slog.NewTextHandler(&logged, nil)), FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRemove {
			return syscall.EACCES
		}
		return nil
	})})
	require.Contains(t, logged.String(), "permission denied")
	requireHolds(t, p, 10, 25)
	require.NoError(t, p.Close())
}

func TestTrimAfterAFailedDirectorySync(t *testing.T) {
	mem := trimFiles(t)
	var failure error
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSyncDir {
			return failure
		}
		return nil
	})})
	failure = syscall.EIO
	require.ErrorIs(t, p.Trim(10), syscall.EIO)
	failure = nil
	require.NoError(t, p.Trim(20))
	require.NoError(t, p.Close())
	require.Equal(t, []uint64{20}, bases(t, mem, "p"))
}

// A trim that cannot save partition.json drops nothing. It must not poison the writer, because a later trim is what
// frees space.
func TestTrimOnFullDisk(t *testing.T) {
	var full atomic.Bool // The writer's goroutine that publishes records also calls the hook.
	fsys := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
		if full.Load() && op.Kind == vfstest.OpWrite && strings.HasSuffix(op.Path, ".tmp") {
			return syscall.ENOSPC
		}
		return nil
	})
	p := mustOpen(t, "p", &Options{FS: fsys, Sync: SyncOS, SegmentRecords: 9})
	appendLines(t, p, 0, 25)
	policy := TrimPolicy{Retention: Retention{MaxRecords: 10}}
	full.Store(true)
	_, err := p.ApplyTrim(policy)
	require.ErrorIs(t, err, syscall.ENOSPC)
	full.Store(false)
	_, err = p.Append([]byte("25"))
	require.NoError(t, err)
	plan, err := p.ApplyTrim(policy)
	require.NoError(t, err)
	require.EqualValues(t, 9, plan.NewStart)
	require.NoError(t, p.Close())
}

// If the records fit on the disk but a new partition.json does not, Sync and Close succeed, and the records are
// durable.
func TestSyncOnFullDisk(t *testing.T) {
	mem, full := vfstest.NewMem(), false
	var logged strings.Builder
	p := mustOpen(t, "p", &Options{Sync: SyncOS, Logger: slog.New(slog.NewTextHandler(&logged, nil)), FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpWrite && strings.HasSuffix(op.Path, ".tmp") && full {
			return syscall.ENOSPC
		}
		return nil
	})})
	full = true
	appendLines(t, p, 0, 5)
	require.NoError(t, p.Sync())
	appendLines(t, p, 5, 10)
	require.NoError(t, p.Close())
	require.Equal(t, 1, strings.Count(logged.String(), "the durable watermark was not updated"), logged.String())
	p = mustOpen(t, "p", &Options{FS: mem.Crash(vfstest.CrashConfig{})})
	_, next := p.Bounds()
	require.EqualValues(t, 10, next)
	require.NoError(t, p.Close())
}

// fullDisk returns a fault hook that fails every write until the given number of the log's files are removed. If crash
// is not 0, all operations fail from that one on.
func fullDisk(removals, crash int, failure error) func(vfstest.Op) error {
	return func(op vfstest.Op) error {
		switch {
		case crash != 0 && op.N >= crash:
			return vfstest.ErrCrashed
		case op.Kind == vfstest.OpRemove && !strings.HasSuffix(op.Path, ".tmp"):
			removals--
		case op.Kind == vfstest.OpWrite && removals > 0:
			return failure
		}
		return nil
	}
}

// fullForEdge is a hook for a disk on which removing checksums makes room for partition.json,
// but only removing records makes room for the edge of an audit log.
func fullForEdge() func(vfstest.Op) error {
	removed := map[string]bool{}
	return func(op vfstest.Op) error {
		needs := ".crc"
		if strings.Contains(op.Path, filename.EdgePrefix) {
			needs = ".jsonl"
		}
		if op.Kind == vfstest.OpWrite && !removed[needs] {
			return syscall.ENOSPC
		}
		if op.Kind == vfstest.OpRemove {
			removed[filepath.Ext(op.Path)] = true
		}
		return nil
	}
}

// openedFiles is the log of trimFiles once it has been opened, so that opening it
// again writes nothing.
func openedFiles(t testing.TB) *vfstest.Mem {
	mem := trimFiles(t)
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
	return mem.Crash(vfstest.CrashConfig{})
}

// trimTo20 trims the log of trimFiles to its last segment.
func trimTo20(t testing.TB, fsys vfs.FS) error {
	t.Helper()
	p, err := Open("p", &Options{FS: fsys})
	require.NoError(t, err)
	err = p.Trim(20)
	_ = p.Close() // it has crashed, or there is nothing to write
	return err
}

// checkedFiles is openedFiles with checksums.
func checkedFiles(t testing.TB) *vfstest.Mem {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 10})
	for n := range 25 {
		_, err := p.Append(fmt.Appendf(nil, `{"n":1%02d}`, n))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	return mem.Crash(vfstest.CrashConfig{})
}

// A trim succeeds on a full disk, whether it has to remove checksum files or whole segments to make room for
// partition.json.
func TestTrimMakesRoom(t *testing.T) {
	for _, errno := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		for removals := 1; removals <= 3; removals++ {
			for _, mem := range []*vfstest.Mem{checkedFiles(t), openedFiles(t)} {
				require.NoError(t, trimTo20(t, vfstest.NewFault(mem, fullDisk(removals, 0, errno))))
				require.EqualValues(t, 20, requireTrimmed(t, mem, fmt.Sprint(errno, removals)))
			}
		}
	}
}

// If a trim on a full disk cannot even overwrite a file, as on a copy-on-write file system, the log stays readable and
// valid. After any other error, the trim removes nothing.
func TestTrimMakesNoRoom(t *testing.T) {
	for _, c := range []struct {
		write, overwrite error
		checksums        []string
	}{
		{syscall.ENOSPC, syscall.ENOSPC, []string{"20"}},
		{syscall.ENOSPC, vfstest.ShortWrite{N: 100, Err: syscall.ENOSPC}, []string{"20"}},
		{syscall.EIO, nil, []string{"0", "10", "20"}},
	} {
		mem := checkedFiles(t)
		for range 2 {
			overwrite := c.overwrite
			err := trimTo20(t, vfstest.NewFault(mem, func(op vfstest.Op) (err error) {
				if op.Kind == vfstest.OpWriteAt {
					err, overwrite = overwrite, nil
				} else if op.Kind == vfstest.OpWrite {
					err = c.write
				}
				return err
			}))
			require.ErrorIs(t, err, c.write)
			require.Equal(t, c.checksums, basesOf(t, mem, ".crc"))
		}
		require.Zero(t, requireTrimmed(t, mem, fmt.Sprint(c)))
	}
}

// A trim on a full disk does not overwrite an index that has another hard link, because a backup may share its content.
func TestTrimKeepsLinkedIndex(t *testing.T) {
	mem := openedFiles(t)
	require.NoError(t, mem.Link(segment.PairAt("p", 0).Index, "backup"))
	want, err := vfs.ReadFile(mem, "backup", 1<<10)
	require.NoError(t, err)
	require.NoError(t, trimTo20(t, vfstest.NewFault(mem, fullDisk(1, 0, syscall.ENOSPC))))
	got, err := vfs.ReadFile(mem, "backup", 1<<10)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// To drop the active segment on a full disk, a trim first drops the sealed ones, which makes room for the roll. One
// plan reports both steps.
func TestTrimSealsOnFullDisk(t *testing.T) {
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(checkedFiles(t), fullDisk(3, 0, syscall.ENOSPC))})
	defer p.Close()
	hold := func() ([]Hold, func(), error) { return []Hold{{"a", 5}, {"b", 22}}, nil, nil }
	plan, err := p.ApplyTrim(TrimPolicy{Before: 25, Force: true, Retention: Retention{Hold: hold}})
	require.NoError(t, err)
	segments, records, _ := plan.Dropped()
	require.Equal(t, []uint64{0, 25, 3, 25}, []uint64{plan.Start, plan.NewStart, uint64(segments), records})
	require.Equal(t, []Loss{{"a", 5, 20}, {"b", 22, 3}}, plan.Lost)
}

// A log opens on a full disk although its outdated durable watermark cannot be saved, so that it can be trimmed. A
// change to a weaker sync mode fails, because that must be saved.
func TestOpenOnFullDisk(t *testing.T) {
	mem := checkedFiles(t)
	meta, _, err := segment.ReadMeta(mem, "p")
	require.NoError(t, err)
	meta.Synced.Position = 0
	require.NoError(t, segment.WriteMeta(mem, "p", meta, 0o600))
	full := vfstest.NewFault(mem, fullDisk(1, 0, syscall.ENOSPC))

	_, err = Open("p", &Options{FS: full, Sync: SyncOS})
	require.ErrorIs(t, err, syscall.ENOSPC, "a weaker mode must be recorded")

	p := mustOpen(t, "p", &Options{FS: full})
	require.Contains(t, p.Recovery().Warning, "watermark")
	require.NoError(t, p.Trim(20))
	require.NoError(t, p.Close())
	require.EqualValues(t, 20, requireTrimmed(t, mem, "after the trim"))
}

// A trim does not make room and retry after a failed sync, even if the error is ENOSPC, because a repeated sync can
// falsely succeed.
func TestTrimMakesNoRoomForSync(t *testing.T) {
	mem, wrote := openedFiles(t), false
	err := trimTo20(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		wrote = wrote || op.Kind == vfstest.OpWrite
		if wrote && (op.Kind == vfstest.OpSync || op.Kind == vfstest.OpSyncDir) {
			return syscall.ENOSPC
		}
		return nil
	}))
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, []string{"0", "10", "20"}, basesOf(t, mem, ".index"))
}

// After a power loss at any step of a trim on a full disk, the log has every record from its start on, and the trim can
// be repeated.
func TestTrimMakesRoomCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	whole := vfstest.NewFault(openedFiles(t), fullDisk(2, 0, syscall.ENOSPC))
	require.NoError(t, trimTo20(t, whole))
	starts := map[uint64]int{}
	for _, op := range whole.Ops() {
		if !op.Kind.Changes() {
			continue
		}
		mem := openedFiles(t)
		if trimTo20Crashes(mem, op.N) == nil {
			continue // it crashed in opening or in closing
		}
		for seed := range uint64(8) {
			after := mem.Crash(vfstest.CrashConfig{Names: vfstest.NameLoss(min(seed, uint64(vfstest.NamesSubset))), Seed: seed})
			what := fmt.Sprintf("crash before %v, seed %d", op, seed)
			p := mustOpen(t, "p", &Options{FS: after})
			start, _ := p.Bounds()
			if start == 0 {
				require.Equal(t, []string{"0", "10", "20"}, basesOf(t, after, ".jsonl"), what)
			}
			require.NoError(t, p.Trim(20), what)
			require.NoError(t, p.Close(), what)
			require.EqualValues(t, 20, requireTrimmed(t, after, what))
			starts[start]++
		}
	}
	require.Len(t, starts, 2, "it is done or it is not")
}

func trimTo20Crashes(mem *vfstest.Mem, at int) error {
	p, err := Open("p", &Options{FS: vfstest.NewFault(mem, fullDisk(2, at, syscall.ENOSPC))})
	if err != nil {
		return nil
	}
	defer io.Closer(p).Close()
	return p.Trim(20)
}
