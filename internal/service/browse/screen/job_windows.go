//go:build !unix

package screen

import "os"

// Keyboard names the terminal's input, for a program whose stdin is a pipe.
const Keyboard = "CONIN$"

// These systems have no job control.

func notifyContinued(chan<- os.Signal) {}

func inBackground() (bool, error) { return false, nil }

func (t *terminal) suspend() error { return nil }
