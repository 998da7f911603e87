//go:build unix

package shell

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// detached returns a command with its own process group, so that Ctrl-C in a
// terminal does not reach it.
func detached(name string, args ...string) *child {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return &child{cmd}
}

// ignoreTerminalStops makes a command that reads the terminal get an error. By default, the
// kernel would stop it, and nothing would ever continue it. Commands inherit the setting.
var ignoreTerminalStops = sync.OnceFunc(func() { signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU) })

func checkSyntax(text string) error {
	var out bytes.Buffer
	cmd := detached("sh", "-n", "-c", text)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return err
	}
	err := cmd.Wait()
	if err != nil && out.Len() > 0 {
		return errors.New(strings.TrimSpace(out.String()))
	}
	return err
}

// run runs the command with sh -c.
func (r *Runner) run(ctx context.Context, stdin input, env []string, stderr io.Writer) error {
	pipe, writeEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer pipe.Close()
	ignoreTerminalStops()
	j := job{id: rand.Text()}
	cmd := detached("sh", "-c", r.Command)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(env, j.marker()), stdin.file, r.Stdout, writeEnd

	// The supervisor learns the ID first, so that it can find a command that started
	// just before this process died.
	defer r.supervisor.forget(j.id)
	if err = r.supervisor.watch(j); err == nil {
		err = cmd.Start()
	}
	// Closing a filled pipe saves a descriptor for each running command. Any other pipe must keep a reader, or its
	// feeder would fail if the command closes its stdin.
	if stdin.writeEnd == nil {
		stdin.file.Close()
	}
	writeEnd.Close()
	if err != nil {
		return err
	}
	j.group = cmd.Process.Pid
	unsupervised := r.supervisor.watch(j)

	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(stderr, pipe) // until EOF or the deadline below
	}()
	terminated := make(chan struct{})
	finished := context.AfterFunc(ctx, func() {
		defer close(terminated)
		j.signal(syscall.SIGTERM)
		j.wait()
	})

	err = cmd.Wait()
	if !finished() {
		<-terminated
	} else if exit, ok := errors.AsType[*exec.ExitError](err); ok && !exit.Exited() {
		// A signal ended the shell, but its children may still be working on the input.
		j.wait()
	}
	_ = pipe.SetReadDeadline(time.Now()) // pipes support deadlines
	<-copied
	if open := copyBuffered(stderr, pipe); open {
		// Pass the stderr of the command's background processes to cat, which can outlive
		// this process. Closing the pipe would kill them at their next write.
		cat := detached("cat")
		cat.Stdin, cat.Stdout = pipe, r.Stderr
		if err := cat.Start(); err != nil {
			fmt.Fprintln(&stderrTail{runner: r}, "jlq: --exec: background processes lose their stderr:", err)
		} else {
			go func() { _ = cat.Wait() }() // it fails only if stderr does
		}
	}
	if err == nil && unsupervised != nil {
		// The cause is not wrapped, because it would look like a shortage that kept the command from starting.
		return fmt.Errorf("the command ran unsupervised: %v", unsupervised)
	}
	return err
}

// copyBuffered copies what a pipe holds, without waiting for more. It reports whether
// a process may still write to the pipe.
func copyBuffered(w io.Writer, pipe *os.File) (open bool) {
	const largestPipe = 1 << 20
	conn, err := pipe.SyscallConn()
	if err != nil {
		return true
	}
	buf := make([]byte, 4096)
	for range largestPipe / len(buf) {
		var n int
		if conn.Control(func(fd uintptr) { n, err = syscall.Read(int(fd), buf) }) != nil || err != nil {
			return true
		}
		if n == 0 {
			return false
		}
		_, _ = w.Write(buf[:n]) // w is a stderrTail, which cannot fail
	}
	return true
}

// outputFull reports whether w is a file or device that has no space left.
func outputFull(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err == nil && info.Mode()&os.ModeDevice != 0 {
		_, err = f.Write(nil)
		return errors.Is(err, syscall.ENOSPC)
	}
	var disk unix.Statfs_t
	return err == nil && info.Mode().IsRegular() && unix.Fstatfs(int(f.Fd()), &disk) == nil && disk.Blocks > 0 && disk.Bavail == 0
}

// stoppedBySignal reports whether err is the exit of a command that got a signal
// which this process may be about to get too.
func stoppedBySignal(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	sig := syscall.Signal(exit.ExitCode() - 128) // as a shell reports the death of its child
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		sig = status.Signal()
	}
	return sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGHUP || sig == syscall.SIGPIPE
}
