//go:build unix

package shell

import (
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// child is a command with its own process group. It must be run only with Start and Wait, which keep its exit status
// from being collected as that of an orphan.
type child struct{ *exec.Cmd }

// children holds the commands between their Start and the end of their Wait, by process ID.
var children = struct {
	sync.Mutex
	byPID map[int]child
}{byPID: map[int]child{}}

// Start starts the command.
func (c child) Start() error {
	if os.Getpid() != 1 {
		return c.Cmd.Start()
	}
	adoptOrphans()
	children.Lock()
	defer children.Unlock()
	err := c.Cmd.Start()
	if err == nil {
		children.byPID[c.Process.Pid] = c
	}
	return err
}

// Wait waits for the command to exit.
func (c child) Wait() error {
	err := c.Cmd.Wait()
	children.Lock()
	defer children.Unlock()
	if children.byPID[c.Process.Pid] == c { // A newer command may have the ID by now.
		delete(children.byPID, c.Process.Pid)
	}
	return err
}

// adoptOrphans makes process 1 of a container do the work of init for as long as it lives. Every process whose parent
// has exited becomes its child. Unless it is reaped, it stays in its process group as a zombie, and seems to be running.
var adoptOrphans = sync.OnceFunc(func() {
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, syscall.SIGCHLD)
	go func() {
		for range exited {
			for vfs.Exhausted(reapOrphans()) { // After other errors, such as a missing /proc, another attempt would not help.
				time.Sleep(time.Second)
			}
		}
	}()
})

// reapOrphans collects the children that have exited, except those that this process has started. Other packages start
// theirs in the process group of this process, as for a helper that supplies credentials.
func reapOrphans() error {
	dirs, err := os.ReadDir("/proc")
	children.Lock()
	defer children.Unlock()
	for _, dir := range dirs {
		pid, err := strconv.Atoi(dir.Name())
		if _, started := children.byPID[pid]; started || err != nil {
			continue
		}
		if group, err := syscall.Getpgid(pid); err == nil && group != syscall.Getpgrp() {
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // It fails only if the process is not a child.
		}
	}
	return err
}
