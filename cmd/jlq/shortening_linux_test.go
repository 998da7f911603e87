package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const summaryHint = "hint: long records are summarized"

// plainTerminal is the environment of a terminal without colors that no editor owns.
var plainTerminal = []string{"NO_COLOR=1", "TERM=xterm", "INSIDE_EMACS="}

// writeChat writes a short record and two long ones. A long one has the word "gasket" in the middle of its text, and
// ends with "Finis".
func writeChat(t *testing.T) string {
	filler := strings.Repeat(`the pump hums.\n`, 100)
	long := `{"turn":{"who":"robot","parts":[{"words":"Valve open. ` + filler + "a cracked gasket " + filler + `Finis"}]}}` + "\n"
	path := filepath.Join(t.TempDir(), "chat.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(`{"note":"new gasket"}`+"\n"+long+long), 0o600))
	return path
}

func TestSummariesOnTerminal(t *testing.T) {
	path := writeChat(t)
	for _, args := range [][]string{{"tail"}, {"tail", "-f", "-e"}, {"tail", "-f", "--idle-timeout", "1ms"}, {"grep", "-v", "absent"}} {
		shown := onTerminal(t, plainTerminal, append(args, path)...)
		require.Contains(t, shown, `{"note":"new gasket"}`+"\n", "%q", args)
		for _, offset := range []string{"1", "2"} {
			require.Contains(t, shown, "who=robot [… 3.3 kB] offset "+offset+"\n    words: Valve open. the pump", "%q", args)
		}
		require.Equal(t, 1, strings.Count(shown, summaryHint), "%q:\n%s", args, shown)
	}

	colored := []string{"NO_COLOR=", "TERM=xterm", "INSIDE_EMACS="}
	for _, args := range [][]string{{"tail", "--grep", "gasket|kB"}, {"grep", "gasket|kB"}} {
		shown := onTerminal(t, colored, append(args, path)...)
		require.Equal(t, 2, strings.Count(shown, "a cracked \x1b[1;31mgasket\x1b[0m the pump"), "%q:\n%s", args, shown)
		require.Contains(t, shown, "[… 3.3 kB]", "only the record is searched")
	}

	for _, args := range [][]string{{"grep", "-n", "cracked"}, {"grep", "-n", "--format", "brief", "cracked"}} {
		shown := onTerminal(t, plainTerminal, append(args, path, writeChat(t))...)
		// A long path puts the heading on a row of its own.
		require.Contains(t, strings.ReplaceAll(shown, ":\n", ":"), path+":3:who=robot [… 3.3 kB] offset 2\n    words: …", "%q", args)
		require.Equal(t, len(args) == 3, strings.Count(shown, summaryHint) == 1, "%q:\n%s", args, shown)
	}
	require.Regexp(t, `^(.*:\d:1665:who=robot words: ….* cracked gasket .*\n){2}$`, onTerminal(t, plainTerminal, "grep", "--vimgrep", "--format", "brief", "gasket the", path))
}

func TestTallRecordsOnTerminal(t *testing.T) {
	tall := `{"say":"` + strings.Repeat("hum ", 150) + `Finis"}` + "\n"
	long := `{"say":"` + strings.Repeat("hum ", 500) + `"}` + "\n"
	path := filepath.Join(t.TempDir(), "chat.jsonl")
	for content, summaries := range map[string]int{tall + tall: 0, tall + long + tall: 3} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		for _, args := range [][]string{{"tail"}, {"tail", "-f", "-e"}, {"grep", "hum"}} {
			shown := onTerminal(t, plainTerminal, append(args, path)...)
			require.Equal(t, summaries, strings.Count(shown, "    say: hum"), "%q:\n%s", args, shown)
			require.Equal(t, summaries == 0, strings.Contains(shown, "Finis"), "%q:\n%s", args, shown)
		}

		other := filepath.Join(t.TempDir(), "other.jsonl")
		require.NoError(t, os.WriteFile(other, []byte(strings.Replace(tall, "Finis", "Other", 1)), 0o600))
		shown := onTerminal(t, plainTerminal, "grep", "hum", other, path)
		require.Equal(t, summaries == 0, strings.Contains(shown, "Other"), "files that are searched together look alike:\n%s", shown)

		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := w.Write([]byte(content))
		require.NoError(t, err)
		require.NoError(t, w.Close())
		require.NoError(t, os.WriteFile(path+".gz", packed.Bytes(), 0o600))
		require.Equal(t, summaries, strings.Count(onTerminal(t, plainTerminal, "tail", path+".gz"), "    say: hum"))
	}
}

