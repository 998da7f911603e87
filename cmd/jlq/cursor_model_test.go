package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestCursorModel changes files at random between the runs of a cron job. Each line must come once, or again
// only after a kill, and the lines of a file must come in order.
func TestCursorModel(t *testing.T) {
	eachCursorModel(t, testplan.Count(8, 64, 640), func(m *cursorModel) {
		m.cursor = true
		for range testplan.Count(4, 10, 16) {
			for range m.r.IntN(8) {
				m.change(m.cronRun)
			}
			m.cronRun()
		}
		m.write(m.logs[0].current()) // After a late write to an older file, the current one could pass for a finished one.
		m.cat(catRun{})
		m.cat(catRun{})
		m.replaceAndCat()
	})
}

// TestFollowModel changes files at random under a follower. A follower with a cursor is also killed, and takes
// turns with cat.
func TestFollowModel(t *testing.T) {
	testplan.Concurrent(t)
	testplan.NeedUnix(t, "it deletes files that are open")
	eachCursorModel(t, testplan.Count(4, 16, 128), func(m *cursorModel) {
		m.t.Parallel() // A follower can take a second to notice a new file.
		m.cursor = m.chance(2)
		m.following = true
		if m.selection == "recursive" {
			m.selection = "wildcard" // With --recursive, a follower only warns of a write to a rotated file.
		}
		m.follow()
		if m.cursor {
			m.change(func() {})
			m.followUntilIdle()
			m.cat(catRun{})
			m.change(func() {})
			m.follow()
			m.cat(catRun{})
		}
	})
}

// eachCursorModel plays n histories of each scope. The naming schemes take turns as that of the first log.
func eachCursorModel(t *testing.T, n int, play func(*cursorModel)) {
	schemes := testplan.Rand(t).Perm(len(namingSchemes))
	for i := range n {
		scheme := schemes[i%len(schemes)]
		if i < n/2 {
			t.Run(fmt.Sprint("one-set/", i), func(t *testing.T) { play(newCursorModel(t, scheme, true)) })
		}
		t.Run(fmt.Sprint("any-files/", i), func(t *testing.T) { play(newCursorModel(t, scheme, false)) })
	}
}

// cursorModel is a tree of logs, with what was written to each file and what jlq has printed of it.
type cursorModel struct {
	t    *testing.T
	r    *rand.Rand
	dir  string // holds the tree, which is called logs, and the cursor
	logs []*modelLog

	// oneSet limits the history to one rotated set, whose files are written one after another.
	oneSet    bool
	cursor    bool   // the commands have a cursor file
	following bool   // the history has a follower
	selection string // how the commands name the logs: "wildcard", "several" or "recursive"

	files   []*modelFile // every file that ever existed, by its id
	stores  []*modelFile // the partition, and the keys of the topic
	clock   int64        // the Unix time of the latest change
	deleted bool         // a file was deleted since the last complete run
	history []string

	// Headers are alike, so they are only counted. Those that a killed run printed may come again.
	headersWritten, headersPrinted, headersBeforeKills int
}

// modelLog is the files of one program.
type modelLog struct {
	scheme        int    // the index in namingSchemes
	dir, prefix   string // the directory within the tree, and the start of each name
	timed, headed bool   // records have timestamps; files begin with modelHeader
	copies        bool   // a rotation copies and truncates the current file
	named         bool   // the commands name the current file instead of a wildcard

	files     []*modelFile // the files that exist, with the current one last
	rotations int
	late      []*modelFile // the files that are yet to arrive
	// known means that a run has read the log. From then on, it must also find rotated files that its wildcard misses.
	known bool
}

// modelFile is a sequence of lines, which keeps its identity when it is renamed, copied or compressed.
type modelFile struct {
	id         int
	log        *modelLog // nil in a partition or topic
	generation int       // the number of rotations before the file began
	path       string    // relative to the model's directory
	began      int64     // the model's clock at that time

	written int    // the number of records that a run can print
	rest    string // the unwritten end of the last line
	printed int    // the records before this one have been printed
	saved   int    // the records before this one must never come again
	retired bool   // a run has read the file since its rotation, so deleting it does not look like a replacement
}

