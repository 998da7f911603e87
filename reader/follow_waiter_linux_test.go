package reader

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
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

// A follower stops polling only if file notifications announce every new record. It then schedules an occasional check
// in Waiter.due.
func TestFollowerRestsOnlyIfWatched(t *testing.T) {
	plain := func(t *testing.T, d disk) string { return d.write(t, "app.log", text("1")) }
	segments := func(t *testing.T, d disk) string { return filepath.Dir(writeSegment(t, d.dir, 0)) }
	linked := func(link func(string, string) error) func(*testing.T, disk) string {
		return func(t *testing.T, d disk) string {
			require.NoError(t, link(plain(t, d), d.path("link.log")))
			return d.path("link.log")
		}
	}
	rename := func(t *testing.T, d disk) { require.NoError(t, os.Rename(d.path("app.log"), d.path("app.log.1"))) }
	for name, c := range map[string]struct {
		create func(*testing.T, disk) string
		change func(*testing.T, disk)
		opts   Options
		rests  bool
	}{
		"partition":     {create: segments, rests: true},
		"rolled":        {create: segments, change: func(t *testing.T, d disk) { writeSegment(t, d.dir, 1) }, rests: true},
		"file":          {create: plain, rests: true},
		"explicit poll": {create: segments, opts: Options{Poll: defaultPoll}},
		"unwatchable":   {create: segments, opts: Options{FS: vfstest.NewFault(vfs.OS, func(vfstest.Op) error { return nil })}},
		"symbolic link": {create: linked(os.Symlink)},
		"hard link":     {create: linked(os.Link)},
		"renamed":       {create: plain, change: rename},
		"rotated": {create: plain, change: func(t *testing.T, d disk) {
			rename(t, d)
			d.write(t, "app.log", text("2"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := osDisk(t)
			l, err := Open(c.create(t, d), &c.opts)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, l.Close()) })
			f := newFollower(t, l)
			read := f.read
			if r, ok := f.r.cursor.(*plainCursor); ok {
				f.file = &fileFollower{log: r.files, current: &generation{r: r}}
				defer f.file.close()
				read = f.file.read
			}
			_, err = read()
			require.NoError(t, err)
			if c.change != nil {
				c.change(t, d)
			}
			for err == nil || err == errAgain {
				_, err = read()
			}
			require.Equal(t, io.EOF, err)
			require.NoError(t, f.wait(t.Context()))
			require.Equal(t, c.rests, !f.waiter.due.IsZero())
		})
	}
}

func TestRestAdaptsToNotifications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Waiter
		w.init()
		rest := func(progress uint64) time.Duration {
			began := time.Now()
			require.NoError(t, w.rest(t.Context(), defaultPoll, true, progress))
			return time.Since(began)
		}
		notify := func() { filewatch.Signal(w.changed) }
		require.Equal(t, watchedPoll, rest(0))

		time.AfterFunc(watchedPoll/4, notify)
		require.Equal(t, watchedPoll/4, rest(0))
		require.Equal(t, watchedPoll*3/4, rest(1), "a notification does not postpone the check")

		require.Equal(t, defaultPoll, rest(2), "a record came without a notification")
		require.Equal(t, defaultPoll, rest(2))
		notify()
		require.Zero(t, rest(2))
		require.InEpsilon(t, watchedPoll, rest(3), 0.04)
	})
}

func TestWaiterNeedsNoDescriptor(t *testing.T) {
	l, err := Open(filepath.Dir(writeSegment(t, t.TempDir(), 0)), nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	defer func() { require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()

	var w Waiter
	require.NoError(t, w.Wait(t.Context(), nil, time.Hour, Place{l, 1}))
	require.False(t, w.acquired)
	require.NoError(t, w.Close())
}

// A follower may skip the check of the log's end only if nothing but appends woke it.
func TestFollowerTellsAppendsFromRolls(t *testing.T) {
	d, other := osDisk(t), osDisk(t)
	writeSegment(t, d.dir, 0)
	f := newFollower(t, d.open(t, "", Options{}))
	r := f.r.cursor.(*partitionCursor)
	writeSegment(t, other.dir, 0)
	witness := watching(t, other.dir)
	// Events arrive in order, so an event for the other log shows that the earlier ones were handled.
	flush := func() {
		other.append(t, firstPair.Index, []byte{0})
		requireEvent(t, witness)
	}
	wakeAndRead := func(records int) {
		flush()
		f.waiter.due = time.Now().Add(time.Minute)
		r.idle.checked = f.waiter.due
		require.NoError(t, f.wait(t.Context()))
		for range records {
			_, err := f.read()
			require.NoError(t, err)
		}
		_, err := f.read()
		require.Equal(t, io.EOF, err)
	}
	wakeAndRead(1)

	d.append(t, firstPair.Records, text("2", "3"))
	flush()
	require.Empty(t, f.waiter.changed, "woken before the index was written")
	d.append(t, firstPair.Index, index.AppendEntry(nil, 4))
	wakeAndRead(1)
	require.True(t, r.caughtUp())

	d.append(t, firstPair.Index, index.AppendEntry(nil, 6))
	writeSegment(t, d.dir, 3)
	wakeAndRead(2)
}
