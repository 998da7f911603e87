//go:build !windows

package ui

import "os/exec"

// shellCommand passes args as parameters, so that sh does not interpret them.
func shellCommand(command string, args []string) *exec.Cmd {
	return exec.Command("sh", append([]string{"-c", "trap : INT QUIT; " + command + ` "$@"`, "sh"}, args...)...)
}
