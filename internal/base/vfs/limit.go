package vfs

import (
	"errors"
	"fmt"
	"runtime"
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

// Shortage reports whether err means a lack of disk space or of descriptors. Either can pass while the program runs, so
// a consumer or a follower pauses and tries again. A writer must still never repeat a failed sync.
func Shortage(err error) bool { return NoSpace(err) || Exhausted(err) }

// Workers returns how many goroutines should open files at once, which is at least 1. Under a low [OpenLimit] it is 1, so
// that working in parallel causes no lack of descriptors.
func Workers() int {
	const most, descriptorsEach = 8, 64
	return int(max(1, min(int64(runtime.GOMAXPROCS(0)), most, descriptors.most/descriptorsEach)))
}
