//go:build linux || darwin

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

var noSpaceErrors = []error{unix.ENOSPC, unix.EDQUOT}

// openShared opens a file of any type for reading.
func openShared(name string) (*os.File, error) { return os.Open(name) }

// openHandle opens with O_NONBLOCK, so that it does not block on a FIFO that just replaced the
// file. The flag has no effect on regular files.
func (wd *workDir) openHandle(name string, flag int, perm fs.FileMode) (*osFile, error) {
	f, err := wd.openFile(name, flag|unix.O_NONBLOCK, perm)
	if err != nil {
		return nil, err
	}
	return &osFile{File: f, append: flag&os.O_APPEND != 0, wd: wd}, nil
}

func (wd *workDir) openDir(dir string) (*os.File, error) {
	return wd.openFile(dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NONBLOCK, 0)
}

func (o osFS) Mkdir(name string, perm fs.FileMode) error {
	if err := o.wd.beneath(name, func(dir int, name string) error { return unix.Mkdirat(dir, name, uint32(perm.Perm())) }); err != nil {
		return o.wd.explainCreate(name, &fs.PathError{Op: "mkdir", Path: name, Err: err})
	}
	// O_NOFOLLOW keeps root from changing the target of a link that took the name.
	const flag = os.O_RDONLY | unix.O_DIRECTORY | unix.O_NOFOLLOW
	name = strings.TrimRight(name, "/")
	d, err := o.wd.openHandle(name, flag, 0)
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		// The umask removed the owner's read permission.
		if err = os.Chmod(o.wd.reach(name), 0o700); err == nil {
			d, err = o.wd.openHandle(name, flag, 0)
		}
	}
	if err == nil {
		err = errors.Join(o.own.apply(d, perm), d.Close())
	}
	if err != nil {
		return errors.Join(err, o.Remove(name))
	}
	return nil
}

func (fsys osFS) Rename(oldname, newname string) error {
	// The system call would replace an empty directory. Like os.Rename, allow only another spelling of the same
	// name, as on a file system that ignores case. Unlike os.Rename, do not ignore an I/O error.
	info, err := fsys.Lstat(newname)
	switch {
	case errors.Is(err, unix.EIO), errors.Is(err, ErrLink):
		return err
	case err == nil && info.Mode.IsDir():
		old, err := fsys.Lstat(oldname)
		if err != nil {
			return linkError("rename", oldname, newname, errors.Unwrap(err))
		}
		if oldname == newname || !old.Same(info) {
			return linkError("rename", oldname, newname, unix.EEXIST)
		}
	}
	err = fsys.wd.beneathBoth("rename", oldname, newname, unix.Renameat)
	return fsys.wd.explainDenied(err, "rename", oldname, newname, Parent(oldname))
}

func (o osFS) Link(oldname, newname string) error {
	return o.wd.beneathBoth("link", oldname, newname, func(oldDir int, oldname string, newDir int, newname string) error {
		return unix.Linkat(oldDir, oldname, newDir, newname, 0)
	})
}

// remove unlinks a file or an empty directory.
func (wd *workDir) remove(name string) error {
	err := wd.beneath(name, func(dir int, name string) error {
		asFile := unix.Unlinkat(dir, name, 0)
		if asFile == nil || asFile == unix.EINTR {
			return asFile
		}
		if asDir := unix.Unlinkat(dir, name, unix.AT_REMOVEDIR); asDir != unix.ENOTDIR {
			return asDir
		}
		return asFile
	})
	if err != nil {
		return &fs.PathError{Op: "remove", Path: name, Err: err}
	}
	return nil
}

func (o osFS) SyncDir(dir string) error {
	d, err := o.wd.openDir(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOTSUP) {
		err = nil // the file system cannot sync directories
	}
	return errors.Join(err, d.Close())
}

func (o osFS) Stat(name string) (Info, error) { return o.wd.statPath("stat", name, 0) }
func (o osFS) Lstat(name string) (Info, error) {
	return o.wd.statPath("lstat", name, unix.AT_SYMLINK_NOFOLLOW)
}

