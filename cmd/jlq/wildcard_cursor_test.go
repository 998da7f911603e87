package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// appendTo adds a record for each minute to a partition or topic.
func (d logFolder) appendTo(name string, numbers ...int) {
	require.Equal(d.t, exitOK, run(d.args("append @"+name), strings.NewReader(minutes(numbers...)), io.Discard, io.Discard))
}

// TestGoldenCursorOfTree continues a stored cursor in rotated files, a decoded file, a partition and a missing file.
func TestGoldenCursorOfTree(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	require.NoError(t, os.CopyFS(d.dir, os.DirFS("../../testdata/cursor-v2")))
	d.log("logs/app.log", 7)
	d.log("logs/old.log", 5, 8)
	d.appendTo("logs/orders", 9)
	d.add("logs/pod.log", "2026-03-02T09:00:00Z stdout F "+strings.TrimSpace(minutes(10)))
	d.prints("cat --cursor-file @cursor --recursive @logs", minutes(7, 8, 9, 10))
}

// The stored cursor has skipped the archive. The copy has a new inode and time, so only its stored bytes identify it.
func TestGoldenCursorOfSkippedArchive(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	require.NoError(t, os.CopyFS(d.dir, os.DirFS("../../testdata/cursor-v2-skipped")))
	d.log("logs/app.log", 3)
	d.prints("cat --cursor-file @cursor --recursive @logs", minutes(3))
}

// The stored cursor has seen an empty app.log, whose later lines are now in an excluded file.
func TestGoldenCursorOfEmptyFile(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	golden, err := os.ReadFile("../../testdata/cursor-v2-empty/cursor")
	require.NoError(t, err)
	t.Chdir(d.dir)
	// Only its path identifies an empty file, and a cursor has the separators of the system that wrote it.
	cursor := strings.Replace(string(golden), `"logs/app.log"`, strconv.Quote(filepath.Join("logs", "app.log")), 1)
	require.NoError(t, os.WriteFile("cursor", []byte(cursor), 0o600))
	require.NoError(t, os.Mkdir("logs", 0o755))
	d.log("logs/app.log.1", 1)
	d.log("logs/app.log", 2)
	d.prints("cat --cursor-file cursor --recursive logs --exclude *.1", minutes(1, 2))
}

func TestCursorMergesNewRecordsByTime(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for _, start := range []int{0, 10} {
		d.log("a.log", start+1, start+5)
		d.log("b.log", start+3, start+4)
		d.appendTo("orders", start+2, start+6)
		d.prints("cat -n 2 --order time --cursor-file @cursor @a.log @b.log @orders", minutes(start+1, start+2))
		d.prints("cat --order time --cursor-file @cursor @a.log @b.log @orders", minutes(start+3, start+4, start+5, start+6))
	}
}

func TestStartOfCursorInSeveralLogs(t *testing.T) {
	for command, want := range map[string][]int{
		"cat -o end":                       {},
		"tail -n 3":                        {4, 2, 5},
		"tail -n 3 --order time":           {3, 4, 5},
		"cat --since 2026-03-02T08:53:00Z": {3, 4, 5},
	} {
		d := logFolder{t, t.TempDir()}
		d.log("a.log", 1, 3)
		d.log("b.log", 0, 4)
		d.appendTo("orders", 2, 5)
		line := command + " --cursor-file @.cursor --recursive @"
		d.prints(line, minutes(want...))
		d.log("a.log", 6)
		d.log("new.log", 7)
		d.appendTo("orders", 8)
		d.prints(line, minutes(6, 7, 8))
	}
}

// A search of a directory leaves out empty rotated files, but they are not missing.
func TestCursorPassesDayWithoutRecords(t *testing.T) {
	for _, logs := range []string{"@app.log*", "--recursive @"} {
		d := logFolder{t, t.TempDir()}
		line := "cat --fail-on-warning --cursor-file @.cursor " + logs
		d.log("app.log", 1)
		d.prints(line, minutes(1))
		require.NoError(t, os.Rename(filepath.Join(d.dir, "app.log"), filepath.Join(d.dir, "app.log.2")))
		require.NoError(t, os.WriteFile(filepath.Join(d.dir, "app.log.1"), nil, 0o600))
		d.log("app.log", 2)
		d.prints(line, minutes(2))
	}
}

func TestCursorCountsOffsetsOfSkippedLines(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.add("a.log", "10", "11")
	d.prints("cat -o end --cursor-file @cursor @*.log", "")
	d.add("a.log", "12")
	d.prints("cat --offsets --cursor-file @cursor @*.log", "2 12")
}

func TestConvertedCursorCountsEarlierFiles(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"app.log.2", "app.log.1", "app.log"} {
		d.log(name, i)
	}
	d.prints("cat --cursor-file @cursor @app.log", minutes(2))
	d.log("app.log", 3)
	d.says("cat --fail-on-warning --cursor-file @cursor @app.log*", minutes(3), "2 files before its earlier position counted as read")
	d.log("app.log", 4)
	d.prints("cat --cursor-file @cursor @app.log", minutes(4))
}

func TestCursorOfPartitionTakesInOthers(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.appendTo("orders", 1)
	d.appendTo("mail", 2)
	d.prints("cat --cursor-file @cursor @orders", minutes(1))
	d.appendTo("orders", 3)
	d.prints("cat --cursor-file @cursor @mail @orders", minutes(2, 3))
	d.appendTo("orders", 4)
	d.rotate("orders", "old")
	d.appendTo("orders", 5)
	d.prints("cat --cursor-file @cursor @mail @old @orders", minutes(4, 5))
}

