package doctest

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// Durations and modification times differ between runs. Timestamps in
	// records have a fraction, so they are still compared.
	volatile = regexp.MustCompile(`\([0-9.]+ s\)|\b20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ`)
	// Each run has new keys, and therefore new key IDs, origins, signatures and history hashes.
	random = regexp.MustCompile(`(?m)(example\.com/shop|^history \d+|^plain)(?:\+[0-9a-f]{8}(?:\+[\w+/]{44})?|/[a-z2-7]{12}| [\w+/]{43,}=)+`)
	// A log's ID is random. It appears in stat, in JSON, and with a check in a position.
	logID = regexp.MustCompile(`(?m)(^id +|"(?:log_)?id": ?"|\d\.)[0-9a-f]{16}(?:\.[0-9a-f]{16})?\b`)
	// A command that uses one of these is skipped if it is not installed.
	optionalTool = regexp.MustCompile(`(?:^|[ |;(])(` + strings.Join(optionalTools, "|") + `)\b`)
)

// optionalTools lists the programs that examples may use besides those of macOS.
var optionalTools = []string{"curl", "jq", "duckdb", "python3", "zstdcat", "zstdgrep"}

// shell runs commands in a directory that has the sample logs.
type shell struct {
	dir     string
	env     []string
	process func(ctx context.Context, command string) *exec.Cmd
}

func newShell(t *testing.T, path string, process func(context.Context, string) *exec.Cmd) shell {
	return newShellWith(t, os.DirFS(root), path, process)
}

// newShellWith takes the sample logs from tree, which has the layout of the repository.
func newShellWith(t *testing.T, tree fs.FS, path string, process func(context.Context, string) *exec.Cmd) shell {
	dir := t.TempDir()
	sample, err := fs.ReadFile(tree, "testdata/sample/shop.jsonl")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "shop.jsonl"), sample, 0o600))
	inputs, err := fs.Sub(tree, "testdata/inputs")
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(filepath.Join(dir, "inputs"), inputs))
	// The developer's JLQ_ variables would act as flags.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "JLQ_") })
	return shell{dir, append(env, "PATH="+path, "LC_ALL=C.UTF-8"), process}
}

// serve starts a server for the directory, and gives the commands its URL and TOKEN.
func (sh *shell) serve(t *testing.T) {
	url, token, _ := startServer(t, sh.dir, "--listen", "127.0.0.1:0")
	sh.env = append(sh.env, "URL="+url, "TOKEN="+token, "no_proxy=127.0.0.1")
}

// runBlock runs a console block and checks the output of each command. With
// -update it returns the block with the actual output instead.
func (sh shell) runBlock(t *testing.T, text string) (updated string) {
	steps := parseSteps(text)
	require.NotEmpty(t, steps)
	for _, s := range steps {
		if tool := missingTool(s.command); tool != "" {
			t.Logf("skipped because %s is not installed: %s", tool, s.command)
		} else if got := sh.output(s.command); !matches(s.want, got) {
			if !*update {
				t.Errorf("$ %s\n%s\nThe page shows:\n%s\nTo accept the change, run go test ./internal/dev/doctest -update", s.command, got, s.want)
			}
			s.want = got
		}
		updated += strings.TrimRight("$ "+strings.ReplaceAll(s.command, "\n", "\n> ")+"\n"+s.want, "\n") + "\n"
	}
	return updated
}

// output returns a command's stdout and stderr, followed by "[exit N]" if it fails.
func (sh shell) output(command string) string {
	cmd := sh.command(command)
	out, err := cmd.CombinedOutput()
	return string(out) + exitLine(cmd, err)
}

func (sh shell) command(command string) *exec.Cmd {
	cmd := sh.process(context.Background(), command)
	cmd.Dir, cmd.Env = sh.dir, sh.env
	return cmd
}

// exitLine returns what a page shows for a command that has ended with err.
func exitLine(cmd *exec.Cmd, err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("[exit %d]\n", cmd.ProcessState.ExitCode())
}

// step is a command and the output that the page shows for it.
type step struct{ command, want string }

// parseSteps splits a block at its "$ " prompts. A "> " line continues the command.
func parseSteps(text string) (steps []step) {
	for _, part := range strings.Split("\n"+text, "\n$ ")[1:] {
		command, rest, _ := strings.Cut(part, "\n")
		for strings.HasPrefix(rest, "> ") {
			var line string
			line, rest, _ = strings.Cut(rest[2:], "\n")
			command += "\n" + line
		}
		steps = append(steps, step{command, rest})
	}
	return steps
}

func missingTool(command string) string {
	for _, m := range optionalTool.FindAllStringSubmatch(command, -1) {
		if _, err := exec.LookPath(m[1]); err != nil {
			return m[1]
		}
	}
	return ""
}

// matches compares two outputs. A "…" line in want matches any number of lines.
func matches(want, got string) bool {
	normalize := func(s string) string {
		s = random.ReplaceAllString(strings.TrimSpace(s), "$1 RANDOM")
		s = logID.ReplaceAllString(s, "${1}ID")
		return "\n" + volatile.ReplaceAllString(s, "TIME") + "\n"
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(normalize(want)), "\n…\n", `\n(?s:.*\n)?`)
	return regexp.MustCompile(`\A` + pattern + `\z`).MatchString(normalize(got))
}

func TestConsoleSyntax(t *testing.T) {
	require.Equal(t, []step{{"a b", "1\n2"}, {"c <<E\nx\nE", ""}, {"d", "3\n"}}, parseSteps("$ a b\n1\n2\n$ c <<E\n> x\n> E\n$ d\n3\n"))
	require.True(t, matches("a\n…\nd", "a\nb\nc\nd\n"))
	require.False(t, matches("a\n…\nd", "a\nb\nc\n"))
	require.False(t, matches("a", "a\nb\n"))
	const a, b = "7c1e5a90d3b2f846", "f3013f933b9fb80a"
	require.True(t, matches("id  "+a+"\n0:15."+a+"."+b, "id  "+b+"\n0:15."+b+"."+a))
	require.False(t, matches("0:15."+a, "0:16."+a))
	require.True(t, matches("built (0.1 s)", "built (2.00 s)\n"))
	require.Equal(t, []string{" jq", " duckdb"}, optionalTool.FindAllString("jlq cat --jq . x | jq . >jqx; duckdb -c 1", -1))
}
