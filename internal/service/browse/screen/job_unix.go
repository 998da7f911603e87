//go:build unix

package screen

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Keyboard names the terminal's input, for a program whose stdin is a pipe.
const Keyboard = "/dev/tty"

func notifyContinued(c chan<- os.Signal) { signal.Notify(c, syscall.SIGCONT) }

// interruptJob signals this process group, as Ctrl-C does outside raw mode. The group has the terminal, because the
// key was read from it.
func interruptJob() error { return syscall.Kill(0, syscall.SIGINT) }

// suspend stops the job, as Ctrl-Z does outside raw mode, and returns when it continues.
func (t *terminal) suspend() error {
	if err := syscall.Kill(0, syscall.SIGTSTP); err != nil {
		return err
	}
	// Without job control, the kernel discards the signal. A single timer would expire during the stop.
	for range 5 {
		select {
		case <-t.continued:
			return nil
		case <-time.After(settleTime):
		}
	}
	return nil
}

// inBackground reports whether another job has the terminal.
func inBackground() (bool, error) {
	tty, err := os.Open(Keyboard)
	if err != nil {
		return false, err
	}
	defer tty.Close()
	owner, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return false, err
	}
	group, err := unix.Getpgid(0)
	// The result has 32 bits, which are the upper half of an int on a big-endian system.
	return owner != group && int64(owner)>>32 != int64(group), err
}
