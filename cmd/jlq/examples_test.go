package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/dev/compat"
	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
)

// exampleWorld makes what the examples talk about, in one of four shapes: orders
// is a partition, a topic of four partitions, not there yet, or an audit log. $1 says which.
const exampleWorld = `set -e
now=$(date -u +%Y-%m-%dT%H:%M:%SZ)
n=0; while [ $n -lt 120 ]; do
	echo '{"ts":"'$now'","level":"error","n":'$n',"user":{"id":'$n'},"customer":"c'$((n % 7))'","total":1000,"event":{"created":"2026-01-02"},"msg":"time out"}'
	n=$((n + 1))
done > app.jsonl
cp app.jsonl more.jsonl; cp app.jsonl train.jsonl; cp app.jsonl input.jsonl; cp app.jsonl queue.records
printf '{\n "a": 1\n}\n' > pretty.json
gzip -c app.jsonl > old.jsonl.gz
mkdir -p var/lib/jlq var/log
echo 0123456789abcdef > token; echo '{"rules":[{"name":"behind","max_lag":1000}]}' > alerts.json
echo '{"mailer":{"orders-0":0}}' > consume-offsets.json
case $1 in
partition) jlq append --sync os orders more.jsonl; jlq topic create topic --partitions 2 ;;
topic) jlq topic create orders --partitions 4; jlq append --sync os orders more.jsonl ;;
nothing) exit ;;
audit)
	jlq audit keygen example.com/shop shop.key; jlq audit keygen example.com/shop next.key
	jlq append --signing-key shop.key ledger more.jsonl; cp -R ledger orders
	jlq audit checkpoint ledger > saved.checkpoint; jlq audit prove ledger 42 > 42.tlog-proof
	jlq audit prove ledger 10:20 42 > sample.proofs; jlq get ledger 10:20 42 > sample.jsonl
	jlq audit consistency ledger saved.checkpoint > ledger.consistency
	exit ;;
esac
jlq group commit --partition 0 orders billing 1
jlq consume -g billing -n 1 --max-attempts 1 --exec false orders || true
if [ "$1" = partition ]; then jlq mirror orders orders-backup; fi
`

// exampleTools stand for the programs of others that examples name.
var exampleTools = map[string]string{
	"app": "cat app.jsonl", "kubectl": "cat app.jsonl", "mail": "cat >/dev/null", "consumer": "cat >/dev/null", "man": "cat >/dev/null",
	"jq": "cat >/dev/null", "ops": "cat >/dev/null", "train": "cat >/dev/null",
}

// TestExamples runs each example of each command: it does something, or says that
// what it looks for is not there; one that follows is ended.
func TestExamples(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	testplan.SkipRace(t)
	path, worlds := examplePath(t), newExampleWorlds(t)
	for _, cmd := range help.Commands(newApp(nil, nil, nil).root())[1:] { // TestFirstSteps runs those of the root
		if cmd.Name() == "browse" {
			continue // TestBrowseExamples gives it a terminal
		}
		t.Run(strings.ReplaceAll(cmd.CommandPath(), " ", "-"), func(t *testing.T) {
			t.Parallel()
			for _, command := range exampleCommands(cmd.Example) {
				require.NoError(t, tryExample(path, worlds.dirFor(t, command), command))
			}
		})
	}
}

// TestFirstSteps: the five things of the bare command, in this order.
func TestFirstSteps(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	path, dir := examplePath(t), firstStepsDir(t)
	for _, command := range exampleCommands(rootExample) {
		require.NoError(t, tryExample(path, dir, command))
	}
}

func firstStepsDir(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "app.jsonl"), []byte(`{"level":"error"}`+"\n"), 0o600))
	return dir
}

// referenceExamples matches the heading of a command in the command reference, or the examples below it.
var referenceExamples = regexp.MustCompile("(?ms)^## (jlq[^\n]*)$|^Examples:\n\n```text\n(.*?)^```$")

// TestPreviousRelease runs the examples of the previous release's help, as its command reference has them.
func TestPreviousRelease(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	testplan.SkipRace(t)
	const name = "docs/reference/commands.md"
	data, err := fs.ReadFile(compat.Manual(t), name)
	require.NoError(t, err)
	page, path, worlds := string(data), examplePath(t), newExampleWorlds(t)
	try := func(_ *testing.T, command string, dir compat.Dir) error { return tryExample(path, dir.Path, command) }

	firstSteps := compat.Sequence{NewDir: func(t *testing.T) compat.Dir { return compat.Dir{Path: firstStepsDir(t)} }}
	var others []compat.Sequence
	var heading string
	for _, m := range referenceExamples.FindAllStringSubmatchIndex(page, -1) {
		if m[2] >= 0 {
			heading = page[m[2]:m[3]]
			continue
		}
		firstLine := 1 + strings.Count(page[:m[4]], "\n")
		for line, command := range exampleCommands(page[m[4]:m[5]]) {
			example := compat.Example{Line: firstLine + line, Text: command, Run: try}
			switch heading {
			case "jlq":
				firstSteps.Examples = append(firstSteps.Examples, example)
			case "jlq browse": // It needs a person at a terminal.
			default:
				newDir := func(t *testing.T) compat.Dir { return compat.Dir{Path: worlds.dirFor(t, command)} }
				others = append(others, compat.Sequence{Examples: []compat.Example{example}, NewDir: newDir})
			}
		}
	}
	require.NotEmpty(t, firstSteps.Examples)
	require.NotEmpty(t, others)
	compat.Check(t, name, append(others, firstSteps)...)
}

