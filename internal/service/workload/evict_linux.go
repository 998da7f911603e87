package workload

import (
	"cmp"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Evict asks the kernel to drop a file from the page cache. It needs only permission to read the file. Pages that a
// process has mapped stay, and so do those of a file system in memory.
func Evict(path string) (err error) {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, f.Close()) }()
	// The kernel drops only the pages that it has written. A read-only file system has no others, and may refuse a sync.
	err = unix.Fdatasync(int(f.Fd()))
	if err == nil || err == unix.EROFS || err == unix.EINVAL {
		err = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
	if err != nil {
		return &fs.PathError{Op: "evict", Path: path, Err: err}
	}
	return nil
}
