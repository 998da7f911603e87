package packaging

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
)

const trialScript = "./trial-cluster.sh"

// startTrial runs the script until it prints its URL. stop acts like Ctrl-C.
func startTrial(t *testing.T, dir string, port int, path string) (url string, stop func()) {
	t.Helper()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	var stderr strings.Builder
	cmd := exec.Command(trialScript, dir, strconv.Itoa(port))
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "PATH="+path), w, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	exited := natstest.Spawn(t, cmd)
	w.Close()
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		<-exited
	})
	url, err = bufio.NewReader(r).ReadString('\n')
	if err != nil {
		<-exited
		t.Fatal(stderr.String())
	}
	return strings.TrimSpace(url), func() {
		require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
		<-exited
		require.Zero(t, cmd.ProcessState.ExitCode(), stderr.String())
		require.ErrorIs(t, syscall.Kill(-cmd.Process.Pid, 0), syscall.ESRCH, "a server is still running")
	}
}

func TestTrialCluster(t *testing.T) {
	testplan.From(t, testplan.CI)
	natstest.Need(t)
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "trial data"), natstest.Ports(t, 6)

	// This PATH has no nats-server, and a go command that installs the real one by a link.
	tools := t.TempDir()
	for _, name := range []string{"bash", "cat", "grep", "ln", "mkdir", "rm", "sleep", "tail", "wc"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(path, filepath.Join(tools, name)))
	}
	server, err := exec.LookPath("nats-server")
	require.NoError(t, err)
	script := fmt.Sprintf("#!/bin/sh\n[ \"$1\" = install ] && mkdir \"$GOBIN\" && ln -s '%s' \"$GOBIN\"\n", server)
	require.NoError(t, os.WriteFile(filepath.Join(tools, "go"), []byte(script), 0o700))

	// The second run finds the server and the record of the first.
	for run := range 2 {
		url, stop := startTrial(t, dir, port, tools)
		require.Equal(t, fmt.Sprintf("nats://127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", port, port+1, port+2), url)
		c, err := cluster.Connect(url, &cluster.Options{Timeout: 2 * time.Minute})
		require.NoError(t, err)
		defer c.Close()
		p, err := c.Open("orders", nil)
		require.NoError(t, err)
		offset, err := p.Append([]byte(`{"id":1}`))
		require.NoError(t, err)
		require.EqualValues(t, run, offset)
		log, err := store.Resolve(nil, p.Path()).OpenLog(t.Context())
		require.NoError(t, err)
		state, err := log.State(t.Context())
		require.NoError(t, err)
		require.Equal(t, 3, state.Replicas)
		require.NoError(t, p.Close())
		require.NoError(t, c.Close())

		out, err := exec.Command(trialScript, dir, strconv.Itoa(port)).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), "already uses")
		stop()
	}
	conf, err := os.ReadFile(filepath.Join(dir, "n3.conf"))
	require.NoError(t, err)
	require.Contains(t, string(conf), "sync_interval: always")
}

func TestTrialClusterPortInUse(t *testing.T) {
	natstest.Need(t)
	t.Parallel()
	port := natstest.Ports(t, 6)
	busy, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+1))
	require.NoError(t, err)
	defer busy.Close()
	out, err := exec.Command(trialScript, t.TempDir(), strconv.Itoa(port)).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "address already in use")
	require.Contains(t, string(out), "did not start")
}

// CI must test the version of the server that the trial installs.
func TestServerVersion(t *testing.T) {
	_, rest, _ := strings.Cut(read(t, "packaging/trial-cluster.sh"), "\nserver=")
	module, _, _ := strings.Cut(rest, "\n")
	require.Contains(t, module, "@v")
	require.Contains(t, read(t, ".ci/run"), module)
	require.Contains(t, read(t, "internal/dev/natstest/natstest.go"), module)
}
