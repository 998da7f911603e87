//go:build linux || darwin

package vfs

import (
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// workDir is the directory in which the relative names of a file system start. A nil *workDir stands for the working
// directory at the time of each operation.
//
// It is held open, because a path would stop working if the directory were renamed, or if the process could not search
// one of its ancestors. The garbage collector closes it.
type workDir struct {
	fd   int
	info Info
	path string // absolute, and without symbolic links
}

// openWorkDir returns the working directory. It returns known, which may be nil, if that is the same one.
func openWorkDir(known *workDir) (*workDir, error) {
	path, err := unix.Getwd()
	if err != nil {
		return nil, err
	}
	if known != nil && known.path == path && known.isCurrent() {
		return known, nil
	}
	fd, err := openNoFollow(unix.AT_FDCWD, ".", searchOnly|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	wd := &workDir{fd: fd, path: path}
	runtime.AddCleanup(wd, func(fd int) {
		_ = unix.Close(fd) // nothing was written through it
	}, fd)
	wd.info, err = wd.statPath("stat", ".", 0)
	return wd, err
}

// at runs a system call with the descriptor of wd, and retries it after EINTR.
func (wd *workDir) at(call func(dir int) error) error {
	dir := unix.AT_FDCWD
	if wd != nil {
		dir = wd.fd
	}
	err := retry(func() error { return call(dir) })
	runtime.KeepAlive(wd)
	return err
}

// isCurrent reports whether wd is the working directory now.
func (wd *workDir) isCurrent() bool {
	now, err := OS.Stat(".")
	return err == nil && now.Same(wd.info)
}

// join returns the absolute path of a relative name. It does not clean the result, which would change the meaning of
// ".." after a symbolic link.
func (wd *workDir) join(name string) string { return strings.TrimSuffix(wd.path, "/") + "/" + name }
