package vfs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

// fencedDir returns a directory in which the name "log" is fenced. The path itself is a link.
func fencedDir(t *testing.T) (dir string, fence *vfs.Fence) {
	dir, fence = filepath.Join(t.TempDir(), "root"), new(vfs.Fence)
	testplan.Symlink(t, t.TempDir(), dir)
	require.NoError(t, fence.Add(dir, "log"))
	require.NoError(t, fence.Add(dir, "log."))
	t.Cleanup(fence.Close)
	return dir, fence
}

func TestFenceRefusesLinksAtEveryLevel(t *testing.T) {
	for _, link := range []string{"log", "log/a", "log/a/b", "log.dead", "log.dead/a"} {
		t.Run(link, func(t *testing.T) {
			dir, _ := fencedDir(t)
			outside := t.TempDir()
			link := filepath.Join(dir, link)
			require.NoError(t, os.MkdirAll(filepath.Dir(link), 0o700))
			require.NoError(t, os.Symlink(outside, link))
			require.NoError(t, os.Mkdir(filepath.Join(outside, "sub"), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(outside, "f"), []byte("secret"), 0o600))
			free := filepath.Join(dir, "free")
			require.NoError(t, os.WriteFile(free, nil, 0o600))

			file, absent := filepath.Join(link, "f"), filepath.Join(link, "new")
			errOf := func(_ any, err error) error { return err }
			for op, err := range map[string]error{
				"read":        errOf(vfs.OS.Open(file, os.O_RDONLY, 0)),
				"truncate":    errOf(vfs.OS.Open(file, os.O_WRONLY|os.O_TRUNC, 0)),
				"create":      errOf(vfs.OS.Open(absent, os.O_WRONLY|os.O_CREATE, 0o600)),
				"create new":  errOf(vfs.OS.Open(absent, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)),
				"like":        errOf(vfs.Like(vfs.OS, free).Open(absent, os.O_WRONLY|os.O_CREATE, 0)),
				"rationed":    errOf(vfs.Rationed(vfs.OS).Open(file, os.O_RDONLY, 0)),
				"OpenOS":      errOf(vfs.OpenOS(file)),
				"lock":        errOf(vfs.OS.Lock(file)),
				"stat":        errOf(vfs.OS.Stat(link)),
				"lstat":       errOf(vfs.OS.Lstat(link)),
				"list":        errOf(vfs.OS.List(link)),
				"list slash":  errOf(vfs.OS.List(link + string(filepath.Separator))),
				"list nested": errOf(vfs.OS.List(filepath.Join(link, "sub"))),
				"sync":        vfs.OS.SyncDir(link),
				"mkdir":       vfs.OS.Mkdir(absent, 0o700),
				"remove":      vfs.OS.Remove(file),
				"rename from": vfs.OS.Rename(file, free),
				"rename to":   vfs.OS.Rename(free, absent),
				"link from":   vfs.OS.Link(file, free+"2"),
				"link to":     vfs.OS.Link(free, absent),
				"replace":     vfs.ReplaceFile(vfs.OS, file, nil, 0o600),
			} {
				require.ErrorIs(t, err, vfs.ErrLink, op)
				require.ErrorAs(t, err, new(*fs.PathError), op)
			}
			names, err := vfs.OS.List(outside)
			require.NoError(t, err)
			require.Equal(t, []string{"f", "sub"}, names)
			data, err := os.ReadFile(filepath.Join(outside, "f"))
			require.NoError(t, err)
			require.Equal(t, "secret", string(data))
		})
	}
}

func TestFenceCoversOnlyItsNames(t *testing.T) {
	dir, fence := fencedDir(t)
	for _, name := range []string{"log", "log2", "other.log"} {
		require.NoError(t, os.Symlink(t.TempDir(), filepath.Join(dir, name)))
		_, err := vfs.OS.List(filepath.Join(dir, name))
		require.Equal(t, name == "log", err != nil, name)
	}
	fence.Close()
	_, err := vfs.OS.List(filepath.Join(dir, "log"))
	require.NoError(t, err)
}

func TestFenceOfRelativePath(t *testing.T) {
	dir, _ := fencedDir(t)
	t.Chdir(dir)
	require.NoError(t, os.Symlink(t.TempDir(), "app"))
	var fence vfs.Fence
	defer fence.Close()
	require.NoError(t, fence.Add(".", "app"))
	abs, err := filepath.Abs("app")
	require.NoError(t, err)
	for _, name := range []string{"app", abs} {
		_, err := vfs.OS.List(name)
		require.ErrorIs(t, err, vfs.ErrLink, name)
	}
	require.NoError(t, os.Symlink(t.TempDir(), "app.d"))
	_, err = vfs.OS.List("app.d")
	require.NoError(t, err, "a neighbor is outside the fence")
}
