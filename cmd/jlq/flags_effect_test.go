package main

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
)

func TestIgnoredFlagsExist(t *testing.T) {
	commands := help.Commands(newApp(nil, nil, nil).root())
	for _, row := range ignoredFlags {
		for flag := range strings.FieldsSeq(row.flags) {
			for name := range strings.SplitSeq(row.commands, " ") {
				has := func(cmd *cobra.Command) bool { return (name == "" || name == cmd.Name()) && cmd.Flag(flag) != nil }
				require.True(t, slices.ContainsFunc(commands, has), "%s --%s", name, flag)
			}
		}
	}
}

// The last flag of each line is reported, and the result is the same without it.
func TestIgnoredFlagsAreReported(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("JLQ_CAT_JQ_MEMORY", "1G") // a variable is never reported
	require.NoError(t, os.WriteFile("a.jsonl", []byte(`{"ts":"2026-01-01T00:00:00Z","m":"x"}`+"\n"+`{"ts":"2026-01-02T00:00:00Z","m":"X"}`+"\n"), 0o600))
	for _, line := range []string{
		"cat --jq-memory=1G", "cat --fail-on-warning --raw-cells", "cat --scan", "cat --since=2026-01-02 --scan --slack=1",
		"cat --zone=+01:00", "cat --order=time", "cat --replicas=1", "cat --s3-timeout=1s", "count --time-field=m",
		"count --order=time", "count --next --explain", "tail --exit-at-end", "tail -f -e --idle-timeout=1s",
		"grep x -c --context=1", "grep x --only-matching --context=1", "grep x -l --count", "grep x -c --line-number",
		"grep X -i --smart-case", "grep x --fields=m --with-filename", "grep x --jq=.m --only-matching",
		"cat --fields=ts --zone=+01:00", "cat --sort=m --time-field=m", "count --by=m --zone=+01:00", "count --where=.m --time-layout=%Y%m%d",
		"cat --where=.m -A0 -B0 --context=1", "grep x -q --line-number", "grep x -c --jq=.m", "grep x -c --reverse", "grep x -l --max-count=2",
		"grep x -q --files-with-matches", "grep x --vimgrep --no-filename", "grep x -o0: a.jsonl --order=time", "seek --check --zone=+01:00",
		"consume -g g --no-commit --exit-at-end", "consume -g g --no-commit --zone=+01:00",
		"seek --check --verbose", "consume -g g --no-commit --tag-field=m", "consume -g g --no-commit --commit-every=1s",
	} {
		args := strings.Fields(line)
		last := len(args) - 1
		var with, without, warned, quiet bytes.Buffer
		require.Zero(t, run(append(args, "a.jsonl"), nil, &with, &warned), line)
		require.Zero(t, run(append(args[:last:last], "a.jsonl"), nil, &without, &quiet), line)
		flag, _, _ := strings.Cut(args[last], "=")
		require.Contains(t, warned.String(), "jlq: "+flag+" has no effect", line)
		require.NotContains(t, quiet.String(), "no effect", line)
		require.Equal(t, without.String(), with.String(), line)
	}
}

// messages runs a command line with one record on stdin, and returns its stderr.
func messages(t *testing.T, line string) string {
	var stdout, stderr bytes.Buffer
	code := run(strings.Fields(line), strings.NewReader(`{"ts":"2026-01-01T00:00:00Z"}`+"\n"), &stdout, &stderr)
	require.LessOrEqual(t, code, exitMissing, "%s: %s", line, &stderr)
	return stderr.String()
}

func TestIgnoredFlagsOfPartitions(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("a.records", []byte("{}\n"), 0o600))
	for _, c := range [][2]string{
		{"config log --segment-records=1 --mode=640", ""},
		{"config log --segment-records=1 --mode=640", "--mode has no effect"},
		{"append log --wrap-text --validate=frame", "--validate has no effect"},
		{"import a.records other --segment-records=1", ""},
		{"consume log -g g --no-commit -o 0", ""},
		{"consume log -g g", ""},
		{"consume log -g g --no-commit -o 0", "so -o is ignored"},
		{"group reset log g 0 --time-field=ts", "--time-field has no effect"},
		{"group reset log g @2026-01-01 --time-field=ts --zone=+01:00 --scan", ""},
		{"cat log --order=time", "--order has no effect"},
		{"cat log --sort=time() --sort=m --time-field=ts", ""},
		{"cat log --where=.ts>@2026-01-01 --where=.ts --zone=+01:00", ""},
		{"cat log --format=%t --zone=+01:00 --time-field=ts", ""},
		{"get log 0 --format=%o --no-newline", "--no-newline has no effect"},
		{"trim log --before=1 --scan", "--scan has no effect"},
		{"trim log --before=1 --force --max-held-age=1d", "--max-held-age has no effect"},
	} {
		got := messages(t, c[0])
		require.Contains(t, got, c[1], c[0])
		require.Equal(t, c[1] != "", strings.Contains(got, "no effect") || strings.Contains(got, "ignored"), "%s: %s", c[0], got)
	}
}

func TestRetentionGivesTheTrueReason(t *testing.T) {
	t.Chdir(t.TempDir())
	messages(t, "config log --segment-records=1")
	messages(t, "append log")
	messages(t, "append log")
	require.Contains(t, messages(t, "trim log --before=@2025-01-01"), "segment 0 has or follows a record that is not known to be older than 2025-01-01T00:00:00Z")
	require.Contains(t, messages(t, "trim log --before=0"), "segment 0 is not below offset 0")

	t.Setenv("JLQ_KEEP_RECORDS", "1")
	require.Contains(t, messages(t, "trim log"), "; the environment sets JLQ_KEEP_RECORDS=1; add --execute")
	require.Contains(t, messages(t, "trim log --execute"), "; the environment sets JLQ_KEEP_RECORDS=1\n")
	require.Regexp(t, `retention dropped .*\)\n`, messages(t, "append log --keep-records=1"))
	t.Setenv("JLQ_APPEND_KEEP_RECORDS", "1")
	require.Regexp(t, `retention dropped .*; the environment sets JLQ_APPEND_KEEP_RECORDS=1\n`, messages(t, "append log"))
}
