package rotation

import (
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// caseless is a file system that ignores case. Its files have names in lower case.
type caseless struct{ vfs.FS }

func (c caseless) Stat(name string) (vfs.Info, error)  { return c.FS.Stat(strings.ToLower(name)) }
func (c caseless) Lstat(name string) (vfs.Info, error) { return c.FS.Lstat(strings.ToLower(name)) }
func (c caseless) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return c.FS.Open(strings.ToLower(name), flag, perm)
}

func TestSiblingsInAnotherCase(t *testing.T) {
	mem := vfstest.NewMem()
	for _, name := range []string{"app.log", "app.log.1", "app-2026-03-01.log"} {
		require.NoError(t, vfs.ReplaceFile(mem, name, nil, 0o600))
	}
	for _, log := range []string{"App.log", "app.LOG"} {
		set, err := Siblings(caseless{mem}, log)
		require.NoError(t, err)
		require.Len(t, set, 2)
		set, err = Siblings(mem, log)
		require.NoError(t, err)
		require.Empty(t, set)
	}
}

func TestSiblings(t *testing.T) {
	others := []string{
		"app.log", "app.log.index", "app.log.offsets.json", "app.log.1.index", "app.log.bak", "app.log~", "app.log.gz",
		"app-2.log", "app2.log", "app-error.log", "other.log.1", "app-1234567.log",
		"app.log.1.xz", // still being written
	}
	for _, want := range [][]string{
		{"app.log.10.gz", "app.log.2.zst", "app.log.1", "app.log-2026030108.backup"},
		{"app.log.1", "app-2026-03-01.9.log", "app-2026-03-01.10.log"},
		{"app.log.1", "app-2026-03-01T08-00-00.000-time.log.gz", "app-2026-03-01T09-00-00.000-size.log"},
		{"app.log.1", "app__2026-03-01_08-00-00.log", "app__2026-03-01_09-00-00.log"},
		{"app.2.log.gz", "app.1.log", "app.log.1"},
		{"app.log.1", "app.log-20260228.gz", "app.log-20260301"},
		{"app.log.1", "app-2026-03-01T08-00-00.000.log", "app-2026-03-01T09-00-00.000.log"},
	} {
		synctest.Test(t, func(t *testing.T) { // all files have the same time, so names decide
			mem := vfstest.NewMem()
			for _, name := range append(others, want...) {
				require.NoError(t, vfs.ReplaceFile(mem, name, nil, 0o600))
			}
			set, err := Siblings(mem, "app.log")
			require.NoError(t, err)
			var got []string
			for _, s := range set {
				got = append(got, s.Path)
			}
			require.Equal(t, want, got)
		})
	}
}
