package partition

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// changingBefore returns a view of fsys that calls change before the n-th operation of a kind on path, counted from 1.
func changingBefore(fsys vfs.FS, n int, kind vfstest.OpKind, path string, change func()) vfs.FS {
	return vfstest.NewFault(fsys, func(op vfstest.Op) error {
		if op.Kind == kind && op.Path == path {
			n--
			if n == 0 {
				change()
			}
		}
		return nil
	})
}

// Recovery may write to a segment that partition.json does not list as sealed.
func TestCompressKeepsSegmentThatIsNoLongerSealed(t *testing.T) {
	path := "p/" + filename.Partition
	for _, change := range []func(vfs.FS) error{
		func(fsys vfs.FS) error { return fsys.Remove(path) },
		func(fsys vfs.FS) error {
			return vfs.ReplaceFile(fsys, path, []byte(`{"format":1,"sync":"always","validate":"strict","synced":{"base":0,"position":0}}`), 0o600)
		},
	} {
		mem := oneSealed(t, false)
		fsys := changingBefore(mem, 1, vfstest.OpLock, firstPair.Records, func() { require.NoError(t, change(mem)) })
		_, err := Compress(t.Context(), "p", &Options{FS: fsys}, CompressOptions{})
		require.ErrorContains(t, err, "no longer lists the segment as sealed")
		require.Equal(t, "jsonl", firstCopies(t, mem))
	}
}

func TestRepairKeepsStalePlainFileThatGrows(t *testing.T) {
	mem := oneSealed(t, true)
	require.NoError(t, vfs.ReplaceFile(mem, firstPair.Records, append(line(0), '\n'), 0o600))
	_, err := executeRepair(t, changingBefore(mem, 1, vfstest.OpSync, firstPair.Compressed(), func() {
		overwrite(t, mem, firstPair.Records, 8, "\"new\"\n")
	}))
	require.ErrorIs(t, err, segment.ErrForeignWrite)
	require.Equal(t, "{\"n\":0}\n\"new\"\n", fileText(t, mem, firstPair.Records))
}

// The plan describes the file that the editor saved, so it must not be applied to one that replaces it.
func TestResavedReplacedAfterItsTableIsRestored(t *testing.T) {
	mem, _ := resaved(t, editLonger)
	other := fileText(t, oneSealed(t, true), firstPair.Compressed())
	index := fileText(t, mem, firstPair.Index)
	_, err := executeRepair(t, changingBefore(mem, 1, vfstest.OpSyncDir, "p", func() {
		require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), []byte(other), 0o600))
	}))
	require.ErrorIs(t, err, segment.ErrReplaced)
	require.Equal(t, other, fileText(t, mem, firstPair.Compressed()))
	require.Equal(t, index, fileText(t, mem, firstPair.Index))
}

func TestResavedSymlinkIsNotReplaced(t *testing.T) {
	testplan.NeedUnix(t, "creating a symbolic link needs a privilege")
	mem, _ := resaved(t, editNothing)
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "cold.zst")
	for name, content := range taken(t, mem) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	link := segment.PairAt(dir, 0).Compressed()
	require.NoError(t, os.Rename(link, target))
	require.NoError(t, os.Symlink(target, link))
	report, err := Repair(t.Context(), dir, nil, RepairOptions{Execute: true})
	require.NoError(t, err)
	require.Len(t, report.Left, 1)
	require.Contains(t, report.Left[0], segment.ErrSymlink.Error())
	_, err = os.Readlink(link)
	require.NoError(t, err)
	require.Equal(t, fileText(t, mem, firstPair.Compressed()), readFile(t, target))
}

// Only a sealed segment is compressed, so a log that ends with one has lost its end, and must not reuse those offsets.
func TestRepairOfLogThatEndsCompressed(t *testing.T) {
	mem, last := oneSealed(t, true), segment.PairAt("p", 10)
	for _, path := range []string{last.Records, last.Index, last.Checksums(), "p/" + filename.Partition} {
		require.NoError(t, mem.Remove(path))
	}
	before := taken(t, mem)
	report, err := executeRepair(t, mem)
	require.NoError(t, err)
	require.Equal(t, []uint64{10}, report.Missing)
	require.Equal(t, before, taken(t, mem))
}
