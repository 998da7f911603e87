package vfs

import (
	"errors"
	"syscall"
)

// Exhausted reports whether err means that too many files are open.
func Exhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
