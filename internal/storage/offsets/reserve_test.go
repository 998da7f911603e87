package offsets

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// withReserve returns a log whose group has committed offset 2, and has a whole reserve on the disk.
func withReserve(t *testing.T) (*vfstest.Mem, Paths) {
	t.Helper()
	mem, p := reserved(t)
	mustCommit(t, vfstest.NewDisk(mem, nil), p, 2)
	require.EqualValues(t, reserveBytes, reserveSize(t, mem, p))
	return mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}), p
}

// reserveSize returns the size of the reserve, or 0 if it is missing.
func reserveSize(t *testing.T, mem *vfstest.Mem, p Paths) int64 {
	t.Helper()
	info, err := mem.Stat(p.spare(filename.Reserve))
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return info.Size
}

// spend writes a file of the given number of blocks, as a step that may spend the reserve.
func spend(disk vfs.FS, p Paths, name string, blocks int) error {
	step := func() error { return vfs.ReplaceFile(disk, name, make([]byte, blocks*blockBytes), 0o600) }
	return SpendReserve(on(disk, p), step(), step)
}

func TestReserveKeepsWhatIsLeft(t *testing.T) {
	mem, p := withReserve(t)
	disk := vfstest.NewDisk(mem, nil)
	disk.Leave(0)
	require.ErrorIs(t, spend(disk, p, "/huge", reserveBytes/blockBytes+1), syscall.ENOSPC)
	require.EqualValues(t, reserveBytes, reserveSize(t, mem, p), "a step that fails spends nothing")
	for _, name := range []string{"/first", "/second"} {
		disk.Leave(0) // A producer takes each free block.
		require.NoError(t, spend(disk, p, name, reserveBytes/blockBytes/2-1))
	}
	require.EqualValues(t, 2*blockBytes, reserveSize(t, mem, p))

	// The step frees space, and the reserve takes no more of that than it had.
	require.NoError(t, SpendReserve(on(disk, p), syscall.ENOSPC, func() error { return disk.Remove("/first") }))
	require.EqualValues(t, 2*blockBytes, reserveSize(t, mem, p))
}

// A commit of another partition finds no reserve while it is spent, and begins one with a quarter of the freed space.
func TestReserveIsTakenBackAfterConcurrentRefill(t *testing.T) {
	mem, p := withReserve(t)
	disk := vfstest.NewDisk(mem, nil)
	disk.Leave(0)
	require.NoError(t, SpendReserve(on(disk, p), syscall.ENOSPC, func() error {
		RefillReserve(on(disk, p))
		require.EqualValues(t, reserveBytes/freeShare, reserveSize(t, mem, p))
		return vfs.ReplaceFile(disk, "/letter", make([]byte, blockBytes), 0o600)
	}))
	require.EqualValues(t, reserveBytes-blockBytes, reserveSize(t, mem, p))
}

func TestReserveIsOnlyForLackOfSpace(t *testing.T) {
	mem, p := withReserve(t)
	for _, cause := range []error{nil, syscall.EIO, &fs.PathError{Op: "sync", Path: "f", Err: syscall.ENOSPC}} {
		require.Equal(t, cause, SpendReserve(on(mem, p), cause, func() error { return errors.New("retried") }))
	}
}

func TestReserveReturnsWithAmpleSpace(t *testing.T) {
	mem, p := reserved(t)
	disk := vfstest.NewDisk(mem, nil)
	disk.Leave(freeShare*leastReserveBytes/blockBytes - 2)
	mustCommit(t, disk, p, 2)
	require.Zero(t, reserveSize(t, mem, p), "the last blocks belong to the producers")

	disk = vfstest.NewDisk(mem, nil)
	mustCommit(t, disk, p, 3)
	require.EqualValues(t, reserveBytes, reserveSize(t, mem, p))
	require.Equal(t, 2, disk.Syncs(), "offsets.json and its directory")

	disk = vfstest.NewDisk(mem, nil)
	RefillReserve(on(disk, p))
	require.Len(t, disk.Ops(), 1, "a whole reserve costs one stat")
}

// TestReserveGrowsWithTheFreeSpace also covers the reserve of release 0.10.0, which has the least size.
func TestReserveGrowsWithTheFreeSpace(t *testing.T) {
	mem, p := reserved(t)
	disk := vfstest.NewDisk(mem, nil)
	for _, step := range []struct{ freeKiB, wantKiB int64 }{
		{252, 0}, {256, 64}, {0, 64}, {260, 64}, {1000, 248}, {500, 248}, {2048, 512}, {1 << 20, 512},
	} {
		disk.Leave(step.freeKiB << 10 / blockBytes)
		RefillReserve(on(disk, p))
		require.Equal(t, step.wantKiB<<10, reserveSize(t, mem, p), "%d KiB free", step.freeKiB)
	}
}

func TestReserveStaysSmallOnSmallVolume(t *testing.T) {
	mem, p := reserved(t)
	disk := vfstest.NewDisk(mem, nil)
	disk.VolumeBytes = 64 << 20
	disk.Leave(60 << 20 / blockBytes)
	RefillReserve(on(disk, p))
	require.EqualValues(t, leastReserveBytes, reserveSize(t, mem, p))
}

// TestGrowingReserveKeepsItsBlocks kills the process before each operation that grows the least reserve.
func TestGrowingReserveKeepsItsBlocks(t *testing.T) {
	for n, done := 1, false; !done; n++ {
		mem, p := reserved(t)
		require.NoError(t, vfs.ReplaceFile(mem, p.spare(filename.Reserve), make([]byte, leastReserveBytes), 0o600))
		disk := vfstest.NewDisk(mem, vfstest.CrashAt(n))
		RefillReserve(on(disk, p))
		done = len(disk.Ops()) < n
		after := mem.Kill()
		require.GreaterOrEqual(t, reserveSize(t, after, p), int64(leastReserveBytes), "operation %d", n)
		RefillReserve(on(vfstest.NewDisk(after, nil), p))
		require.EqualValues(t, reserveBytes, reserveSize(t, after, p), "operation %d", n)
	}
}

