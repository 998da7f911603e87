package rotation_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// cursorJob is a command that reads files again and again, or follows them, while the files change.
type cursorJob struct {
	name string
	// command has the arguments of jlq. A wildcard stays quoted, unless a ! before it asks for the shell's expansion.
	command string
	// script has steps that are separated by commas:
	//
	//	add FILE…     append two records to each file, and compress them if its name ends in .gz
	//	untimed FILE… the same, with records that have no timestamp
	//	mv FROM TO    rename, and compress if only TO ends in .gz
	//	cp FROM TO    the same, but keep FROM
	//	touch FILE    give the file the current time
	//	empty FILE    create or truncate the file
	//	rm FILE       delete the file
	//	run [OUTCOME] run the command to its end
	//	start         start the command as a follower
	//	await         wait until the follower has printed the latest record
	//	pause, resume keep the follower from running, so that it finds several changes at once
	//	stop [OUTCOME] interrupt the follower
	//
	// OUTCOME is what the command does: "warns", or an exit code. Without one, it succeeds and is silent.
	script string
}

const (
	cronJob        = "cat --cursor-file cursor "
	cursorFollower = "tail -f --cursor-file cursor "
)

var cursorJobs = []cursorJob{
	{"hourly", cronJob + "ex-*.jsonl", "add ex-2026-03-01T01.jsonl, run, add ex-2026-03-01T02.jsonl ex-2026-03-01T03.jsonl, run, run"},
	{"hourly-gzip", cronJob + "ex-*.jsonl.gz", "add ex-2026-03-01T01.jsonl.gz, run, add ex-2026-03-01T02.jsonl.gz, run, run"},
	{"uploaded-again", cronJob + "d-*.log", "add d-2026-03-01.log d-2026-03-02.log, run, cp d-2026-03-02.log new, mv new d-2026-03-02.log, run, add d-2026-03-03.log, run"},
	{"expired", cronJob + "d-*.log", "add d-2026-03-01.log d-2026-03-02.log, run, rm d-2026-03-01.log, add d-2026-03-03.log, run, rm d-2026-03-02.log, run"},
	{"compressed-later", cronJob + "d-*.log", "add d-2026-03-01.log, run, add d-2026-03-01.log, mv d-2026-03-01.log d-2026-03-01.log.gz, add d-2026-03-02.log, run, " +
		"add d-2026-03-02.log, mv d-2026-03-02.log d-2026-03-02.log.gz, run"},
	{"compressed-and-kept", cronJob + "d-*", "add d-2026-03-01.log, run, add d-2026-03-02.log, cp d-2026-03-01.log d-2026-03-01.log.gz, run, rm d-2026-03-01.log, add d-2026-03-03.log, run"},
	{"daily-unquoted", cronJob + "!d-*.log", "add d-2026-03-01.log, run, add d-2026-03-01.log d-2026-03-02.log, run, rm d-2026-03-01.log, add d-2026-03-02.log d-2026-03-03.log, run"},
	{"unmounted", cronJob + "l/d-*.log", "add l/d-2026-03-01.log l/d-2026-03-02.log, run, mv l away, run 2, mv away l, add l/d-2026-03-02.log, run"},
	{"kubelet", cronJob + "*.log", "add 0.log.20260301-090000 0.log, run, add 0.log, mv 0.log 0.log.20260301-100000, add 0.log, run, " +
		"mv 0.log.20260301-100000 0.log.20260301-100000.gz, add 0.log, mv 0.log 0.log.20260301-110000, add 0.log, run, add 0.log 1.log, run"},
	{"winston", cronJob + "app*.log", "untimed app.log, run, untimed app.log app1.log app2.log, run, untimed app2.log app3.log, run"},
	{"winston-zipped", cronJob + "app*.log", "untimed app.log, run, untimed app.log, mv app.log app.log.gz, untimed app1.log, mv app1.log app1.log.gz, touch app1.log.gz, untimed app2.log, run, " +
		"untimed app2.log, mv app2.log app2.log.gz, untimed app3.log, run"},
	{"winston-tailable", cronJob + "app*.log", "untimed app.log, run, untimed app.log, mv app.log app1.log, untimed app.log, run, untimed app.log, mv app1.log app2.log, mv app.log app1.log, untimed app.log, run"},
	{"winston-daily", cronJob + "d-*.log", "add d-2026-03-01.log, run, add d-2026-03-01.log d-2026-03-01.log.1, mv d-2026-03-01.log d-2026-03-01.log.gz, run, add d-2026-03-01.log.1 d-2026-03-02.log, run"},
	{"pino-roll", cronJob + "app.*.log", "add app.8.log app.9.log, run, add app.9.log app.10.log, rm app.8.log, run, add app.10.log app.11.log, run"},
	{"logrotate", cronJob + "app.log*", logrotateScript},
	{"logrotate-unquoted", cronJob + "!app.log*", logrotateScript},
	{"logrotate-unmatched", cronJob + "*.log", logrotateScript},
	{"logrotate-named", cronJob + "app.log", logrotateScript},
	{"copytruncate", cronJob + "*.log", "add app.log, run, add app.log, cp app.log app.log.1, empty app.log, run, add app.log, mv app.log.1 app.log.2.gz, cp app.log app.log.1, run, empty app.log, add app.log, run"},
	{"nocreate", cronJob + "app.log*", "add app.log, run, add app.log, mv app.log app.log.1, run, add app.log, run"},
	{"unmatched-at-first", cronJob + "*.log", "add app.log.1 app.log, run, add app.log, run"},
	{"filter", cronJob + "--where .n>4 app.log*", "add app.log, run 1, add app.log, mv app.log app.log.1, add app.log, run, run 1"},

	{"source-filter", cronJob + `--where source()=="app.log" *.log`, renameScript},
	{"source-filter-matched", cronJob + `--where source()=="app.log" app.log*`, renameScript},
	{"source-field", cronJob + "--fields source(),n app.log*", renameScript},
	{"source-of-numbered", cronJob + "--fields source(),n app*.log", "add app1.log, run, add app1.log app2.log, run"},
	{"order-time", cronJob + "--order time app.log*", renameScript},

	{"missing-number", cronJob + "app.log*", "add app.log, run, mv app.log app.log.3, add app.log.1 app.log, run warns, add app.log, run"},
	{"missing-number-named", cronJob + "app.log", "add app.log, run, mv app.log app.log.3, add app.log.1 app.log, run warns, add app.log, run"},
	{"late-number", cronJob + "app.log*", "add app.log, run, mv app.log app.log.3, add app.log.1 app.log, run warns, add app.log.2, run"},
	{"zipped-number", cronJob + "*.log", zippedNumberScript},
	{"zipped-number-named", cronJob + "app.log", zippedNumberScript},
	{"zipped-day", cronJob + "d-*.log", "add d-2026-03-01.log, run, add d-2026-03-02.log.zip d-2026-03-03.log, run 4, add d-2026-03-03.log, run"},
	{"zipped-day-at-first", cronJob + "d-*.log", "add d-2026-03-01.log d-2026-03-02.log.zip d-2026-03-03.log, run 4, run"},
	{"deleted-unread", cronJob + "app*.log", "add app1.log app2.log, run, add app2.log app3.log, rm app2.log, run warns, run"},
	{"truncated", cronJob + "app.log*", "add app.log app.log, run, empty app.log, add app.log, run 4, run 4"},
	{"replaced", cronJob + "*.log", "add app.log, run, add new new, mv new app.log, run 4, run 4"},
	{"replaced-beside-rotated", cronJob + "app.log*", "add app.log.1 app.log, run, empty app.log, add app.log, run 4"},
	{"replaced-numbered", cronJob + "app*.log", "add app1.log app2.log, run, empty app2.log, add app2.log, run warns, run"},
	{"replaced-day", cronJob + "d-*.log", "add d-2026-03-01.log d-2026-03-02.log, run, add new new, mv new d-2026-03-02.log, run 4"},

	{"limit", cronJob + "-n 3 app*.log", "add app1.log app2.log app3.log app4.log, run, run, add app4.log, run, run"},
	{"first-tail", "tail --cursor-file cursor -n 3 app*.log", firstRunScript},
	{"first-tail-none", "tail --cursor-file cursor -n 0 app*.log", firstRunScript},
	{"first-end", cronJob + "-o end app*.log", firstRunScript},
	{"first-offset", cronJob + "-o 1 app.log*", renameScript},
	{"first-from-end", cronJob + "-o -1 app*.log", "add app1.log, run, add app1.log app2.log, run"},
	{"first-time", cronJob + "-o @2026-03-01T21:24:00Z app*.log", firstRunScript},
	{"first-since", cronJob + "--since 2026-03-01T21:24:00Z app*.log", firstRunScript},

	{"follow-rename", "tail -f app.log*", followRenameScript},
	{"follow-rename-cursor", cursorFollower + "app.log*", followRenameScript + ", add app.log, start, await, stop"},
	{"follow-days", "tail -f -n 3 d-*.log", followDaysScript},
	{"follow-days-cursor", cursorFollower + "-n 3 d-*.log", followDaysScript + ", add d-2026-03-03.log d-2026-03-04.log, start, await, stop"},
	{"follow-deleted", "tail -f app*.log", followDeletedScript},
	{"follow-deleted-cursor", cursorFollower + "app*.log", followDeletedScript},
	{"follow-copytruncate-cursor", cursorFollower + "*.log", "add app.log, start, await, pause, add app.log, cp app.log app.log.1, empty app.log, add app.log, resume, await, stop"},
	{"follow-truncated", "tail -f app.log*", "add app.log app.log, start, await, pause, empty app.log, add app.log, resume, await, stop warns"},
	{"follow-workers", "tail -f worker*.log", "add worker1.log worker2.log, start, await, add worker1.log, await, add worker2.log, await, add worker3.log, await, stop"},
}

