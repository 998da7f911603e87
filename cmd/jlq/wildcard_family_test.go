package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// namingSchemes lists the names of three files of a log, oldest first. If the program renames its files, it always
// writes to the last name.
var namingSchemes = []struct {
	program, wildcard, names string
	renames                  bool
}{
	{"logrotate", "app.log*", "app.log.2 app.log.1 app.log", true},
	{"logrotate delaycompress", "app.log*", "app.log.2.gz app.log.1 app.log", true},
	{"logrotate dateext", "app.log*", "app.log-20261231.gz app.log-20270101.gz app.log", true},
	{"logrotate day first", "app.log*", "app.log-31-12-2026 app.log-01-01-2027 app.log", true},
	{"newsyslog", "app.log*", "app.log.1.gz app.log.0.gz app.log", true},
	{"Docker", "3f9a-json.log*", "3f9a-json.log.2 3f9a-json.log.1 3f9a-json.log", true},
	{"kubelet", "0.log*", "0.log.20261231-100000.gz 0.log.20270101-100000 0.log", true},
	{"lumberjack", "app*.log", "app-2026-12-31T10-00-00.000.log app-2027-01-01T10-00-00.000.log app.log", true},
	{"Caddy", "app*", "app-2026-12-31T10-00-00.000-time.log.gz app-2027-01-01T10-00-00.000-size.log.gz app.log", true},
	{"pm2", "api-out*.log", "api-out__2026-12-31_00-00-00.log api-out__2027-01-01_00-00-00.log api-out.log", true},
	{"Python", "app.log*", "app.log.2026-12-31_23 app.log.2027-01-01_00 app.log", true},
	{"loguru", "app*.log", "app.2026-12-31_10-00-00_123456.log app.2027-01-01_10-00-00_000001.log app.log", true},
	{"spdlog", "app*.log", "app.2.log app.1.log app.log", true},
	{"MongoDB", "mongod.log*", "mongod.log.2026-12-31T10-00-00 mongod.log.2027-01-01T10-00-00 mongod.log", true},
	{"Log4j index", "app*.log", "app-1.log app-2.log app.log", true},
	{"Log4j month first", "app*", "app-12-31-2026-1.log.gz app-01-01-2027-1.log.gz app.log", true},
	{"java.util.logging", "java*.log", "java2.log java1.log java0.log", true},
	{"rotating-file-stream", "*app.log", "20261231-0000-01-app.log 20270101-0000-01-app.log app.log", true},
	{"winston tailable", "app*.log", "app2.log app1.log app.log", true},
	{"winston", "app*.log", "app.log app1.log app2.log", false},
	{"winston maxFiles", "app*.log", "app9.log app10.log app11.log", false},
	{"winston daily", "app-*", "app-2026-12-31.log app-2026-12-31.log.1 app-2027-01-01.log", false},
	{"winston day first", "app-*.log", "app-31-12-2026.log app-01-01-2027.log app-02-01-2027.log", false},
	{"file-stream-rotator", "app.log*", "app.log app.log.1 app.log.2", false},
	{"pino-roll", "app.*.log", "app.1.log app.2.log app.3.log", false},
	{"pino-roll date", "app.*.log", "app.2026-12-31.9.log app.2026-12-31.10.log app.2027-01-01.1.log", false},
	{"pino-roll suffix", "app.log.*", "app.log.9 app.log.10 app.log.11", false},
	{"Serilog", "log*.json", "log.json log_001.json log_002.json", false},
	{"Serilog daily", "log*.json", "log20261231.json log20261231_001.json log20270101.json", false},
	{"rotatelogs", "access.*", "access.1798675200 access.1798761600 access.1798848000", false},
	{"PostgreSQL", "pg-*.json", "pg-2026-12-31_000000.json pg-2027-01-01_000000.json pg-2027-01-01_101500.json", false},
	{"day of the month", "app-*.log", "app-30.log app-31.log app-01.log", false},
}

// minutes returns a record for each of the given minutes.
func minutes(numbers ...int) (text string) {
	for _, n := range numbers {
		text += fmt.Sprintf("{\"ts\":%d}\n", 1772441400+60*n)
	}
	return text
}

// log appends records to a file, and gives it the time of the last one.
func (d logFolder) log(name string, numbers ...int) {
	d.add(name, strings.Fields(minutes(numbers...))...)
	require.NoError(d.t, os.Chtimes(filepath.Join(d.dir, name), time.Time{}, time.Unix(int64(1772441400+60*slices.Max(numbers)), 0)))
}

