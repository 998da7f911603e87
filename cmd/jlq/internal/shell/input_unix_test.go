//go:build unix

package shell

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// withoutMemoryFiles makes Linux behave like other systems.
func withoutMemoryFiles(t *testing.T) {
	old := memoryFile
	memoryFile = func() (*os.File, error) { return nil, errors.ErrUnsupported }
	t.Cleanup(func() { memoryFile = old })
}

func TestInputLeavesNoFile(t *testing.T) {
	withoutMemoryFiles(t)
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	requireComplete(t, func() {
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, files)
	})
}

// largeInput fits into no pipe.
var largeInput = pattern(2 << 20)

// watchFeeder makes each feeder write its process ID to the file feeder in dir, once it ignores signals.
func watchFeeder(t *testing.T, dir string) {
	old := feederScript
	feederScript = strings.Replace(old, `exec "$0"`, `echo $$ >'`+dir+`/feeder'; exec "$0"`, 1)
	t.Cleanup(func() { feederScript = old })
}

const awaitFeeder = `until [ -s feeder ]; do sleep .01; done; `

// requireFeederReaped waits until the feeder that watchFeeder noted is not even a zombie.
func requireFeederReaped(t *testing.T, dir string) {
	text, err := os.ReadFile(filepath.Join(dir, "feeder"))
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	require.Eventually(t, func() bool { return syscall.Kill(pid, 0) == syscall.ESRCH }, time.Minute, time.Millisecond)
}

func TestInputIsWaitingAtTheStart(t *testing.T) {
	gate := filepath.Join(t.TempDir(), "go")
	defer func(script string) { feederScript = script }(feederScript)
	feederScript = `until [ -e '` + gate + `' ]; do sleep .01; done; ` + feederScript
	check := func(name string) {
		in, err := (&Runner{Stderr: io.Discard}).openInput(func(err error) { t.Error(err) }, largeInput)
		require.NoError(t, err, name)
		defer in.close()
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(in.file.Fd()), Events: unix.POLLIN}}, 0)
		require.NoError(t, os.WriteFile(gate, nil, 0o600))
		require.NoError(t, err, name)
		require.Equal(t, 1, ready, name)
		got, err := io.ReadAll(in.file)
		require.NoError(t, err, name)
		require.True(t, bytes.Equal(largeInput, got), name)
	}
	check("from a feeder that is slow to start")

	withoutMemoryFiles(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	check("without room for a copy")
}

func TestUnreadInputLeavesNoFeeder(t *testing.T) {
	for _, text := range []string{"exit 0", "read -r line", "exec <&-; sleep .2"} {
		r, dir := inDir(t, awaitFeeder+text)
		watchFeeder(t, dir)
		require.NoError(t, r.Run(t.Context(), largeInput), text)
		requireFeederReaped(t, dir)
	}
}

func TestBackgroundProcessKeepsItsInput(t *testing.T) {
	r, dir := inDir(t, `exec 3<&0; (until [ -e go ]; do sleep .01; done; cat <&3 >got; echo done >state) >/dev/null 2>&1 &`)
	watchFeeder(t, dir)
	require.NoError(t, r.Run(t.Context(), largeInput))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	await(t, filepath.Join(dir, "state"), "done")
	got, err := os.ReadFile(filepath.Join(dir, "got"))
	require.NoError(t, err)
	require.True(t, bytes.Equal(largeInput, got))
	requireFeederReaped(t, dir)
}

func TestFeederSurvivesTheStopOfAService(t *testing.T) {
	var out bytes.Buffer
	r, dir := inDir(t, awaitFeeder+`for s in HUP INT TERM; do kill -s $s "$(cat feeder)"; done; cat`)
	r.Stdout = &out
	watchFeeder(t, dir)
	require.NoError(t, r.Run(t.Context(), largeInput))
	require.True(t, bytes.Equal(largeInput, out.Bytes()))
}

func TestFailedFeederDoesNotEndTheInput(t *testing.T) {
	defer func(d time.Duration) { killAfter = d }(killAfter)
	killAfter = 200 * time.Millisecond
	for _, trap := range []string{"", `trap '' TERM; `, `trap 'exit 0' TERM; `} {
		r, dir := inDir(t, trap+awaitFeeder+`kill -s KILL "$(cat feeder)"; cat >/dev/null && touch acted`)
		watchFeeder(t, dir)
		err := r.Run(t.Context(), largeInput)
		require.ErrorIs(t, err, ErrCannotRun, trap)
		require.ErrorContains(t, err, "feeds its stdin failed: signal: killed", trap)
		require.NoFileExists(t, filepath.Join(dir, "acted"), trap)
	}
}

func TestFeederNeedsNoCatOnThePath(t *testing.T) {
	if _, err := exec.LookPath("/bin/cat"); err != nil {
		t.Skip("needs /bin/cat")
	}
	sh, err := exec.LookPath("sh")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.Symlink(sh, filepath.Join(dir, "sh")))
	t.Setenv("PATH", dir)
	requireComplete(t, func() {})
}

func TestLargeInputWithoutRoom(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	data := pattern(2 << 20)
	countWarnings := func(t *testing.T) int {
		var out, errs bytes.Buffer
		r := &Runner{Stdout: &out, Stderr: &errs}
		defer r.Close()
		for _, r.Command = range []string{"exit 0", "cat"} {
			require.NoError(t, r.Run(t.Context(), data))
		}
		require.True(t, bytes.Equal(data, out.Bytes()))
		return strings.Count(errs.String(), "cannot be buffered")
	}
	if runtime.GOOS == "linux" {
		require.Zero(t, countWarnings(t), "Linux needs no temporary directory")
	}
	withoutMemoryFiles(t)
	require.Equal(t, 1, countWarnings(t))

	// A file that can be created but not written stands for a full disk.
	memoryFile = func() (*os.File, error) { return os.Open(os.DevNull) }
	require.Equal(t, 1, countWarnings(t))
}
