package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// busyLog is a log that a test writes while a process follows it. Its path is logs/app.log in dir.
type busyLog struct {
	t       *testing.T
	dir     string
	store   func(record string)
	newFile func() // rolls or rotates the log
	written strings.Builder
	tail    *exec.Cmd
}

func newBusyLog(t *testing.T, kind string) *busyLog {
	l := &busyLog{t: t, dir: t.TempDir()}
	path := filepath.Join(l.dir, "logs", "app.log")
	require.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
	switch kind {
	case "topic":
		require.NoError(t, topic.Create(path, 1, nil))
		path = topic.PartitionPath(path, 0)
		fallthrough
	case "partition":
		require.NoError(t, os.MkdirAll(path, 0o700))
		p, err := partition.Open(path, &partition.Options{Sync: partition.SyncOS})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, p.Close()) })
		l.store = func(record string) {
			_, err := p.Append([]byte(record))
			require.NoError(t, err)
		}
		l.newFile = func() { require.NoError(t, p.Roll()) }
	case "file":
		l.store = func(record string) {
			file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
			require.NoError(t, err)
			_, err = file.WriteString(record + "\n")
			require.NoError(t, err)
			require.NoError(t, file.Close())
		}
		l.newFile = func() { require.NoError(t, os.Rename(path, path+".1")) }
	}
	l.write()
	return l
}

func (l *busyLog) write() {
	record := fmt.Sprintf(`{"at":%d}`, l.written.Len())
	l.store(record)
	l.written.WriteString(record + "\n")
}

// follow starts tail -f. The jlq in PATH is the test binary, so the race detector covers it.
func (l *busyLog) follow(args string) {
	out, err := os.OpenFile(filepath.Join(l.dir, "out"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(l.t, err)
	l.tail = exec.CommandContext(l.t.Context(), "jlq", strings.Fields("tail -f "+args)...)
	l.tail.Dir, l.tail.Stdout, l.tail.Stderr = l.dir, out, new(strings.Builder)
	require.NoError(l.t, l.tail.Start())
	require.NoError(l.t, out.Close())
}

func (l *busyLog) interrupt() {
	require.NoError(l.t, l.tail.Process.Signal(os.Interrupt))
	require.EqualError(l.t, l.tail.Wait(), "exit status 130", l.tail.Stderr)
	require.NotContains(l.t, fmt.Sprint(l.tail.Stderr), "DATA RACE")
}

// watches returns the number of the follower's inotify watches.
func (l *busyLog) watches() (n int) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", l.tail.Process.Pid))
	require.NoError(l.t, err)
	for _, file := range files {
		if info, err := os.ReadFile(file); err == nil { // The follower may have closed the descriptor since.
			n += strings.Count(string(info), "inotify wd:")
		}
	}
	return n
}

// settle waits until the follower has printed every record once, and watches the log.
func (l *busyLog) settle() {
	l.until("prints all records and watches", func() bool {
		out, err := os.ReadFile(filepath.Join(l.dir, "out"))
		require.NoError(l.t, err)
		require.True(l.t, strings.HasPrefix(l.written.String(), string(out)), "printed:\n%s", out)
		return len(out) == l.written.Len() && l.watches() == 1
	})
}

func (l *busyLog) writeUntilBatched() {
	l.until("stops watching", func() bool {
		l.write()
		return l.watches() == 0
	})
	l.write()
}

func (l *busyLog) until(what string, done func() bool) {
	for end := time.Now().Add(2 * time.Minute); !done(); time.Sleep(2 * time.Millisecond) {
		require.True(l.t, time.Now().Before(end), "the follower never %s", what)
	}
}

// A follower stops watching a busy log, misses nothing if the log rolls meanwhile, and watches a quiet log again.
func TestTailReadsBusyLogInBatches(t *testing.T) {
	testplan.Concurrent(t)
	for _, flags := range []string{"", "--grep at", "--cursor-file cursor"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			l := newBusyLog(t, "partition")
			l.follow(flags + " logs/app.log")
			l.settle()
			l.writeUntilBatched()
			l.newFile()
			l.write()
			l.settle()

			l.writeUntilBatched()
			if strings.Contains(flags, "cursor") {
				l.interrupt()
				l.follow(flags + " logs/app.log")
			}
			l.settle()
			l.interrupt()
		})
	}
}

// Batches would reorder the records of several logs or partitions, and would lose the lines of a file that is truncated.
func TestTailKeepsWatching(t *testing.T) {
	testplan.Concurrent(t)
	for _, c := range []struct{ kind, args string }{
		{"partition", "logs/app.log /dev/null"},
		{"partition", "--recursive logs"},
		{"topic", "logs/app.log"},
		{"file", "logs/app.log"},
		{"file", "--cursor-file cursor logs/app.log"},
	} {
		t.Run(c.kind+" "+c.args, func(t *testing.T) {
			t.Parallel()
			l := newBusyLog(t, c.kind)
			l.follow(c.args)
			l.settle()
			for range 60 {
				l.write()
				time.Sleep(2 * time.Millisecond)
				require.Equal(t, 1, l.watches())
			}
			l.newFile()
			l.write()
			l.settle()
			l.interrupt()
		})
	}
}

func TestShortIdleTimeoutPreventsBatches(t *testing.T) {
	log, err := query.Open(filepath.Join(newBusyLog(t, "partition").dir, "logs", "app.log"), nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	s := &source{Source: log, opened: []*query.Source{log}}
	require.True(t, s.allowsBatches(&query.Query{Follow: true, IdleTimeout: time.Second}))
	require.False(t, s.allowsBatches(&query.Query{Follow: true, IdleTimeout: 20 * time.Millisecond}))
}