func TestCursorReadsPastFailingLogs(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.log("a.log", 1, 2)
	d.rotate("a.log", "a.log.gz")
	archive := filepath.Join(d.dir, "a.log.gz")
	whole, err := os.ReadFile(archive)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(archive, whole[:len(whole)-4], 0o600))
	d.log("b.log", 3)
	for _, c := range []struct {
		logs, want string
		code       int
	}{
		{"@a.log.gz @b.log", minutes(1, 2, 3), exitInvalid},
		{"@a.log.gz @b.log", "", exitInvalid},
		{"--on-bad skip @a.log.gz @b.log", "", exitOK},
		{"@a.log.gz @b.log @missing.log", "", exitUsage},
	} {
		var stdout, stderr bytes.Buffer
		require.Equal(t, c.code, run(d.args("cat --cursor-file @cursor "+c.logs), nil, &stdout, &stderr), &stderr)
		require.Equal(t, c.want, stdout.String())
		require.NotEmpty(t, stderr.String())
	}
}

func TestCursorKeepsRestOfFileThatIsLeftOut(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.log("a.log", 1)
	d.log("b.log", 2, 3)
	d.prints("cat -n 2 --cursor-file @cursor @a.log @b.log", minutes(1, 2))
	d.prints("cat --cursor-file @cursor @a.log", "")
	d.prints("cat --cursor-file @cursor @a.log @b.log", minutes(3))
	require.NoError(t, os.Remove(filepath.Join(d.dir, "b.log")))
	d.fails("cat --cursor-file @cursor @a.log @b.log", "b.log: no such log")
}

func TestCursorOfWildcardCanGoBack(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.log("a.log", 1)
	d.prints("cat --cursor-file @cursor @*", minutes(1))
	d.log("a.log", 2)
	var stderr bytes.Buffer
	require.Equal(t, exitMissing, run(d.args("cat --where .tss>0 --cursor-file @cursor @*"), nil, io.Discard, &stderr))
	require.Regexp(t, `run: mv \S*cursor\.prev`, stderr.String())
	d.prints("cat --cursor-file @cursor @*", "")
	d.rotate("cursor.prev", "cursor")
	d.prints("cat --cursor-file @cursor @*", minutes(2))
}

func TestRetryDelaysNoOtherLog(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.log("app.log", 1)
	expect := d.follow("app.log @error.log @orders --retry", "app.log")
	expect(minutes(1))
	d.log("error.log", 2)
	expect(minutes(2))
	d.appendTo("orders", 3)
	expect(minutes(3))
}

func TestFollowerKeepsFileThatWasMovedAway(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.log("app.log", 1)
	expect := d.follow("*.log", "app.log")
	expect(minutes(1))
	require.NoError(t, os.Mkdir(filepath.Join(d.dir, "old"), 0o700))
	d.rotate("app.log", "old/app.log.1")
	d.log("app.log", 2)
	expect(minutes(2))
	d.log("old/app.log.1", 3)
	expect(minutes(3))
}

func TestFollowerWithCursorReadsTree(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.appendTo("orders", 1)
	expect := d.follow(" --recursive --cursor-file @cursor", "app.log")
	expect(minutes(1))
	d.log("app.log", 2)
	expect(minutes(2))
	d.appendTo("orders", 3)
	expect(minutes(3))
}

// A rotation comes between the two parts of a container's long line.
func TestCursorReportsSplitMessage(t *testing.T) {
	const stamp = "2026-03-02T08:00:00.000000001Z stdout "
	for _, readBefore := range []bool{false, true} {
		d := logFolder{t, t.TempDir()}
		const line = "cat --cursor-file @cursor @0.log*"
		d.add("0.log", stamp+`F {"n":1}`)
		if readBefore {
			d.add("0.log", stamp+`P {"msg":"first part, `)
		}
		d.prints(line, `{"n":1}`)
		if !readBefore {
			d.add("0.log", stamp+`P {"msg":"first part, `)
		}
		d.rotate("0.log", "0.log.20260302-080002")
		d.add("0.log", stamp+`F second part"}`)
		var stdout, stderr bytes.Buffer
		require.Equal(t, exitOK, run(d.args(line), nil, &stdout, &stderr), &stderr)
		require.Contains(t, stdout.String(), "first part")
		require.Contains(t, stderr.String(), "split messages")
		d.prints(line, "")
	}
}

// A transfer delivers the new current file before the rotated one.
func TestFollowerWaitsForRotatedFile(t *testing.T) {
	testplan.Concurrent(t)
	testplan.NeedUnix(t, "it replaces a file that is open")
	d := logFolder{t, t.TempDir()}
	d.log("app.log", 1)
	expect := d.follow("*.log* --cursor-file @cursor", "app.log")
	expect(minutes(1))
	d.log("upload", 4)
	d.rotate("upload", "app.log")
	d.log("other.log", 2) // The listing that finds this file has found the replacement too.
	expect(minutes(2))
	d.log("upload", 1, 3)
	d.rotate("upload", "app.log.1")
	expect(minutes(3, 4))
}

func TestCursorWithExclusions(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	const line = "cat --cursor-file @.cursor --recursive @ "
	d.log("app.log", 1)
	d.log("debug.log", 2)
	d.prints(line, minutes(1, 2))
	d.log("app.log", 3)
	d.rotate("app.log", "app.log.1.gz")
	d.log("app.log", 4)
	d.log("debug.log", 5)
	d.prints(line+"--exclude *.gz --exclude debug.log", minutes(3, 4))
	d.rotate("debug.log", "debug.log.1")
	d.log("debug.log", 6)
	d.prints(line+"--exclude *.gz --exclude debug.log", "")
	d.prints(line, minutes(5, 6))
}