// rotate renames a file, and compresses it if the new name says so.
func (d logFolder) rotate(from, to string) {
	from, to = filepath.Join(d.dir, from), filepath.Join(d.dir, to)
	if filepath.Ext(to) != ".gz" {
		require.NoError(d.t, os.Rename(from, to))
		return
	}
	info, err := os.Stat(from)
	require.NoError(d.t, err)
	text, err := os.ReadFile(from)
	require.NoError(d.t, err)
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(text)
	require.NoError(d.t, err)
	require.NoError(d.t, w.Close())
	require.NoError(d.t, os.WriteFile(to, packed.Bytes(), 0o600))
	require.NoError(d.t, os.Chtimes(to, time.Time{}, info.ModTime()))
	require.NoError(d.t, os.Remove(from))
}

// says checks that a command succeeds with the given output and message.
func (d logFolder) says(line, want, message string) {
	d.t.Helper()
	var stdout, stderr bytes.Buffer
	require.Equal(d.t, exitOK, run(d.args(line), nil, &stdout, &stderr), &stderr)
	require.Equal(d.t, want, stdout.String())
	require.Contains(d.t, stderr.String(), message)
}

// follow starts a follower, and returns a check of its next output. A record in the file called last ends it.
func (d logFolder) follow(wildcard, last string) (expect func(want string)) {
	out, stdout := io.Pipe()
	done := make(chan struct{})
	go func() {
		var stderr bytes.Buffer
		run(d.args("tail -f --idle-timeout 1m @"+wildcard), nil, stdout, &stderr)
		stdout.CloseWithError(fmt.Errorf("%s: %s", wildcard, &stderr))
		close(done)
	}()
	d.t.Cleanup(func() {
		require.NoError(d.t, out.Close())
		d.log(last, 99)
		<-done
	})
	lines := bufio.NewReader(out)
	return func(want string) {
		for line := range strings.Lines(want) {
			got, err := lines.ReadString('\n')
			require.NoError(d.t, err, last)
			require.Equal(d.t, line, got, last)
		}
	}
}

// fill writes the minutes 1 to 7 to three files. It calls started after the first two.
func (d logFolder) fill(names []string, renames bool, started func()) {
	for i, name := range names {
		if renames {
			name = names[2]
		}
		if i == 0 {
			d.log(name, 1, 2)
			started()
			d.log(name, 3)
		} else {
			d.log(name, 2*i+2, 2*i+3)
		}
		if name != names[i] {
			d.rotate(name, names[i])
		}
	}
}

func TestNamingSchemes(t *testing.T) {
	for _, c := range namingSchemes {
		t.Run(c.program, func(t *testing.T) {
			d, names := logFolder{t, t.TempDir()}, strings.Fields(c.names)
			resume := "cat --cursor-file @cursor @" + c.wildcard
			d.fill(names, c.renames, func() { d.prints(resume, minutes(1, 2)) })
			d.prints(resume, minutes(3, 4, 5, 6, 7))
			d.prints("cat @"+c.wildcard, minutes(1, 2, 3, 4, 5, 6, 7))
			d.prints("tail -n 3 --cursor-file @new @"+c.wildcard, minutes(5, 6, 7))
			for i, name := range names[:2] {
				require.NoError(t, os.Remove(filepath.Join(d.dir, name)))
				d.log(names[2], 8+i)
				d.prints(resume, minutes(8+i))
			}
		})
	}
}

// A shell lists the files of a rotated log by name.
func TestRotatedFilesInTheOrderOfAShell(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.log("app.log.10", 1)
	d.log("app.log.2", 2)
	d.log("app.log.1", 3)
	d.log("app.log", 4)
	d.log("web.log-20260301", 5)
	d.log("web.log", 6)
	const expanded = "@app.log @app.log.1 @app.log.10 @app.log.2"
	d.prints("tail -n 1 "+expanded, minutes(4))
	d.prints("head -n 1 "+expanded, minutes(1))
	d.prints("tail -n 1 --recursive "+expanded, minutes(4))
	d.prints("cat @web.log @web.log-20260301 "+expanded, minutes(5, 6, 1, 2, 3, 4))
	d.prints("cat @app.log.1 @app.log.10 @app.log.2", minutes(1, 2, 3))
	d.prints("cat @app.log.1 @app.log.10 @app.log.2 @app.log", minutes(1, 2, 3, 4))
	d.log("db.10.log", 11)
	d.log("db.2.log", 12)
	d.log("db.1.log", 13)
	d.log("db.log", 14)
	d.prints("cat @db.1.log @db.10.log @db.2.log @db.log", minutes(11, 12, 13, 14))
	d.prints("cat @db.10.log @db.1.log @db.2.log @db.log", minutes(11, 12, 13, 14))
	d.prints("tail -n 1 @db.1.log @db.10.log @db.2.log", minutes(13))
	d.prints("cat @db.1.log @web.log @db.2.log @db.log", minutes(12, 6, 13, 14))

	// Any other order is the user's choice.
	d.prints("cat --order partition "+expanded, minutes(4, 3, 1, 2))
	d.prints("cat @db.log @db.2.log", minutes(14, 12))
	d.log("part1", 8)
	d.log("part10", 7)
	d.prints("cat @part1 @part10", minutes(8, 7))
}

