//go:build linux || darwin

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// openBare implements [OpenListed]. O_NONBLOCK keeps it from waiting for a FIFO that has just replaced the file.
func openBare(name string) (File, Info, error) {
	f := &bareFile{name: name}
	err := osFS{}.wd.beneath(name, func(dir int, name string) (err error) {
		f.fd, err = openNoFollow(dir, name, unix.O_RDONLY|unix.O_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return nil, Info{}, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	info, err := f.Stat()
	if err == nil && !info.Mode.IsRegular() {
		err = f.failure("open", ErrNotRegular)
	}
	if err != nil {
		_ = f.Close() // It was only opened.
		return nil, Info{}, err
	}
	f.size = info.Size
	return f, info, nil
}

// bareFile is a read-only descriptor. An os.File would double the system calls that it takes to read a small file.
type bareFile struct {
	name string
	size int64        // the size of the file when it was opened
	mu   sync.RWMutex // keeps Close from freeing the descriptor during another call
	fd   int          // -1 after Close
}

func (f *bareFile) ReadAt(p []byte, off int64) (n int, err error) {
	const maxRead = 1 << 30 // macOS refuses a longer read.
	for err == nil && n < len(p) {
		var got int
		err = f.control("read", func(fd int) (err error) {
			got, err = unix.Pread(fd, p[n:n+min(len(p)-n, maxRead)], off+int64(n))
			return err
		})
		n += max(got, 0)
		// A short read that ends where the file did needs no second call to show the end.
		if err == nil && (got == 0 || n < len(p) && off+int64(n) == f.size) {
			err = io.EOF
		}
	}
	return n, err
}

func (f *bareFile) Stat() (Info, error) {
	var st unix.Stat_t
	if err := f.control("stat", func(fd int) error { return unix.Fstat(fd, &st) }); err != nil {
		return Info{}, err
	}
	return infoOf(&st), nil
}

// control runs a system call on the descriptor, and retries it after EINTR.
func (f *bareFile) control(op string, call func(fd int) error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.fd < 0 {
		return f.failure(op, fs.ErrClosed)
	}
	return f.failure(op, retry(func() error { return call(f.fd) }))
}

func (f *bareFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	fd := f.fd
	if fd < 0 {
		return f.failure("close", fs.ErrClosed)
	}
	f.fd = -1
	return f.failure("close", unix.Close(fd))
}

// failure returns err, which may be nil, as a path error.
func (f *bareFile) failure(op string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: f.name, Err: err}
}

func (f *bareFile) Name() string                       { return f.name }
func (f *bareFile) Write([]byte) (int, error)          { return 0, f.failure("write", unix.EBADF) }
func (f *bareFile) WriteAt([]byte, int64) (int, error) { return 0, f.failure("writeat", unix.EBADF) }
func (f *bareFile) Truncate(int64) error               { return f.failure("truncate", unix.EBADF) }
func (f *bareFile) Sync() error                        { return f.failure("sync", unix.EBADF) }
func (f *bareFile) SyncModTime(time.Time) error        { return f.failure("chtimes", unix.EBADF) }

// growDescriptors makes the kernel's table of descriptors hold n. A failure only leaves that to later opens.
func growDescriptors(n int) {
	if fd, err := unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD_CLOEXEC, n); err == nil {
		_ = unix.Close(fd) // Nothing was written through it.
	}
}

// reopenLike opens a regular file in the way in which the file first was opened.
func reopenLike(first File, fsys FS, name string) (File, Info, error) {
	if _, isBare := first.(*bareFile); isBare {
		if file, info, err := openBare(name); !errors.Is(err, ErrLink) {
			return file, info, err
		}
	}
	return OpenRegular(fsys, name)
}
