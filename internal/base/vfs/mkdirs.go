package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// MakeDirs creates dir and its missing parents, and makes their names durable.
func MakeDirs(fsys FS, dir string, perm fs.FileMode) error {
	_, err := fsys.Stat(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		if err := MakeDirs(fsys, parent, perm); err != nil {
			return err
		}
		err = fsys.Mkdir(dir, perm)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) { // Another process may have created it first.
		return err
	}
	// The name of a directory that existed is synced too, because its creator may have been killed before it did that.
	// A parent that this user cannot read cannot be synced.
	if err := SyncParent(fsys, dir); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}
