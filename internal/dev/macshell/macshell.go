// Package macshell lets tests on Linux stand in for the terminal of a stock Mac.
//
// [Path] is a PATH with only the programs that macOS ships, [Paste] enters a command into an
// interactive zsh, and [Check] reads a command that cannot be run. The programs are still
// those of Linux, so the package finds missing programs and options, but not every difference.
package macshell

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// Both lists hold programs that macOS ships. Add others when a test needs them. Leave out
// git and python3, which only offer to install the developer tools.
var (
	// restricted lists the programs that have fewer options on macOS. bsd.sh has a row for each.
	restricted = strings.Fields(`awk cat chmod cmp cp cut date dd diff env find grep gzip head ln ls man mkdir mkfifo
		mktemp mv od paste rm rmdir sed seq sort tail tee touch tr uniq wc xargs`)
	// unrestricted lists the programs that run as they are.
	unrestricted = strings.Fields(`basename bash curl dirname echo false kill less openssl perl printf sh sleep test true vim zsh`)
)

// Ships reports whether a program is known to be part of macOS.
func Ships(program string) bool {
	return slices.Contains(restricted, program) || slices.Contains(unrestricted, program)
}

// Path returns a value for PATH that has the programs of macOS, and also jlq and the extra programs
// if the real PATH has them. It is valid until the test ends. Except on Linux, it is the real PATH.
func Path(t testing.TB, extra ...string) string {
	t.Helper()
	if runtime.GOOS != "linux" {
		return os.Getenv("PATH")
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "PATH"), []byte(os.Getenv("PATH")+"\n"), 0o644))
	link := func(target, folder, name string) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, folder), 0o755))
		require.NoError(t, os.Symlink(target, filepath.Join(dir, folder, name)))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(restricted, unrestricted, extra, []string{"jlq"})))) {
		program, err := exec.LookPath(name)
		switch {
		case err != nil: // a command that needs it fails, as it would with the real PATH
		case name == "jlq" || slices.Contains(unrestricted, name):
			link(program, "bin", name)
		default:
			link(testplan.Path("internal/dev/macshell/bsd.sh"), "bin", name)
			link(program, "real", name)
		}
	}
	return filepath.Join(dir, "bin")
}

// Paste returns a process that reads command as if it were pasted into an interactive zsh with
// the default options, except that a pipeline fails if any part does. The command's stdin is empty.
// If zsh is not installed, Paste is [Bash].
func Paste(ctx context.Context, command string) *exec.Cmd {
	if _, err := exec.LookPath("zsh"); err != nil {
		return Bash(ctx, command)
	}
	// Without the line editor and job control, zsh leaves the terminal of the tests alone.
	// env empties the prompts here, because callers replace the environment.
	cmd := exec.CommandContext(ctx, "env", "PS1=", "PS2=", "zsh", "-f", "-i",
		"+o", "zle", "+o", "monitor", "+o", "promptcr", "+o", "promptsp", "-o", "pipefail")
	// An interactive shell goes on after a line that it cannot parse or expand, and the
	// status of a line with an unknown history event is that of the line before it.
	cmd.Stdin = strings.NewReader("false\n{\n" + command + "\n} </dev/null\nexit\n")
	return cmd
}

// Bash is like [Paste] for the shell that is usual on Linux.
func Bash(ctx context.Context, command string) *exec.Cmd {
	return exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", command)
}
