package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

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
	reportsUnread := m.checkUnreadReports(stderr.String(), c.absent)
	switch {
	case stdout.failed:
		m.note("\tstdout failed after %d bytes", c.failAfter)
		require.NotEqual(m.t, exitOK, code)
		out.killed()
		m.leftUnread(present)
		return
	case !slices.ContainsFunc(present, (*modelFile).exists):
		require.Equal(m.t, exitUsage, code)
		return
	case reportsUnread && m.selection == "several" && strings.Contains(stderr.String(), "no such log"):
		require.Equal(m.t, exitUsage, code, "an argument that names nothing outranks a gap")
	case reportsUnread:
		require.Equal(m.t, exitInvalid, code)
	case c.absent != "" && m.selection == "several":
		require.Contains(m.t, []int{exitOK, exitUsage}, code, "an argument that names nothing may be an error")
	default:
		require.Equal(m.t, exitOK, code)
	}
	if c.absent == "" && !m.mayWarn() {
		require.Empty(m.t, m.withoutDoubts(stderr.String()))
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
		return
	}
	m.leftUnread(present)
	if out.headers > 0 {
		// If only the header of a file has been read, no reader could tell its copy from the other files of the log.
		m.cat(catRun{})
	}
}

// checkUnreadReports reports whether a run has said that a file is gone with unread records. That must be true of each
// file that it names. The run cannot know that the absent directory will return, so its result has a gap.
func (m *cursorModel) checkUnreadReports(stderr, absent string) (found bool) {
	for line := range strings.Lines(stderr) {
		path, ok := strings.CutSuffix(line, ": the file is gone, with records that had not been read\n")
		if !ok {
			continue
		}
		path = filepath.ToSlash(strings.TrimPrefix(path, "jlq: "+m.dir+string(filepath.Separator)))
		require.True(m.t, absent != "" && strings.HasPrefix(path, absent+"/"), "%s was not hidden", path)
		require.Contains(m.t, m.unread, path, "no run has left records of the file unread")
		found = true
	}
	return found
}

// leftUnread records that a run has seen the given files, and may have saved its cursor before their ends.
func (m *cursorModel) leftUnread(files []*modelFile) {
	for _, f := range files {
		if f.saved < f.written || f.rest != "" {
			m.unread = append(m.unread, f.path)
		}
		if l := f.log; l != nil && l.beginsAlike() && f.saved == 0 && f != l.current() {
			l.inDoubt = true
		}
	}
}

// withoutDoubts removes the warnings that a log in doubt may have lost its oldest files.
func (m *cursorModel) withoutDoubts(stderr string) (rest string) {
	for line := range strings.Lines(stderr) {
		isAbout := func(l *modelLog) bool {
			return l.inDoubt && strings.HasPrefix(line, "jlq: "+m.abs(l.current().path)+": the file that was last read begins like")
		}
		if !slices.ContainsFunc(m.logs, isAbout) {
			rest += line
		}
	}
	return rest
}

// mayWarn reports whether a file is missing, or a line is unfinished.
func (m *cursorModel) mayWarn() bool {
	return m.deleted || slices.ContainsFunc(m.files, func(f *modelFile) bool {
		return f.rest != "" || f.log != nil && len(f.log.late) > 0
	})
}

// caughtUp records that a run has read the given files to their ends, and remembers that.
func (m *cursorModel) caughtUp(files []*modelFile) {
	m.unread = nil
	for _, f := range files {
		f.saved = f.written
		if f.log != nil {
			f.log.known, f.log.inDoubt = true, false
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
		if !m.passesForRotated(f) {
			require.NotEmpty(m.t, stderr.String())
		}
		require.Equal(m.t, lines, strings.Count(text, replacement))
		text = strings.ReplaceAll(text, replacement, "")
	} else {
		require.Equal(m.t, exitInvalid, code)
	}
	out := m.newOutput()
	out.add(text)
	require.Empty(m.t, out.missing(m.files), "lines were not printed")
}

// passesForRotated reports whether f has a name such as app.log.4, and only another directory has app.log. That is what
// logrotate's olddir leaves, and a rotation gives such a name to another file as a matter of routine.
func (m *cursorModel) passesForRotated(f *modelFile) bool {
	name := strings.TrimSuffix(filepath.Base(f.path), filepath.Ext(f.path))
	hasName := func(o *modelFile) bool { return filepath.Base(o.path) == name }
	// The other app.log need not be a current file, because winston goes on from it to app1.log.
	holdsName := func(l *modelLog) bool { return slices.ContainsFunc(l.files, hasName) }
	return !holdsName(f.log) && slices.ContainsFunc(m.logs, holdsName)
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
