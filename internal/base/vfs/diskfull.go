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
