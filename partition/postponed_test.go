package partition

import (
	"errors"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

func appendRecord(p *Partition) error {
	_, err := p.Append([]byte("1"))
	return err
}

// idleLog returns a file system with a closed log /p of two segments.
func idleLog(t *testing.T, opts Options) *vfstest.Mem {
	mem := vfstest.NewMem()
	opts.FS = mem
	p := mustOpen(t, "/p", &opts)
	require.NoError(t, errors.Join(appendRecord(p), p.Roll(), appendRecord(p), p.Close()))
	return mem
}

// openPostponed opens the log /p as a topic opens its partitions.
func openPostponed(t *testing.T, fsys vfs.FS, opts Options) *Partition {
	opts.FS, opts.postpone, opts.parentSynced = fsys, true, true
	return mustOpen(t, "/p", &opts)
}

// syncsAndChanges describes each sync, write, rename and removal by its kind and the extension of its file.
func syncsAndChanges(fsys *vfstest.Fault) (steps []string) {
	for _, op := range fsys.Ops() {
		if op.Kind.Changes() && op.Kind != vfstest.OpOpen {
			steps = append(steps, op.Kind.String()+filepath.Ext(op.Path))
		}
	}
	return steps
}

func TestPostponedSyncsPrecedeChanges(t *testing.T) {
	atomic := func(p *Partition) error {
		_, err := p.AppendAtomic([][]byte{[]byte("1")}, nil)
		return err
	}
	for name, c := range map[string]struct {
		opts   Options
		change func(*Partition) error
		first  []string
	}{
		"append": {Options{}, appendRecord, []string{"syncdir"}},
		"shared": {Options{Shared: true}, appendRecord, []string{"syncdir"}},
		"os":     {Options{Sync: SyncOS}, appendRecord, []string{"sync.index", "syncdir"}},
		"atomic": {Options{}, atomic, []string{"syncdir"}},
		"roll":   {Options{}, (*Partition).Roll, []string{"sync.index", "syncdir"}},
		"trim":   {Options{}, func(p *Partition) error { return p.Trim(1) }, []string{"syncdir"}},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewFault(idleLog(t, c.opts), nil)
			p := openPostponed(t, fsys, c.opts)
			require.Empty(t, syncsAndChanges(fsys))
			require.NoError(t, errors.Join(c.change(p), p.Close()))
			steps := slices.DeleteFunc(syncsAndChanges(fsys), func(s string) bool { return s == "sync.jsonl" })
			require.Equal(t, c.first, steps[:min(len(c.first), len(steps))])
		})
	}
}

// TestSyncsThatCannotBePostponed covers the changes that Open makes itself.
func TestSyncsThatCannotBePostponed(t *testing.T) {
	weak := Options{Sync: SyncOS}
	opening := func(mem *vfstest.Mem, opts Options) []string {
		fsys := vfstest.NewFault(mem, nil)
		require.NoError(t, openPostponed(t, fsys, opts).Close())
		return syncsAndChanges(fsys)
	}
	require.Equal(t, "sync.index", opening(idleLog(t, weak), Options{})[0], "a new sync mode")

	mem := idleLog(t, weak)
	require.NoError(t, vfs.ReplaceFile(mem, segment.PairAt("/p", 2).Index, nil, 0o600))
	require.Equal(t, "sync.index", opening(mem, weak)[0], "an interrupted roll")

	mem = idleLog(t, Options{})
	meta, _, err := segment.ReadMeta(mem, "/p")
	require.NoError(t, err)
	require.NoError(t, segment.WriteMeta(mem, "/p", meta.WithTrim(0, 1), 0))
	require.Equal(t, "syncdir", opening(mem, Options{})[0], "an interrupted trim")

	text, _, err := merkle.GenerateKey("example.com/shop")
	require.NoError(t, err)
	key, err := merkle.ParseKey(text)
	require.NoError(t, err)
	signed := Options{SigningKey: key}
	mem = idleLog(t, signed)
	require.Empty(t, opening(mem, signed))
	spare := filepath.Join("/p", filename.SpareCheckpoint)
	old, err := vfs.ReadFile(mem, spare, 1<<20)
	require.NoError(t, err)
	p := openPostponed(t, mem, signed)
	require.NoError(t, errors.Join(appendRecord(p), p.Close(), vfs.ReplaceFile(mem, spare, old, 0)))
	require.Equal(t, []string{"syncdir"}, opening(mem, signed), "an interrupted signature")
}

func TestPostponedSyncFails(t *testing.T) {
	failOnce := func(why error) *Partition {
		return openPostponed(t, vfstest.NewFault(idleLog(t, Options{}), func(op vfstest.Op) (err error) {
			if op.Kind == vfstest.OpSyncDir {
				err, why = why, nil
			}
			return err
		}), Options{})
	}
	p := failOnce(syscall.EIO)
	require.ErrorIs(t, p.Trim(1), syscall.EIO)
	require.ErrorIs(t, appendRecord(p), ErrPoisoned)
	require.Len(t, read(t, p, 0), 2)
	require.ErrorIs(t, p.Close(), syscall.EIO)

	p = failOnce(syscall.EMFILE)
	require.ErrorIs(t, appendRecord(p), syscall.EMFILE)
	require.NoError(t, errors.Join(appendRecord(p), p.Close()))

	mem := idleLog(t, Options{})
	p = openPostponed(t, mem, Options{})
	require.NoError(t, mem.Rename("/p", "/moved"))
	require.ErrorIs(t, appendRecord(p), ErrReplaced)
	require.ErrorIs(t, p.Close(), ErrReplaced)
}

func TestLinkedPartitionSyncsItsOwnParent(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "0")
	testplan.Symlink(t, dir, link)
	fsys := vfstest.NewFault(vfs.OS, nil)
	require.NoError(t, mustOpen(t, link, &Options{FS: fsys, parentSynced: true}).Close())
	require.True(t, slices.ContainsFunc(fsys.Ops(), func(op vfstest.Op) bool {
		return op.Kind == vfstest.OpSyncDir && filepath.Base(op.Path) == ".."
	}))
}