func TestReserveGrowsNoOtherFile(t *testing.T) {
	mem, p := reserved(t)
	path := p.spare(filename.Reserve)
	require.NoError(t, vfs.ReplaceFile(mem, path, make([]byte, leastReserveBytes), 0o600))
	RefillReserve(on(vfstest.NewDisk(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpOpen {
			return vfs.ReplaceFile(mem, path, []byte("other"), 0o600)
		}
		return nil
	}), p))
	require.EqualValues(t, len("other"), reserveSize(t, mem, p))
}

func TestReserveFailsNoCommit(t *testing.T) {
	for _, kind := range []vfstest.OpKind{vfstest.OpStat, vfstest.OpRemove, vfstest.OpOpen, vfstest.OpWriteAt, vfstest.OpClose} {
		for _, errno := range []error{syscall.EIO, syscall.ENOSPC} {
			mem, p := reserved(t)
			mustCommit(t, vfstest.NewDisk(mem, func(op vfstest.Op) error {
				if op.Kind == kind && filepath.Base(op.Path) == filename.Reserve {
					return errno
				}
				return nil
			}), p, 2)
			mustCommit(t, vfstest.NewDisk(mem, nil), p, 3)
			require.EqualValues(t, reserveBytes, reserveSize(t, mem, p), "%v %v", kind, errno)
		}
	}
}

// TestReserveLeavesQuotaToProducers: the disk reports ample space, but only a part of the reserve can be written.
func TestReserveLeavesQuotaToProducers(t *testing.T) {
	for _, c := range []struct{ hadKiB, quotaKiB, wantKiB int64 }{{0, 8, 0}, {0, 64, 64}, {0, 300, 64}, {20, 40, 20}, {200, 300, 200}} {
		mem, p := reserved(t)
		require.NoError(t, vfs.ReplaceFile(mem, p.spare(filename.Reserve), make([]byte, c.hadKiB<<10), 0o600))
		mustCommit(t, vfstest.NewDisk(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWriteAt && op.Off+int64(op.Size) > c.quotaKiB<<10 {
				return syscall.ENOSPC
			}
			return nil
		}), p, 2)
		require.Equal(t, c.wantKiB<<10, reserveSize(t, mem, p), "%+v", c)
	}
}

func TestReserveInBackupIsReplaced(t *testing.T) {
	mem, p := withReserve(t)
	require.NoError(t, mem.Link(p.spare(filename.Reserve), "/backup"))
	disk := vfstest.NewDisk(mem, nil)
	mustCommit(t, disk, p, 3)
	disk.Leave(0)
	require.NoError(t, spend(disk, p, "/letter", 7))
}

// TestReserveCrash crashes before each operation of spending and refilling the reserve. Commits then still work on a
// full disk, and the first one with ample space makes the reserve whole.
func TestReserveCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for n, done := 1, false; !done; n++ {
		mem, p := withReserve(t)
		disk := vfstest.NewDisk(mem, vfstest.CrashAt(n))
		disk.Leave(0)
		err := spend(disk, p, "/letter", 12)
		disk.Leave(freeShare * reserveBytes / blockBytes)
		RefillReserve(on(disk, p))
		if done = len(disk.Ops()) < n; done {
			require.NoError(t, err)
		} else if !disk.Ops()[n-1].Kind.Changes() {
			continue
		}
		for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
			after := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataTorn, Names: names, Seed: uint64(n)})
			next, fallback := committed(t, after, p)
			require.Nil(t, fallback, "%d %v", n, names)
			require.EqualValues(t, 2, next, "%d %v", n, names)
			mustCommit(t, fullDisk(after, 0), p, 3)
			mustCommit(t, vfstest.NewDisk(after, nil), p, 4)
			require.EqualValues(t, reserveBytes, reserveSize(t, after, p), "%d %v", n, names)
		}
	}
}

// removeGroup is a change for Shrink.
func removeGroup(f *File) error {
	delete(f.Groups, "g")
	return nil
}

// TestShrinkCrash crashes before each operation of a Shrink that has no free block and no spare file.
func TestShrinkCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for n, done := 1, false; !done; n++ {
		mem := vfstest.NewMem()
		p := lone(t, mem)
		mustCommit(t, mem, p, 1)
		disk := vfstest.NewDisk(mem, vfstest.CrashAt(n))
		disk.Leave(0)
		err := Shrink(on(disk, p), 0, removeGroup)
		if done = len(disk.Ops()) < n; done {
			require.NoError(t, err)
		} else if !disk.Ops()[n-1].Kind.Changes() {
			continue
		}
		for name, after := range crashes(mem) {
			next, fallback := committed(t, after, p)
			require.Nil(t, fallback, "%d %s", n, name)
			require.True(t, next == 0 || next == 1 && !done, "%d %s: %d", n, name, next)
		}
	}
}

func TestShrinkKeepsTheOnlyUsableVersion(t *testing.T) {
	mem := vfstest.NewMem()
	p := lone(t, mem)
	mustCommit(t, mem, p, 1)
	cut(t, mem, p.File, 0)
	require.ErrorIs(t, Shrink(on(fullDisk(mem, 0), p), 0, removeGroup), syscall.ENOSPC)
	next, _ := committed(t, mem, p)
	require.EqualValues(t, 1, next)
}