const modelHeader = `{"level":"info","msg":"log opened"}` + "\n"

func newCursorModel(t *testing.T, scheme int, oneSet bool) *cursorModel {
	m := &cursorModel{t: t, r: testplan.Rand(t), dir: t.TempDir(), oneSet: oneSet, selection: "wildcard", clock: 1772441400}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("history, in which 3:5 is line 5 of file 3:\n%s", strings.Join(m.history, "\n"))
		}
	})
	if !oneSet {
		m.selection = []string{"wildcard", "several", "recursive"}[m.r.IntN(3)]
	}
	m.addLog(scheme)
	if !oneSet {
		for range 1 + m.r.IntN(2) {
			m.addLog(m.r.IntN(len(namingSchemes)))
		}
	}
	return m
}

// chance is true once in n times.
func (m *cursorModel) chance(n int) bool { return m.r.IntN(n) == 0 }

func (m *cursorModel) note(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf(format, args...))
}

func (m *cursorModel) abs(path string) string { return filepath.Join(m.dir, path) }

// tick returns a new time. Files get their modification times from it, so that a history is reproducible.
func (m *cursorModel) tick() time.Time {
	m.clock += 60
	return time.Unix(m.clock, 0)
}

func (m *cursorModel) addLog(scheme int) {
	n := len(m.logs)
	l := &modelLog{scheme: scheme, dir: fmt.Sprint("logs/service", n), timed: !m.chance(3), headed: !m.oneSet && m.chance(3)}
	if n > 0 && m.chance(2) {
		// A worker writes beside the first log, and names its files in the same way.
		l.scheme = m.logs[0].scheme
		l.dir = m.logs[0].dir
		l.prefix = fmt.Sprintf("worker%d-", n)
	}
	s := namingSchemes[l.scheme]
	l.copies = strings.HasPrefix(s.program, "logrotate") && m.chance(2)
	l.named = n > 0 && m.selection == "several" && slices.Contains([]string{"logrotate", "logrotate dateext", "Docker"}, s.program) && m.chance(2)
	m.note("%s/%s%s is a log of %s", l.dir, l.prefix, s.wildcard, s.program)
	require.NoError(m.t, os.MkdirAll(m.abs(l.dir), 0o700))
	m.logs = append(m.logs, l)
	l.files = append(l.files, m.newFile(l))
	m.write(l.current())
}

func (m *cursorModel) newFile(l *modelLog) *modelFile {
	f := &modelFile{id: len(m.files), log: l, began: m.clock}
	if l != nil {
		f.generation = l.rotations
		f.path = l.path(f.generation)
	}
	m.files = append(m.files, f)
	return f
}

func (l *modelLog) current() *modelFile { return l.files[len(l.files)-1] }