func TestFollowNamingSchemes(t *testing.T) {
	testplan.Concurrent(t)
	testplan.NeedUnix(t, "it deletes files that are open")
	// The followers run together, because each takes a second to notice a new file.
	var followers []func(string)
	for _, c := range namingSchemes {
		d, names := logFolder{t, t.TempDir()}, strings.Fields(c.names)
		d.fill(names, c.renames, func() {
			expect := d.follow(c.wildcard, names[2])
			expect(minutes(1, 2))
			followers = append(followers, expect)
		})
	}
	for _, expect := range followers {
		expect(minutes(3, 4, 5, 6, 7))
	}
}

func TestWorkersThatOverlapLater(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	d.log("worker3.log", 1)
	d.log("worker2.log", 3)
	d.log("worker1.log", 5)
	resume := "cat --cursor-file @cursor @worker*.log"
	d.prints(resume, minutes(1, 3, 5))
	d.log("worker2.log", 4)
	d.log("worker1.log", 7)
	d.prints("cat --cursor-file @cursor @worker[23].log", minutes(4))
	d.log("worker3.log", 2, 6)
	d.prints(resume, minutes(2, 6, 7))
	d.prints("cat @worker*.log", minutes(5, 7, 3, 4, 1, 2, 6))
}

func TestFollowWorkersThatOverlapLater(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.log("worker1.log", 1)
	d.log("worker2.log", 2)
	expect := d.follow("worker*.log", "worker3.log")
	expect(minutes(1, 2))
	for i, name := range []string{"worker1.log", "worker2.log", "worker3.log", "worker2.log"} {
		d.log(name, 3+i)
		expect(minutes(3 + i))
	}
	d.log("worker4.log", 0, 7)
	expect(minutes(0, 7))
}

func TestCursorIsToldOfNewerFile(t *testing.T) {
	for _, c := range [][3]string{{"app.log", "app1.log", "app*.log"}, {"app.10.log", "app.11.log", "app.*.log"}, {"app.log", "app.log.1", "app.log*"}} {
		d := logFolder{t, t.TempDir()}
		d.log(c[0], 1)
		d.log(c[1], 2)
		d.says("consume -g ship @"+c[0], minutes(1), c[2])
		d.says("cat --cursor-file @cursor @"+c[0], minutes(1), c[2])
		d.prints("cat --cursor-file @cursor @"+c[2], minutes(2))
		d.log(c[0], 3)
		d.prints("cat --cursor-file @worker @"+c[0], minutes(1, 3))
	}
}

func TestSuggestedWildcardLeavesOutOtherLogs(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"app.log", "app1.log", "app-error.log"} {
		d.log(name, i)
	}
	d.says("cat --cursor-file @cursor @app.log", minutes(0), "app[0-9]*.log")
	d.prints("cat --cursor-file @cursor @app.log @app[0-9]*.log", minutes(1))
}

func TestCursorInFamilyWithoutTimestamps(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"app9.log", "app10.log", "app.log"} {
		d.add(name, fmt.Sprint(i))
		require.NoError(t, os.Chtimes(filepath.Join(d.dir, name), time.Time{}, time.Unix(int64(1772441400+i), 0)))
		d.prints("cat --cursor-file @cursor @app*.log", fmt.Sprint(i))
	}
}

func TestFollowWorkersWithoutTimestamps(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.add("worker1.log", "1")
	d.add("worker2.log", "2")
	expect := d.follow("worker*.log", "worker2.log")
	expect("1\n2\n")
	d.add("worker1.log", "3")
	expect("3\n")
}

func TestCursorInFamilyWithGaps(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	resume := "cat --cursor-file @cursor @app*.log"
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, "app7.log"), nil, 0o600))
	d.log("app1.log", 1)
	d.prints(resume, minutes(1))
	d.log("app1.log", 2)
	d.log("app2.log", 3)
	d.rotate("app1.log", "app1.log.gz")
	d.prints(resume, minutes(2, 3))
	d.log("app3.log", 5)
	require.NoError(t, os.Remove(filepath.Join(d.dir, "app2.log")))
	d.says(resume, minutes(5), "app2.log: the log is gone")
	d.prints(resume, "")
	d.log("app3.log", 6)
	d.rotate("app3.log", "app3.log.gz")
	require.NoError(t, os.Remove(filepath.Join(d.dir, "app7.log")))
	d.prints(resume, minutes(6))
}

