package shell

import (
	"os/exec"
	"syscall"
)

// command returns a command that runs text with cmd /c. It has its own process
// group, so Ctrl-C reaches only jlq. The text is passed verbatim because cmd.exe
// has its own quoting rules.
func command(text string) *exec.Cmd {
	cmd := exec.Command("cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		CmdLine:       `cmd /s /c "` + text + `"`,
		CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP,
	}
	return cmd
}