// furtherNames continues each of the namingSchemes beyond its three names. Between braces is a layout for the date,
// or the number of the first further file. If shifts is set, each rotation renames all files, and the number is an age.
var furtherNames = map[string]struct {
	template string
	shifts   bool
}{
	"logrotate":               {"app.log.{3}", true},
	"logrotate delaycompress": {"app.log.{3}.gz", true},
	"logrotate dateext":       {"app.log-{20060102}.gz", false},
	"logrotate day first":     {"app.log-{02-01-2006}", false},
	"newsyslog":               {"app.log.{2}.gz", true},
	"Docker":                  {"3f9a-json.log.{3}", true},
	"kubelet":                 {"0.log.{20060102}-100000", false},
	"lumberjack":              {"app-{2006-01-02}T10-00-00.000.log", false},
	"Caddy":                   {"app-{2006-01-02}T10-00-00.000-size.log.gz", false},
	"pm2":                     {"api-out__{2006-01-02}_00-00-00.log", false},
	"Python":                  {"app.log.{2006-01-02}_00", false},
	"loguru":                  {"app.{2006-01-02}_10-00-00_000001.log", false},
	"spdlog":                  {"app.{3}.log", true},
	"MongoDB":                 {"mongod.log.{2006-01-02}T10-00-00", false},
	"Log4j index":             {"app-{3}.log", false},
	"Log4j month first":       {"app-{01-02-2006}-1.log.gz", false},
	"java.util.logging":       {"java{3}.log", true},
	"rotating-file-stream":    {"{20060102}-0000-01-app.log", false},
	"winston tailable":        {"app{3}.log", true},
	"winston":                 {"app{3}.log", false},
	"winston maxFiles":        {"app{12}.log", false},
	"winston daily":           {"app-{2006-01-02}.log", false},
	"winston day first":       {"app-{02-01-2006}.log", false},
	"file-stream-rotator":     {"app.log.{3}", false},
	"pino-roll":               {"app.{4}.log", false},
	"pino-roll date":          {"app.{2006-01-02}.1.log", false},
	"pino-roll suffix":        {"app.log.{12}", false},
	"Serilog":                 {"log_{003}.json", false},
	"Serilog daily":           {"log{20060102}.json", false},
	"rotatelogs":              {"access.{17989}34400", false},
	"PostgreSQL":              {"pg-{2006-01-02}_000000.json", false},
	"day of the month":        {"app-{02}.log", false},
}

var nameTemplate = regexp.MustCompile(`^(.*)\{(.+)\}(.*)$`)

// path returns where the file of a generation belongs after the log's rotations so far.
func (l *modelLog) path(generation int) string {
	s := namingSchemes[l.scheme]
	names, further := strings.Fields(s.names), furtherNames[s.program]
	i := generation
	if further.shifts {
		slices.Reverse(names)
		i = l.rotations - generation
	} else if s.renames && generation == l.rotations {
		return l.dir + "/" + l.prefix + names[2]
	} else if s.renames {
		names = names[:2]
	}
	if i < len(names) {
		return l.dir + "/" + l.prefix + names[i]
	}
	i -= len(names)
	parts := nameTemplate.FindStringSubmatch(further.template)
	field := time.Date(2027, 1, 3+i, 0, 0, 0, 0, time.UTC).Format(parts[2])
	if first, err := strconv.Atoi(parts[2]); err == nil && !strings.Contains(parts[2], "2006") {
		field = fmt.Sprintf("%0*d", len(parts[2]), first+i)
	}
	return l.dir + "/" + l.prefix + parts[1] + field + parts[3]
}

// change makes one random change. It may call midway in the middle of a rotation.
func (m *cursorModel) change(midway func()) {
	l := m.logs[m.r.IntN(len(m.logs))]
	f := l.files[m.r.IntN(len(l.files))]
	old, plain := f != l.current(), filepath.Ext(f.path) != ".gz"
	switch event := m.r.IntN(20); {
	case event < 6 && (l.known || !l.named):
		m.rotate(l, midway)
	case event < 8 && old && plain && l.known && f.rest == "":
		m.move(f, f.path+".gz")
	case event < 10 && l.files[0].retired && l.files[0].saved == l.files[0].written && l.files[0].rest == "":
		m.note("delete %s", l.files[0].path)
		require.NoError(m.t, os.Remove(m.abs(l.files[0].path)))
		l.files = l.files[1:]
		m.deleted = true
	case m.oneSet:
		m.write(l.current())
	case event < 12 && len(l.late) > 0:
		m.arrive(l)
	case event < 13 && plain:
		m.write(f)
	case event == 13 && len(m.logs) < 5 && !(m.following && m.selection == "several"):
		m.addLog(m.r.IntN(len(namingSchemes)))
	case event == 14 && !m.following:
		m.copyTree()
	case event == 15 || event == 16:
		m.appendToStore()
	default:
		m.write(l.current())
	}
}

