package ui

import (
	"os/exec"
	"strings"
	"syscall"
)

// shellCommand builds the command line itself, because cmd.exe has its own quoting rules.
func shellCommand(command string, args []string) *exec.Cmd {
	cmd := exec.Command("cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		CmdLine:       `cmd /s /c "` + command + ` "` + strings.Join(args, `" "`) + `""`,
		CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP, // Ctrl-C must not end the shell
	}
	return cmd
}
