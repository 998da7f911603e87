package bench

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

// requests returns records with the numbers from first on, of which one in fifty is an error.
func requests(tb testing.TB, first, count int) (text []byte) {
	r := testplan.Rand(tb)
	for n := first; n < first+count; n++ {
		level := "info"
		if n%50 == 0 {
			level = "error"
		}
		text = fmt.Appendf(text, `{"ts":%d,"level":%q,"id":"%016x","msg":"request served from the cache of the nearest region"}`+"\n", 1772400000+n, level, r.Uint64())
	}
	return text
}

// BenchmarkCursorAfterCompression continues a cursor whose file a rotation has compressed. Its peer reads that archive once.
func BenchmarkCursorAfterCompression(b *testing.B) {
	const records = 400_000
	jlq, dir := newFixtures(b).jlq(b), b.TempDir()
	log, cursor := filepath.Join(dir, "app.log"), filepath.Join(dir, "cursor")
	job := []string{jlq, "cat", "--cursor-file", cursor, log + "*"}
	read, rest, next := requests(b, 0, records), requests(b, records, 100), requests(b, records+100, 100)
	require.NoError(b, os.WriteFile(log, read, 0o600))
	pipeTo(b, io.Discard, job...)
	saved, err := os.ReadFile(cursor)
	require.NoError(b, err)

	var archive bytes.Buffer
	w := gzip.NewWriter(&archive)
	_, err = w.Write(append(read, rest...))
	require.NoError(b, errors.Join(err, w.Close(), os.WriteFile(log+".1.gz", archive.Bytes(), 0o600), os.Remove(log), os.WriteFile(log, next, 0o600)))
	require.EqualValues(b, len(rest)+len(next), pipeTo(b, io.Discard, job...))
	for _, side := range []struct {
		name string
		args []string
	}{{"count", []string{jlq, "count", log + ".1.gz"}}, {"jlq", job}} {
		b.Run(side.name, func(b *testing.B) {
			var m Meter
			for b.Loop() {
				require.NoError(b, os.WriteFile(cursor, saved, 0o600))
				m.addCommand(runToStatus(b, 0, side.args))
			}
			m.Report(b)
		})
	}
}

// BenchmarkCursorPartitionInTree filters a tree that holds one partition, with a new cursor. Its peer names the partition.
func BenchmarkCursorPartitionInTree(b *testing.B) {
	jlq, tree := newFixtures(b).jlq(b), b.TempDir()
	write := exec.Command(jlq, "append", "--sync", "os", filepath.Join(tree, "app"))
	write.Stdin = bytes.NewReader(requests(b, 0, 1_000_000))
	require.NoError(b, write.Run())
	for _, side := range []struct {
		name string
		logs []string
	}{{"alone", []string{filepath.Join(tree, "app")}}, {"jlq", []string{"--recursive", tree}}} {
		b.Run(side.name, func(b *testing.B) {
			var m Meter
			for b.Loop() {
				job := []string{jlq, "cat", "--where", "level=error", "--cursor-file", filepath.Join(b.TempDir(), "cursor")}
				m.addCommand(runToStatus(b, 0, append(job, side.logs...)))
			}
			m.Report(b)
		})
	}
}

// BenchmarkFollowBesideQuietLogs follows a log that gets a line every 10 ms, beside 2 and 200 logs that get none.
func BenchmarkFollowBesideQuietLogs(b *testing.B) {
	jlq := newFixtures(b).jlq(b)
	for _, quiet := range []int{2, 200} {
		b.Run(fmt.Sprint(quiet), func(b *testing.B) {
			f := followBusyLog(b, jlq, quiet)
			var m Meter
			for b.Loop() {
				before := f.cpu()
				for range 200 {
					f.writeLine()
					time.Sleep(10 * time.Millisecond)
				}
				m.add("cpu-ms", millis(f.cpu()-before))
			}
			m.Report(b)
		})
	}
}

// A follower reads the first bytes of each file that it examines, so its reads show how many those are.
func TestGuardFollowerExaminesOnlyChangedFiles(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	const quiet, lines = 100, 300
	f := followBusyLog(t, jlqtest.Binary(t), quiet)
	before, began := f.reads(), time.Now()
	for range lines {
		f.writeLine()
	}
	// It examines all files when it lists them, and when a wait ends without a notification. Each takes a second to come.
	seconds := 2 + int(time.Since(began).Seconds())
	require.Less(t, f.reads()-before, 20*lines+4*quiet*seconds)
}

// busyFollower is a process that follows a wildcard, of whose logs only one grows.
type busyFollower struct {
	tb   testing.TB
	proc string // its directory in /proc
	busy *os.File
	out  *bufio.Reader
}

// followBusyLog returns once the follower has printed the first line of each log.
func followBusyLog(tb testing.TB, jlq string, quiet int) *busyFollower {
	dir := tb.TempDir()
	for i := range quiet {
		require.NoError(tb, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%c%c.log", 'a'+i/26, 'a'+i%26)), []byte(idleRecord+"\n"), 0o600))
	}
	busy, err := os.Create(filepath.Join(dir, "busy.log"))
	require.NoError(tb, err)
	cmd := exec.Command(jlq, "tail", "-f", "-n", "+1", filepath.Join(dir, "*.log"))
	out, err := cmd.StdoutPipe()
	require.NoError(tb, err)
	require.NoError(tb, cmd.Start())
	tb.Cleanup(func() {
		require.NoError(tb, errors.Join(cmd.Process.Kill(), busy.Close()))
		require.Error(tb, cmd.Wait())
	})
	f := &busyFollower{tb: tb, proc: fmt.Sprint("/proc/", cmd.Process.Pid), busy: busy, out: bufio.NewReader(out)}
	for range quiet {
		f.awaitLine()
	}
	f.writeLine()
	return f
}

// writeLine appends a line to the busy log, and waits until the follower has printed it.
func (f *busyFollower) writeLine() {
	_, err := f.busy.WriteString(idleRecord + "\n")
	require.NoError(f.tb, err)
	f.awaitLine()
}

func (f *busyFollower) awaitLine() {
	line, err := f.out.ReadString('\n')
	require.NoError(f.tb, err)
	require.Equal(f.tb, idleRecord+"\n", line)
}

// reads returns how many system calls of the follower have read something.
func (f *busyFollower) reads() (n int) {
	text, err := os.ReadFile(f.proc + "/io")
	if errors.Is(err, os.ErrNotExist) {
		f.tb.Skip("the kernel does not count the reads of a process")
	}
	require.NoError(f.tb, err)
	_, count, _ := strings.Cut(string(text), "syscr:")
	_, err = fmt.Sscan(count, &n)
	require.NoError(f.tb, err)
	return n
}

// cpu returns how long the threads of the follower have run.
func (f *busyFollower) cpu() (total time.Duration) {
	threads, err := filepath.Glob(f.proc + "/task/*/schedstat")
	require.NoError(f.tb, err)
	for _, path := range threads {
		text, err := os.ReadFile(path)
		require.NoError(f.tb, err)
		var ran time.Duration
		_, err = fmt.Sscan(string(text), &ran)
		require.NoError(f.tb, err)
		total += ran
	}
	return total
}
