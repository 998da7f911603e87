package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
)

// OpenRegular opens a regular file for reading, and describes the file that it opened.
func OpenRegular(fsys FS, name string) (File, Info, error) {
	f, err := fsys.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, Info{}, err
	}
	info, err := statOpened(f)
	if err == nil && !info.Mode.IsRegular() {
		err = &fs.PathError{Op: "open", Path: name, Err: ErrNotRegular}
	}
	if err != nil {
		return nil, Info{}, errors.Join(err, f.Close())
	}
	return f, info, nil
}

// CheckWrite returns an error if the named file exists, and this process cannot open it for reading and writing.
func CheckWrite(fsys FS, name string) error {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return f.Close()
}

// ErrTooLarge is returned by [ReadFile] for a file beyond the limit.
var ErrTooLarge = errors.New("file is too large")

// maxTemps limits the search for a free temporary name. Each crash during a Replace leaves a
// temporary file, which cannot be distinguished from that of a running process.
const maxTemps = 10_000

// ReplaceFile is like [Replace], but the caller must hold a lock that excludes every other writer
// of name. An existing temporary file was therefore left by a crash. The first, name.tmp, is kept,
// because a person who edits name may have created it. The second is removed and its name is
// reused.
//
// After a power loss, the second temporary file may be the old one, the new one or missing. Readers
// ignore it, and the next call removes it.
func ReplaceFile(fsys FS, name string, data []byte, perm fs.FileMode) error {
	fsys, perm, err := replacing(fsys, name, perm)
	if err != nil {
		return err
	}
	temp, err := writeTemp(fsys, name, perm, writeBytes(data), locked)
	if err != nil {
		return err
	}
	return CommitTemp(fsys, temp, name)
}

// writeBytes returns a function that writes data.
func writeBytes(data []byte) func(w io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// Replace atomically and durably replaces the content of name with what write writes. A reader
// finds the complete old or new content, even after a crash. A symbolic link is replaced, not
// followed. The writer passed to write is not buffered.
//
// The new file keeps the owner, group and mode of the one it replaces, within
// the limits described at [Like]. perm applies only if there is none.
//
// After an error, name has the old content, unless syncing the directory failed. In that case it
// has the new content, which a power loss may revert.
func Replace(fsys FS, name string, perm fs.FileMode, write func(w io.Writer) error) error {
	fsys, perm, err := replacing(fsys, name, perm)
	if err != nil {
		return err
	}
	return ReplaceMode(fsys, name, perm, write)
}

// ReplaceMode is like [Replace], but copies nothing from the replaced file. fsys creates the new
// file with perm.
func ReplaceMode(fsys FS, name string, perm fs.FileMode, write func(w io.Writer) error) error {
	// A crash from here on leaves a temporary file, which readers ignore.
	temp, err := writeTemp(fsys, name, perm, write, unlocked)
	if err != nil {
		return err
	}
	return CommitTemp(fsys, temp, name)
}

// CommitTemp renames a synced temporary file to name, and makes the rename durable.
func CommitTemp(fsys FS, temp, name string) error {
	// The content must be durable before the rename. Otherwise a power loss could leave name empty
	// or incomplete.
	if err := fsys.Rename(temp, name); err != nil {
		return errors.Join(err, fsys.Remove(temp))
	}
	// The new content now survives a process crash. A power loss can revert it until the directory
	// is synced.
	return fsys.SyncDir(filepath.Dir(name))
}

func tempName(name string, n int) string { return filename.Numbered(name+filename.TempExt, n) }

// writeTemp writes, syncs and closes a temporary file, and returns its name. On an error it removes
// the file.
func writeTemp(fsys FS, name string, perm fs.FileMode, write func(w io.Writer) error, lock exclusion) (string, error) {
	f, err := createTemp(fsys, name, perm, lock)
	if err != nil {
		return "", err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return "", errors.Join(err, fsys.Remove(f.Name()))
	}
	return f.Name(), nil
}

// exclusion says whether other processes may be replacing the same file.
type exclusion bool

const (
	unlocked exclusion = false // they may
	locked   exclusion = true  // the caller holds a lock that excludes them
)

// createTemp creates a file next to name. O_EXCL skips files left by a crash, and symbolic links.
func createTemp(fsys FS, name string, perm fs.FileMode, lock exclusion) (f File, err error) {
	for n := range maxTemps {
		if n == 1 && lock == locked {
			if err := removeStaleTemp(fsys, name); err != nil {
				return nil, err
			}
		}
		temp := tempName(name, n)
		f, err = fsys.Open(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, perm)
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return f, err
}

// removeStaleTemp removes the second temporary file of name, so that repeated crashes leave at most
// two. It keeps anything but a regular file, since jlq did not create that. The removal need not be
// durable.
func removeStaleTemp(fsys FS, name string) error {
	second := tempName(name, 1)
	info, err := fsys.Lstat(second)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode.IsRegular() {
		return nil
	}
	if err != nil {
		return err
	}
	return fsys.Remove(second)
}

// ReadFile returns the content of a file. If the file has more than limit bytes, the error matches
// [ErrTooLarge]. The size is checked before reading.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size > limit {
		return nil, tooLarge(name, limit)
	}
	// Read one byte beyond the limit, to detect that the file has grown.
	limit = min(limit, math.MaxInt64-1)
	data, err := io.ReadAll(io.NewSectionReader(f, 0, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = tooLarge(name, limit)
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

func tooLarge(name string, limit int64) error {
	return &fs.PathError{Op: "read", Path: name, Err: fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)}
}
