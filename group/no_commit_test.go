package group

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// readOnly is a file system that nothing can be written to.
func readOnly(fsys vfs.FS) *vfstest.Fault {
	return vfstest.NewFault(fsys, func(op vfstest.Op) error {
		if op.Kind.Changes() && op.Kind != vfstest.OpOpen || op.Kind == vfstest.OpOpen && made(op.Path) && !there(fsys, op.Path) {
			return &fs.PathError{Op: op.Kind.String(), Path: op.Path, Err: syscall.EROFS}
		}
		return nil
	})
}

// made reports whether a file of this name is only opened to be made.
func made(path string) bool {
	return strings.HasSuffix(path, ".lock") || strings.Contains(path, ".tmp") || strings.HasSuffix(path, filename.NewExt)
}

func there(fsys vfs.FS, path string) bool {
	_, err := fsys.Lstat(path)
	return err == nil
}

// Where nothing can be saved, consuming is refused with the name of the
// file; asked to, it goes on without saving, and writes nothing.
func TestReadOnlyLog(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	_, err := open(t, readOnly(mem), "log", Options{}).Join(t.Context())
	var save *SaveError
	require.ErrorAs(t, err, &save)
	require.Equal(t, "log/offsets.json", filepath.ToSlash(save.path))
	require.ErrorIs(t, err, syscall.EROFS)
	require.ErrorContains(t, err, filepath.FromSlash("group g: cannot save offsets in log/offsets.json: "))

	names, err := mem.List("log")
	require.NoError(t, err)
	g := open(t, readOnly(mem), "log", Options{NoCommit: true, Start: ToOffset(3)})
	m := join(t, g)
	s := (*m.list.Load())[0]
	require.Equal(t, uint64(3), s.claim.next)
	require.NoError(t, errors.Join(m.hold(s), m.CommitSync(), m.Close()))
	after, err := mem.List("log")
	require.NoError(t, err)
	require.Equal(t, names, after)
}

// A group that is registered is read from where it is, also without saving.
func TestUnsavedGoesOn(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{Start: ToOffset(6)})
	a := join(t, g)
	before := entry(t, g)
	b := join(t, open(t, readOnly(mem), "log", Options{NoCommit: true}))
	require.Equal(t, uint64(6), (*b.list.Load())[0].claim.next)
	require.NoError(t, b.Close())
	require.Equal(t, before, entry(t, g))
	require.NoError(t, a.Close())
}

// Registered, and read-only from then on: what cannot be saved is refused
// before a record is delivered.
func TestReadOnlyAfterRegistering(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	require.NoError(t, join(t, open(t, mem, "log", Options{})).Close())
	_, err := open(t, readOnly(mem), "log", Options{}).Join(t.Context())
	var save *SaveError
	require.ErrorAs(t, err, &save)
	require.ErrorContains(t, err, "offsets.json")
}

func TestReadOnlyDirectory(t *testing.T) {
	if os.Getuid() <= 0 {
		t.Skip("permissions do not hold for root, or not at all")
	}
	dir := t.TempDir() + "/log"
	fill(t, vfs.OS, dir, 10)
	require.NoError(t, os.Chmod(dir, 0o500))
	defer os.Chmod(dir, 0o700)
	_, err := open(t, vfs.OS, dir, Options{}).Join(t.Context())
	require.ErrorIs(t, err, fs.ErrPermission)
	require.ErrorContains(t, err, dir+"/offsets.json")
	require.NoError(t, join(t, open(t, vfs.OS, dir, Options{NoCommit: true})).Close())
}

// Without saving there are no dead letters either: what would be one is left
// out, and comes again.
func TestNoCommitWritesNoDeadLetters(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 3)
	names, err := mem.List("log")
	require.NoError(t, err)
	no := errors.New("no")
	m := join(t, open(t, readOnly(mem), "log", Options{
		NoCommit: true, MaxAttempts: 1, Where: func(data []byte) (bool, error) { return true, map[bool]error{true: no}[data[5] == '0'] },
	}))
	var got []uint64
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		got = append(got, msg.Offset)
		msg.Nack(no)
	}
	require.Equal(t, []uint64{1, 2}, got)
	require.NoError(t, m.Close())
	after, err := mem.List("log")
	require.NoError(t, err)
	require.Equal(t, names, after)
}

func TestNoCommitOutlivesADeletedPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 2, 1)
		opts := &topic.Options{Partition: partition.Options{FS: mem}}
		m := join(t, open(t, mem, "orders", Options{NoCommit: true}))
		_, err := consumeAll(t, m, true)
		require.NoError(t, err)
		_, err = topic.Hide("orders", 1, topic.Producers|topic.Consumers, opts)
		require.NoError(t, err)
		_, err = topic.Delete("orders", topic.Deletion{Partitions: []int{1}, Force: true}, opts)
		require.NoError(t, err)
		_, err = consumeAll(t, m, true)
		require.ErrorIs(t, err, ErrHidden)
		require.NoError(t, m.Stalled())
		require.Equal(t, []int{0}, m.Partitions())
		require.NoError(t, m.Close())
	})
}
