package doctest

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
)

var update = flag.Bool("update", false, "rewrite the output of console examples and redraw the picture")

// generated lists the pages that a program writes. Their generators test them.
var generated = []string{"docs/reference/commands.md", "bench/RESULTS.md"}

// TestExamples pastes the examples into a stand-in for the terminal of a Mac, which is stricter than
// that of Linux. The README also runs in bash, and so do the other pages in a full run.
func TestExamples(t *testing.T) {
	if !*update {
		testplan.From(t, testplan.CI)
	}
	testplan.NeedUnix(t, "the examples run in a Unix shell")
	testplan.Program(t, "bash")
	bin := filepath.Dir(jlqtest.Binary(t))
	path := bin + ":" + macshell.Path(t, optionalTools...)
	if *update {
		run(t, root, "go", "run", "./internal/dev/tools/picture")
	}
	for _, name := range pages(t) {
		if slices.Contains(generated, name) {
			continue
		}
		runIn := func(test string, process func(context.Context, string) *exec.Cmd) {
			t.Run(test, func(t *testing.T) {
				t.Parallel()
				sh := newShell(t, path, process)
				if name == serverPage {
					sh.serve(t)
				}
				runPage(t, name, sh)
			})
		}
		runIn(filepath.Base(name), macshell.Paste)
		if !*update && (name == "README.md" || testplan.Runs(testplan.Full)) {
			runIn(filepath.Base(name)+" in bash", macshell.Bash)
		}
	}
	t.Run("tour.sh", func(t *testing.T) {
		t.Parallel()
		run(t, root, "env", "PATH="+path, "JLQ="+jlqtest.Binary(t), "bash", "testdata/tour.sh")
	})
}

// These match a command that calls jlq, in a line of a text block or in a code span.
var (
	jlqLine = regexp.MustCompile(`(?m)^(?:\$ |.*[|(] ?)?jlq .*`)
	jlqSpan = regexp.MustCompile("`(jlq [^`\n]*)`")
)

// TestCommandsSuitMacOS reads the commands that TestExamples does not run. Through
// docs/reference/commands.md, that includes those of the help.
func TestCommandsSuitMacOS(t *testing.T) {
	for _, name := range pages(t) {
		page := read(t, name)
		var commands []string
		for _, b := range blocks(page) {
			switch b.language {
			case "sh":
				commands = append(commands, b.text)
			case "text":
				commands = append(commands, jlqLine.FindAllString(b.text, -1)...)
			}
		}
		for _, m := range jlqSpan.FindAllStringSubmatch(page, -1) {
			commands = append(commands, m[1])
		}
		for _, command := range commands {
			if err := macshell.Check(command); err != nil {
				t.Errorf("%s: %v\n%s", name, err, command)
			}
		}
	}
}

// serverPage has examples that need a server.
const serverPage = "docs/12-server.md"

// startServer serves dir until stop is called or the test ends. token is empty unless the server has generated it.
func startServer(t *testing.T, dir string, flags ...string) (url, token string, stop func()) {
	cmd := exec.Command(jlqtest.Binary(t), append([]string{"serve", "--write", dir}, flags...)...)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	stop = sync.OnceFunc(func() { require.NoError(t, errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait())) })
	t.Cleanup(stop)
	link, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	url, token, _ = strings.Cut(strings.TrimSpace(link), "#token=")
	return strings.TrimSuffix(url, "/"), token, stop
}

// runPage runs the blocks of a page in order, so each sees the files that the
// previous ones left.
func runPage(t *testing.T, name string, sh shell) {
	page := read(t, name)
	updated, copied := "", 0
	for _, b := range blocks(page) {
		t.Run(fmt.Sprint("line ", strings.Count(page[:b.start], "\n")), func(t *testing.T) {
			switch b.language {
			case "console":
				b.text = sh.runBlock(t, b.text)
			case "go":
				runProgram(t, b.text, sh.dir)
			case "yaml":
				require.YAMLEq(t, b.text, b.text, "the block must parse")
			case "json":
				require.JSONEq(t, b.text, b.text, "the block must parse")
			case "python":
				// TestPythonReader and TestPythonWorker run these.
			case "js":
				// The console's tests run this in a browser.
			case "sh", "text":
				// .ci/run executes the README's sh blocks.
			default:
				t.Errorf("unknown language %q; use text for a block that is not run", b.language)
			}
		})
		updated += page[copied:b.start] + b.text
		copied = b.end
	}
	if *update {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(updated+page[copied:]), 0o644))
	}
}

var outputComment = regexp.MustCompile("(?m)^// Output: (.*)$")

// runProgram builds a Go program, runs it in dir and checks its output comment. If the source is a test, it must pass.
func runProgram(t *testing.T, source, dir string) {
	stderr, err := tryProgram(t, source, dir)
	require.NoError(t, err)
	require.Empty(t, stderr)
}

// tryProgram is like runProgram, but returns the failure, and the messages of a program that succeeds.
func tryProgram(t *testing.T, source, dir string) (stderr string, err error) {
	goCommand := func(module string, args ...string) error {
		cmd := exec.Command("go", args...)
		cmd.Dir = module
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w\n%s", cmd, err, out)
		}
		return nil
	}
	if strings.Contains(source, "\nfunc Test") {
		file := filepath.Join(t.TempDir(), "page_test.go")
		require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
		return "", goCommand(root, "test", "-vet=off", "-timeout=5m", file)
	}
	want := outputComment.FindStringSubmatch(source)
	require.NotNil(t, want, "the program needs an // Output: comment")
	module := root
	if strings.Contains(source, "github.com/tidwall/wal") {
		testplan.From(t, testplan.CI) // it downloads the dependencies of bench/peers
		module = filepath.Join(root, "bench", "peers")
	}
	program := filepath.Join(t.TempDir(), "main")
	require.NoError(t, os.WriteFile(program+".go", []byte(source), 0o600))
	if err := goCommand(module, "build", "-ldflags=-s -w", "-o", program, program+".go"); err != nil {
		return "", err
	}
	var messages strings.Builder
	cmd := exec.Command(program)
	cmd.Dir, cmd.Stderr = dir, &messages
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("the program fails: %w\n%s%s", err, out, &messages)
	}
	if got := strings.TrimSpace(string(out)); got != want[1] {
		return "", fmt.Errorf("the program prints %q instead of %q\n%s", got, want[1], &messages)
	}
	return messages.String(), nil
}
