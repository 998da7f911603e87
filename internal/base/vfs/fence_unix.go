//go:build linux || darwin

package vfs

import (
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// beneath runs a system call on name, and retries it after EINTR. Within a [Fence], it passes the
// descriptor of the directory and the last element, which call must not follow.
func (wd *workDir) beneath(name string, call func(dir int, name string) error) error {
	start, ok := fenced(name)
	if !ok {
		return wd.at(func(dir int) error { return call(dir, name) })
	}
	return wd.at(func(dir int) error { return descend(dir, strings.TrimRight(name, "/"), start, call) })
}

// descend is beneath for a path relative to dir, whose elements from the position start are fenced.
func descend(dir int, path string, start int, call func(dir int, name string) error) error {
	element, rest, nested := strings.Cut(path[start:], "/")
	if !nested {
		return retry(func() error { return call(dir, path) })
	}
	next, err := openNoFollow(dir, path[:start+len(element)], searchOnly|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer unix.Close(next) // nothing was written through it
	return descend(next, strings.TrimLeft(rest, "/"), 0, call)
}

// openNoFollow is openat, except that it returns ErrLink if the last element is a symbolic link.
func openNoFollow(dir int, name string, flag int, perm fs.FileMode) (fd int, err error) {
	err = retry(func() (err error) {
		fd, err = unix.Openat(dir, name, flag|unix.O_NOFOLLOW|unix.O_CLOEXEC, uint32(perm.Perm()))
		return err
	})
	// With O_DIRECTORY, a link gives the same error as a regular file.
	if err == unix.ELOOP || err == unix.ENOTDIR && statNoFollow(dir, name, new(unix.Stat_t)) == ErrLink {
		err = ErrLink
	}
	return fd, err
}

// statFenced does not check the first element of a longer path, which would triple the system calls
// of every check of a writer. The owner of the fence looks at that element itself.
func statFenced(dir int, path string, start int, st *unix.Stat_t) error {
	start += strings.IndexByte(path[start:], '/') + 1
	return descend(dir, path, start, func(dir int, name string) error { return statNoFollow(dir, name, st) })
}

func statNoFollow(dir int, name string, st *unix.Stat_t) error {
	err := unix.Fstatat(dir, name, st, unix.AT_SYMLINK_NOFOLLOW)
	if err == nil && st.Mode&unix.S_IFMT == unix.S_IFLNK {
		return ErrLink
	}
	return err
}

// openFile is [os.OpenFile] that starts at wd and honors fences.
func (wd *workDir) openFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	_, isFenced := fenced(name)
	if !isFenced && wd == nil {
		return os.OpenFile(name, flag, perm)
	}
	var fd int
	err := wd.beneath(name, func(dir int, name string) (err error) {
		if isFenced {
			fd, err = openNoFollow(dir, name, flag, perm)
		} else {
			fd, err = unix.Openat(dir, name, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
		}
		return err
	})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// beneathBoth is beneath for a rename or a link.
func (wd *workDir) beneathBoth(op, oldname, newname string, call func(oldDir int, oldname string, newDir int, newname string) error) error {
	err := wd.beneath(oldname, func(oldDir int, oldname string) error {
		return wd.beneath(newname, func(newDir int, newname string) error { return call(oldDir, oldname, newDir, newname) })
	})
	if err != nil {
		return linkError(op, oldname, newname, err)
	}
	return nil
}
