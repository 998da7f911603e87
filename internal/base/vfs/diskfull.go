package vfs

import (
	"errors"
	"io/fs"
	"syscall"
)

// IsDiskFull reports whether an open or write failed for lack of space. It is false
// for a failed sync, which must never be retried.
func IsDiskFull(err error) bool {
	pe, ok := errors.AsType[*fs.PathError](err)
	return ok && (pe.Op == "open" || pe.Op == "write" || pe.Op == "writeat") &&
		(errors.Is(pe.Err, syscall.ENOSPC) || errors.Is(pe.Err, syscall.EDQUOT))
}

// Reserver is an open file that can claim disk space ahead of a write.
type Reserver interface {
	// Reserve allocates n bytes from a position on, without changing the size of the file. It does
	// nothing if the file system cannot.
	Reserve(position, n int64) error
}
