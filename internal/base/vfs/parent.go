package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Parent returns the directory that contains path. Unlike [filepath.Dir], it handles a path that
// ends in a separator, "." or "..".
func Parent(path string) string {
	path = filepath.Clean(path)
	if base := filepath.Base(path); base == "." || base == ".." {
		return filepath.Join(path, "..")
	}
	return filepath.Dir(path)
}

// explainCreate returns err, the result of creating name. If the cause is a missing parent
// directory, it returns an [*fs.PathError] for that directory instead.
func (wd *workDir) explainCreate(name string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir := Parent(name)
	if _, err := os.Stat(wd.reach(dir)); errors.Is(err, fs.ErrNotExist) {
		// The error keeps the form that os.IsNotExist recognizes.
		return &fs.PathError{Op: "create " + name + ": missing parent directory", Path: dir, Err: errors.Unwrap(err)}
	}
	return err
}

// SyncParent syncs the parent of an existing directory, which makes the directory's name durable.
// If dir is a symbolic link, it syncs the parent of the target.
func SyncParent(fsys FS, dir string) error {
	return fsys.SyncDir(dir + string(filepath.Separator) + "..")
}