// exampleCommands yields each command of a help text's examples on one line, with the index of the line on which it begins.
func exampleCommands(examples string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		lines := strings.Split(examples, "\n")
		for i := 0; i < len(lines); i++ {
			first, command := i, strings.TrimSpace(lines[i])
			for strings.HasSuffix(command, `\`) {
				i++
				command = strings.TrimSuffix(command, `\`) + strings.TrimSpace(lines[i])
			}
			if command != "" && !yield(first, command) {
				return
			}
		}
	}
}

// examplePath returns a PATH with the programs of macOS, and stand-ins for the others that examples name.
func examplePath(t *testing.T) string {
	t.Helper()
	testplan.Program(t, "bash")
	timeout := testplan.Program(t, "timeout")
	bin := t.TempDir()
	jlq, err := exec.LookPath("jlq")
	require.NoError(t, err)
	tool := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700))
	}
	// Commands that would run for long are interrupted; the others run to completion.
	tool("jlq", fmt.Sprintf(`case " $* " in
*" -f"*|*" --follow "*|*watch*|*" --wait"*|" consume "*|" bench "*|" serve "*) exec '%s' -s INT 1 '%s' "$@" ;;
esac
exec '%[2]s' "$@"`, timeout, jlq))
	for name, text := range exampleTools {
		tool(name, text)
	}
	return bin + ":" + macshell.Path(t)
}

// runExample runs a script in dir and returns what it printed and its exit code.
func runExample(path, dir, script string, shell func(context.Context, string) *exec.Cmd) (string, int) {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	cmd := shell(ctx, script)
	var out bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &out
	cmd.Env = append(os.Environ(), "PATH="+path, "HOME="+dir, "NO_COLOR=1", "VISUAL=true", "JLQ_LISTEN=127.0.0.1:0")
	err := cmd.Run()
	if exited, ok := errors.AsType[*exec.ExitError](err); ok {
		return out.String(), exited.ExitCode()
	}
	if err != nil {
		return err.Error(), -1
	}
	return out.String(), 0
}

var (
	aboutTopic = regexp.MustCompile(`consume-offsets|orders-\d@|--partition |^jlq topic |--order |--key customer input`)
	creates    = regexp.MustCompile(`^jlq (topic create|import (--wrap )?queue)`)
)

// exampleWorlds holds a directory for each shape of exampleWorld.
type exampleWorlds map[string]string

func newExampleWorlds(t *testing.T) exampleWorlds {
	worlds := exampleWorlds{}
	for _, kind := range []string{"partition", "topic", "nothing", "audit"} {
		worlds[kind] = t.TempDir()
		out, code := runExample(os.Getenv("PATH"), worlds[kind], "set -- "+kind+"\n"+exampleWorld, macshell.Bash)
		require.Zero(t, code, "%s: %s", kind, out)
	}
	return worlds
}

// dirFor returns a new copy of the world that a command talks about.
func (worlds exampleWorlds) dirFor(t *testing.T, command string) string {
	kind := "partition"
	switch {
	case strings.Contains(command, "jlq audit "), strings.Contains(command, "shop.key"), strings.Contains(command, "ledger"):
		kind = "audit"
	case creates.MatchString(command):
		kind = "nothing"
	case aboutTopic.MatchString(command):
		kind = "topic"
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(worlds[kind])))
	return dir
}

// findsNothing matches the examples that may exit with code 1, because their world lacks what they look for.
// Every other one must succeed, so that a change from 0 to 1 is noticed.
var findsNothing = regexp.MustCompile(strings.Join([]string{
	` \d{4,}$|orders-0@42|orders-3@|^jlq dead skip .* 42$`,                            // an offset
	`^jlq (grep|filter|sample -p) |\| jlq filter |jlq erase |--related `,              // a match
	`^jlq (trim|compress|delete|topic delete|audit accept) |^jlq topic list /var/lib`, // something to act on
}, "|"))

// notUnderstood matches the complaints of jlq and the shell that an exit code can hide, as in a list of commands.
var notUnderstood = regexp.MustCompile(`unknown|command not found|zsh: |: on macOS, `)

// tryExample runs a command of the help in dir, and returns an error unless it works.
func tryExample(path, dir, command string) error {
	shell := macshell.Paste
	if strings.Contains(command, "completion bash") {
		shell = macshell.Bash
	}
	out, code := runExample(path, dir, strings.ReplaceAll(command, "/var/", dir+"/var/"), shell)
	allowed := []int{0, 124, 141} // With 124 it has followed a log, and with 141 its reader has left.
	if findsNothing.MatchString(command) {
		allowed = append(allowed, 1)
	}
	if !slices.Contains(allowed, code) || notUnderstood.MatchString(out) {
		return fmt.Errorf("$ %s\n%s[exit %d]", command, out, code)
	}
	return nil
}
