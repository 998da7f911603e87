package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
)

// NoSpace reports whether err means that a disk, a quota or the storage of a cluster is full.
func NoSpace(err error) bool {
	return slices.ContainsFunc(noSpaceErrors, func(kind error) bool { return errors.Is(err, kind) })
}

// IsDiskFull reports whether an open or write failed for lack of space. It is false
// for a failed sync, which must never be retried.
func IsDiskFull(err error) bool {
	pe, ok := errors.AsType[*fs.PathError](err)
	return ok && (pe.Op == "open" || pe.Op == "write" || pe.Op == "writeat") && NoSpace(pe.Err)
}

// Overwrite durably makes data the content of an existing file. Within the file's size, that needs no free space unless
// the file system copies on write. If the write fails, the file keeps its content. A crash can leave a mix of both.
func Overwrite(fsys FS, name string, data []byte) error {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	old := make([]byte, len(data))
	kept, err := f.ReadAt(old, 0)
	if err != nil && err != io.EOF {
		return errors.Join(err, f.Close())
	}
	written, err := f.WriteAt(data, 0)
	if err == nil {
		err = f.Truncate(int64(len(data))) // Windows refuses this if a reader has mapped the file.
	}
	if err == nil {
		err = f.Sync()
	} else if written > 0 {
		_, undo := f.WriteAt(old[:kept], 0)
		if undo == nil && kept < written {
			undo = f.Truncate(int64(kept))
		}
		err = errors.Join(err, undo)
	}
	return errors.Join(err, f.Close())
}

// Reserver is an open file that can claim disk space ahead of a write.
type Reserver interface {
	// Reserve allocates n bytes from a position on, without changing the size of the file. It does
	// nothing if the file system cannot.
	Reserve(position, n int64) error
}

// Gauge is a file system that can measure its free space.
type Gauge interface {
	// Space returns how many bytes a user other than root can still write to the disk that holds dir, and the size of that
	// disk in bytes. It may ignore quotas.
	Space(dir string) (free, total uint64, err error)
}
