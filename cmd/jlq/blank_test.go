package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/mirror"
	"example.com/jlq/query"
	"example.com/jlq/server"
)

// In these commands, @ stands for a directory, and IN for the input in each of its forms.
const (
	blankReads = `cat --where .a>1 IN
cat --where .a>9 IN
cat --where .a==null IN
cat --level error -C 1 --fail-on-warning IN
cat --where .n==7 --related a IN
cat --latest a IN
cat --jq .n IN
cat --jq .n --step 3 -n 4 IN
cat -F csv IN
cat -F pretty --reverse -n 5 IN
cat -F log IN IN2
cat -F %{n}\n --order time IN IN2
cat --fields n --step 16 IN
cat --sort a -n 9 IN
cat --since 2026-01-01T00:00:20Z --fail-on-warning IN
cat --until 2026-01-01T00:00:20Z --scan -n 5 IN
head -n 4 -F csv IN
tail -n 4 -F csv IN
tail -n 4 -F csv --order time IN IN2
tail -n 4 --jq .n IN
tail -n 4 --jq .n --order time IN IN2
tail -n 2 --level error -C 2 IN
tail -n 4 --until 2026-01-01T00:00:20Z IN
tail -f -e -n 4 --fields n IN
sample -n 30 --fields same IN
sample -n 5 --seed 1 --where true IN
grep -v --fields n error IN
grep -c -v --where true error IN
grep -C 2 --jq .n error IN
grep -A 6 --fields n error IN
count --where true IN
count --since 2026-01-01T00:00:20Z IN
count --by a --stats n IN
count --every 10s IN
stat --fields --json IN
get --jq .n IN -1
get -F csv IN 0:`

	blankWrites = `append @/log @/plain.jsonl @/packed.jsonl.gz -
append --atomic @/log -
append --idempotency-key k @/log @/plain.jsonl
append --idempotency-key k @/log -
append --wrap-text --on-bad @/rejects.jsonl @/log -
POST log/records
POST log/records?wrap_text=true&on_bad=skip
cat @/log @/rejects.jsonl
topic create --partitions 2 @/topic
append --key a @/topic -
cat --order partition @/topic
mirror @/plain.jsonl @/copy
count --by a @/copy
consume -g jq --jq .n @/copy
consume -g raw @/plain.jsonl
consume -g jq -n 9 --jq .n @/indexed.jsonl
consume -g jq --where .a>1 -F csv @/indexed.jsonl
cat --cursor-file @/cursor -n 9 --jq .n @/plain.jsonl
cat --cursor-file @/cursor --jq .n @/plain.jsonl
GET plain.jsonl/records?level=error
GET plain.jsonl/records?sort=a
GET plain.jsonl/count?by=a`
)

// runnerOn stores text in several forms. It returns a function that runs a command or a request
// on them, with text as its input, and returns the output and the status.
func runnerOn(t *testing.T, text string) func(command string) (string, int) {
	dir := t.TempDir()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	for name, content := range map[string]string{"plain.jsonl": text, "other.jsonl": text, "indexed.jsonl": text, "packed.jsonl.gz": packed.String()} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	if !strings.Contains(text, "\x00") { // UTF-16 cannot be indexed
		jlq(t, 0, "index", filepath.Join(dir, "indexed.jsonl"))
		jlq(t, 0, "index", "--search", filepath.Join(dir, "indexed.jsonl"))
	}
	web, err := server.New(dir, &server.Options{Token: damageToken, Write: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, web.Close()) })

	return func(command string) (string, int) {
		args := strings.Fields(command)
		if args[0] == "GET" || args[0] == "POST" {
			body := strings.NewReader(textIf(args[0] == "POST", text))
			reply, req := httptest.NewRecorder(), httptest.NewRequest(args[0], "http://localhost/v1/logs/"+args[1], body)
			req.Header.Set("Authorization", "Bearer "+damageToken)
			web.ServeHTTP(reply, req)
			return reply.Body.String(), reply.Code
		}
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "@", filepath.ToSlash(dir))
		}
		var stdout, stderr bytes.Buffer
		code := run(args, strings.NewReader(text), &stdout, &stderr)
		return strings.ReplaceAll(stdout.String(), filepath.ToSlash(dir), "@"), code
	}
}

func TestBlankLinesChangeNoResult(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	var clean, spaced string
	for n := range 40 {
		level := "info"
		if n%7 == 3 {
			level = "error"
		}
		record := fmt.Sprintf(`{"ts":"2026-01-01T00:00:%02dZ","level":%q,"n":%[1]d,"a":%[3]d,"same":1}`+"\n", n, level, n%4)
		clean += record
		spaced += []string{"\n", "", "", "", " \t\n", "\r\n\n"}[n%6] + record
	}
	onClean, onSpaced := runnerOn(t, clean), runnerOn(t, spaced+"\n \n")
	commands := blankWrites
	for _, input := range []string{"@/plain.jsonl", "@/indexed.jsonl", "@/packed.jsonl.gz", "-"} {
		commands += "\n" + strings.NewReplacer("IN2", "@/other.jsonl", "IN", input).Replace(blankReads)
	}
	for command := range strings.SplitSeq(commands, "\n") {
		t.Run(command, func(t *testing.T) {
			want, wantCode := onClean(command)
			require.Contains(t, []int{exitOK, exitMissing, 200}, wantCode, want)
			got, code := onSpaced(command)
			require.Equal(t, wantCode, code, got)
			require.Equal(t, want, got)
		})
	}
}