func TestOffsetsOfSummariesSuitGet(t *testing.T) {
	path := writeChat(t)
	t.Chdir(t.TempDir())
	stdoutOf(t, "topic create -p 1 chats")
	stdoutOf(t, "append chats "+path)
	require.Contains(t, onTerminal(t, plainTerminal, "tail", "chats"), "kB] chats-0@2\n")
	require.Contains(t, stdoutOf(t, "get chats chats-0@2"), "Finis")
	require.Contains(t, onTerminal(t, plainTerminal, "tail", "-n", "2", "-F", "brief", path), "kB] offset 2\n")
	require.NotContains(t, onTerminal(t, plainTerminal, "tail", path, writeChat(t)), "offset", "the log is not named")
}

func TestFollowFromLastRecordSummarizesLaterOnes(t *testing.T) {
	path := writeChat(t)
	records, err := os.ReadFile(path)
	require.NoError(t, err)
	terminal, program := openTerminal(t)
	exe, err := os.Executable()
	require.NoError(t, err)
	args := []string{"jlq", "tail", "-f", "-n", "1", "--idle-timeout", "1m", path}
	cmd := &exec.Cmd{Path: exe, Args: args, Env: append(os.Environ(), plainTerminal...), Stdout: program}
	require.NoError(t, cmd.Start())
	defer func() {
		require.NoError(t, cmd.Process.Kill())
		require.Error(t, cmd.Wait())
	}()
	require.NoError(t, program.Close())
	rows := bufio.NewScanner(terminal)
	next := func() string {
		require.True(t, rows.Scan(), rows.Err())
		return rows.Text()
	}
	require.Contains(t, next(), "Finis")

	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = file.Write(records)
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.Equal(t, `{"note":"new gasket"}`, next())
	require.Equal(t, "who=robot [… 3.3 kB] offset 4", next())
}

func TestWholeRecordsOnTerminal(t *testing.T) {
	path := writeChat(t)
	for _, c := range []struct{ env, args string }{
		{"", "cat"}, {"", "head"}, {"", "tail -n 1"}, {"", "grep -m 1 cracked"}, {"", "tail -F raw"}, {"", "tail -F log"},
		{"", "tail --fields turn"}, {"", "tail --jq ."}, {"", "tail --cursor-file " + filepath.Join(t.TempDir(), "cursor")},
		{"", "grep --vimgrep cracked"}, {"", "grep --only-matching cracked.*"}, {"", "grep --null cracked"}, {"", "tail --color never"},
		{"JLQ_FORMAT=json", "tail"}, {"JLQ_GREP_FIELDS=turn", "grep cracked"}, {"INSIDE_EMACS=30.1,compile", "grep cracked"}, {"TERM=dumb", "tail"},
	} {
		env := append(append([]string{"PAGER=cat"}, plainTerminal...), strings.Fields(c.env)...)
		shown := onTerminal(t, env, append(strings.Fields(c.args), path)...)
		require.Contains(t, shown, "Finis", "%s %s", c.env, c.args)
		require.NotContains(t, shown, summaryHint, "%s %s", c.env, c.args)
	}
}

func TestHugeMessageOnTerminal(t *testing.T) {
	filler := strings.Repeat("the pump hums. ", 20_000)
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(`{"ts":1772409600,"msg":"`+filler+"a cracked gasket "+filler+`"}`+"\n"), 0o600))
	env := append([]string{"PAGER=cat"}, plainTerminal...)
	for _, args := range [][]string{{"tail", "--grep", "gasket"}, {"grep", "--format", "log", "gasket"}} {
		shown := onTerminal(t, env, append(args, path)...)
		require.Less(t, len(shown), 3000, "%q", args)
		require.Regexp(t, `Z \.\.\..* a cracked gasket .*\.\.\.\njlq: hint: huge texts are cut; .*\n$`, shown)
	}
	for _, args := range [][]string{{"get", "-F", "log", path, "0"}, {"tail", "-n", "1", path}, {"grep", "-m", "1", "--format", "log", "gasket", path}} {
		shown := onTerminal(t, env, args...)
		require.Equal(t, 2, strings.Count(shown, strings.TrimSpace(filler)), "%q", args)
		require.NotContains(t, shown[len(shown)-200:], "hint", "%q", args)
	}
}

func TestGrepLeavesServiceRecordsWhole(t *testing.T) {
	record := `{"level":"error","msg":"no pressure","stack":"` + strings.Repeat(`at pump\n`, 200) + `at gasket"}` + "\n"
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(record), 0o600))
	require.Equal(t, record, onTerminal(t, plainTerminal, "grep", "gasket", path))
}
