package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// waitDelay is how long a command's background processes may keep its streams open.
const waitDelay = time.Second

// supervisor is not needed: Windows kills a job when its last handle is closed.
type supervisor struct{}

func (supervisor) close() {}

// checkSyntax accepts everything, because cmd.exe cannot parse a command without running it.
func checkSyntax(string) error { return nil }

// outputFull reports whether w is a file on a disk that has no space left.
func outputFull(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	buf := make([]uint16, windows.MAX_LONG_PATH)
	if _, err := windows.GetFinalPathNameByHandle(windows.Handle(f.Fd()), &buf[0], uint32(len(buf)), 0); err != nil {
		return false // a pipe or a console has no path
	}
	dir, _ := filepath.Split(windows.UTF16ToString(buf))
	name, err := windows.UTF16PtrFromString(dir)
	var available, total uint64
	return err == nil && windows.GetDiskFreeSpaceEx(name, &available, &total, nil) == nil && total > 0 && available == 0
}

// stoppedBySignal is false, because Windows does not signal the processes of a service.
func stoppedBySignal(error) bool { return false }

// run runs the command with cmd /c. It has its own process group, so Ctrl-C reaches
// only jlq. The text is passed verbatim because cmd.exe has its own quoting rules.
func (r *Runner) run(ctx context.Context, stdin input, env []string, stderr io.Writer) error {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return os.NewSyscallError("CreateJobObject", err)
	}
	defer windows.CloseHandle(job)
	if err := setLimits(job, windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		CmdLine:       `cmd /s /c "` + r.Command + `"`,
		CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP,
	}
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, stdin.file, r.Stdout, stderr
	cmd.Cancel = func() error { return windows.TerminateJobObject(job, 1) }
	cmd.WaitDelay = waitDelay
	if err := cmd.Start(); err != nil {
		return err
	}
	// This fails for a command that has already exited, which needs no job.
	_ = cmd.Process.WithHandle(func(process uintptr) { _ = windows.AssignProcessToJobObject(job, windows.Handle(process)) })
	if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return errors.Join(err, setLimits(job, 0))
	}
	return setLimits(job, 0) // background processes keep running
}

func setLimits(job windows.Handle, flags uint32) error {
	var info windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	info.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	_, err := windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)))
	return os.NewSyscallError("SetInformationJobObject", err)
}
