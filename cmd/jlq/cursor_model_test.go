package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestCursorModel changes files at random between the runs of a cron job. Each line must come once, or again
// only after a kill, and the lines of a file must come in order.
func TestCursorModel(t *testing.T) {
	eachCursorModel(t, testplan.Count(8, 64, 640), func(m *cursorModel) {
		m.t.Parallel() // A run waits for the sync of its cursor, and before it reports a loss.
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
	unread  []string     // the paths at which runs have left records unread since the last complete one
	history []string

	// Headers are alike, so they are only counted. Those that a killed run printed may come again.
	headersWritten, headersPrinted, headersBeforeKills int
}

// modelLog is the files of one program.
type modelLog struct {
	scheme      int    // the index in namingSchemes
	dir, prefix string // the directory within the tree, and the start of each name
	oldDir      string // the directory of the rotated files, if they leave dir
	timed       bool   // records have timestamps
	padded      bool   // records share their first 1.5 KB, which is more than jlq hashes of a file
	headers     int    // files begin with modelHeader this many times
	transferred bool   // each change arrives as a new copy of the file, as from rsync
	copies      bool   // a rotation copies and truncates the current file
	named       bool   // the commands name the current file instead of a wildcard

	files     []*modelFile // the files that exist, with the current one last
	rotations int
	late      []*modelFile // the files that are yet to arrive
	// known means that a run has read the log. From then on, it must also find rotated files that its wildcard misses.
	known bool
	// inDoubt means that a run has stopped before a rotated file that begins like the later ones. If the file then loses
	// its modification time, no reader can tell whether it remains, or has expired and left a later one as the oldest.
	inDoubt bool
}

// beginsAlike reports whether the files of the log have the same first bytes.
func (l *modelLog) beginsAlike() bool { return l.padded || l.headers > 0 }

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

// exists is false for a file that was deleted, or is yet to arrive.
func (f *modelFile) exists() bool { return f.log == nil || slices.Contains(f.log.files, f) }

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
	l := &modelLog{scheme: scheme, dir: fmt.Sprint("logs/service", n), timed: !m.chance(3), padded: m.chance(4)}
	if !m.oneSet && m.chance(3) {
		l.headers = []int{1, 45}[m.r.IntN(2)] // The long banner exceeds 1 KiB.
	}
	if n > 0 && m.chance(2) {
		// A worker writes beside the first log, and names its files in the same way.
		l.scheme = m.logs[0].scheme
		l.dir = m.logs[0].dir
		l.prefix = fmt.Sprintf("worker%d-", n)
	}
	s := namingSchemes[l.scheme]
	l.copies = strings.HasPrefix(s.program, "logrotate") && m.chance(2)
	l.named = n > 0 && m.selection == "several" && slices.Contains([]string{"logrotate", "logrotate dateext", "Docker"}, s.program) && m.chance(2)
	l.transferred = !l.copies && !l.named && m.chance(4)
	// Only the commands that read the whole tree reach another directory.
	if strings.HasPrefix(s.program, "logrotate") && !l.copies && !m.oneSet && m.selection != "several" && m.chance(2) {
		l.oldDir = l.dir + "-old"
		require.NoError(m.t, os.MkdirAll(m.abs(l.oldDir), 0o700))
	}
	// Only a name shows whether app.log.1 in another directory belongs to app.log, so no other log may have that name.
	if l.prefix == "" && !m.oneSet && (l.oldDir != "" || s.program == "pino-roll suffix") {
		l.prefix = fmt.Sprintf("service%d-", n)
	}
	m.note("%s/%s%s is a log of %s (padded: %t, transferred: %t)", l.dir, l.prefix, s.wildcard, s.program, l.padded, l.transferred)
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
