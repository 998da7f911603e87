package offsets

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
)

// fullDisk returns mem as a disk on which no file grows, even after another has shrunk or gone. The process is killed
// before operation kill, unless that is 0.
func fullDisk(mem *vfstest.Mem, kill int) *vfstest.Fault {
	return vfstest.NewFault(mem, func(op vfstest.Op) error {
		if kill != 0 && op.N >= kill {
			return vfstest.ErrCrashed
		}
		info, err := mem.Stat(op.Path)
		grows := op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt && op.Off+int64(op.Size) > info.Size
		if grows || op.Kind == vfstest.OpMkdir && err != nil {
			return syscall.ENOSPC
		}
		return nil
	})
}

// reserved returns a log whose group has committed offset 1, and has its spare files on the disk.
func reserved(t *testing.T) (*vfstest.Mem, Paths) {
	t.Helper()
	mem := vfstest.NewMem()
	p := lone(t, mem)
	mustCommit(t, mem, p, 1)
	require.NoError(t, Reserve(p, "g", []int{0}, 0))
	return mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept}), p
}

func TestCommitsOnFullDisk(t *testing.T) {
	mem, p := reserved(t)
	next := uint64(1)
	// A block is free now and then, which makes a spare file the previous version.
	for _, state := range "FFFFsFFFssFsFF" {
		fsys := vfs.FS(mem)
		if state == 'F' {
			fsys = fullDisk(mem, 0)
		}
		next++
		mustCommit(t, fsys, p, next)
		got, fallback := committed(t, mem, p)
		require.Equal(t, next, got)
		require.Nil(t, fallback)
	}
	require.NoError(t, Settle(on(fullDisk(mem, 0), p)))
	require.NoError(t, Reserve(on(mem, p), "g", []int{0}, 0))
	for _, name := range spares {
		info, err := mem.Stat(p.spare(name))
		require.NoError(t, err)
		require.EqualValues(t, 4096, info.Size, "a spare file neither gives up blocks nor grows with its own padding")
	}
	cut(t, mem, p.File, 0)
	got, fallback := committed(t, mem, p)
	require.NotNil(t, fallback)
	require.EqualValues(t, 12, got, "the previous version is not overwritten")
}

// TestFullDiskCrash kills a commit before each of its operations. After a power loss, the file is whole, and commits
// go on without space.
func TestFullDiskCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for n, done := 1, false; !done; n++ {
		mem, p := reserved(t)
		mustCommit(t, fullDisk(mem, 0), p, 2)
		mustCommit(t, mem, p, 3)
		mustCommit(t, fullDisk(mem, 0), p, 4)
		fault := fullDisk(mem, n)
		_, err := commit(fault, p, 5)
		done = err == nil
		if !done && !fault.Ops()[n-1].Kind.Changes() {
			continue
		}
		for name, after := range crashes(mem) {
			next, fallback := committed(t, after, p)
			require.Nil(t, fallback, "%d %s", n, name)
			require.True(t, next == 5 || next == 4 && !done, "%d %s: %d", n, name, next)
			mustCommit(t, fullDisk(after, 0), p, 6)
			mustCommit(t, fullDisk(after, 0), p, 7)
		}
	}
}

// TestSpareIsFreeOnDisk: a killed commit has taken the name offsets.json from a spare file, but not durably. The power
// fails while the next commit overwrites that file.
func TestSpareIsFreeOnDisk(t *testing.T) {
	mem, p := reserved(t)
	mustCommit(t, fullDisk(mem, 0), p, 2)
	killed := vfstest.NewFault(fullDisk(mem, 0), func(op vfstest.Op) error {
		if next, _ := committed(t, mem, p); next == 3 {
			return vfstest.ErrCrashed
		}
		return nil
	})
	_, err := commit(killed, p, 3)
	require.Error(t, err)
	mem = mem.Kill()
	_, err = commit(vfstest.NewFault(fullDisk(mem, 0), func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync {
			return vfstest.ErrCrashed
		}
		return nil
	}), p, 4)
	require.Error(t, err)
	next, fallback := committed(t, mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesLost}), p)
	require.Nil(t, fallback)
	require.EqualValues(t, 3, next)
}

