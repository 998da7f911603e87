package topic

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// filesBelow returns the content of every file in the tree at dir, apart from the lock files.
func filesBelow(t *testing.T, fsys vfs.FS, dir string) map[string]string {
	files := map[string]string{}
	for paths := []string{dir}; len(paths) > 0; paths = paths[1:] {
		info, err := fsys.Stat(paths[0])
		require.NoError(t, err)
		if !info.Mode.IsDir() && filepath.Ext(paths[0]) != ".lock" {
			data, err := vfs.ReadFile(fsys, paths[0], 1<<20)
			require.NoError(t, err)
			files[paths[0]] = string(data)
		}
		names, err := listIfExists(store.Local(fsys, paths[0]))
		require.NoError(t, err)
		for _, name := range names {
			paths = append(paths, filepath.Join(paths[0], name))
		}
	}
	return files
}

func TestDeleteLogRefusals(t *testing.T) {
	forced := Deletion{Log: true, Force: true}
	for _, c := range []struct {
		junk string // the file that is created or overwritten
		what Deletion
		want string
	}{
		{"topic.json", forced, "topic.json"},
		{"0", forced, "was not created by jlq; move it away first"},
		{"notes", Deletion{Log: true, Force: true, Partitions: []int{0}}, "Partitions must be nil"},
		{"dead/billing/0/redrive.json", Deletion{Log: true}, "the dead letters of group billing from partition 0 cannot be read"},
	} {
		t.Run(c.junk, func(t *testing.T) {
			mem := standalone(t)
			require.NoError(t, vfs.ReplaceFile(mem, "orders/"+c.junk, []byte("junk"), 0o600))
			before := filesBelow(t, mem, "orders")
			require.ErrorContains(t, second(Delete("orders", c.what, inMemory(mem))), c.want)
			require.Equal(t, before, filesBelow(t, mem, "orders"))
		})
	}
}

