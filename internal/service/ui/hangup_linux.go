package ui

import (
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

var brokenPipeErrors = []error{unix.EPIPE}

// watchHangup implements [Output.OnHangup].
func watchHangup(w io.Writer, gone func()) {
	f, ok := w.(*os.File)
	if !ok {
		return
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 {
		return
	}
	// No events are requested: poll always reports POLLERR, which is set on a pipe
	// without a reader. Fd is called here because stdout may be closed before the
	// goroutine runs.
	fds := []unix.PollFd{{Fd: int32(f.Fd())}}
	go func() {
		for {
			n, err := unix.Poll(fds, -1)
			if err == unix.EINTR {
				continue
			}
			if n == 1 && fds[0].Revents&unix.POLLERR != 0 {
				gone()
			}
			return
		}
	}()
}
