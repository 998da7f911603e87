package reader

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/reader/internal/filewatch"
)

func inotifyInstances(t *testing.T) (n int) {
	fds, err := filepath.Glob("/proc/self/fd/*")
	require.NoError(t, err)
	for _, fd := range fds {
		if link, err := os.Readlink(fd); err == nil && strings.Contains(link, "inotify") {
			n++
		}
	}
	return n
}

// writeSegment writes a segment of one record and returns the path of its index.
func writeSegment(t *testing.T, dir string, base int) string {
	name := filepath.Join(dir, fmt.Sprintf("%020d", base))
	require.NoError(t, os.WriteFile(name+".jsonl", []byte("1\n"), 0o600))
	require.NoError(t, os.WriteFile(name+".index", index.AppendEntry(index.AppendEntry(nil, 0), 2), 0o600))
	return name + ".index"
}

// watching returns a follower that has subscribed to path and never polls.
func watching(t *testing.T, path string) *follower {
	l, err := Open(path, &Options{Poll: time.Hour})
	require.NoError(t, err)
	f := newFollower(t, l)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	require.NoError(t, f.wait(t.Context()))
	return f
}

func requireEvent(t *testing.T, f *follower) {
	t.Helper()
	select {
	case <-f.waiter.changed:
	case <-time.After(time.Minute):
		t.Fatal("no event for", f.log.Path())
	}
}

func TestFollowersShareOneWatcher(t *testing.T) {
	var followers []*follower
	for range 5 {
		dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
		writeSegment(t, dir, 0)
		require.NoError(t, os.Symlink(dir, link))
		first := watching(t, dir)
		followers = append(followers, watching(t, link))
		require.NoError(t, first.waiter.Close()) // must not end the other's watch
	}
	require.Equal(t, 1, inotifyInstances(t))
	for _, f := range followers {
		require.Empty(t, f.waiter.changed, "woken by another log")
		writeSegment(t, f.log.Path(), 1)
		requireEvent(t, f)
		require.NoError(t, f.waiter.Close())
	}
	require.Zero(t, inotifyInstances(t))
}

// The strategy for kqueue also works with inotify, so it is tested here.
func TestWatchFilesWatchesOnlyTheActiveIndex(t *testing.T) {
	filewatch.FilesOnly = true
	t.Cleanup(func() { filewatch.FilesOnly = false })
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	writeSegment(t, dir, 0)
	f := watching(t, dir)
	active := writeSegment(t, dir, 1)
	for range 2 {
		_, err := f.read()
		require.NoError(t, err)
	}
	require.NoError(t, f.wait(t.Context()))
	require.Equal(t, []string{active}, filewatch.Watched())

	require.NoError(t, os.Rename(active, active+".old"))
	requireEvent(t, f)
	writeSegment(t, dir, 1)
	require.NoError(t, f.wait(t.Context()))
	require.Equal(t, []string{active}, filewatch.Watched(), "a rebuilt index is watched again")
	writeSegment(t, dir, 1)
	requireEvent(t, f)
}
