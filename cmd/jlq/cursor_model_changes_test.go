package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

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
	start := ""
	if f.log != nil && f.log.padded {
		start = fmt.Sprintf(`"resource":%q,`, strings.Repeat("a constant ", 140))
	}
	if f.log == nil || f.log.timed {
		start += fmt.Sprintf(`"ts":%d,`, at.Unix())
	}
	f.written++
	return fmt.Sprintf(`{%s"level":"info","msg":"m","file":%d,"line":%d}`+"\n", start, f.id, f.written-1)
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
	if f.log.headers == 0 || f.written > 0 {
		return ""
	}
	m.note("begin %s with %d headers", f.path, f.log.headers)
	m.headersWritten += f.log.headers
	return strings.Repeat(modelHeader, f.log.headers)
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
	if f.log.transferred {
		before, err := os.ReadFile(m.abs(f.path))
		if !errors.Is(err, os.ErrNotExist) {
			require.NoError(m.t, err)
		}
		m.deliver(f.path, append(before, text...), m.tick())
		return
	}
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
			// If files begin alike, a reader could take the copy for an older file of which it has read nothing.
			unread := slices.ContainsFunc(l.files, func(o *modelFile) bool { return o != f && o.saved == 0 })
			if !unread || !l.beginsAlike() {
				midway()
			}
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

// move renames a file, and compresses it if only the new name ends in .gz. A transfer copies a plain file instead,
// except under a follower, which could meet both copies and would rightly read them as two files.
func (m *cursorModel) move(f *modelFile, to string) {
	copied := filepath.Ext(to) == ".gz" || f.log.transferred && !m.following
	if copied && filepath.Ext(f.path) != ".gz" {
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
