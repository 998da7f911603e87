package vfs

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"
)

// ReplaceKeep is like [ReplaceFile], but keeps the previous version under the name kept. That is a
// hard link, or a copy if the file system has no links. If there is no previous version, kept is a
// separate copy of data. A reader of name finds the old or the new content. Once kept exists, it
// always exists and is complete.
func ReplaceKeep(fsys FS, name, kept string, data []byte, perm fs.FileMode) error {
	fsys, perm, err := replacing(fsys, name, perm)
	if err != nil {
		return err
	}
	temp, err := writeTemp(fsys, name, perm, writeBytes(data), locked)
	if err != nil {
		return err
	}
	moves := []move{{temp, name}}
	switch _, err = fsys.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist):
		var second string
		if second, err = writeTemp(fsys, kept, perm, writeBytes(data), locked); err == nil {
			moves = append(moves, move{second, kept})
		}
	case err == nil:
		var second string
		// A full disk causes an error here at the latest, before any rename.
		if second, err = keepTemp(fsys, name, kept, perm); second != "" {
			moves = []move{{second, kept}, {temp, name}}
		}
	}
	if err != nil {
		return errors.Join(err, fsys.Remove(temp))
	}
	for i, m := range moves {
		if err := fsys.Rename(m.from, m.to); err != nil {
			for _, m := range moves[i:] {
				err = errors.Join(err, fsys.Remove(m.from))
			}
			return err
		}
	}
	return fsys.SyncDir(filepath.Dir(name))
}

// move is a pending rename.
type move struct{ from, to string }

// keepTemp links name to a temporary name. Renaming that to kept leaves no moment at which kept is
// missing. It returns "" if name and kept are already the same file, as after a crash between the
// two renames. A rename between two links of one file would do nothing.
func keepTemp(fsys FS, name, kept string, perm fs.FileMode) (temp string, err error) {
	info, err := fsys.Lstat(name)
	if err != nil {
		return "", err
	}
	old, err := fsys.Lstat(kept)
	if err == nil && old.Same(info) {
		return "", nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for n := range maxTemps {
		if n == 1 {
			if err := removeStaleTemp(fsys, kept); err != nil {
				return "", err
			}
		}
		temp = tempName(kept, n)
		if err = fsys.Link(name, temp); !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		// The file system has no hard links. Some, such as FAT, report a permission error.
		data, err := ReadFile(fsys, name, math.MaxInt64)
		if err != nil {
			return "", err
		}
		return writeTemp(fsys, kept, perm, writeBytes(data), locked)
	}
	if err != nil {
		return "", err
	}
	return temp, nil
}
