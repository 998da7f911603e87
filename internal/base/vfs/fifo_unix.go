//go:build linux || darwin

package vfs

import (
	"io"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Interruptible returns a reader of the FIFO f whose Read returns soon after f is closed.
func Interruptible(f *os.File) io.Reader {
	if runtime.GOOS != "darwin" {
		return f
	}
	return &selectReader{file: &osFile{File: f}}
}

// selectReader reads a FIFO only when that will not block. On macOS, package os reads a FIFO with a
// blocking call, which Close does not interrupt. Unlike kqueue and poll, select reports the end of a FIFO there.
type selectReader struct {
	file  *osFile
	ended bool // macOS stops reporting the end once a read has returned it
}

func (r *selectReader) Read(p []byte) (int, error) {
	for ready := r.ended; !ready; {
		err := r.file.control("read", func(fd int) error {
			if fd >= unix.FD_SETSIZE { // select cannot watch it
				ready = true
				return nil
			}
			var set unix.FdSet
			set.Set(fd)
			timeout := unix.NsecToTimeval(int64(100 * time.Millisecond))
			n, err := unix.Select(fd+1, &set, nil, nil, &timeout)
			ready = n > 0
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	n, err := r.file.Read(p)
	r.ended = err == io.EOF
	return n, err
}