// A deletion that cannot remove a file must leave all files as they are, and work once the attribute is removed.
func TestDeleteAppendOnly(t *testing.T) {
	twoPartitions := func(t testing.TB) *vfstest.Mem {
		mem, _ := filled(t)
		return mem
	}
	const first = "00000000000000000000.jsonl"
	for name, c := range map[string]struct {
		create func(testing.TB) *vfstest.Mem
		file   string
		what   Deletion
	}{
		"later segment": {standalone, "00000000000000000002.jsonl", Deletion{Log: true}},
		"dead letters":  {standalone, "dead/billing/0/" + first, Deletion{Log: true}},
		"topic as log":  {twoPartitions, "1/" + first, Deletion{Log: true}},
		"topic":         {twoPartitions, "1/" + first, Deletion{Force: true}},
		"partitions":    {twoPartitions, "1/" + first, Deletion{Force: true, Partitions: []int{0, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			mem, file := c.create(t), filepath.Join("orders", c.file)
			require.NoError(t, mem.SetAppendOnly(file, true))
			before := filesBelow(t, mem, "orders")
			plan, err := Delete("orders", c.what, inMemory(mem))
			require.ErrorIs(t, err, fs.ErrPermission)
			require.ErrorContains(t, err, "chattr -a "+human.ShellPath(file))
			require.False(t, plan.Done)
			require.Equal(t, before, filesBelow(t, mem, "orders"))

			require.NoError(t, mem.SetAppendOnly(file, false))
			require.NoError(t, second(Delete("orders", c.what, inMemory(mem))))
			requireGone(t, mem, file)
		})
	}
}

// The attribute does not matter on a file that the deletion keeps.
func TestDeleteBesideAppendOnly(t *testing.T) {
	mem, opts := filled(t)
	require.NoError(t, vfs.ReplaceFile(mem, "orders/notes.jsonl", nil, 0o600))
	require.NoError(t, mem.SetAppendOnly("orders/notes.jsonl", true))
	const other = "orders/1/00000000000000000000.jsonl"
	require.NoError(t, mem.SetAppendOnly(other, true))
	require.NoError(t, second(Delete("orders", Deletion{Force: true, Partitions: []int{0}}, opts)))
	require.NoError(t, mem.SetAppendOnly(other, false))
	require.NoError(t, second(Delete("orders", Deletion{Log: true}, opts)))
}

// Neither an erased dead letter nor a directory that never got one keeps a log from being deleted.
func TestDeleteLogWithoutPendingDeadLetters(t *testing.T) {
	mem, what := standalone(t), Deletion{Log: true}
	require.NoError(t, mem.Mkdir("orders/dead/audit", 0o700))
	require.NoError(t, mem.Mkdir("orders/dead/audit/0", 0o700))
	require.NoError(t, mem.Remove("orders/dead/billing/0/redrive.json"))
	plan, err := Delete("orders", what, inMemory(mem))
	require.ErrorAs(t, err, new(*RefusedError))
	require.Equal(t, []DeletedDead{{"billing", 0, 1}}, plan.Dead)

	letter := erasure.Entry{Records: []erasure.Range{{From: 0, To: 1}}}
	require.NoError(t, second(private.Of(&partition.Options{FS: mem}).Erase(t.Context(), "orders/dead/billing/0", letter)))
	require.NoError(t, second(Delete("orders", what, inMemory(mem))))
	requireGone(t, mem, "orders")
}

// A name that is a number does not make a log the partition of a topic.
func TestDeleteLogNamedLikePartition(t *testing.T) {
	mem := standalone(t)
	require.NoError(t, mem.Mkdir("years", 0o700))
	require.NoError(t, mem.Rename("orders", "years/26"))
	require.NoError(t, vfs.ReplaceFile(mem, "years/notes", []byte("mine"), 0o600))
	require.NoError(t, second(Delete("years/26", Deletion{Log: true}, inMemory(mem))))
	require.Equal(t, map[string]string{filepath.Join("years", "notes"): "mine"}, filesBelow(t, mem, "years"))
}

func TestDeleteRefusesSymlink(t *testing.T) {
	testplan.NeedUnix(t, "creating a symbolic link needs a privilege")
	dir, link := filepath.Join(t.TempDir(), "orders"), filepath.Join(t.TempDir(), "link")
	require.NoError(t, Create(dir, 1, nil))
	require.NoError(t, os.Symlink(dir, link))
	before := filesBelow(t, vfs.OS, dir)
	for _, path := range []string{link, link + "/"} {
		for _, log := range []bool{false, true} {
			require.ErrorIs(t, second(Delete(path, Deletion{Log: log, Force: true}, nil)), errLink, "%s, Log %v", path, log)
			require.Equal(t, before, filesBelow(t, vfs.OS, dir))
			require.ErrorIs(t, second(PlanDelete(path, Deletion{Log: log}, nil)), errLink, "%s, Log %v", path, log)
		}
	}
}

// A deletion stops if topic.json appears after it has found no topic to lock, or changes after it was loaded.
func TestDeleteWhileTopicFileChanges(t *testing.T) {
	file := filepath.Join("orders", "topic.json")
	for _, appears := range []bool{true, false} {
		mem, opts := filled(t)
		before := filesBelow(t, mem, "orders")
		hideAll(t, opts, 1)
		if appears {
			require.NoError(t, mem.Remove(file))
		}
		reads := 0
		changing := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && op.Path == file {
				reads++
			}
			if appears && reads == 2 || op.Kind == vfstest.OpLock && op.Path == PartitionPath("orders", 1) {
				return vfs.ReplaceFile(mem, file, []byte(before[file]), 0o600)
			}
			return nil
		})
		plan, err := Delete("orders", Deletion{Partitions: []int{1}}, inMemory(changing))
		require.ErrorContains(t, err, "changed during the deletion")
		require.False(t, plan.Done)
		require.Equal(t, before, filesBelow(t, mem, "orders"))
	}
}
