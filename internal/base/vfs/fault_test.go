package vfs_test

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestFaultSeesEverything does each operation once, with a hook that lets
// all of them pass and then with one that fails each in turn.
func TestFaultSeesEverything(t *testing.T) {
	b := make([]byte, 3)
	steps := func(fsys vfs.FS) []error {
		var errs []error
		try := func(err error) { errs = append(errs, err) }
		try(fsys.Mkdir("/d", 0o700))
		f, err := fsys.Open("/d/f", os.O_RDWR|os.O_CREATE, 0o600)
		try(err)
		g, err := fsys.Open("/d/f", os.O_WRONLY|os.O_APPEND, 0)
		try(err)
		if f == nil || g == nil {
			return errs
		}
		_, err = f.WriteAt([]byte("abc"), 1)
		try(err)
		_, err = g.Write([]byte("d"))
		try(err)
		_, err = f.ReadAt(b, 1)
		try(err)
		try(f.Truncate(2))
		try(f.Sync())
		_, err = f.Stat()
		try(err)
		try(g.Close())
		try(f.Close())
		try(fsys.Link("/d/f", "/d/l"))
		try(fsys.Rename("/d/f", "/d/g"))
		try(fsys.SyncDir("/d"))
		_, err = fsys.Stat("/d/l")
		try(err)
		_, err = fsys.Lstat("/d/l")
		try(err)
		_, err = fsys.List("/d")
		try(err)
		l, err := fsys.Lock("/d")
		try(err)
		if l == nil {
			return errs
		}
		try(l.Close())
		try(fsys.Remove("/d/l"))
		return errs
	}
	want := []vfstest.Op{
		{N: 1, Kind: vfstest.OpMkdir, Path: "/d"},
		{N: 2, Kind: vfstest.OpOpen, Path: "/d/f"},
		{N: 3, Kind: vfstest.OpOpen, Path: "/d/f"},
		{N: 4, Kind: vfstest.OpWriteAt, Path: "/d/f", Off: 1, Size: 3},
		{N: 5, Kind: vfstest.OpWrite, Path: "/d/f", Size: 1},
		{N: 6, Kind: vfstest.OpReadAt, Path: "/d/f", Off: 1, Size: 3},
		{N: 7, Kind: vfstest.OpTruncate, Path: "/d/f", Off: 2},
		{N: 8, Kind: vfstest.OpSync, Path: "/d/f"},
		{N: 9, Kind: vfstest.OpStat, Path: "/d/f"},
		{N: 10, Kind: vfstest.OpClose, Path: "/d/f"},
		{N: 11, Kind: vfstest.OpClose, Path: "/d/f"},
		{N: 12, Kind: vfstest.OpLink, Path: "/d/f", To: "/d/l"},
		{N: 13, Kind: vfstest.OpRename, Path: "/d/f", To: "/d/g"},
		{N: 14, Kind: vfstest.OpSyncDir, Path: "/d"},
		{N: 15, Kind: vfstest.OpStat, Path: "/d/l"},
		{N: 16, Kind: vfstest.OpStat, Path: "/d/l"},
		{N: 17, Kind: vfstest.OpList, Path: "/d"},
		{N: 18, Kind: vfstest.OpLock, Path: "/d"},
		{N: 19, Kind: vfstest.OpClose, Path: "/d"},
		{N: 20, Kind: vfstest.OpRemove, Path: "/d/l"},
	}
	var given []vfstest.Op
	f := vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error { given = append(given, op); return nil })
	require.NoError(t, errors.Join(steps(f)...))
	require.Equal(t, want, f.Ops())
	require.Equal(t, want, given)

	boom := errors.New("boom")
	for _, op := range want {
		f := vfstest.NewFault(vfstest.NewMem(), func(o vfstest.Op) error {
			if o.N == op.N {
				return boom
			}
			return nil
		})
		err := steps(f)[op.N-1]
		require.ErrorIs(t, err, boom)
		pe, ok := errors.AsType[*fs.PathError](err)
		require.True(t, ok)
		require.Equal(t, op.Path, pe.Path)
		require.Equal(t, op.Kind.String(), pe.Op)
	}
	for _, op := range want {
		errs := steps(vfstest.NewFault(vfstest.NewMem(), vfstest.CrashAt(op.N)))
		for i, err := range errs {
			require.Equal(t, i+1 >= op.N, errors.Is(err, vfstest.ErrCrashed), "%d of %d: %v", i+1, op.N, err)
		}
	}
}

// TestFaultStopsTheOperation: what was failed has not happened.
func TestFaultStopsTheOperation(t *testing.T) {
	m, _ := aged(t, []byte("old"))
	fail := func(vfstest.Op) error { return syscall.EIO }
	armed := false
	f := vfstest.NewFault(m, func(op vfstest.Op) error {
		if armed {
			return fail(op)
		}
		return nil
	})
	at, err := f.Open("/f", os.O_RDWR, 0)
	require.NoError(t, err)
	end, err := f.Open("/f", os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	s := newScript(m, "/")
	before := s.dump(".")

	armed = true
	_, e1 := at.WriteAt([]byte("new"), 0)
	_, e2 := end.Write([]byte("new"))
	errs := []error{e1, e2, at.Truncate(0), f.Remove("/f"), f.Rename("/f", "/g"), f.Link("/f", "/g"), f.Mkdir("/d", 0o700)}
	for _, err := range errs {
		require.ErrorIs(t, err, syscall.EIO)
	}
	require.Equal(t, before, s.dump("."))

	// A close is different: it fails, but nothing stays open.
	require.ErrorIs(t, at.Close(), syscall.EIO)
	armed = false
	_, err = at.ReadAt(make([]byte, 1), 0)
	require.ErrorIs(t, err, fs.ErrClosed)
}

func TestShortWrite(t *testing.T) {
	for _, tt := range []struct {
		n    int
		want string
	}{{0, "old"}, {2, "oldne"}, {3, "oldnew"}, {9, "oldnew"}, {-1, "old"}} {
		m, _ := aged(t, []byte("old"))
		f := vfstest.NewFault(m, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt {
				return vfstest.ShortWrite{N: tt.n, Err: syscall.ENOSPC}
			}
			return nil
		})
		end, err := f.Open("/f", os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		n, err := end.Write([]byte("new"))
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, len(tt.want)-3, n)
		require.Equal(t, tt.want, newScript(m, "/").get("f"))

		at, err := f.Open("/f", os.O_RDWR, 0)
		require.NoError(t, err)
		n, err = at.WriteAt([]byte("NEW"), 3)
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, len(tt.want)-3, n)
		require.ErrorIs(t, vfstest.ShortWrite{N: 1, Err: syscall.EIO}, syscall.EIO)
	}
}

func TestOpKind(t *testing.T) {
	require.Equal(t, "close", vfstest.OpClose.String())
	require.Equal(t, "op(99)", vfstest.OpKind(99).String())
	require.Equal(t, "label", vfstest.OpLabel.String(), "the last kind has a name")
	require.True(t, vfstest.OpSync.Changes())
	require.False(t, vfstest.OpReadAt.Changes())
}

func TestFaultIsNoShortcut(t *testing.T) {
	var fsys vfs.FS = vfstest.NewFault(vfs.OS, nil)
	_, maps := fsys.(vfs.Mapper)
	require.False(t, maps)
}
