package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// logFolder is a directory of plain files whose records are numbers.
type logFolder struct {
	t   *testing.T
	dir string
}

func (d logFolder) add(name string, lines ...string) {
	f, err := os.OpenFile(filepath.Join(d.dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(d.t, err)
	_, err = f.WriteString(strings.Join(lines, "\n") + "\n")
	require.NoError(d.t, err)
	require.NoError(d.t, f.Close())
}

// args splits a command line, in which @ stands for the directory.
func (d logFolder) args(line string) []string {
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.Replace(args[i], "@", d.dir+string(filepath.Separator), 1)
	}
	return args
}

// prints checks that a command succeeds with the given records and no message.
func (d logFolder) prints(line, want string) {
	d.t.Helper()
	var stdout, stderr bytes.Buffer
	code := run(d.args(line), nil, &stdout, &stderr)
	require.Empty(d.t, stderr.String(), line)
	require.Equal(d.t, exitOK, code, line)
	require.Equal(d.t, strings.Fields(want), strings.Fields(stdout.String()), line)
}

func (d logFolder) fails(line, message string) {
	d.t.Helper()
	var stdout, stderr bytes.Buffer
	require.Equal(d.t, exitUsage, run(d.args(line), nil, &stdout, &stderr), line)
	require.Contains(d.t, stderr.String(), message)
	require.Empty(d.t, stdout.String())
}

func TestCursorOverDailyFiles(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.fails("cat --cursor-file @quoted @app-*.log", "no such log")
	d.add("app-2026-12-30.log", "1")
	d.prints("cat --cursor-file @shell @app-2026-12-30.log", "1")
	d.prints("cat --cursor-file @quoted @app-*.log", "1")

	d.add("app-2026-12-30.log", "2")
	d.add("app-2026-12-30.log.1", "3")
	d.add("app-2026-12-31.log", "4")
	d.prints("cat --cursor-file @shell @app-2026-12-30.log @app-2026-12-31.log", "2 3 4")
	d.prints("cat --cursor-file @quoted @app-*.log", "2 3 4")
	d.prints("tail -n 2 --cursor-file @last @app-*.log", "3 4")
	d.prints("tail -n 0 --cursor-file @end @app-*.log", "")
	for _, want := range []string{"1 2", ""} { // A cursor that has only ever seen one file stays in it.
		d.prints("cat --cursor-file @single @app-2026-12-30.log", want)
	}

	require.NoError(t, os.Remove(filepath.Join(d.dir, "app-2026-12-30.log")))
	d.add("app-2027-01-01.log", "5")
	d.prints("cat --cursor-file @shell @app-2027-01-01.log", "5")
	d.prints("cat --cursor-file @quoted @app-2026-12-30.log @app-2026-12-31.log @app-2027-01-01.log", "5") // The first is gone by now.
	d.prints("cat --cursor-file @end @app-*.log", "5")

	d.add("app-error-2027-01-01.log", "6")
	d.prints("cat --cursor-file @quoted @app-*.log", "6")
	require.Equal(t, exitInvalid, run(d.args("cat --cursor-file @single @app-error-*.log"), nil, io.Discard, io.Discard))
}

func TestCursorWithoutCurrentFile(t *testing.T) {
	for _, rotated := range []string{"app.log.1", "app.log-20260301"} {
		d := logFolder{t, t.TempDir()}
		d.add("app.log", "1")
		d.prints("cat --cursor-file @name @app.log", "1")
		d.prints("cat --cursor-file @wildcard @app.log*", "1")
		d.add("app.log", "2")
		require.NoError(t, os.Rename(filepath.Join(d.dir, "app.log"), filepath.Join(d.dir, rotated)))
		d.fails("cat --cursor-file @new @app.log", "no such log")
		for _, want := range []string{"2", "", "3"} {
			if want == "3" {
				d.add("app.log", "3")
			}
			d.prints("cat --cursor-file @name @app.log", want)
			d.prints("cat --cursor-file @wildcard @app.log*", want)
		}
	}
}

// Retention has emptied the directory of the old files, and that of the log is missing for one run.
func TestCursorOutlastsSearchWithoutLogs(t *testing.T) {
	const job = "cat --cursor-file @cursor --recursive @logs"
	record := func(n int) string { return fmt.Sprintf(`{"ts":%d,"level":"info","msg":"m"}`, 1772441400+n) }
	d := logFolder{t, t.TempDir()}
	live, old := filepath.Join(d.dir, "logs", "live"), filepath.Join(d.dir, "logs", "old")
	require.NoError(t, os.MkdirAll(live, 0o700))
	require.NoError(t, os.MkdirAll(old, 0o700))
	d.add("logs/old/app.log.1", record(1))
	d.add("logs/live/app.log", record(2))
	d.prints(job, record(2)+" "+record(1)) // A search reads directories in the order of their paths.

	d.add("logs/live/app.log", record(3))
	require.NoError(t, os.Remove(filepath.Join(old, "app.log.1")))
	require.NoError(t, os.Rename(live, filepath.Join(d.dir, "absent")))
	d.fails(job, "found no logs")
	require.NoError(t, os.Rename(filepath.Join(d.dir, "absent"), live))
	d.prints(job, record(3))
}

func TestRotatedSetHasOneOrder(t *testing.T) {
	records := []string{`{"n":1}`, `{"n":2}`, `{"n":3}`}
	for _, names := range [][]string{
		{"app.2.log", "app.1.log", "app.log"},
		{"app.log.2", "app.log.1", "app.log"},
		{"app-2026-03-01.log", "app-2026-03-01.log.1", "app-2026-03-02.log"},
		{"app20260301.log", "app20260301_001.log", "app20260302.log"},
	} {
		d := logFolder{t, t.TempDir()}
		for i, name := range names {
			d.add(name, records[i])
		}
		for _, line := range []string{"cat --recursive @", "cat @app*", "cat --cursor-file @cursor @app*"} {
			d.prints(line, strings.Join(records, " "))
		}
	}
}

func TestNumberedFilesHaveOneDirection(t *testing.T) {
	timed := `{"time":"2026-03-01T00:00:0%dZ"}`
	for _, c := range []struct {
		record      string
		names, ages []string // in the order of their records, and of their modification times
	}{
		{timed, []string{"app.log.1", "app.log.2", "app.log.3"}, []string{"app.log.3", "app.log.2", "app.log.1"}},
		{timed, []string{"app.log.3", "app.log.2", "app.log.1"}, []string{"app.log.1", "app.log.2", "app.log.3"}},
		{`{"n":%d}`, []string{"app.log.1", "app.log.2", "app.log.3"}, []string{"app.log.1", "app.log.2", "app.log.3"}},
	} {
		d := logFolder{t, t.TempDir()}
		var want []string
		for i, name := range append(c.names, "app.log") {
			want = append(want, fmt.Sprintf(c.record, i))
			d.add(name, want[i])
		}
		for i, name := range c.ages {
			require.NoError(t, os.Chtimes(filepath.Join(d.dir, name), time.Time{}, time.Now().Add(time.Duration(i-9)*time.Hour)))
		}
		for _, line := range []string{"cat --recursive @", "cat @app*", "cat --cursor-file @cursor @app*"} {
			d.prints(line, strings.Join(want, " "))
		}
		d.prints("cat --cursor-file @cursor @app*", "")
	}
}

func TestCursorStaysWithinWildcard(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"app-2026-03-30-1.log", "app-2026-03-30-2.log", "app-2026-03-31-1.log", "app-2026-04-01-1.log"} {
		d.add(name, fmt.Sprint(i))
	}
	d.prints("cat --cursor-file @instance @app-*-1.log", "0 2 3")
	d.prints("cat --cursor-file @month @app-2026-03-*.log", "0 1 2")
	d.add("app-2026-03-31-1.log", "4")
	d.prints("cat --cursor-file @month @app-2026-04-*.log", "4 3")
}

