//go:build unix

package shell

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// supervisorScript reads lists of running jobs, each job as ID:GROUP. When its input
// ends, it kills the jobs of the last list: first their process groups, which takes no
// new process, and then, twice in case they fork, the processes with their markers and the
// groups that those lead. It ignores the signals that a service manager sends to every process.
const supervisorScript = `trap '' HUP INT TERM
while read -r line; do running=$line; done
for job in $running; do [ "${job#*:}" = 0 ] || kill -s KILL -- "-${job#*:}"; done
for job in $running $running; do
	for pid in $(grep -ls "` + markerName + `=${job%:*}" /proc/[0-9]*/environ | cut -d / -f 3); do
		kill -s KILL -- "-$pid" || kill -s KILL "$pid"
	done
done`

// supervisor is a process that kills the running commands if this process dies. The
// parent-death signal of Linux would reach only the shell, and not its children.
type supervisor struct {
	mu      sync.Mutex
	running map[string]int // the process group of each running command, by the ID of its run
	cmd     *child         // the supervising process; nil until the first command runs
	input   io.WriteCloser
}

// watch adds or updates a job. It starts the supervisor, also if the last one was killed.
func (s *supervisor) watch(j job) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		s.running = map[string]int{}
	}
	s.running[j.id] = j.group
	if s.cmd != nil && s.send() == nil {
		return nil
	}
	s.close()
	cmd := detached("sh", "-c", supervisorScript)
	// With the marker of an enclosing consumer, it would be killed together with this process.
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start the supervisor: %w", err)
	}
	s.cmd, s.input = cmd, input
	return s.send()
}

// forget removes a job, so that its background processes are left alone.
func (s *supervisor) forget(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, id)
	if s.cmd != nil {
		_ = s.send() // a dead supervisor kills nothing, and watch replaces it
	}
}

func (s *supervisor) send() error {
	var line strings.Builder
	for id, group := range s.running {
		fmt.Fprintf(&line, "%s:%d ", id, group)
	}
	_, err := io.WriteString(s.input, line.String()+"\n")
	return err
}

func (s *supervisor) close() {
	if s.cmd != nil {
		s.input.Close()
		_ = s.cmd.Wait() // it has nothing to kill, or is dead already
		s.cmd = nil
	}
}

// markerName is the environment variable that identifies the processes of one run.
const markerName = "JLQ_RUN"

// killAfter is how long the processes of a command may take to exit after a signal.
var killAfter = 30 * time.Second

// job identifies the processes of one run of a command. They are its process group and, on Linux, the groups
// of all processes that have its id in their environment. The id is needed because programs such as timeout
// and setsid start new groups.
type job struct {
	id    string
	group int // the ID of the process group; 0 until the command has started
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
