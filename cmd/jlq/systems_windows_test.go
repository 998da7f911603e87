package main

import (
	"bufio"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeText(t *testing.T, path string, flag int, text string) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flag, 0o600)
	require.NoError(t, err)
	_, err = f.WriteString(text)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// A follower lets the application rename and delete its file, and ends quietly when its reader exits.
func TestWindowsFollowsRotation(t *testing.T) {
	for _, log := range []string{"app.log", "--recursive ."} {
		t.Run(log, func(t *testing.T) {
			t.Chdir(t.TempDir())
			writeText(t, "app.log", os.O_EXCL, `{"n":1}`+"\n")
			r, w, err := os.Pipe()
			require.NoError(t, err)
			var stderr strings.Builder
			code := make(chan int, 1)
			go func() {
				defer w.Close()
				code <- run(strings.Fields("tail -f "+log), strings.NewReader(""), w, &stderr)
			}()
			lines := bufio.NewScanner(r)
			expect := func(want string) {
				lines.Scan()
				require.Equal(t, want, lines.Text())
			}
			expect(`{"n":1}`)

			require.NoError(t, os.Rename("app.log", "app.log.1"))
			writeText(t, "app.log", os.O_EXCL, `{"n":2}`+"\n")
			expect(`{"n":2}`)
			require.NoError(t, os.Remove("app.log.1"))

			require.NoError(t, r.Close())
			writeText(t, "app.log", os.O_APPEND, `{"n":3}`+"\n")
			require.Equal(t, exitPipe, <-code, stderr.String())
			require.NotContains(t, stderr.String(), "pipe")
		})
	}
}

// NUL is an empty log, as /dev/null is on Unix.
func TestWindowsNullDevice(t *testing.T) {
	t.Chdir(t.TempDir())
	const record = `{"msg":"timeout"}` + "\n"
	writeText(t, "app.log", os.O_EXCL, record)
	for command, want := range map[string]string{
		"cat NUL app.log nul":             record,
		"grep timeout app.log NUL":        "app.log:" + record,
		"count NUL":                       "0\n",
		"tail NUL":                        "",
		"tail -f --idle-timeout 10ms NUL": "",
		"cat --recursive NUL":             "",
	} {
		t.Run(command, func(t *testing.T) {
			var stdout, stderr strings.Builder
			require.Zero(t, run(strings.Fields(command), strings.NewReader(""), &stdout, &stderr), stderr.String())
			require.Equal(t, want, stdout.String())
		})
	}
	// stat copies a stream to a temporary file, which must not be named after the device.
	var out strings.Builder
	require.Zero(t, run([]string{"stat", "--json", "NUL"}, strings.NewReader(""), &out, &out), out.String())
	require.Contains(t, out.String(), `"records":0`)
}
