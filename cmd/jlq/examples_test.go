package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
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
partition) jlq append --sync os orders more.jsonl; jlq topic create topic --partitions 2; jlq mirror orders orders-backup ;;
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
	path := examplePath(t)
	worlds := map[string]string{}
	for _, kind := range []string{"partition", "topic", "nothing", "audit"} {
		worlds[kind] = t.TempDir()
		out, code := runExample(os.Getenv("PATH"), worlds[kind], "set -- "+kind+"\n"+exampleWorld, macshell.Bash)
		require.Zero(t, code, "%s: %s", kind, out)
	}
	for _, cmd := range help.Commands(newApp(nil, nil, nil).root())[1:] { // TestFirstSteps runs those of the root
		if cmd.Name() == "browse" {
			continue // TestBrowseExamples gives it a terminal
		}
		t.Run(strings.ReplaceAll(cmd.CommandPath(), " ", "-"), func(t *testing.T) {
			t.Parallel()
			for line := range strings.SplitSeq(strings.ReplaceAll(cmd.Example, "\\\n", " "), "\n") {
				requireExample(t, path, worlds, strings.TrimSpace(line))
			}
		})
	}
}

// TestFirstSteps: the five things of the bare command, in this order.
func TestFirstSteps(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	path, dir := examplePath(t), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "app.jsonl"), []byte(`{"level":"error"}`+"\n"), 0o600))
	for command := range strings.SplitSeq(rootExample, "\n") {
		out, code := runExample(path, dir, command, macshell.Paste)
		require.Contains(t, []int{0, 124}, code, "%s: %s", command, out)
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

func requireExample(t *testing.T, path string, worlds map[string]string, line string) {
	if line == "" {
		return
	}
	kind := "partition"
	switch {
	case strings.Contains(line, "jlq audit "), strings.Contains(line, "shop.key"), strings.Contains(line, "ledger"):
		kind = "audit"
	case creates.MatchString(line):
		kind = "nothing"
	case aboutTopic.MatchString(line):
		kind = "topic"
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(worlds[kind])))
	shell := macshell.Paste
	if strings.Contains(line, "completion bash") {
		shell = macshell.Bash
	}
	out, code := runExample(path, dir, strings.ReplaceAll(line, "/var/", dir+"/var/"), shell)
	// 1: what it looks for is not there; 124: it followed; 141: who read it left.
	require.Contains(t, []int{0, 1, 124, 141}, code, "%s\n%s", line, out)
	require.NotRegexp(t, `unknown|command not found|zsh: |: on macOS, `, out, line)
}
