package workload

import (
	"cmp"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"example.com/jlq/internal/base/vfs"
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

// evictAndProbe evicts a file, and estimates how many of its bytes have stayed in the page cache.
//
// The kernel tells which pages of a file are cached only to those who may write it. So this reads single pages, and sees
// whether each needs the disk. The number of bytes that come from the disk proves nothing, because they may be compressed.
func evictAndProbe(path string) (cached, size int64, err error) {
	if err := Evict(path); err != nil {
		return 0, 0, err
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = cmp.Or(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return 0, 0, err
	}
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM); err != nil {
		return 0, 0, &fs.PathError{Op: "turn off readahead", Path: path, Err: err}
	}
	size = info.Size()
	// A file system reads a compressed extent whole, so the probes lie further apart than the size of one.
	stride := max(size/32, 4<<20)
	for position := int64(0); position < size; position += stride {
		before := vfs.DiskBytesRead()
		if _, err := f.ReadAt(make([]byte, 1), position); err != nil {
			return 0, 0, &fs.PathError{Op: "probe", Path: path, Err: err}
		}
		if vfs.DiskBytesRead() == before {
			cached += min(stride, size-position)
		}
	}
	return cached, size, Evict(path) // the probes have cached some pages again
}
