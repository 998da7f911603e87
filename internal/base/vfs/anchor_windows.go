package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// workDir is the directory in which the relative names of a file system start. A nil *workDir stands for the working
// directory at the time of each operation. A path is enough, because Windows itself resolves relative names that way.
type workDir struct{ path string }

// openWorkDir returns the working directory. It returns known, which may be nil, if that is the same one.
func openWorkDir(known *workDir) (*workDir, error) {
	path, err := os.Getwd()
	if known != nil && known.path == path {
		return known, nil
	}
	return &workDir{path}, err
}

// isCurrent reports whether wd is the working directory now.
func (wd *workDir) isCurrent() bool {
	path, err := os.Getwd()
	return err == nil && path == wd.path
}

// join returns the path to give Windows for name. A name such as D:log on another drive stays as it is.
func (wd *workDir) join(name string) string {
	if wd == nil || name == "" || filepath.IsAbs(name) {
		return name
	}
	own, drive := filepath.VolumeName(wd.path), filepath.VolumeName(name)
	rest := name[len(drive):]
	switch {
	case drive != "" && !strings.EqualFold(drive, own):
		return name
	case rest != "" && os.IsPathSeparator(rest[0]):
		return own + rest
	}
	return filepath.Join(wd.path, rest)
}

// asNamed returns the error of a function of package os, with the names that the caller used instead of their paths.
// A rename or link has two names.
func asNamed(err error, names ...string) error {
	switch e := err.(type) {
	case *fs.PathError:
		return &fs.PathError{Op: e.Op, Path: names[0], Err: e.Err}
	case *os.LinkError:
		return linkError(e.Op, names[0], names[1], e.Err)
	}
	return err
}
