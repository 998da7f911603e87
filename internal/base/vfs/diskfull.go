package vfs

import (
	"errors"
	"io/fs"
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

// Reserver is an open file that can claim disk space ahead of a write.
type Reserver interface {
	// Reserve allocates n bytes from a position on, without changing the size of the file. It does
	// nothing if the file system cannot.
	Reserve(position, n int64) error
}
