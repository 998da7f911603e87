package main

import (
	"bytes"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
)

func TestMisleadingFlagsExist(t *testing.T) {
	commands := help.Commands(newApp(nil, nil, nil).root())
	for _, row := range misleadingFlags {
		for flag := range strings.FieldsSeq(row.flags) {
			for name := range strings.SplitSeq(row.commands, " ") {
				has := func(cmd *cobra.Command) bool { return name == cmd.Name() && cmd.Flag(flag) != nil }
				require.True(t, slices.ContainsFunc(commands, has), "%s --%s", name, flag)
			}
		}
	}
}

func TestMisleadingFlagsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	messages(t, "config log --segment-records=1 --mode=640")
	messages(t, "append log")
	messages(t, "append log")
	lines := []string{
		"append new --replicas=3", "topic create new --replicas=3", "mirror log new --max-stream-bytes=1G",
		"append nats://127.0.0.1:1/new --mode=600", "consume log -g g --tag-field=m", "consume log -g g --exec=cat --fields=ts",
		"grep ts log -c --jq=empty", "mirror --check log s3://bucket/new --object-lock=1d",
		"trim log --before=end --force --execute --max-held-age=1d",
	}
	if runtime.GOOS != "windows" {
		lines = append(lines, "config log --keep-records=1 --mode=600")
	}
	for _, line := range lines {
		var stdout, stderr bytes.Buffer
		args := strings.Fields(line)
		require.Equal(t, exitUsage, run(args, strings.NewReader("{}\n"), &stdout, &stderr), line)
		flag, _, _ := strings.Cut(args[len(args)-1], "=")
		require.Contains(t, stderr.String(), flag+" has no effect", line)
		require.Empty(t, stdout.String(), line)
	}
	require.NoDirExists(t, "new")
	require.Empty(t, messages(t, "get log 0"), "the first record is still there")
}

// A wrapper script may pass the same flags to every command, and a variable may be meant for other invocations.
func TestHarmlessFlagsAreAccepted(t *testing.T) {
	t.Chdir(t.TempDir())
	messages(t, "config log --segment-records=1 --mode=640")
	t.Setenv("JLQ_REPLICAS", "3")
	t.Setenv("JLQ_TAG_FIELD", "m")
	for _, line := range []string{
		"config log --segment-records=1 --mode=640", "append log", "consume log -g g", "cat log --jq-memory=1G --zone=+01:00 --replicas=3",
		"count log --scan --time-field=ts --order=time", "grep ts log -c --line-number -E -a", "trim log --before=1 --scan",
	} {
		require.NotContains(t, messages(t, line), "no effect", line)
	}
}

// messages runs a command line with one record on stdin, and returns its stderr.
func messages(t *testing.T, line string) string {
	var stdout, stderr bytes.Buffer
	code := run(strings.Fields(line), strings.NewReader(`{"ts":"2026-01-01T00:00:00Z"}`+"\n"), &stdout, &stderr)
	require.LessOrEqual(t, code, exitMissing, "%s: %s", line, &stderr)
	return stderr.String()
}

func TestIgnoredOrderAndStartAreReported(t *testing.T) {
	t.Chdir(t.TempDir())
	messages(t, "append log")
	require.Contains(t, messages(t, "cat log --order=time"), "jlq: log: --order has no effect on one file or partition, because it only merges logs; to sort")
	require.Contains(t, messages(t, "cat - --order=time"), "jlq: stdin: --order has no effect")
	require.NotContains(t, messages(t, "cat log log --order=time"), "no effect")

	require.NotContains(t, messages(t, "consume log -g g -o 0"), "ignored")
	require.Contains(t, messages(t, "consume log -g g --no-commit -o 0"), "so -o is ignored")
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
