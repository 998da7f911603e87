package vfs

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// Windows never returns ENOSPC or EDQUOT, but a backend may.
var noSpaceErrors = []error{
	windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED, syscall.ENOSPC, syscall.EDQUOT,
}

// openShared opens a file of any type for reading, and lets other programs rename or delete it.
func openShared(name string) (*os.File, error) {
	f, err := osFS{}.wd.openHandle(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	return f.File, nil
}

// Interruptible returns f, because closing a pipe interrupts a read on Windows.
func Interruptible(f *os.File) io.Reader { return f }

// openHandle opens with FILE_SHARE_DELETE, which package os omits, so that a file can be replaced
// or removed while readers have it open.
func (wd *workDir) openHandle(name string, flag int, perm fs.FileMode) (*osFile, error) {
	var access, attrs uint32 = windows.GENERIC_READ, windows.FILE_ATTRIBUTE_NORMAL
	switch {
	case flag&os.O_RDWR != 0:
		access |= windows.GENERIC_WRITE
	case flag&os.O_WRONLY != 0:
		access = windows.GENERIC_WRITE
	default:
		attrs |= windows.FILE_FLAG_BACKUP_SEMANTICS // may be a directory
	}
	var disposition uint32 = windows.OPEN_EXISTING
	if flag&os.O_CREATE != 0 {
		disposition = windows.CREATE_NEW
		attrs |= windows.FILE_FLAG_OPEN_REPARSE_POINT // fail on a link instead of following it
		if perm&0o200 == 0 {
			attrs |= windows.FILE_ATTRIBUTE_READONLY
		}
	}
	f, err := wd.createFile("open", name, access, disposition, attrs)
	if err != nil {
		return nil, err
	}
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			f.Close()
			return nil, err
		}
	}
	f.append = flag&os.O_APPEND != 0
	return f, nil
}

// createFile calls CreateFile with all sharing modes.
func (wd *workDir) createFile(op, name string, access, disposition, attrs uint32) (*osFile, error) {
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	if err := wd.checkFences(op, name); err != nil {
		return nil, err
	}
	p, err := windows.UTF16PtrFromString(wd.join(name))
	if err != nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: err}
	}
	h, err := windows.CreateFile(p, access, share, nil, disposition, attrs, 0)
	if err == windows.ERROR_INVALID_NAME && disposition == windows.OPEN_EXISTING {
		err = windows.ERROR_FILE_NOT_FOUND // no file has such a name, as with a wildcard that matched nothing
	}
	if err != nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: err}
	}
	return &osFile{File: os.NewFile(uintptr(h), name), wd: wd}, nil
}

