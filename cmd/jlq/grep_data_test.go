package main

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// greps are searches that mean the same to grep -E, but for -n and -o, which have
// other names here.
var greps = [][]string{
	{"error"}, {"-c", "-i", "error"}, {"-v", "e"}, {"-m", "3", "a"}, {"-m", "2", "-A", "2", "a"}, {"-v", "-m", "2", "-C", "1", "a"},
	{"-A", "1", "info"}, {"-B", "2", "error"}, {"-C", "0", "error"}, {"-C", "1", "[0-9]{3}"}, {"--only-matching", "[a-z]+@[a-z.]+"},
	{"-i", "-w", "--only-matching", "the"}, {"-w", "id|user"}, {"-x", `.*\}`}, {"-c", ""}, {"-c", "x*"}, {"-F", `"level":"`},
	{"-F", "-e", "error", "-e", "warn", "-c"}, {"-i", "é|ß|ſ"}, {"-q", "error"}, {`\bGET\b|POST`},
}

// TestGrepSampleData: of real files, what is printed and the exit code are those of
// GNU grep, if escapes are not decoded.
func TestGrepSampleData(t *testing.T) {
	if out, err := exec.Command("grep", "--version").Output(); err != nil || !bytes.Contains(out, []byte("GNU grep")) {
		t.Skip("needs GNU grep") // the grep of macOS calls itself "GNU compatible"
	}
	compared := 0
	paths := slices.DeleteFunc(samplePaths(t), func(path string) bool {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		return len(content) < 2000 || len(content) > 100_000 || !sameLines(content)
	})
	for _, path := range testplan.Sample(t, paths, 16, testplan.All) {
		for range 4 { // so that each search runs on several files
			args := greps[compared%len(greps)]
			compared++
			want, code := gnuGrep(t, append(slices.Clone(args), path))
			got, stderr := jlq(t, code, append(append([]string{"grep", "--decoded=false"}, args...), path)...)
			require.Equal(t, want, got, "%q %s: %s", args, path, stderr)
		}
	}
	require.Greater(t, compared, 3*len(greps))
}

// sameLines reports whether grep has the same lines of a file: a last one
// without newline is none where it may be half a record.
func sameLines(content []byte) bool {
	return bytes.HasSuffix(content, []byte("\n")) && bytes.IndexByte(content, 0) < 0
}

func gnuGrep(t *testing.T, args []string) (stdout string, code int) {
	t.Helper()
	kind := "-E"
	if slices.Contains(args, "-F") {
		kind = "-F"
	}
	args = append([]string{"-a", kind}, args...)
	for i := range args {
		args[i] = strings.Replace(args[i], "--only-matching", "-o", 1)
	}
	cmd := exec.Command("grep", args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8")
	out, err := cmd.Output()
	if err != nil && cmd.ProcessState == nil {
		require.NoError(t, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}
