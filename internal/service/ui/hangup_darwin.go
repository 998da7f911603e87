package ui

import (
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

var brokenPipeErrors = []error{unix.EPIPE}

// watchHangup implements [Output.OnHangup]. If it cannot watch w, the next write detects a closed pipe.
func watchHangup(w io.Writer, gone func()) {
	f, ok := w.(*os.File)
	if !ok {
		return
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return
	}
	queue, err := unix.Kqueue()
	if err != nil {
		return
	}
	// A read filter on the writing end of a pipe fires only when the reader is gone, and then has EV_EOF.
	// On a FIFO it fires for each write instead, and EV_CLEAR keeps it from firing again until the next.
	events := make([]unix.Kevent_t, 1)
	unix.SetKevent(&events[0], int(f.Fd()), unix.EVFILT_READ, unix.EV_ADD|unix.EV_CLEAR)
	if _, err := unix.Kevent(queue, events, nil, nil); err != nil {
		unix.Close(queue)
		return
	}
	go func() {
		defer unix.Close(queue)
		for {
			n, err := unix.Kevent(queue, nil, events, nil)
			if err != nil && err != unix.EINTR {
				return
			}
			if n == 1 && events[0].Flags&unix.EV_EOF != 0 {
				gone()
				return
			}
		}
	}()
}