// TestPaddingIsNoChange: a rewrite with the same bytes could make the lines of a removed journal valid again.
func TestPaddingIsNoChange(t *testing.T) {
	mem, p := reserved(t)
	mustCommit(t, fullDisk(mem, 0), p, 2)
	fault := fullDisk(mem, 0)
	mustCommit(t, fault, p, 2)
	for _, op := range fault.Ops() {
		require.NotEqual(t, vfstest.OpRename, op.Kind)
	}
}

func TestFailedSyncUsesNoSpare(t *testing.T) {
	mem, p := reserved(t)
	failed := false
	_, err := commit(vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind != vfstest.OpSyncDir || failed {
			return nil
		}
		failed = true
		return syscall.ENOSPC
	}), p, 2)
	require.ErrorIs(t, err, syscall.ENOSPC)
}

func TestFullDiskThatCopiesOnWrite(t *testing.T) {
	mem, p := reserved(t)
	_, err := commit(vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt {
			return syscall.ENOSPC
		}
		return nil
	}), p, 2)
	require.True(t, vfs.IsDiskFull(err))
	require.ErrorContains(t, err, "free a few kilobytes")
	next, fallback := committed(t, mem, p)
	require.Nil(t, fallback)
	require.EqualValues(t, 1, next)
}

func TestSparesGrowWithoutSync(t *testing.T) {
	mem, p := reserved(t)
	set := func(fsys vfs.FS, partitions int) {
		_, err := Update(on(fsys, p), 0, func(f *File) error {
			for n := range partitions {
				f.Set("g", fmt.Sprint(n), Entry{Next: 1})
			}
			return nil
		})
		require.NoError(t, err)
	}
	fault := vfstest.NewFault(mem, nil)
	set(fault, 100)
	require.Equal(t, 2, fault.Syncs(), "offsets.json and its directory")
	set(fullDisk(mem, 0), 190)
}

func TestSparesInBackupAreReplaced(t *testing.T) {
	mem, p := reserved(t)
	for _, name := range spares {
		require.NoError(t, mem.Link(p.spare(name), "backup-"+name))
	}
	mustCommit(t, mem, p, 2)
	mustCommit(t, fullDisk(mem, 0), p, 3)
	for _, name := range spares {
		kept, err := vfs.ReadFile(mem, "backup-"+name, maxFileBytes)
		require.NoError(t, err)
		require.NotContains(t, string(kept), "{", "a commit has changed the backup")
	}
}

func TestReserveLeavesDirectoriesToOtherUsers(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("/log", 0o770))
	p, err := Locate(store.Local(mem, "/log"))
	require.NoError(t, err)
	_, err = Update(p, 0o640, func(f *File) error {
		f.Register("g")
		return nil
	})
	require.NoError(t, err)
	require.NoError(t, Reserve(p, "g", []int{0}, 0))
	_, err = mem.Stat(p.Groups.Path())
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestPlainFileHasNoSpares(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "/app.log", nil, 0o600))
	p, err := Locate(store.Local(mem, "/app.log"))
	require.NoError(t, err)
	mustCommit(t, mem, p, 1)
	require.NoError(t, mem.Mkdir(p.Groups.Path(), 0o700))
	require.NoError(t, Reserve(p, "g", []int{0}, 0))
	mustCommit(t, mem, p, 2)
	names, err := mem.List(p.Groups.Path())
	require.NoError(t, err)
	require.Empty(t, names)
}

func TestGoldenPadded(t *testing.T) {
	padded, err := os.ReadFile(filepath.Join("testdata", "padded-v1", "offsets.json"))
	require.NoError(t, err)
	require.Equal(t, strings.TrimSpace(string(golden(t))), strings.TrimSpace(string(padded)))
	want, err := decode(padded)
	require.NoError(t, err)
	mem, p := reserved(t)
	_, err = Update(on(fullDisk(mem, 0), p), 0, func(f *File) error {
		*f = want
		return nil
	})
	require.NoError(t, err)
	data, err := vfs.ReadFile(mem, p.File, maxFileBytes)
	require.NoError(t, err)
	require.Equal(t, string(padded), string(data))
}