func TestBlankLinesInCopies(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "a.jsonl")
	require.NoError(t, os.WriteFile(file, []byte("\n[1]\n \n\n[2]\n\n\n\n[3]\n\n"), 0o600))
	_, url := archivetest.New(t)
	for _, log := range []string{file, filepath.Join(dir, "copy"), url + "/copy"} {
		if log != file {
			_, err := mirror.Copy(t.Context(), file, log, nil)
			require.NoError(t, err)
		}
		s, err := query.Open(log, nil)
		require.NoError(t, err)
		defer s.Close()
		for to, want := range map[uint64]uint64{1: 0, 5: 2, 10: 3} {
			n, err := s.Count(t.Context(), &query.Query{Range: query.Range{To: query.Bound{Kind: query.AtOffset, N: to}}})
			require.NoError(t, err)
			require.Equal(t, want, n, "%s before offset %d", log, to)
		}
	}
}

func TestExplicitFailAcceptsOnlyTrailingBlankLines(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	onClean, onTrailing, onInner := runnerOn(t, "{}\n{}\n"), runnerOn(t, "{}\n{}\n\n \r\n"), runnerOn(t, "{}\n\n{}\n")
	for command, rejected := range map[string]int{
		"cat --on-bad fail --jq .n -":                     exitInvalid,
		"cat --on-bad fail -r --jq .n @/packed.jsonl.gz":  exitInvalid,
		"cat --on-bad fail -F csv @/plain.jsonl":          exitInvalid,
		"tail --on-bad fail -n 2 --jq .n @/indexed.jsonl": exitInvalid,
		"append --on-bad fail --ack @/piped -":            exitInvalid,
		"append --on-bad fail @/copied @/plain.jsonl":     exitInvalid,
		"GET plain.jsonl/count?where=true&on_bad=fail":    422,
		"POST log/records?on_bad=fail":                    400,
	} {
		want, wantCode := onClean(command)
		got, code := onTrailing(command)
		require.Equal(t, wantCode, code, command)
		require.Equal(t, want, got, command)
		_, code = onInner(command)
		require.Equal(t, rejected, code, command)
	}

	for seed := range 8 {
		command := fmt.Sprintf("sample -n 1 --seed %d --offsets --jq . @/plain.jsonl", seed)
		want, code := onClean(command)
		require.Equal(t, exitOK, code)
		got, _ := onTrailing(command)
		require.Equal(t, want, got, command)
	}
}

func TestOutputForBlankLines(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	on := runnerOn(t, "\n[1]\n \n[2]\n\n")
	for command, want := range map[string]string{
		"grep -v 1":                              "\n \n[2]\n\n",
		"grep -c -v 1":                           "4\n",
		"grep -C 1 2":                            " \n[2]\n\n",
		"append --ack --idempotency-key k @/log": "-\n0\n-\n1\n",
	} {
		for _, input := range []string{"@/plain.jsonl", "@/indexed.jsonl", "@/packed.jsonl.gz", "-"} {
			got, _ := on(command + " " + input)
			require.Equal(t, want, got, "%s %s", command, input)
		}
	}
}

// The edit keeps the file's size, and lies between the entries that are sampled.
func TestEditedFileIsNotCorrupt(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	var text strings.Builder
	for n := range 20_000 {
		fmt.Fprintf(&text, "{\"n\":%d,\"label\":\"ham\"}\n", n)
	}
	edited := strings.NewReplacer(`:5010,"label":"ham`, `:5010,"label":"spam`, `:5060,"label":"ham`, `:5060,"label":"no`).Replace(text.String())
	path, unindexed := filepath.Join(t.TempDir(), "a.jsonl"), filepath.Join(t.TempDir(), "a.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(text.String()), 0o600))
	jlq(t, 0, "index", path)
	require.NoError(t, os.WriteFile(path, []byte(edited), 0o600))
	require.NoError(t, os.WriteFile(unindexed, []byte(edited), 0o600))

	for _, command := range []string{"cat", "cat --reverse --offsets", "cat -o 5030:5031", "cat --step 20", "count --by label --on-bad skip", "consume -g g"} {
		want, _ := jlq(t, 0, append(strings.Fields(command), unindexed)...)
		got, stderr := jlq(t, 0, append(strings.Fields(command), path)...)
		require.True(t, want == got, command)
		require.Contains(t, stderr, "index does not match the file", command)
	}
	_, stderr := jlq(t, 0, "index", path)
	require.Contains(t, stderr, "rebuilt")
	jlq(t, 0, "index", "--check", path)

	split := strings.Replace(edited, `:5020,"label"`, ":5020}\n{\"lab\"", 1)
	require.NoError(t, os.WriteFile(path, []byte(split), 0o600))
	for command, code := range map[string]int{"cat": exitIndex, "cat --reverse": exitIndex, "consume -g h": exitIndex, "cat --on-bad skip": exitOK} {
		_, stderr := jlq(t, code, append(strings.Fields(command), path)...)
		require.Regexp(t, "stale.* run 'jlq index --drop .*' and 'jlq index ", stderr, command)
		require.NotRegexp(t, "corrupt|repair", stderr, command)
	}
	jlq(t, 0, "index", "--drop", path)
	jlq(t, 0, "index", path)
	got, _ := jlq(t, 0, "cat", path)
	require.True(t, split == got)
}