func (wd *workDir) openDir(dir string) (*os.File, error) {
	f, err := wd.openExisting(dir, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode.IsDir() {
		// On Windows, ENOTDIR is ERROR_PATH_NOT_FOUND, which would mean that the name is missing.
		err = &fs.PathError{Op: "open", Path: dir, Err: windows.ERROR_DIRECTORY}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f.(*osFile).File, nil
}

// On Windows there is no umask, and new files inherit access from their directory.
func (ownership) initial(perm fs.FileMode) fs.FileMode { return perm }
func (ownership) apply(*osFile, fs.FileMode) error     { return nil }

// CheckGroup returns nil: new files inherit access from their directory.
func CheckGroup(FS, string) error { return nil }

// CheckRemove returns nil: only an attempt shows whether a file can be removed.
func CheckRemove(FS, string) error { return nil }

func (o osFS) Mkdir(name string, perm fs.FileMode) error {
	if err := o.wd.checkFences("mkdir", name); err != nil {
		return err
	}
	return o.wd.explainCreate(name, asNamed(os.Mkdir(o.wd.join(name), perm), name))
}

// remove deletes a file or an empty directory.
func (wd *workDir) remove(name string) error {
	if err := wd.checkFences("remove", filepath.Dir(name)); err != nil {
		return err
	}
	path := wd.join(name)
	err := os.Remove(path)
	// Explorer marks a directory that has a desktop.ini as read-only, which prevents only its removal.
	if errors.Is(err, fs.ErrPermission) {
		info, statErr := os.Lstat(path)
		if statErr == nil && info.IsDir() && os.Chmod(path, 0o700) == nil {
			err = os.Remove(path)
		}
	}
	return asNamed(err, name)
}

func (o osFS) Link(oldname, newname string) error {
	if err := o.wd.checkFences("link", oldname, newname); err != nil {
		return err
	}
	return asNamed(os.Link(o.wd.join(oldname), o.wd.join(newname)), oldname, newname)
}

// checkFences fails if a name is or passes through a symbolic link within a [Fence].
func (wd *workDir) checkFences(op string, names ...string) error {
	for _, name := range names {
		start, ok := fenced(name)
		for end := start + 1; ok && end <= len(name); end++ {
			if end < len(name) && !os.IsPathSeparator(name[end]) {
				continue
			}
			// The operation itself reports any other error.
			if info, err := os.Lstat(wd.join(name[:end])); err == nil && info.Mode()&fs.ModeSymlink != 0 {
				return &fs.PathError{Op: op, Path: name, Err: ErrLink}
			}
		}
	}
	return nil
}

// Rename uses an [os.Root] if both names are in one directory, because that requests POSIX
// semantics. A plain rename cannot replace a file that is open.
func (o osFS) Rename(oldname, newname string) error {
	if err := o.wd.checkFences("rename", oldname, newname); err != nil {
		return err
	}
	dir := filepath.Dir(newname)
	if filepath.Dir(oldname) != dir {
		return asNamed(os.Rename(o.wd.join(oldname), o.wd.join(newname)), oldname, newname)
	}
	root, err := os.OpenRoot(o.wd.join(dir))
	if err != nil {
		return withOp(asNamed(err, dir), "rename")
	}
	defer root.Close()
	err = root.Rename(filepath.Base(oldname), filepath.Base(newname))
	if le, ok := err.(*os.LinkError); ok {
		return linkError("rename", oldname, newname, le.Err)
	}
	return err
}

// SyncDir only checks that the directory exists. Windows cannot flush a directory, and NTFS
// persists names in the order of its journal.
func (o osFS) SyncDir(dir string) error {
	d, err := o.wd.openDir(dir)
	if err != nil {
		return err
	}
	return d.Close()
}

func (o osFS) Stat(name string) (Info, error) { return o.wd.statPath("stat", name, 0) }

func (o osFS) Lstat(name string) (Info, error) {
	return o.wd.statPath("lstat", name, windows.FILE_FLAG_OPEN_REPARSE_POINT)
}

func (wd *workDir) statPath(op, name string, attrs uint32) (Info, error) {
	f, err := wd.createFile(op, name, windows.FILE_READ_ATTRIBUTES, windows.OPEN_EXISTING,
		attrs|windows.FILE_FLAG_BACKUP_SEMANTICS)
	if err != nil {
		return Info{}, err
	}
	defer f.Close()
	return f.Stat()
}

func (f *osFile) SyncModTime(t time.Time) error {
	written := windows.NsecToFiletime(t.UnixNano())
	if err := f.control("chtimes", func(h windows.Handle) error { return windows.SetFileTime(h, nil, nil, &written) }); err != nil {
		return err
	}
	return f.Sync()
}

// Stat keeps the handle open for both of its calls, so that a concurrent Close gives fs.ErrClosed. Package os does
// not, and would report an invalid handle, or describe another file that has got the same handle.
func (f *osFile) Stat() (Info, error) {
	var id windows.ByHandleFileInformation
	var fi fs.FileInfo
	var statErr error
	err := f.control("stat", func(h windows.Handle) error {
		fi, statErr = f.File.Stat()
		return windows.GetFileInformationByHandle(h, &id)
	})
	if err := cmp.Or(err, statErr); err != nil {
		return Info{}, err
	}
	return Info{
		Size:    fi.Size(),
		Mode:    fi.Mode(),
		ModTime: fi.ModTime(),
		Dev:     uint64(id.VolumeSerialNumber),
		Ino:     uint64(id.FileIndexHigh)<<32 | uint64(id.FileIndexLow),
		Links:   uint64(id.NumberOfLinks),

		ChangeTime: fi.ModTime(),
	}, nil
}

// control runs a system call on the handle, which cannot be closed during the call.
func (f *osFile) control(op string, call func(windows.Handle) error) error {
	c, err := f.SyscallConn()
	if err != nil {
		return &fs.PathError{Op: op, Path: f.Name(), Err: fs.ErrClosed}
	}
	var cerr error
	if c.Control(func(h uintptr) { cerr = call(windows.Handle(h)) }) != nil {
		cerr = fs.ErrClosed // the only way Control itself fails
	}
	if cerr != nil {
		return &fs.PathError{Op: op, Path: f.Name(), Err: cerr}
	}
	return nil
}

// appendBytes writes at the special offset that means the end of the file. An append-only handle
// would not allow truncation.
func (f *osFile) appendBytes(p []byte) (int, error) {
	written := 0
	err := f.control("write", func(h windows.Handle) error {
		for written < len(p) {
			var n uint32
			end := windows.Overlapped{Offset: 1<<32 - 1, OffsetHigh: 1<<32 - 1}
			err := windows.WriteFile(h, p[written:min(len(p), written+1<<30)], &n, &end)
			written += int(n)
			if err != nil {
				return err
			}
		}
		return nil
	})
	return written, err
}

func (o osFS) Network(dir string) (string, error) {
	abs, err := filepath.Abs(o.wd.join(dir))
	if err != nil {
		return "", err
	}
	path, err := windows.UTF16PtrFromString(abs)
	if err != nil {
		return "", &fs.PathError{Op: "volume", Path: dir, Err: err}
	}
	var volume [windows.MAX_LONG_PATH]uint16
	if err := windows.GetVolumePathName(path, &volume[0], uint32(len(volume))); err != nil {
		return "", &fs.PathError{Op: "volume", Path: dir, Err: err}
	}
	if windows.GetDriveType(&volume[0]) == windows.DRIVE_REMOTE {
		return "remote", nil
	}
	return "", nil
}

// OpenLimit returns 0, which means that the limit on open files is unknown.
func OpenLimit() int { return 0 }

// DiskBytesRead returns 0, because Windows does not count the reads that miss its cache separately.
func DiskBytesRead() int64 { return 0 }
