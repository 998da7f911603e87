package vfs

import (
	"errors"
	"fmt"
	"syscall"
)

// Exhausted reports whether err means that too many files are open.
func Exhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// RaiseLimit returns the advice for an error that [OpenLimit] has caused.
func RaiseLimit() string {
	return fmt.Sprintf("raise the limit of %d open files (ulimit -n)", OpenLimit())
}