// record returns the next line of a file. Its level and message let --recursive recognize a log.
func (f *modelFile) record(at time.Time) string {
	stamp := ""
	if f.log == nil || f.log.timed {
		stamp = fmt.Sprintf(`"ts":%d,`, at.Unix())
	}
	f.written++
	return fmt.Sprintf(`{%s"level":"info","msg":"m","file":%d,"line":%d}`+"\n", stamp, f.id, f.written-1)
}

// write appends a few lines, of which the last may be unfinished.
func (m *cursorModel) write(f *modelFile) {
	m.finishLine(f)
	from, text, last := f.written, m.header(f), ""
	lines := 1 + m.r.IntN(3)
	if from == 0 && !f.log.timed && m.selection == "recursive" {
		lines = 3 // A search leaves out a file with one untimed record, which may be a configuration, unless it is named like a log.
	}
	for range lines {
		last = f.record(m.tick())
		text += last
	}
	how := ""
	if f.written > 1 && m.chance(5) {
		f.rest = last[1+m.r.IntN(len(last)-2):]
		f.written--
		how = " and half a line"
	} else if !m.oneSet && !m.following && m.chance(8) {
		f.rest = "\n"
		how = " without the last newline"
	}
	m.note("append %d:[%d,%d)%s to %s", f.id, from, f.written, how, f.path)
	m.appendText(f, strings.TrimSuffix(text, f.rest))
}

func (m *cursorModel) header(f *modelFile) string {
	if !f.log.headed || f.written > 0 {
		return ""
	}
	m.note("begin %s with the header", f.path)
	m.headersWritten++
	return modelHeader
}

func (m *cursorModel) finishLine(f *modelFile) {
	if f.rest == "" {
		return
	}
	m.note("finish the last line of %s", f.path)
	if f.rest != "\n" {
		f.written++
	}
	m.appendText(f, f.rest)
	f.rest = ""
}

