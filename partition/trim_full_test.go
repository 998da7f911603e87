package partition

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// fullDisk is a hook for a disk on which no file grows until so many files of the log are
// removed. From operation crash on, if that is not 0, all operations fail.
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

// TestTrimMakesRoom: removing one or two checksum files is enough, or only removing the
// segments is, or there are no checksums.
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

// TestTrimMakesNoRoom: if even an overwrite fails, as on a copy-on-write file system, the log
// stays readable and valid. Any other error removes nothing.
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

// TestTrimKeepsLinkedIndex: a backup made of hard links shares the index's content.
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

// TestTrimSealsOnFullDisk: the sealed segments make room for the roll, and one plan reports all.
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

// TestOpenOnFullDisk: the writer that filled the disk could not save its watermark.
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

// TestTrimMakesNoRoomForSync: a failed sync is not tried again, whatever it says.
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

// TestTrimMakesRoomCrash loses power at every step of a trim that has to make
// room: all records are there that are not trimmed, and a trim goes through.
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
