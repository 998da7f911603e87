package store

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

func TestClaim(t *testing.T) {
	mem := vfstest.NewMem()
	holder := Resolve(mem, "groups/g/0/holder")
	first, err := holder.Lock(Claim, 0o600, []byte("first"))
	require.NoError(t, err)
	_, err = holder.Lock(Claim, 0o600, nil)
	require.ErrorIs(t, err, fs.ErrExist)
	require.NoError(t, first.Close())

	require.NoError(t, vfs.ReplaceFile(mem, holder.Path(), []byte("crashed"), 0o600))
	second, err := holder.Lock(Claim, 0o600, []byte("second"))
	require.NoError(t, err)
	require.NoError(t, second.Publish())
	data, err := holder.Read(100)
	require.NoError(t, err)
	require.Equal(t, "second", string(data))
	require.NoError(t, second.Close())
	_, err = holder.Stat()
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// The lock of a directory that was replaced would not exclude the next process.
func TestLockOfAReplacedDirectory(t *testing.T) {
	const dir = "groups/g/0"
	mem := vfstest.NewMem()
	replaced := false
	holder := Resolve(vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpStat && filepath.ToSlash(op.Path) == dir && !replaced { // it is locked by now
			replaced = true
			return errors.Join(mem.Remove(dir), mem.Mkdir(dir, 0o700))
		}
		return nil
	}), dir+"/holder")
	_, err := holder.Lock(Claim, 0o600, nil)
	require.ErrorIs(t, err, errReplaced)
	require.ErrorIs(t, err, fs.ErrExist)
	l, err := holder.Lock(Claim, 0o600, nil)
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

func TestPresence(t *testing.T) {
	mem := vfstest.NewMem()
	dir := Resolve(mem, "groups/g/members")
	l, err := dir.Join("alive").Lock(Presence, 0o600, []byte("{}"))
	require.NoError(t, err)
	data, err := dir.Join("alive").Read(100)
	require.NoError(t, err)
	require.Equal(t, "{}\n", string(data))
	require.NoError(t, vfs.ReplaceFile(mem, dir.Join("dead").Path(), nil, 0o600))

	check := func(reap bool, left ...string) {
		for _, name := range []string{"alive", "dead", "missing"} {
			present, err := dir.Join(name).Present(reap)
			require.NoError(t, err)
			require.Equal(t, name == "alive", present, name)
		}
		names, err := dir.List()
		require.NoError(t, err)
		require.Equal(t, left, names)
	}
	check(false, "alive", "dead")
	check(true, "alive")
	require.NoError(t, l.Close())
	names, err := dir.List()
	require.NoError(t, err)
	require.Empty(t, names)
}
