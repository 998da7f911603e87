// Package cursorfile keeps the cursor of a command between its runs.
package cursorfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/query"
)

// File is a stored cursor, locked against other runs. It is not safe for concurrent use.
type File struct {
	Path string // the file's path, with symbolic links resolved
	Text string // the cursor that the file holds; empty if the file is missing or empty

	// At most one of these is set. They are the cursor as Open found it.
	Cursor query.Cursor     // of one log
	Places *rotation.Places // of any set of logs

	lock       vfs.Lock
	syncOutput func() error
}

// Open locks and reads the file at path. syncOutput writes out the records that were delivered.
// The caller must close the file.
func Open(path string, syncOutput func() error) (_ *File, err error) {
	f := &File{Path: path, syncOutput: syncOutput}
	if target, err := filepath.EvalSymlinks(path); err == nil { // saving would replace a link
		f.Path = target
	}
	// The first read keeps a lock file from appearing beside a file that was named by mistake.
	if err := f.read(); err != nil {
		return nil, err
	}
	f.lock, err = offsets.TryLock(vfs.OS, f.Path+filename.LockExt, 0o644)
	if err != nil {
		return nil, err
	}
	if err := f.read(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// read loads the cursor, unless the file still has f.Text.
func (f *File) read() error {
	const maxBytes = 256 << 20 // enough for a million files
	info, err := vfs.OS.Stat(f.Path)
	var text []byte
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil && !info.Mode.IsRegular():
		err = vfs.ErrNotRegular
	case err == nil:
		text, err = vfs.ReadFile(vfs.OS, f.Path, maxBytes)
	}
	if err == nil {
		text, err = charset.Decode(text)
	}
	text = bytes.TrimSpace(text)
	if err == nil && string(text) != f.Text {
		f.Text, f.Cursor, f.Places = string(text), query.Cursor{}, nil
		if bytes.HasPrefix(text, placesStart) {
			f.Places, err = rotation.ParsePlaces(text)
		} else {
			err = f.Cursor.UnmarshalText(text)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w; name a new file, or one that holds a cursor", f.Path, err)
	}
	return nil
}

// placesStart begins the cursor of a set of logs, and no other.
var placesStart = []byte("{")

// Peek returns when the cursor at path was saved, or zero if there is none, and whether it is that of a set of logs. It
// takes no lock, and leaves errors to [Open].
func Peek(path string) (saved time.Time, ofSet bool) {
	file, info, err := vfs.OpenRegular(vfs.OS, path)
	if err != nil {
		return saved, false
	}
	defer file.Close() // It was only read.
	start, err := charset.ReadAll(io.NewSectionReader(file, 0, info.Size), 16)
	if err == nil && len(start) > 0 {
		saved = info.ModTime
	}
	return saved, bytes.HasPrefix(bytes.TrimSpace(start), placesStart)
}

// Owns reports whether path names a cursor file, or a file that is kept beside it.
func Owns(path string) bool {
	switch filepath.Ext(path) {
	case filename.LockExt, filename.TempExt, filename.PrevExt:
		path = strings.TrimSuffix(path, filepath.Ext(path))
	}
	if _, err := vfs.OS.Stat(path + filename.LockExt); err != nil {
		return false
	}
	f := File{Path: path}
	return f.read() == nil && f.Text != ""
}

// Save stores a cursor after the output that precedes it, so that a crash can only repeat records.
func (f *File) Save(at query.Cursor) error {
	if at.String() == f.Text || at == (query.Cursor{}) {
		return nil
	}
	if err := f.syncOutput(); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(vfs.OS, f.Path, []byte(at.String()+"\n"), 0o600); err != nil {
		return fmt.Errorf("cannot save the cursor, so the next run repeats these records: %w", err)
	}
	f.Text = at.String()
	return nil
}

// HasPlaces reports whether the file now holds the cursor of a set of logs.
func (f *File) HasPlaces() bool { return strings.HasPrefix(f.Text, string(placesStart)) }

// GoBack returns a shell command that gives the file an earlier text again. The cursor of a set of logs is too long for
// a command, and is stored beside the file.
func (f *File) GoBack(text string) (command string, _ error) {
	path := human.ShellPath(f.Path)
	switch {
	case text == "":
		return "rm " + path, nil
	case !strings.HasPrefix(text, string(placesStart)):
		return fmt.Sprintf("echo %s >%s", human.ShellQuote(text), path), nil
	}
	previous := f.Path + filename.PrevExt
	return fmt.Sprintf("mv %s %s", human.ShellPath(previous), path), vfs.ReplaceFile(vfs.OS, previous, []byte(text+"\n"), 0o600)
}

// Close releases the lock.
func (f *File) Close() error { return f.lock.Close() }