func (wd *workDir) statPath(op, name string, flags int) (Info, error) {
	var st unix.Stat_t
	err := wd.at(func(dir int) error {
		if start, ok := fenced(name); ok {
			return statFenced(dir, strings.TrimRight(name, "/"), start, &st)
		}
		return unix.Fstatat(dir, name, &st, flags)
	})
	if err != nil {
		return Info{}, &fs.PathError{Op: op, Path: name, Err: err}
	}
	return infoOf(&st), nil
}

func (f *osFile) SyncModTime(t time.Time) error {
	ts, err := unix.TimeToTimespec(t)
	if err == nil {
		// The portable call that takes a descriptor rounds to microseconds.
		err = f.wd.beneath(f.Name(), func(dir int, name string) error {
			return unix.UtimesNanoAt(dir, name, []unix.Timespec{ts, ts}, unix.AT_SYMLINK_NOFOLLOW)
		})
	}
	if err != nil {
		return &fs.PathError{Op: "chtimes", Path: f.Name(), Err: err}
	}
	return f.File.Sync() // fdatasync would omit the time
}

func (f *osFile) Stat() (Info, error) {
	var st unix.Stat_t
	err := f.control("stat", func(fd int) error { return unix.Fstat(fd, &st) })
	if err != nil {
		return Info{}, err
	}
	return infoOf(&st), nil
}

// control runs a system call on the descriptor, and retries it after EINTR. The descriptor cannot
// be closed during the call.
func (f *osFile) control(op string, call func(fd int) error) error {
	c, err := f.SyscallConn()
	if err != nil {
		return &fs.PathError{Op: op, Path: f.Name(), Err: fs.ErrClosed}
	}
	var cerr error
	if c.Control(func(fd uintptr) { cerr = retry(func() error { return call(int(fd)) }) }) != nil {
		cerr = fs.ErrClosed // the only way Control itself fails
	}
	if cerr != nil {
		return &fs.PathError{Op: op, Path: f.Name(), Err: cerr}
	}
	return nil
}

// retry repeats a system call that a signal interrupted.
func retry(call func() error) error {
	for {
		if err := call(); err != unix.EINTR {
			return err
		}
	}
}

// appendBytes relies on O_APPEND to write at the end of the file.
func (f *osFile) appendBytes(p []byte) (int, error) { return f.File.Write(p) }

// infoOf converts st. Some of its fields are narrower on macOS.
func infoOf(st *unix.Stat_t) Info {
	return Info{
		Size:    st.Size,
		Mode:    fileMode(uint32(st.Mode)),
		ModTime: time.Unix(st.Mtim.Unix()),
		Dev:     uint64(st.Dev),
		Ino:     st.Ino,
		Links:   uint64(st.Nlink),
		UID:     int(st.Uid),
		GID:     int(st.Gid),

		ChangeTime: time.Unix(st.Ctim.Unix()),
	}
}

func fileMode(m uint32) fs.FileMode {
	mode := fs.FileMode(m & 0o777)
	switch m & unix.S_IFMT {
	case unix.S_IFREG:
	case unix.S_IFDIR:
		mode |= fs.ModeDir
	case unix.S_IFLNK:
		mode |= fs.ModeSymlink
	case unix.S_IFIFO:
		mode |= fs.ModeNamedPipe
	case unix.S_IFSOCK:
		mode |= fs.ModeSocket
	case unix.S_IFBLK:
		mode |= fs.ModeDevice
	case unix.S_IFCHR:
		mode |= fs.ModeDevice | fs.ModeCharDevice
	default:
		mode |= fs.ModeIrregular
	}
	if m&unix.S_ISUID != 0 {
		mode |= fs.ModeSetuid
	}
	if m&unix.S_ISGID != 0 {
		mode |= fs.ModeSetgid
	}
	if m&unix.S_ISVTX != 0 {
		mode |= fs.ModeSticky
	}
	return mode
}

// OpenLimit returns how many files this process may have open at once, or 0 if that is unknown.
func OpenLimit() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<30))
}

// DiskBytesRead returns how many bytes the process has read that were not in the page cache. Only Linux counts them all.
// The result is 0 if it is unknown.
func DiskBytesRead() int64 {
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &usage); err != nil {
		return 0
	}
	return int64(usage.Inblock) * 512
}
