package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// stdoutOf runs a command line that must succeed. Spaces separate its arguments.
func stdoutOf(t *testing.T, command string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	require.Zero(t, run(strings.Fields(command), strings.NewReader(""), &stdout, &stderr), "%s: %s", command, &stderr)
	return stdout.String()
}

// On every access path, --vimgrep selects the same records as the command without
// it, and each location holds the printed text.
func TestLocationsPointAtTheRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	sample, err := os.ReadFile("../../testdata/sample/shop.jsonl")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("plain", sample, 0o600))
	require.NoError(t, os.WriteFile("indexed", sample, 0o600))
	for _, command := range []string{
		"index indexed", "append --segment-records 700 log plain", "trim --before 700 --execute log",
		"topic create -p 2 top", "append --key trace_id --segment-records 700 top plain",
	} {
		stdoutOf(t, command)
	}
	files := map[string][]string{}
	for _, log := range []string{"plain", "indexed", "log", "top", "top/1"} {
		for _, search := range []string{"grep refused %s", "grep --where .amount>9 refused %s", `filter %s .msg=~"refused"`} {
			for _, flags := range []string{"", "--reverse", "-o -900", "--reverse -o -900", "--since 2026-03-02T08:42", "--reverse --since 2026-03-02T08:42", "--on-bad skip", "--jq ."} {
				if log == "top" && strings.Contains(flags, "-900") {
					continue
				}
				command := fmt.Sprintf(search, log) + " " + flags
				var texts strings.Builder
				for entry := range strings.Lines(stdoutOf(t, command+" --vimgrep")) {
					parts := strings.SplitN(entry, ":", 4)
					if files[parts[0]] == nil {
						data, err := os.ReadFile(parts[0])
						require.NoError(t, err)
						files[parts[0]] = strings.SplitAfter(string(data), "\n")
					}
					line, err := strconv.Atoi(parts[1])
					require.NoError(t, err)
					require.Positive(t, line, command)
					require.Equal(t, files[parts[0]][line-1], parts[3], command)
					texts.WriteString(parts[3])
				}
				require.Equal(t, stdoutOf(t, command), texts.String(), command)
			}
		}
	}
}

func TestLineFinderFollowsRollAndTrim(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("in", []byte("1\n2\n3\n"), 0o600))
	stdoutOf(t, "append log in")
	log, err := reader.Open("log", nil)
	require.NoError(t, err)
	defer log.Close()
	finder := render.NewLines(t.Context(), []query.Input{{Log: log}})
	find := func(offset uint64) string {
		file, line := finder.Find(&query.Record{ID: topic.ID{Offset: offset}})
		return fmt.Sprintf("%s:%d", filepath.Base(file), line)
	}
	require.Equal(t, "00000000000000000000.jsonl:1", find(0))
	stdoutOf(t, "roll log")
	stdoutOf(t, "append log in")
	stdoutOf(t, "trim --before 3 --execute log")
	require.Equal(t, "00000000000000000003.jsonl:2", find(4))
	require.Equal(t, "00000000000000000000.jsonl:3", find(2))
}
