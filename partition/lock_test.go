package partition

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// hold runs in a child process. It opens a log for appending, appends one record, and waits to be killed.
func hold(path string) {
	p, err := Open(path, nil)
	if err == nil {
		_, err = p.Append([]byte(`"held"`))
	}
	fmt.Println(err)
	time.Sleep(time.Hour) // with nothing to wait for, the runtime would call it a deadlock
}

// startHolder runs hold in another process and returns it.
func startHolder(t *testing.T, path string) *exec.Cmd {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "JLQ_HOLD="+path)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "<nil>\n", line)
	return cmd
}

// A second writer is refused at once, and its error names the process that holds the lock. Readers are not blocked, and
// the lock is free once its holder dies.
func TestLockedByAnotherProcess(t *testing.T) {
	for _, name := range []string{"p", "p.jsonl"} {
		path := filepath.Join(t.TempDir(), name)
		holder := startHolder(t, path)
		_, err := Open(path, nil)
		require.ErrorIs(t, err, ErrLocked)
		locked, ok := errors.AsType[*vfs.LockedError](err)
		require.True(t, ok)
		if locked.PID != 0 { // known on Linux only
			require.Equal(t, holder.Process.Pid, locked.PID)
		}
		r, err := OpenReader(path, nil)
		require.NoError(t, err)
		require.Equal(t, []string{`"held"`}, read(t, r, 0))
		require.NoError(t, r.Close())

		require.NoError(t, holder.Process.Kill())
		_ = holder.Wait()
		p := mustOpen(t, path, nil)
		require.NoError(t, p.Close())
	}
}

// A second writer is refused even if it reaches the log through a link or another spelling of its path.
func TestAliases(t *testing.T) {
	dir := t.TempDir()
	p := mustOpen(t, filepath.Join(dir, "p"), nil)
	defer p.Close()
	plain := mustOpen(t, filepath.Join(dir, "b.jsonl"), nil)
	defer plain.Close()
	records := filepath.Join(dir, "p", "00000000000000000000.jsonl")
	link := func(make func(old, new string) error, old, new string) string {
		new = filepath.Join(dir, new)
		require.NoError(t, make(old, new))
		return new
	}
	testplan.NeedUnix(t, "symbolic links need a privilege on Windows")
	linked := link(os.Symlink, filepath.Join(dir, "p"), "p-link")
	for name, path := range map[string]string{
		"the directory again":        filepath.Join(dir, "p"),
		"a symbolic link to it":      linked,
		"its segment":                records,
		"a link to its segment":      link(os.Symlink, records, "s.jsonl"),
		"a plain file again":         plain.Path(),
		"a link to a plain file":     link(os.Symlink, plain.Path(), "b-link.jsonl"),
		"a second name of one":       link(os.Link, plain.Path(), "b-hard.jsonl"),
		"a second name of segment":   link(os.Link, records, "s-hard.jsonl"),
		"another name in other case": filepath.Join(dir, ".", "p", "..", "p"),
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Open(path, nil)
			require.Error(t, err)
			_, statErr := os.Lstat(path + ".index")
			if path != plain.Path() {
				require.ErrorIs(t, statErr, fs.ErrNotExist, "nothing was made")
			}
		})
	}
}

// A renamed directory stays locked, and its writer fails. A new directory with the old name is a separate log.
func TestRenamedDirectory(t *testing.T) {
	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	dir := t.TempDir()
	path, moved := filepath.Join(dir, "p"), filepath.Join(dir, "moved")
	p := mustOpen(t, path, nil)
	_, err := p.Append([]byte("1"))
	require.NoError(t, err)
	require.NoError(t, os.Rename(path, moved))
	_, err = Open(moved, nil)
	require.ErrorIs(t, err, ErrLocked)

	q := mustOpen(t, path, nil)
	_, err = p.Append([]byte("2"))
	require.ErrorIs(t, err, ErrReplaced, "it would go to a file that its name does not denote")
	require.Error(t, p.Close())
	require.NoError(t, q.Close())
	p = mustOpen(t, moved, nil)
	require.Equal(t, []string{"1", "2"}, read(t, p, 0), "unknown outcome: whole lines are adopted")
	require.NoError(t, p.Close())
}

// The files x and x.records share x.index, so they cannot have writers at the same time.
func TestSharedIndex(t *testing.T) {
	dir := t.TempDir()
	p := mustOpen(t, filepath.Join(dir, "x.records"), nil)
	writeFile(t, filepath.Join(dir, "x"), "{}\n")
	_, err := p.Append([]byte("1"))
	require.NoError(t, err)
	if other := segment.PlainPair(filepath.Join(dir, "x")); other.Index == filepath.Join(dir, "x.index") {
		_, err = Open(filepath.Join(dir, "x"), nil)
		require.ErrorIs(t, err, ErrLocked)
	}
	_, err = p.Append([]byte("2"))
	require.NoError(t, err)
	require.NoError(t, p.Close())
}