const (
	logrotateScript = "add app.log, run, add app.log, mv app.log app.log.1, empty app.log, run, " +
		"add app.log, mv app.log.1 app.log.2.gz, mv app.log app.log.1, add app.log, " +
		"mv app.log.2.gz app.log.3.gz, mv app.log.1 app.log.2.gz, mv app.log app.log.1, add app.log, run, run"
	renameScript        = "add app.log, run, add app.log, mv app.log app.log.1, add app.log, run"
	zippedNumberScript  = "add app.log, run, mv app.log app.log.3, add app.log.2.zip app.log.1 app.log, run 4, add app.log, run"
	firstRunScript      = "add app1.log app2.log app3.log, run, add app3.log app4.log app4.log, run"
	followRenameScript  = "add app.log, start, await, add app.log, mv app.log app.log.1, add app.log, await, stop"
	followDaysScript    = "add d-2026-03-01.log d-2026-03-02.log, start, await, add d-2026-03-02.log d-2026-03-03.log, await, stop"
	followDeletedScript = "add app1.log, start, await, pause, add app1.log app2.log, rm app1.log, resume, await, stop warns"
)

// omittedRecords has the first and the last number of the records that a job never prints.
var omittedRecords = map[string][2]int{
	// The first run starts after these, or the filter rejects them.
	"kubelet": {1, 2}, "unmatched-at-first": {1, 2}, "filter": {1, 4},
	"first-tail": {1, 3}, "first-tail-none": {1, 6}, "first-end": {1, 6}, "first-offset": {1, 1}, "first-from-end": {1, 1},
	"first-time": {1, 3}, "first-since": {1, 3}, "follow-days": {1, 1}, "follow-days-cursor": {1, 1},

	// The job fails once, because it sees the file that has these and cannot read it.
	"zipped-day": {3, 4}, "zipped-day-at-first": {3, 4}, "zipped-number": {3, 4}, "zipped-number-named": {3, 4},

	// The job only warns, because it cannot know that the deleted file had these.
	"deleted-unread": {5, 6},

	// The job refuses the file that has these.
	"truncated": {5, 6}, "replaced": {3, 6}, "replaced-beside-rotated": {5, 6}, "replaced-day": {5, 8},
}

