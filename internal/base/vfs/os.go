package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/filename"
)

// OS is the file system of the operating system. On Linux and macOS it is
// also a [Mapper], and everywhere a [Networker] and a [Gauge]. It refuses URLs with [ErrNeedsFiles].
var OS FS = urlFS{}

type osFS struct {
	own ownership
	wd  *workDir // where relative names start
}

var (
	_ Networker = osFS{}
	_ Gauge     = osFS{}
	_ File      = (*osFile)(nil)
)

// Errors for a write that does not match the O_APPEND flag of the file.
var (
	ErrNoAppend = errors.New("write on a file not opened with O_APPEND")
	ErrAppend   = errors.New("write at a position of a file opened with O_APPEND")
)

// openTries limits the retries when another process creates and removes a file between the attempts
// to open it and to create it.
const openTries = 4

func (o osFS) Open(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&os.O_CREATE == 0 {
		return o.wd.openExisting(name, flag)
	}
	if flag&os.O_EXCL != 0 {
		return o.create(name, flag, perm)
	}
	// perm applies only if this call creates the file, and only O_EXCL shows that. A dangling
	// symbolic link fails both attempts, so no file is created through it.
	for try := 1; ; try++ {
		f, err := o.wd.openExisting(name, flag&^os.O_CREATE)
		if !errors.Is(err, fs.ErrNotExist) {
			return f, err
		}
		if f, cerr := o.create(name, flag|os.O_EXCL, perm); !errors.Is(cerr, fs.ErrExist) {
			return f, cerr
		}
		if try == openTries {
			return nil, err
		}
	}
}

// openExisting opens a regular file or a directory. It checks the file type before opening, because
// opening a FIFO or a device can have side effects. It checks again afterwards, because the file
// may have been replaced in between.
func (wd *workDir) openExisting(name string, flag int) (File, error) {
	info, err := urlFS{osFS{wd: wd}}.Stat(name)
	if err != nil {
		return nil, withOp(err, "open")
	}
	if err := checkKind("open", name, info.Mode); err != nil {
		return nil, err
	}
	if info.Mode.IsDir() && flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EISDIR}
	}
	f, err := wd.openHandle(name, flag, 0)
	if err != nil {
		return nil, wd.explainDenied(err, "open", name)
	}
	f.opened, err = f.Stat()
	if err == nil {
		err = checkKind("open", name, f.opened.Mode)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// create creates a file. flag must include O_CREATE and O_EXCL. If the permissions cannot be set,
// the file is removed.
func (o osFS) create(name string, flag int, perm fs.FileMode) (File, error) {
	perm = cmp.Or(perm, 0o600)
	f, err := o.wd.openHandle(name, flag, o.own.initial(perm))
	if err != nil {
		return nil, o.wd.explainCreate(name, err)
	}
	if err := o.own.apply(f, perm); err != nil {
		f.Close()
		o.Remove(name)
		return nil, err
	}
	return f, nil
}

// checkKind returns an error unless mode is that of a regular file or a directory.
func checkKind(op, name string, mode fs.FileMode) error {
	if mode.IsRegular() || mode.IsDir() {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: ErrNotRegular}
}

// withOp replaces the operation of a path error.
func withOp(err error, op string) error {
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: op, Path: pe.Path, Err: pe.Err}
	}
	return err
}

// linkError returns the path error of a rename or link.
func linkError(op, oldname, newname string, err error) error {
	return &fs.PathError{Op: op, Path: oldname, Err: fmt.Errorf("to %s: %w", newname, err)}
}

// OpenDir opens a directory of [OS], for a caller that may not need all of its names.
func OpenDir(dir string) (*os.File, error) { return osFS{}.wd.openDir(dir) }

func (o osFS) List(dir string) ([]string, error) {
	names, err := o.listAll(dir)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return o.isDesktopFile(dir, name) }), err
}

// Remove also removes a directory that holds only desktop files, because List shows it as empty.
func (o osFS) Remove(name string) error {
	err := o.wd.remove(name)
	if !errors.Is(err, fs.ErrExist) { // The error for a directory that is not empty matches ErrExist.
		return o.wd.explainDenied(err, "remove", name, Parent(name))
	}
	left, listErr := o.listAll(name)
	if listErr != nil || slices.ContainsFunc(left, func(entry string) bool { return !o.isDesktopFile(name, entry) }) {
		return err
	}
	for _, entry := range left {
		if err := o.wd.remove(filepath.Join(name, entry)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return o.wd.remove(name)
}

// listAll returns the names in a directory, including those of desktop files.
func (o osFS) listAll(dir string) ([]string, error) {
	d, err := o.wd.openDir(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

// isDesktopFile reports whether a desktop left an entry of dir. The name is not enough, because a
// consumer group called thumbs.db has directories of that name.
func (o osFS) isDesktopFile(dir, name string) bool {
	if !filename.IsDesktop(name) {
		return false
	}
	info, err := o.Lstat(filepath.Join(dir, name))
	return err == nil && info.Mode.IsRegular() || errors.Is(err, fs.ErrNotExist)
}

// osFile is an open file of the operating system.
type osFile struct {
	*os.File
	append bool
	wd     *workDir // where the name of the file starts
	opened Info     // what openExisting found; zero for a file that was created
}

// statOpened is f.Stat for a file that was opened just now, and not created. It does not repeat the system call with
// which [OS] has checked the type of the file.
func statOpened(f File) (Info, error) {
	switch f := f.(type) {
	case *osFile:
		return f.opened, nil
	case *rationedFile:
		return statOpened(f.File)
	}
	return f.Stat()
}

func (f *osFile) Write(p []byte) (int, error) {
	if !f.append {
		return 0, f.misuse("write", ErrNoAppend)
	}
	return f.appendBytes(p)
}

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	if f.append {
		return 0, f.misuse("writeat", ErrAppend)
	}
	return f.File.WriteAt(p, off)
}

func (f *osFile) Truncate(size int64) error {
	return f.wd.explainDenied(f.File.Truncate(size), "truncate", f.Name())
}

// misuse returns err as a path error. If the file is closed, it reports that instead.
func (f *osFile) misuse(op string, err error) error {
	if _, serr := f.Stat(); serr != nil {
		return withOp(serr, op)
	}
	return &fs.PathError{Op: op, Path: f.Name(), Err: err}
}