func TestCursorStopsAtLastNamedFile(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"app-2026-03-30.log", "app-2026-03-31.log", "app-2026-03-31.log.1", "app-2026-04-01.log", "app-2026-04-02.log"} {
		d.add(name, fmt.Sprint(i))
	}
	d.prints("tail -n 1 --cursor-file @last @app-2026-03-30.log @app-2026-03-31.log", "2")
	d.prints("cat --cursor-file @cursor @app-2026-03-30.log @app-2026-03-31.log", "0 1 2")
	d.prints("cat --cursor-file @cursor @app-2026-03-31.log", "")
	d.prints("cat --cursor-file @cursor @app-2026-04-01.log", "3")
	d.prints("cat --cursor-file @last @app-2026-04-02.log", "3 4")
}

func TestUnreadableDayIsReported(t *testing.T) {
	for _, c := range [][2]string{{".zip", "app-2026-03-04.log"}, {".tar.gz", "app-2026-03-04.log"}, {".zip", "app.log"}} {
		d := logFolder{t, t.TempDir()}
		d.add("app-2026-03-01.log", "1")
		d.add("app-2026-03-01.log"+c[0], "a copy")
		d.add("app-2026-03-02.log"+c[0], "2")
		d.add(c[1], "4")
		var stdout, stderr bytes.Buffer
		require.Equal(t, exitInvalid, run(d.args("cat --cursor-file @cursor @app*.log"), nil, &stdout, &stderr))
		require.Equal(t, "1\n4\n", stdout.String())
		require.Contains(t, stderr.String(), "missed the records in app-2026-03-02.log"+c[0]+";")
		d.prints("cat --cursor-file @cursor @app*.log", "")
	}
}

