package doctest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

// TestPythonWorker runs the worker of the guide to the server through a failing job and a restart of the server.
func TestPythonWorker(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.NeedUnix(t, "the server is stopped by a signal")
	testplan.Program(t, "python3")
	t.Parallel()
	all := blocks(read(t, serverPage))
	source := all[slices.IndexFunc(all, func(b block) bool { return b.language == "python" })].text
	// The job for "slow" lasts until the worker's stdin is closed, so that the restart ends its lease.
	const job = "def work(record):\n"
	require.Contains(t, source, job)
	source = strings.Replace(source, job, job+`    if record.get("to") == "slow": print("waiting", flush=True); sys.stdin.read()`+"\n", 1)

	const token = "0123456789abcdef"
	logs, dir := t.TempDir(), t.TempDir()
	tokenFile := filepath.Join(dir, "token")
	require.NoError(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	serve := func(address string) (string, func()) {
		url, _, stop := startServer(t, logs, "--listen", address, "--token-file", tokenFile, "--retry-delay", "1ms")
		return url, stop
	}
	enqueue := func(records string) {
		cmd := exec.Command(jlqtest.Binary(t), "append", "--shared", filepath.Join(logs, "jobs"))
		cmd.Stdin = strings.NewReader(records)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	enqueue(`{"to":"anna"}` + "\n{}\n")
	url, stop := serve("127.0.0.1:0")

	output, err := os.Create(filepath.Join(dir, "output"))
	require.NoError(t, err)
	defer output.Close()
	worker := exec.Command("python3", "-c", source)
	worker.Env = append(os.Environ(), "URL="+url, "TOKEN="+token, "no_proxy=127.0.0.1")
	worker.Stdout, worker.Stderr = output, output
	stdin, err := worker.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, worker.Start())
	defer func() {
		require.NoError(t, worker.Process.Kill())
		require.ErrorContains(t, worker.Wait(), "killed", "the worker runs until it is stopped")
	}()
	await := func(text string, count int, get func() string) {
		t.Helper()
		for deadline := time.Now().Add(2 * time.Minute); strings.Count(get(), text) < count; time.Sleep(50 * time.Millisecond) {
			require.True(t, time.Now().Before(deadline), "want %q %d times in:\n%s", text, count, get())
		}
	}
	printed := func() string {
		data, err := os.ReadFile(output.Name())
		require.NoError(t, err)
		return string(data)
	}
	await("sent to anna", 1, printed)
	await("KeyError", 1, func() string { return run(t, logs, jlqtest.Binary(t), "dead", "list", "--json", "jobs") })

	enqueue(`{"to":"slow"}` + "\n")
	await("waiting", 1, printed)
	stop()
	require.NoError(t, stdin.Close())
	await("\nack ", 1, printed) // the server is unreachable
	serve(strings.TrimPrefix(url, "http://"))
	await("sent to slow", 2, printed)
	require.Equal(t, 1, strings.Count(printed(), "sent to anna"), "an acknowledged job is not repeated")
}
