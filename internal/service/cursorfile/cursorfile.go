// Package cursorfile keeps the cursor of a command between its runs.
package cursorfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/query"
)

// File is a stored cursor, locked against other runs. It is not safe for concurrent use.
type File struct {
	Path   string       // the file's path, with symbolic links resolved
	Cursor query.Cursor // the cursor that the file holds; zero if the file is missing or empty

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
	if _, err := read(f.Path); err != nil {
		return nil, err
	}
	f.lock, err = offsets.TryLock(vfs.OS, f.Path+filename.LockExt, 0o644)
	if err != nil {
		return nil, err
	}
	f.Cursor, err = read(f.Path)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func read(path string) (c query.Cursor, err error) {
	const maxBytes = 1 << 20 // enough for the largest topic
	info, err := vfs.OS.Stat(path)
	var text []byte
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c, nil
	case err == nil && !info.Mode.IsRegular():
		err = vfs.ErrNotRegular
	case err == nil:
		text, err = vfs.ReadFile(vfs.OS, path, maxBytes)
	}
	if err == nil {
		err = c.UnmarshalText(bytes.TrimSpace(text))
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w; name a new file, or one that holds a cursor", path, err)
	}
	return c, nil
}

// Owns reports whether path names a cursor file or its lock.
func Owns(path string) bool {
	path = strings.TrimSuffix(path, filename.LockExt)
	if _, err := vfs.OS.Stat(path + filename.LockExt); err != nil {
		return false
	}
	c, err := read(path)
	return err == nil && c != query.Cursor{}
}

// Save stores a cursor after the output that precedes it, so that a crash can only repeat records.
func (f *File) Save(at query.Cursor) error {
	if at == f.Cursor || at == (query.Cursor{}) {
		return nil
	}
	if err := f.syncOutput(); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(vfs.OS, f.Path, []byte(at.String()+"\n"), 0o600); err != nil {
		return fmt.Errorf("cannot save the cursor, so the next run repeats these records: %w", err)
	}
	f.Cursor = at
	return nil
}

// Close releases the lock.
func (f *File) Close() error { return f.lock.Close() }