// A writer whose directory was moved does not save its durable watermark in a new log at the old path.
func TestMovedAway(t *testing.T) {
	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	dir := t.TempDir()
	path := filepath.Join(dir, "p")
	p := mustOpen(t, path, nil)
	for range 10 {
		_, err := p.Append([]byte(`"a record of some length"`))
		require.NoError(t, err)
	}
	require.NoError(t, os.Rename(path, filepath.Join(dir, "moved")))
	q := mustOpen(t, path, nil)
	_, err := q.Append([]byte("1"))
	require.NoError(t, err)
	require.NoError(t, q.Close())
	require.ErrorIs(t, p.Close(), ErrReplaced)
	for name, n := range map[string]int{"p": 1, "moved": 10} {
		r := mustOpen(t, filepath.Join(dir, name), nil)
		require.Len(t, read(t, r, 0), n)
		require.NoError(t, r.Close())
	}
}

// The error for a locked log is a single line. An append to a closed log fails with a BatchError.
func TestLockedOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.jsonl")
	p := mustOpen(t, path, nil)
	_, err := Open(path, nil)
	require.NotContains(t, err.Error(), "\n")
	require.NoError(t, p.Close())
	_, err = p.AppendBatch(nil)
	_, batch := errors.AsType[*BatchError](err)
	require.True(t, batch, "%v", err)
}

// A writer locks the directory and the active segment of a partition, or a plain file and its index. Close releases
// them.
func TestLocksTaken(t *testing.T) {
	for log, names := range map[string][]string{
		"p":       {"p", segment.PairAt("p", 0).Records},
		"f.jsonl": {"f.jsonl", "f.jsonl.index"},
	} {
		mem := vfstest.NewMem()
		for _, what := range []string{"made", "found"} {
			p := mustOpen(t, log, &Options{FS: mem})
			for _, name := range names {
				_, err := mem.Lock(name)
				require.ErrorIs(t, err, ErrLocked, "%s, %s", name, what)
			}
			require.NoError(t, p.Close())
			for _, name := range names {
				lock, err := mem.Lock(name)
				require.NoError(t, err, "%s, %s", name, what)
				require.NoError(t, lock.Close())
			}
		}
	}
}

// A writer takes its locks before it changes any file, and holds them until after its last change.
func TestLockedBeforeRecovery(t *testing.T) {
	pair := segment.PairAt("p", 0)
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.Append([]byte("1"))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	require.NoError(t, vfs.ReplaceFile(mem, pair.Records, []byte("1\ntorn"), 0o600))

	fault := vfstest.NewFault(mem, nil)
	p = mustOpen(t, "p", &Options{FS: fault})
	_, err = p.Append([]byte("2"))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	var locks, changes, unlocks []int
	for _, op := range fault.Ops() {
		switch {
		case op.Kind == vfstest.OpLock:
			locks = append(locks, op.N)
		case op.Kind == vfstest.OpClose && op.Path == "p":
			unlocks = append(unlocks, op.N)
		case op.Kind.Changes() && op.Kind != vfstest.OpOpen:
			changes = append(changes, op.N)
		}
	}
	require.Len(t, locks, 2)
	require.Len(t, unlocks, 1)
	require.Less(t, locks[1], changes[0])
	require.Less(t, changes[len(changes)-1], unlocks[0])
}

// If Open fails, it releases its locks.
func TestFailedOpenGivesUp(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
	meta := filepath.Join("p", filename.Partition)
	content, err := vfs.ReadFile(mem, meta, 1<<20)
	require.NoError(t, err)
	require.NoError(t, vfs.ReplaceFile(mem, meta, []byte("{"), 0o600))
	_, err = Open("p", &Options{FS: mem})
	require.Error(t, err)
	require.NoError(t, vfs.ReplaceFile(mem, meta, content, 0o600))
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
}

// Open fails if an editor replaces the records file after it was locked and before it is opened. The lock does not
// cover the new file, so another writer could have it.
func TestReplacedAfterLocking(t *testing.T) {
	pair := segment.PairAt("p", 0)
	for _, c := range []struct{ log, locked, replaced string }{
		{"p", pair.Records, pair.Records},
		{"f.jsonl", "f.jsonl", "f.jsonl"},
	} {
		mem := vfstest.NewMem()
		p := mustOpen(t, c.log, &Options{FS: mem})
		_, err := p.Append([]byte("1"))
		require.NoError(t, err)
		require.NoError(t, p.Close())
		content, err := vfs.ReadFile(mem, c.replaced, 1<<20)
		require.NoError(t, err)
		replaced := false
		fsys := doBehind(mem, opIs(vfstest.OpLock, c.locked), opIs(vfstest.OpOpen, c.replaced), func(mem *vfstest.Mem) {
			require.NoError(t, vfs.ReplaceFile(mem, c.replaced, content, 0o600))
			replaced = true
		})
		_, err = Open(c.log, &Options{FS: fsys})
		require.True(t, replaced)
		require.ErrorIs(t, err, ErrReplaced, c.replaced)
	}
}

// Open fails if the directory is replaced while it is being locked. It creates nothing in the new directory, which that
// lock does not cover.
func TestRenamedWhileLocking(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
	fsys := doBehind(mem, opIs(vfstest.OpLock, "p"), opIs(vfstest.OpStat, "p"), func(mem *vfstest.Mem) {
		require.NoError(t, mem.Rename("p", "moved"))
		require.NoError(t, mem.Mkdir("p", 0o700))
	})
	_, err := Open("p", &Options{FS: fsys})
	require.ErrorIs(t, err, ErrReplaced)
	names, err := mem.List("p")
	require.NoError(t, err)
	require.Empty(t, names, "nothing was made in the new directory")
	_, err = mem.Stat(filepath.Join("moved", filename.Partition))
	require.NoError(t, err)
}
