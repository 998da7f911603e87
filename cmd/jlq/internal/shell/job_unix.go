//go:build unix

package shell

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// markerName is the environment variable that identifies the processes of one run.
const markerName = "JLQ_RUN"

// killAfter is how long the processes of a command may take to exit after a signal.
var killAfter = 30 * time.Second

// job is the processes of one run of a command: its process group and, on Linux, those of
// all processes that inherited its marker. timeout and setsid start new groups.
type job struct {
	id    string
	group int // 0 until the command has started
}

func (j job) marker() string { return markerName + "=" + j.id }

// signal sends sig to each process once, and reports whether there was any.
func (j job) signal(sig syscall.Signal) (found bool) {
	groups := map[int]bool{j.group: true}
	files, _ := filepath.Glob("/proc/[0-9]*/environ") // the pattern is valid
	for _, file := range files {
		// A process that cannot be read has exited or belongs to another user.
		if env, err := os.ReadFile(file); err != nil || !bytes.Contains(env, []byte(j.marker())) {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if group, err := syscall.Getpgid(pid); err == nil && group > 1 && group != syscall.Getpgrp() {
			groups[group] = true
		}
	}
	for group := range groups {
		found = syscall.Kill(-group, sig) == nil || found
	}
	return found
}

// wait waits until the processes have exited. It kills those that take too long.
func (j job) wait() {
	deadline := time.Now().Add(killAfter)
	for pause := time.Millisecond; j.signal(0); pause = min(2*pause, 200*time.Millisecond) {
		if time.Now().After(deadline) {
			j.signal(syscall.SIGKILL)
			return
		}
		time.Sleep(pause)
	}
}