// TestScriptedHistories plays the histories of common loggers and rotators. Each job must print its records once, and in order.
func TestScriptedHistories(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "it sends signals, and deletes files that are open")
	t.Parallel()
	var running sync.WaitGroup
	for _, job := range cursorJobs {
		check := func() { t.Run(job.name, job.check) }
		if strings.Contains(job.script, "start") {
			running.Go(check) // A follower spends its time waiting to notice a new file.
		} else {
			check()
		}
	}
	running.Wait()
}

var recordNumber = regexp.MustCompile(`"n":(\d+)`)

// check runs the script in a new directory.
func (j cursorJob) check(t *testing.T) {
	files := jobFiles{t: t, dir: t.TempDir()}
	var follower *jobFollower
	var printed string
	expect := func(outcome string, r result, success int) {
		got := ""
		if r.code != success {
			got = strconv.Itoa(r.code)
		} else if r.stderr != "" {
			got = "warns"
		}
		require.Equal(t, outcome, got, "after record %d: %+v", files.records, r)
		printed += r.stdout
	}
	for step := range strings.SplitSeq(j.script, ", ") {
		switch verb, rest, _ := strings.Cut(step, " "); verb {
		case "start":
			follower = startFollower(t, files.dir, files.expand(j.command))
		case "await":
			follower.await(fmt.Sprintf(`"n":%d}`, files.records))
		case "pause":
			follower.signal("STOP")
		case "resume":
			follower.signal("CONT")
		case "run":
			expect(rest, run(t, files.dir, files.expand(j.command)), 0)
		case "stop":
			expect(rest, follower.stop(), interrupted)
		default:
			files.change(verb, strings.Fields(rest))
		}
	}

	var want, got []string
	for n := 1; n <= files.records; n++ {
		if omitted := omittedRecords[j.name]; n < omitted[0] || n > omitted[1] {
			want = append(want, strconv.Itoa(n))
		}
	}
	for _, m := range recordNumber.FindAllStringSubmatch(printed, -1) {
		got = append(got, m[1])
	}
	require.Equal(t, want, got)
}

