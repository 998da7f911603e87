//go:build !linux

package natstest

import (
	"os"
	"os/exec"
	"testing"
)

func dieWithParent(*exec.Cmd) {}

// Pause sends SIGSTOP to p and waits until it has stopped. It skips t except on Linux.
func Pause(t testing.TB, p *os.Process) { t.Skip("pausing a process needs Linux") }

// Resume sends SIGCONT to p.
func Resume(t testing.TB, p *os.Process) { t.Skip("pausing a process needs Linux") }
