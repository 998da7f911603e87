//go:build unix

package main

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
)

// hintCases provoke advice. The scripts find the log in $L, and the commands get it in place of LOG.
// A command with ! has no flag that would help, and must not be told one.
var hintCases = []struct{ name, setup, commands string }{
	{"directory", `mkdir "$L"; r a >"$L/a.jsonl"`, "cat LOG, count LOG, grep a LOG, index LOG, verify LOG, stat --fields LOG, !stat LOG, !get LOG 0, !count --next LOG, !cat --cursor-file=c LOG"},
	{"long line", `r a aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa >"$L"`, "get --max-record=20 LOG 1, grep -c --max-record=20 a LOG, tail --max-record=20 LOG, cat --max-record=20 LOG"},
	{"cut archive", `r $(seq 2000) | gzip | head -c 2000 >"$L"`, "count LOG, cat LOG, !stat LOG, !seek LOG @-1h"},
	{"archive", `r a | gzip >"$L"`, "index LOG, index --search LOG"},
	{"not JSON", `r a >"$L"; echo text >>"$L"`, "filter --on-bad=fail LOG .n, append new LOG"},
	{"array", `echo '[{"n":1},{"n":2}]' >"$L"`, "count --by=n LOG"},
	{"time field", `echo '{"a b":"2026-01-01T00:00:00Z","c":"2026-02-01T00:00:00Z"}' >"$L"`, "count --since=2025-01-01 LOG, cat --since=2025-01-01 --time-field=d LOG"},
	{"time layout", `echo '{"time":"01/02/2026 10:00:00"}' >"$L"`, "count --since=2025-01-01 LOG"},
	{"no time", `echo '{"when":12}' >"$L"`, "!count --since=2025-01-01 --time-field=when LOG, !count --every=1h --time-field=absent LOG"},
	{"sort", `r 9s 10s >"$L"`, "cat --sort=n LOG, cat --order=time --fields=n LOG, !tail --order=time LOG"},
	{"arguments", `r a b >"$L"`, "consume LOG g"},
	{"stale index", `r a >"$L"; jlq index "$L"; r b >>"$L"`, "index --check LOG, index --search --check LOG"},
	{"wrong index", `r a b >"$L"; jlq index "$L"; r aaa b >"$L"`, "index --check LOG, verify LOG"},
	{"partition", `r a b | jlq append "$L"; jlq consume -g g "$L"`, "index LOG, consume --group=g --offset=0 LOG, compress LOG, delete LOG"},
	{"ordered", `r a b | jlq append "$L"`, "consume --group=g.1 --ordered --jq=error LOG"},
	{"ordered file", `r a b >"$L"`, "consume --group=g.1 --ordered --jq=error LOG"},
	{"edited", `r a b | jlq append "$L"; jlq mirror "$L" COPY; for f in "$L"/*.jsonl; do r a c >"$f"; done`, "cat LOG, verify LOG, repair LOG"},
	{"byte order mark", `r a b | jlq append "$L"; jlq mirror "$L" COPY; perl -pi -e 'print "\xef\xbb\xbf" if $. == 1' "$L"/*.jsonl`, "verify LOG"},
	{"CRLF", `r a b | jlq append "$L"; perl -pi -e 's/\n/\r\n/' "$L"/*.jsonl`, "verify LOG"},
	{"last compressed", `r a b | jlq append --segment-records 1 "$L"; jlq mirror "$L" COPY; jlq compress "$L"; rm "$L"/*1.* "$L"/partition.json*`, "append LOG"},
	{"lost segment", `r a b c | jlq append --segment-records 1 "$L"; jlq mirror "$L" COPY; rm "$L"/*1.jsonl`, "cat LOG"},
	{"no topic", `:`, "append --key=n LOG"},
	{"topic", `jlq topic create --name t "$L"`, "topic create --name=t LOG"},
}

// TestHintsWork pastes the suggested commands into the shell of a Mac, and adds the suggested flags
// to the command that printed them.
func TestHintsWork(t *testing.T) {
	testplan.SkipRace(t)
	const log = `-it's "a" $log`
	const word = `(?:'[^' ][^']*'(?:\\''[^']*')*|[^\s',;]+)`
	suggestedCommand := regexp.MustCompile(`(?m)(?:'|: )((?:jlq|perl)(?: ` + word + `)+?)(?:'(?:[ ?;,]|$)|$)`)
	suggestedFlag := regexp.MustCompile(`(?:use|add|try|or) --([a-z-]+)(?: (` + word + `))?`)
	path := macshell.Path(t)
	for _, c := range hintCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			result := func(cmd *exec.Cmd) (output string, code int) {
				cmd.Dir = dir
				cmd.Env = append(cmd.Environ(), "PATH="+path, "L=./"+log, "ARG="+log)
				out, err := cmd.CombinedOutput()
				require.True(t, err == nil || hasType[*exec.ExitError](err), err)
				return string(bytes.TrimSpace(out)), cmd.ProcessState.ExitCode()
			}
			shell := func(command string) (string, int) { return result(macshell.Paste(t.Context(), command)) }
			out, code := result(shellIn(t, dir, path, c.setup))
			require.Zero(t, code, out)
			for command := range strings.SplitSeq(c.commands, ", ") {
				command, helpless := strings.CutPrefix(command, "!")
				with := func(flag string) string { return "jlq " + strings.Replace(command, "LOG", flag+` -- "$ARG"`, 1) }
				advice, _ := shell(with(""))
				flags, commands := suggestedFlag.FindAllStringSubmatch(advice, -1), suggestedCommand.FindAllStringSubmatch(advice, -1)
				if helpless {
					require.Empty(t, flags, "%s: %s", command, advice)
					continue
				}
				require.NotZero(t, len(flags)+len(commands), "%s: %s", command, advice)

				cmd, _, err := newApp(nil, nil, nil).root().Find(strings.Fields(command))
				require.NoError(t, err)
				for _, m := range flags {
					require.True(t, takes(cmd, m[1]), "%s: %s", command, advice)
					flag := "--" + m[1]
					if takesValue(cmd, flag) {
						flag += " " + m[2]
					}
					// A suggested key replaces the old one, which would otherwise still decide the order.
					out, code := shell(strings.Replace(with(flag), "--sort=n --sort ", "--sort ", 1))
					require.Zero(t, code, "%s: %s", with(flag), out)
					require.NotContains(t, out, m[0], with(flag))
				}
				for _, m := range commands {
					out, code := shell(m[1])
					require.Contains(t, []int{exitOK, exitInvalid}, code, "%s: %s", m[1], out) // verify finds the damage
					require.NotContains(t, out, "Can't open", m[1])                            // perl still exits with 0
				}
			}
		})
	}
}
