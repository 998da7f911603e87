package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Parent is the directory in which path is a name, also where path ends in a
// separator or in dots, for which [filepath.Dir] returns path itself.
func Parent(path string) string {
	path = filepath.Clean(path)
	if base := filepath.Base(path); base == "." || base == ".." {
		return filepath.Join(path, "..")
	}
	return filepath.Dir(path)
}

// explainCreate returns err, the result of creating name. If the cause is a missing parent
// directory, it returns an [*fs.PathError] for that directory instead.
func explainCreate(name string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir := Parent(name)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		// The error keeps the form that os.IsNotExist recognizes.
		return &fs.PathError{Op: "create " + name + ": missing parent directory", Path: dir, Err: errors.Unwrap(err)}
	}
	return err
}

// SyncParent makes the name of an existing directory durable in the one above
// it, however it was written: through a symbolic link, that is the one above
// what the link leads to.
func SyncParent(fsys FS, dir string) error {
	return fsys.SyncDir(dir + string(filepath.Separator) + "..")
}
