//go:build unix

package screen

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// Keyboard names the terminal's input, for a program whose stdin is a pipe.
const Keyboard = "/dev/tty"

func notifyContinued(c chan<- os.Signal) { signal.Notify(c, syscall.SIGCONT) }

// suspend stops the job, as Ctrl-Z does outside raw mode, and returns when it continues.
func (t *terminal) suspend() error {
	if err := syscall.Kill(0, syscall.SIGTSTP); err != nil {
		return err
	}
	select {
	case <-t.continued:
	case <-time.After(5 * patience): // without job control, the kernel discards the signal
	}
	time.Sleep(frameTime) // the signal of 'kill %1' may still be on its way to t.signals
	return nil
}