func (m *cursorModel) appendText(f *modelFile, text string) {
	file, err := os.OpenFile(m.abs(f.path), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(m.t, err)
	_, err = file.WriteString(text)
	require.NoError(m.t, errors.Join(err, file.Close()))
	require.NoError(m.t, os.Chtimes(m.abs(f.path), time.Time{}, m.tick()))
}

// rotate begins a new file. Sometimes it leaves out a generation, which arrives later.
func (m *cursorModel) rotate(l *modelLog, midway func()) {
	s, ending := namingSchemes[l.scheme], l.current()
	if ending.written == 0 || s.program == "day of the month" && l.rotations > 27 { // That scheme would reuse a name.
		m.write(ending)
		return
	}
	m.finishLine(ending)
	l.rotations++
	if !m.oneSet && !l.named && !furtherNames[s.program].shifts && m.chance(3) {
		l.late = append(l.late, m.newFile(l))
		l.rotations++
		m.clock += 3600
	}
	for _, f := range l.files {
		to := l.path(f.generation)
		if filepath.Ext(f.path) == ".gz" {
			to = strings.TrimSuffix(to, ".gz") + ".gz"
		}
		if f == ending && l.copies {
			m.copyFile(f, to)
			midway()
			m.note("truncate %s", f.path)
			require.NoError(m.t, os.Truncate(m.abs(f.path), 0))
			require.NoError(m.t, os.Chtimes(m.abs(f.path), time.Time{}, m.tick()))
			f.path = to
		} else if to != f.path {
			m.move(f, to)
		}
	}
	l.files = append(l.files, m.newFile(l))
	if m.chance(4) {
		m.note("leave %s empty", l.current().path)
		m.appendText(l.current(), "")
	} else {
		m.write(l.current())
	}
}

// move renames a file, and compresses it if only the new name ends in .gz.
func (m *cursorModel) move(f *modelFile, to string) {
	if filepath.Ext(to) == ".gz" && filepath.Ext(f.path) != ".gz" {
		m.finishLine(f)
		m.copyFile(f, to)
		m.note("delete %s", f.path)
		require.NoError(m.t, os.Remove(m.abs(f.path)))
	} else {
		m.note("rename %s to %s", f.path, to)
		require.NoError(m.t, os.Rename(m.abs(f.path), m.abs(to)))
	}
	f.path = to
}

func (m *cursorModel) copyFile(f *modelFile, to string) {
	info, err := os.Stat(m.abs(f.path))
	require.NoError(m.t, err)
	text, err := os.ReadFile(m.abs(f.path))
	require.NoError(m.t, err)
	modified, how := info.ModTime(), "its old"
	if m.chance(2) {
		modified, how = m.tick(), "a new"
	}
	m.note("copy %s to %s, with %s modification time", f.path, to, how)
	m.deliver(to, text, modified)
}

// deliver makes a whole file appear at once, and compresses it if its name ends in .gz.
func (m *cursorModel) deliver(path string, text []byte, modified time.Time) {
	if filepath.Ext(path) == ".gz" {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := w.Write(text)
		require.NoError(m.t, errors.Join(err, w.Close()))
		text = packed.Bytes()
	}
	require.NoError(m.t, os.WriteFile(m.abs("upload"), text, 0o600))
	require.NoError(m.t, os.Chtimes(m.abs("upload"), time.Time{}, modified))
	require.NoError(m.t, os.Rename(m.abs("upload"), m.abs(path)))
}

// arrive delivers a file that was left out, with the timestamps and the modification time of its generation.
func (m *cursorModel) arrive(l *modelLog) {
	f := l.late[0]
	l.late = l.late[1:]
	f.path = l.path(f.generation)
	at := time.Unix(f.began+1800, 0)
	text := m.header(f)
	text += f.record(at)
	text += f.record(at)
	m.note("deliver %d:[0,2) late as %s", f.id, f.path)
	m.deliver(f.path, []byte(text), at)
	l.files = slices.Insert(l.files, len(l.files)-1, f)
}

// copyTree gives every file a new inode, creation time and modification time, as a move to another disk does.
func (m *cursorModel) copyTree() {
	m.note("replace the tree with a copy")
	require.NoError(m.t, os.CopyFS(m.abs("copy"), os.DirFS(m.abs("logs"))))
	require.NoError(m.t, os.RemoveAll(m.abs("logs")))
	require.NoError(m.t, os.Rename(m.abs("copy"), m.abs("logs")))
	for _, l := range m.logs {
		for _, f := range l.files {
			require.NoError(m.t, os.Chtimes(m.abs(f.path), time.Time{}, m.tick()))
		}
	}
}

// appendToStore appends to a partition or to a topic. A topic keeps the order of each key, so a key counts as a file.
func (m *cursorModel) appendToStore() {
	if m.following {
		return // A follower of a wildcard need not find a partition that is created later.
	}
	jlq := func(stdin string, args ...string) {
		var out bytes.Buffer
		require.Equal(m.t, exitOK, run(args, strings.NewReader(stdin), &out, &out), &out)
	}
	if m.stores == nil {
		require.NoError(m.t, os.Mkdir(m.abs("logs/stores"), 0o700))
		jlq("", "topic", "create", "-p", "2", m.abs("logs/stores/topic"))
		for _, name := range []string{"partition", "topic", "topic", "topic"} {
			f := m.newFile(nil)
			f.path = "logs/stores/" + name
			m.stores = append(m.stores, f)
		}
	}
	f := m.stores[m.r.IntN(2)*m.r.IntN(len(m.stores))]
	m.note("append %d:%d to %s", f.id, f.written, f.path)
	args := []string{"append", "--sync", "os", m.abs(f.path)}
	if f != m.stores[0] {
		args = append(args, "--key", "file")
	}
	jlq(f.record(m.tick()), args...)
}

// args completes a command with the cursor and the logs, and notes it in the history.
func (m *cursorModel) args(command string) []string {
	if m.cursor {
		command += " --cursor-file @cursor"
	}
	switch {
	case m.selection == "recursive":
		command += " --recursive @logs"
	case m.selection == "wildcard" && !m.oneSet:
		command += " @logs/*/*"
	default:
		for _, l := range m.logs {
			wildcard := namingSchemes[l.scheme].wildcard
			if l.prefix != "" && wildcard[0] == '*' {
				continue // The wildcard of the first log matches these files too.
			}
			if l.named {
				wildcard = strings.TrimSuffix(wildcard, "*")
			}
			command += " @" + l.dir + "/" + l.prefix + wildcard
		}
		if m.stores != nil {
			command += " @logs/stores/*"
		}
	}
	m.note("jlq %s", strings.ReplaceAll(command, "@", ""))
	return logFolder{m.t, m.dir}.args(filepath.FromSlash(command))
}

// catRun describes a run of cat. The zero value is a complete run.
type catRun struct {
	limit     int    // the value of -n, if positive
	failAfter int    // stdout fails after this many bytes, if positive
	unsaved   bool   // the previous cursor is put back, as if a kill had come just before the save
	absent    string // a directory that is missing during the run
}

func (m *cursorModel) cronRun() {
	var c catRun
	switch m.r.IntN(10) {
	case 0, 1:
		c.limit = 1 + m.r.IntN(5)
	case 2:
		c.failAfter = 1 + m.r.IntN(300)
	case 3:
		c.unsaved = true
	case 4:
		c.absent = m.logs[m.r.IntN(len(m.logs))].dir
		if m.chance(3) {
			c.absent = "logs"
		}
	}
	m.cat(c)
}

func (m *cursorModel) cat(c catRun) {
	command := "cat"
	if c.limit > 0 {
		command += fmt.Sprint(" -n ", c.limit)
	}
	if m.chance(4) {
		command += " --order time"
	}
	previous, err := os.ReadFile(m.abs("cursor"))
	if !errors.Is(err, os.ErrNotExist) {
		require.NoError(m.t, err)
	}
	if c.absent != "" {
		m.note("hide %s for one run", c.absent)
		require.NoError(m.t, os.Rename(m.abs(c.absent), m.abs("absent")))
	}
	stdout := &cutOutput{room: cmp.Or(c.failAfter, math.MaxInt)}
	var stderr bytes.Buffer
	code := run(m.args(command), nil, stdout, &stderr)
	m.note("\texit code %d, stderr %q", code, &stderr)
	if c.absent != "" {
		require.NoError(m.t, os.Rename(m.abs("absent"), m.abs(c.absent)))
	}
	present := slices.DeleteFunc(slices.Clone(m.files), func(f *modelFile) bool {
		return c.absent != "" && strings.HasPrefix(f.path, c.absent+"/")
	})

	out := m.newOutput()
	out.add(stdout.text[:strings.LastIndex(stdout.text, "\n")+1])
	switch {
	case stdout.failed:
		m.note("\tstdout failed after %d bytes", c.failAfter)
		require.NotEqual(m.t, exitOK, code)
		out.killed()
		return
	case len(present) == 0:
		require.Equal(m.t, exitUsage, code)
		return
	case c.absent != "" && m.selection == "several":
		require.Contains(m.t, []int{exitOK, exitUsage}, code, "an argument that names nothing may be an error")
	default:
		require.Equal(m.t, exitOK, code)
	}
	if c.absent == "" && !m.mayWarn() {
		require.Empty(m.t, stderr.String())
	}
	if c.limit > 0 {
		require.LessOrEqual(m.t, out.lines, c.limit)
	}
	complete := c.limit == 0 || out.lines < c.limit
	if complete {
		require.Empty(m.t, out.missing(present), "lines were not printed")
	}
	if c.unsaved {
		m.note("put back the previous cursor")
		require.NoError(m.t, os.RemoveAll(m.abs("cursor")))
		if previous != nil {
			require.NoError(m.t, os.WriteFile(m.abs("cursor"), previous, 0o600))
		}
		return
	}
	out.save()
	if complete {
		m.caughtUp(present)
	}
}

// mayWarn reports whether a file is missing, or a line is unfinished.
func (m *cursorModel) mayWarn() bool {
	return m.deleted || slices.ContainsFunc(m.files, func(f *modelFile) bool {
		return f.rest != "" || f.log != nil && len(f.log.late) > 0
	})
}

// caughtUp records that a run has read the given files to their ends, and remembers that.
func (m *cursorModel) caughtUp(files []*modelFile) {
	for _, f := range files {
		f.saved = f.written
		if f.log != nil {
			f.log.known = true
			f.retired = f.written > 0 && f != f.log.current()
		}
	}
	if len(files) == len(m.files) {
		m.deleted = false
	}
}

// replaceAndCat overwrites a file that was read, without a rotation. The other logs must still be read.
func (m *cursorModel) replaceAndCat() {
	f := m.logs[0].current()
	if f.written == 0 {
		return
	}
	m.note("overwrite %s", f.path)
	require.NoError(m.t, os.Truncate(m.abs(f.path), 0))
	replacement := fmt.Sprintf(`{"ts":%d,"level":"info","msg":"replaced"}`+"\n", m.tick().Unix())
	lines := 1 + m.r.IntN(20)
	m.appendText(f, strings.Repeat(replacement, lines))
	for _, l := range m.logs[1:] {
		m.write(l.current())
	}
	var stdout, stderr bytes.Buffer
	code := run(m.args("cat"), nil, &stdout, &stderr)
	m.note("\texit code %d, stderr %q", code, &stderr)
	text := stdout.String()
	if f.log.rotations > 0 && code == exitOK {
		// In a log that rotates, the file may also be taken for the successor of one that was rotated and deleted.
		require.NotEmpty(m.t, stderr.String())
		require.Equal(m.t, lines, strings.Count(text, replacement))
		text = strings.ReplaceAll(text, replacement, "")
	} else {
		require.Equal(m.t, exitInvalid, code)
	}
	out := m.newOutput()
	out.add(text)
	require.Empty(m.t, out.missing(m.files), "lines were not printed")
}

// cutOutput is a stdout that fails once it has accepted some bytes.
type cutOutput struct {
	text   string
	room   int
	failed bool
}

func (w *cutOutput) Write(p []byte) (int, error) {
	n := min(len(p), w.room)
	w.text += string(p[:n])
	w.room -= n
	if n < len(p) {
		w.failed = true
		return n, io.ErrClosedPipe
	}
	return n, nil
}

// follow runs a follower through some changes, and then kills it.
func (m *cursorModel) follow() {
	// The capacity exceeds the output of any history, so the follower never waits for the test.
	stdout := &queuedOutput{writes: make(chan string, 1<<14)}
	args := m.args("tail -f -n +1 --idle-timeout 1m")
	var stderr bytes.Buffer
	var code int
	go func() {
		code = run(args, nil, stdout, &stderr)
		close(stdout.writes)
	}()
	out := m.newOutput()
	unfinished := ""
	take := func(text string) {
		unfinished += text
		end := strings.LastIndex(unfinished, "\n") + 1
		out.add(unfinished[:end])
		unfinished = unfinished[end:]
	}
	await := func() {
		for len(out.missing(m.files)) > 0 {
			text, running := <-stdout.writes
			if !running {
				m.t.Fatalf("the follower ended with code %d without printing %v: %s", code, out.missing(m.files), &stderr)
			}
			take(text)
		}
		if !m.cursor { // With a cursor, nothing shows how much of this the follower has saved.
			m.caughtUp(m.files)
		}
	}
	// A new line in each log shows that the follower has started, and at the end brings out any repeats before it.
	writeAll := func() {
		for _, l := range m.logs {
			m.write(l.current())
			m.finishLine(l.current())
		}
	}
	kill := func() {
		if !stdout.broken.Swap(true) {
			m.note("break the follower's stdout")
			writeAll()
		}
	}
	defer func() {
		kill()
		for range stdout.writes {
			// The follower must end before its directory is removed.
		}
		m.note("\texit code %d, stderr %q", code, &stderr)
	}()

	writeAll()
	await()
	for range 3 {
		for range 1 + m.r.IntN(5) {
			m.change(await)
		}
		await()
	}
	writeAll()
	await()
	kill()
	for text := range stdout.writes {
		take(text)
	}
	out.killed()
}

// followUntilIdle runs a follower that ends by itself, and so must save all that it has printed.
func (m *cursorModel) followUntilIdle() {
	var stdout, stderr bytes.Buffer
	code := run(m.args("tail -f -n +1 --idle-timeout 50ms"), nil, &stdout, &stderr)
	m.note("\texit code %d, stderr %q", code, &stderr)
	require.Equal(m.t, exitOK, code)
	out := m.newOutput()
	out.add(stdout.String())
	out.save()
}

// queuedOutput is the stdout of a follower. It fails once it is broken.
type queuedOutput struct {
	writes chan string
	broken atomic.Bool
}

func (w *queuedOutput) Write(p []byte) (int, error) {
	if w.broken.Load() {
		return 0, io.ErrClosedPipe
	}
	w.writes <- string(p)
	return len(p), nil
}

// modelOutput checks the lines that one run prints.
type modelOutput struct {
	m              *cursorModel
	next           map[*modelFile]int // the line that must follow, for each file of which the run has printed one
	lines, headers int
}

func (m *cursorModel) newOutput() *modelOutput {
	return &modelOutput{m: m, next: map[*modelFile]int{}}
}

// add checks further whole lines of the run.
func (o *modelOutput) add(text string) {
	m := o.m
	for line := range strings.Lines(text) {
		o.lines++
		if line == modelHeader {
			m.note("\tprints the header")
			o.headers++
			require.LessOrEqual(m.t, m.headersPrinted+o.headers, m.headersWritten+m.headersBeforeKills, "a header was repeated")
			continue
		}
		var r struct {
			Msg        string
			File, Line int
		}
		require.NoError(m.t, json.Unmarshal([]byte(line), &r), line)
		require.Equal(m.t, "m", r.Msg, "this line must not be printed: %s", line)
		m.note("\tprints %d:%d", r.File, r.Line)
		f := m.files[r.File]
		first, last := f.saved, f.printed
		if next, ok := o.next[f]; ok {
			first, last = next, next
		}
		if r.Line < first {
			m.t.Fatalf("line %d:%d of %s was repeated", f.id, r.Line, f.path)
		}
		if r.Line > last {
			m.t.Fatalf("line %d:%d of %s was skipped", f.id, last, f.path)
		}
		o.next[f] = r.Line + 1
	}
}

// missing describes the lines of the files that neither this run nor an earlier one has printed.
func (o *modelOutput) missing(files []*modelFile) (lines []string) {
	for _, f := range files {
		if n := cmp.Or(o.next[f], f.printed); n < f.written {
			lines = append(lines, fmt.Sprintf("%d:[%d,%d) of %s", f.id, n, f.written, f.path))
		}
	}
	if n := o.m.headersWritten - o.m.headersPrinted - o.headers; n > 0 && len(files) == len(o.m.files) {
		lines = append(lines, fmt.Sprint(n, " headers"))
	}
	return lines
}

// save records that the run ended in order, so that none of its lines may come again.
func (o *modelOutput) save() {
	for f, next := range o.next {
		f.printed = max(f.printed, next)
		f.saved = next
	}
	o.m.headersPrinted += o.headers
}

// killed records that the lines of the run may come again, but need not.
func (o *modelOutput) killed() {
	for f, next := range o.next {
		f.printed = max(f.printed, next)
	}
	o.m.headersPrinted += o.headers
	o.m.headersBeforeKills += o.headers
}