// jobFiles is the directory of a job. Its clock advances by a minute with each record, and gives
// the modification times too, so that no result depends on how fast the test runs.
type jobFiles struct {
	t       *testing.T
	dir     string
	records int // the number of the latest record
}

func (f *jobFiles) expand(command string) (args []string) {
	for _, arg := range strings.Fields(command) {
		wildcard, unquoted := strings.CutPrefix(arg, "!")
		if !unquoted {
			args = append(args, arg)
			continue
		}
		paths, err := filepath.Glob(filepath.Join(f.dir, wildcard))
		require.NoError(f.t, err)
		for _, path := range paths {
			args = append(args, filepath.Base(path))
		}
	}
	return args
}

func (f *jobFiles) change(verb string, names []string) {
	t, first, last := f.t, filepath.Join(f.dir, names[0]), filepath.Join(f.dir, names[len(names)-1])
	compresses := filepath.Ext(last) == ".gz" && filepath.Ext(first) != ".gz"
	switch {
	case verb == "add", verb == "untimed":
		for _, name := range names {
			var text []byte
			for range 2 {
				f.records++
				if verb == "add" {
					text = fmt.Appendf(text, `{"ts":%d,"n":%d}`+"\n", f.now().Unix(), f.records)
				} else {
					text = fmt.Appendf(text, `{"n":%d}`+"\n", f.records)
				}
			}
			f.write(filepath.Join(f.dir, name), os.O_APPEND, text, f.now())
		}
	case verb == "mv" && !compresses:
		require.NoError(t, os.Rename(first, last))
	case verb == "mv", verb == "cp":
		info, err := os.Stat(first)
		require.NoError(t, err)
		text, err := os.ReadFile(first)
		require.NoError(t, err)
		f.write(last, os.O_EXCL, text, info.ModTime())
		if verb == "mv" {
			require.NoError(t, os.Remove(first))
		}
	case verb == "touch":
		require.NoError(t, os.Chtimes(first, time.Time{}, f.now().Add(time.Second)))
	case verb == "empty":
		f.write(first, os.O_TRUNC, nil, f.now().Add(time.Second))
	case verb == "rm":
		require.NoError(t, os.Remove(first))
	default:
		t.Fatalf("unknown step %q", verb)
	}
}

func (f *jobFiles) now() time.Time { return time.Unix(int64(epoch+60*f.records), 0) }

func (f *jobFiles) write(path string, flag int, text []byte, modified time.Time) {
	if filepath.Ext(path) == ".gz" {
		text = gzipped(f.t, text)
	}
	require.NoError(f.t, os.MkdirAll(filepath.Dir(path), 0o700))
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flag, 0o600)
	require.NoError(f.t, err)
	_, err = file.Write(text)
	require.NoError(f.t, errors.Join(err, file.Close()))
	require.NoError(f.t, os.Chtimes(path, time.Time{}, modified))
}
