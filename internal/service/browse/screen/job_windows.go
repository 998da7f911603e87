package screen

import (
	"os"

	"golang.org/x/sys/windows"
)

// Keyboard names the terminal's input, for a program whose stdin is a pipe.
const Keyboard = "CONIN$"

// interruptJob signals the processes of the console, as Ctrl-C does outside raw mode.
func interruptJob() error { return windows.GenerateConsoleCtrlEvent(windows.CTRL_C_EVENT, 0) }

// Windows has no job control.

func notifyContinued(chan<- os.Signal) {}

func inBackground() (bool, error) { return false, nil }

func (t *terminal) suspend() error { return nil }