// TestFollowWorkersThroughRotation rotates a file that the follower has passed. The next record would show any repeat.
func TestFollowWorkersThroughRotation(t *testing.T) {
	testplan.Concurrent(t)
	testplan.NeedUnix(t, "it deletes files that are open")
	d := logFolder{t, t.TempDir()}
	d.log("worker1.log", 1)
	d.log("worker2.log", 2)
	expect := d.follow("*.log", "worker1.log")
	expect(minutes(1, 2))
	d.log("worker1.log", 3)
	d.rotate("worker1.log", "worker1.log.1.gz")
	expect(minutes(3))
	d.log("worker1.log", 4)
	expect(minutes(4))
	d.log("worker2.log", 5)
	expect(minutes(5))
	require.NoError(t, os.Remove(filepath.Join(d.dir, "worker1.log")))
	d.log("worker2.log", 6)
	expect(minutes(6))
}

func TestWildcardFollowerPrintsLateWrites(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.log("app.log", 1)
	expect := d.follow("*.log", "app.log")
	expect(minutes(1))
	d.rotate("app.log", "app.log.1")
	d.log("app.log", 2)
	expect(minutes(2))
	d.log("app.log.1", 3)
	expect(minutes(3))
}

func TestOrderOfNumberedFiles(t *testing.T) {
	for name, c := range map[string]struct {
		names   string // in the order of reading
		minutes [][]int
	}{
		"newest-first pages":   {"p-1.jsonl p-2.jsonl p-10.jsonl", [][]int{{9, 8, 7}, {6, 5, 4}, {3, 2, 1}}},
		"shuffled shards":      {"s-0.jsonl s-1.jsonl", [][]int{{6, 1, 11, 3}, {2, 12, 0, 4}}},
		"workers":              {"w2.log w9.log w11.log", [][]int{{5, 8}, {3, 9}, {1, 7}}},
		"counted downward":     {"app11.log app9.log app.log", [][]int{{1, 2}, {3, 4}, {5, 6}}},
		"overlapping rotation": {"app.log.2 app.log.1 app.log", [][]int{{2, 5}, {1, 6}, {3, 7}}},
		"no timestamps":        {"app.log app1.log app9.log app11.log", nil},
		"split":                {"d.jsonl.00 d.jsonl.01 d.jsonl.02", nil},
	} {
		t.Run(name, func(t *testing.T) {
			d, want := logFolder{t, t.TempDir()}, ""
			for i, name := range strings.Fields(c.names) {
				text := fmt.Sprintf("{\"n\":%d}\n", i)
				if c.minutes != nil {
					text = minutes(c.minutes[i]...)
				}
				d.add(name, strings.Fields(text)...)
				want += text
			}
			for _, line := range []string{"cat @*", "tail -n 99 @*", "cat --recursive @"} {
				d.prints(line, want)
			}
		})
	}
}

func TestPartitionsAreNoRotatedSet(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	for i, name := range []string{"orders", "orders.1", "orders.2"} {
		require.Equal(t, exitOK, run(d.args("append @"+name), strings.NewReader(minutes(i)), io.Discard, io.Discard))
	}
	d.prints("cat @orders*", minutes(0, 1, 2))
}

func TestSourceNamesEachFileOfFamily(t *testing.T) {
	testplan.Concurrent(t)
	d := logFolder{t, t.TempDir()}
	d.log("worker-1.log", 1)
	d.log("worker-2.log", 2)
	d.prints(`cat --cursor-file @cursor --where endswith(source(),"worker-2.log") @worker-*.log`, minutes(2))
	expect := d.follow(`worker-*.log --where endswith(source(),"worker-1.log")`, "worker-1.log")
	expect(minutes(1))
	d.log("worker-2.log", 3)
	d.log("worker-1.log", 4)
	expect(minutes(4))
}

func TestCursorReadsFileThatArrivesLate(t *testing.T) {
	for _, wildcard := range []string{"batch-*.jsonl", "app-2026-03-0*.log"} {
		d := logFolder{t, t.TempDir()}
		resume := "cat --cursor-file @cursor @" + wildcard
		for _, arrivals := range [][]int{{1, 3, 4}, {}, {2, 5}, {}} {
			for _, n := range slices.Backward(arrivals) {
				d.log(strings.Replace(wildcard, "*", fmt.Sprint(n), 1), n)
			}
			d.prints(resume, minutes(arrivals...))
		}
	}
}

// TestGoldenFamilyCursor continues a stored cursor that had read app1.log and app2.log.
func TestGoldenFamilyCursor(t *testing.T) {
	d := logFolder{t, t.TempDir()}
	require.NoError(t, os.CopyFS(d.dir, os.DirFS("testdata/family-v1")))
	d.log("app1.log", 1)
	d.log("app2.log", 2, 3)
	d.log("app3.log", 4)
	d.prints("cat --cursor-file @cursor @app*.log", minutes(3, 4))
}