func TestLinkToCurrentDayIsReadOnce(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	link, shell, all := filepath.Join(d.dir, "current.log"), "@current.log", ""
	for _, day := range []string{"1", "2"} {
		name := "app-2026-03-0" + day + ".log"
		d.add(name, day)
		testplan.Symlink(t, name, link)
		shell, all = shell+" @"+name, all+" "+day
		d.prints("cat --cursor-file @quoted @*.log", day)
		d.prints("cat --cursor-file @shell "+shell, day)
		d.prints("cat @*.log", all)
		require.NoError(t, os.Remove(link))
	}
}

func TestWorkersWithNamesOfRotatedFiles(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"worker.2.log", "worker.1.log", "worker.log"} {
		d.add(name, fmt.Sprint(i))
		d.age(name)
	}
	d.prints("cat --cursor-file @cursor @worker*.log", "0 1 2")
	d.add("worker.2.log", "3")
	d.prints("cat --cursor-file @cursor @worker*.log", "3")
	d.prints("cat --cursor-file @cursor @worker*.log", "")
}

func TestExistingNameIsNoWildcard(t *testing.T) {
	d := logFolder{t, filepath.Join(t.TempDir(), "logs[1]")}
	require.NoError(t, os.Mkdir(d.dir, 0o700))
	d.add("a1.log", "1")
	d.add(".hidden.log", "0")
	d.prints("cat @a[1].log", "1")
	d.add("a[1].log", "2")
	d.prints("cat @a[1].log", "2")
	d.prints("cat @*.log", "1 2")
}

// The shells of Windows leave every wildcard to the command.
func TestNegatedWildcard(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.add("api.log", "1")
	d.add("debug.log", "2")
	d.add("web.log", "3")
	d.add(".hidden.log", "4")
	d.prints("cat @[!d]*.log", "1 3")
	d.prints("cat --cursor-file @seen @[!d]*.log", "1 3")
}

func TestWildcardInEachList(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.add("a.jsonl", `{"level":"warn"}`)
	d.add("b.jsonl", `{"level":"info"}`)
	d.add("Thumbs.db", "x")
	d.prints("count @*", "2")
	d.prints("grep -h info @?.jsonl", `{"level":"info"}`)
	d.prints("filter --level warn @*.jsonl", `{"level":"warn"}`)
	d.fails("count --next @*.jsonl", "takes one LOG")
	d.fails("count @*.db", "no such log")
	for _, line := range []string{"append @all @*.jsonl", "index @*.jsonl", "verify @*"} {
		var out bytes.Buffer
		require.Equal(t, exitOK, run(d.args(line), nil, &out, &out), "%s: %s", line, &out)
	}
	d.prints("count @all", "2")
	require.FileExists(t, filepath.Join(d.dir, "b.jsonl.index"))
	if runtime.GOOS == "windows" {
		d.prints("count @*.JSONL", "2")
	}
}

func TestFollowDailyFiles(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.add("app-2026-12-30.log", "1", "2")
	d.add("app-2026-12-31.log", "3")
	d.age("app-2026-12-30.log", "app-2026-12-31.log")
	out, stdout := io.Pipe()
	done := make(chan struct{})
	go func() {
		var stderr bytes.Buffer
		run(d.args("tail -f -n 2 @app-*.log"), nil, stdout, &stderr)
		stdout.CloseWithError(errors.New(stderr.String()))
		close(done)
	}()
	expect := func(want string) {
		got := make([]byte, len(want))
		_, err := io.ReadFull(out, got)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	expect("2\n3\n")
	d.add("app-2027-01-01.log", "4")
	d.age("app-2027-01-01.log")
	expect("4\n")
	require.NoError(t, out.Close())
	d.add("app-2027-01-01.log", "5") // The failure to print this record ends the command.
	<-done
}

// age makes files look old, so that a follower does not wait for late writes to them.
func (d logFolder) age(names ...string) {
	for _, name := range names {
		require.NoError(d.t, os.Chtimes(filepath.Join(d.dir, name), time.Time{}, time.Now().Add(-time.Hour)))
	}
}

func TestResetSaysThatItSkipsRotatedFiles(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.log("app.log", 1)
	d.says("consume -g ship @app.log", minutes(1), "")
	d.log("app.log", 2)
	d.rotate("app.log", "app.log.1")
	d.log("app.log", 3)
	for _, warns := range []bool{true, false} {
		var stderr bytes.Buffer
		require.Equal(t, exitOK, run(d.args("group reset @app.log ship start"), nil, io.Discard, &stderr))
		require.Equal(t, warns, strings.Contains(stderr.String(), "skips any unread records"), &stderr)
	}
}
