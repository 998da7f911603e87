//go:build unix

package shell

import (
	"os/exec"
	"syscall"
)

// command returns a command that runs text with sh -c. It has its own process
// group, so Ctrl-C in a terminal reaches only jlq.
func command(text string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", text)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}
