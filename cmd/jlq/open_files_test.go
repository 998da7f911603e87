package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// writeSmallLogs writes n logs of 75 records and 20 KB to a new directory. Each has one error. Their names differ in
// letters, so that none can be taken for a rotated file of another.
func writeSmallLogs(t *testing.T, n int) (dir string) {
	dir = t.TempDir()
	info := fmt.Sprintf(`{"ts":"2026-05-04T10:00:00Z","level":"info","msg":%q}`+"\n", strings.Repeat("text ", 44))
	text := strings.Repeat(info, 74) + `{"ts":"2026-05-04T10:00:01Z","level":"error","msg":"Needle"}` + "\n"
	for i := range n {
		name := fmt.Sprintf("small-%c%c.jsonl", 'a'+i/26, 'a'+i%26)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestManyFilesKeepTheirOrder(t *testing.T) {
	testplan.Concurrent(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	t.Chdir(t.TempDir())
	// The numbers in the names fall as the times rise, so only the records show the order.
	const files = 150
	var records strings.Builder
	var indexed, wrapped []string
	for i := range files {
		name := fmt.Sprintf("part%03d.jsonl", files-i)
		at := time.Date(2026, 5, 4, i, 0, 0, 0, time.UTC).Format(time.RFC3339)
		record := fmt.Sprintf(`{"time":%q,"level":"error","msg":"Needle"}`+"\n", at)
		switch {
		case i%40 == 15: // Opening this file warns of its index.
			require.NoError(t, os.WriteFile(name, []byte("{}\n{}\n"), 0o600))
			require.Equal(t, exitOK, newApp(nil, io.Discard, io.Discard).run([]string{"index", name}))
			indexed = append(indexed, name)
		case i%40 == 16: // The probe of this file warns of Docker's envelope.
			record = fmt.Sprintf(`{"log":"{\"msg\":\"Needle\"}\n","stream":"stdout","time":%q}`+"\n", at)
			wrapped = append(wrapped, name)
		}
		require.NoError(t, os.WriteFile(name, []byte(record), 0o600))
		records.WriteString(record)
	}
	named := func(stderr, pattern string) (names []string) {
		for _, m := range regexp.MustCompile(`(part\d+\.jsonl)`+pattern).FindAllStringSubmatch(stderr, -1) {
			names = append(names, m[1])
		}
		return names
	}
	for _, command := range []string{"grep -h Needle", "cat"} {
		var stdout, stderr bytes.Buffer
		args := append(strings.Fields(command), "--where", "!exists(.absent)", "--recursive", ".")
		require.Equal(t, exitOK, newApp(nil, &stdout, &stderr).run(args), stderr.String())
		require.Equal(t, records.String(), stdout.String(), command)
		require.Equal(t, indexed, named(stderr.String(), `\.index: index does not match`), command)
		require.Equal(t, wrapped, named(stderr.String(), `: the application's records`), command)
	}
}

// TestFilesAfterFailureAreSilent: a file gives no warning if the command ends before its turn.
func TestFilesAfterFailureAreSilent(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	paths, err := filepath.Glob(filepath.Join(writeSmallLogs(t, 40), "*"))
	require.NoError(t, err)
	require.Equal(t, exitOK, newApp(nil, io.Discard, io.Discard).run([]string{"index", paths[5]}))
	require.NoError(t, os.WriteFile(paths[5], []byte("{}\n"), 0o600))
	var stderr bytes.Buffer
	s, err := newApp(nil, io.Discard, &stderr).openAll(paths, nil, readFlags{})
	require.NoError(t, err)
	require.NoError(t, s.close())
	require.Contains(t, stderr.String(), "index does not match")

	stderr.Reset()
	require.NoError(t, os.Remove(paths[4]))
	_, err = newApp(nil, io.Discard, &stderr).openAll(paths, nil, readFlags{})
	require.ErrorIs(t, err, os.ErrNotExist)
	require.Empty(t, stderr.String())
}

// writeMixedLogs writes small logs of every shape that a scan treats differently to the working directory, and returns
// their names in the order of a wildcard.
func writeMixedLogs(t *testing.T) (names []string) {
	second := 0
	lines := func(n int) (text string) {
		for i := range n {
			second++
			at := time.Date(2026, 5, 4, 10, 0, second, 0, time.UTC).Format(time.RFC3339)
			text += fmt.Sprintf(`{"ts":%q,"level":%q,"msg":%q,"k%d":%d}`+"\n", at, []string{"info", "error"}[second%5/4], []string{"step", "Needle"}[second%7/6], second%2, i)
		}
		return text
	}
	texts := []string{
		lines(9), "", lines(3), strings.TrimSuffix(lines(8), "\n"), lines(8) + `{"msg":"Needle`, lines(8) + "\n\n",
		lines(4) + "\n" + lines(4), lines(4) + "Needle {\n" + lines(4), lines(4) + "\x00\x00\n" + lines(4), "\ufeff" + lines(8),
		strings.ReplaceAll(lines(8), "\n", "\r\n"), `{"msg":"Needle"}` + "\n" + lines(8), `{"msg":"Needle"}` + "\n",
		lines(2) + `{"ts":"soon","msg":"Needle"}` + "\n", "[\n" + strings.TrimSuffix(strings.ReplaceAll(lines(8), "\n", ",\n"), ",\n") + "\n]\n",
	}
	for range 20 {
		texts = append(texts, lines(1+second%11))
	}
	for i, text := range texts {
		names = append(names, fmt.Sprintf("%c%c.jsonl", 'a'+i/26, 'a'+i%26))
		require.NoError(t, os.WriteFile(names[i], []byte(text), 0o600))
	}
	return names
}

// runOn runs a command on logs, and returns its stdout and exit code.
func runOn(command string, logs ...string) (string, int) {
	var stdout bytes.Buffer
	code := newApp(nil, &stdout, io.Discard).run(append(strings.Fields(command), logs...))
	return stdout.String(), code
}

func TestGrepOfSmallFilesIsGrepOfEach(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	t.Chdir(t.TempDir())
	names := writeMixedLogs(t)
	for _, flags := range []string{
		"", "-l", "-L", "-c", "-c -m 1", "-m 0", "-c -m 0", "-n -m 1 -A 1", "-C 1 --offsets", "--reverse", "--reverse -m 1 -B 1", "-v -c", "-o 2:6", "-o -2: -c",
		"--where .k0>2", "--where true --on-bad fail", "--on-bad skip -c", "--jq .k1", "--jq .k1+{} --on-bad fail", "--format csv",
		"--format brief", "--since 2026-05-04T10:00:40Z", "-c --until 2026-05-04T10:02:00Z", "--reverse -C 1 --until 2026-05-04T10:02:00Z",
	} {
		command := "grep -H " + flags + " Needle"
		want, worst, found := "", exitOK, false
		for _, name := range names {
			text, code := runOn(command, name)
			want, found = want+text, found || code == exitOK
			if code != exitMissing {
				worst = max(worst, code)
			}
		}
		if !found {
			worst = max(worst, exitMissing)
		}
		got, code := runOn(command, names...)
		require.Equal(t, want, got, command)
		require.Equal(t, worst, code, command)
	}
}

// A file beside a lock is opened by its path and read through a log, as any large file is.
func TestSmallFilesAreReadAsLogsAre(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	small, locked := t.TempDir(), t.TempDir()
	t.Chdir(small)
	names := writeMixedLogs(t)
	t.Chdir(locked)
	for _, name := range writeMixedLogs(t) {
		require.NoError(t, os.WriteFile(name+".lock", nil, 0o600))
	}
	for _, command := range []string{
		"cat", "cat -r", "cat --on-bad fail", "cat --on-bad skip", "cat --level error -C 1", "cat -r --grep Needle", "cat -F csv", "cat --offsets --step 3",
		"cat --sort k0:desc -n 5", "cat --order time", "cat --latest k0", "head -n 30", "head -n 2 --level error", "tail", "tail -n 0", "tail -n 150",
		"tail -n 30 --grep Needle -C 1", "tail --jq .k0//empty", "count", "count --on-bad skip", "count --by level,source()", "count --where .k1>2",
		"count --since 2026-05-04T10:00:40Z", "cat --since 2026-05-04T10:00:05Z --until 2026-05-04T10:01:30Z --level error -C 1",
		"head -n 1 --since 2026-05-04T10:00:05Z", "tail --until 2026-05-04T10:01:00Z", "tail --grep Needle --until 2026-05-04T10:03:00Z",
		"count --since 2026-01-01 --time-field absent",
		"sample -n 3 --seed 1", "sample -n 3 --seed 1 --jq .k0", "sample -n 3 --seed 1 --level error", "sample -p 20% --seed 1 --where .k1>2",
		"sample -p 20% --seed 1 --grep Needle --shuffle", "cat --step 20 --jq .k0", "cat -o 2:9 --jq .k0", "tail -f -e -n 40 --level error",
	} {
		for _, logs := range [][]string{names, names[:1]} {
			t.Chdir(locked)
			want, wantCode := runOn(command, logs...)
			t.Chdir(small)
			got, code := runOn(command, logs...)
			require.Equal(t, want, got, "%s of %d files", command, len(logs))
			require.Equal(t, wantCode, code, "%s of %d files", command, len(logs))
		}
	}
}

// changingOutput calls change before the first write.
type changingOutput struct {
	text   bytes.Buffer
	change func()
}

func (o *changingOutput) Write(p []byte) (int, error) {
	if o.change != nil {
		o.change()
		o.change = nil
	}
	return o.text.Write(p)
}

func TestFilesChangeBeforeTheirTurn(t *testing.T) {
	const files = 300 // The workers cannot run so far ahead.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	for _, c := range []struct{ command, rewritten string }{
		{"cat", "{\n\"a\": 1\n}\n"},
		{"grep -h .", `{"a":1}` + "\n"}, // Each LOG of grep is read in the format that it has at its turn.
	} {
		dir := writeSmallLogs(t, 1)
		paths, err := filepath.Glob(filepath.Join(dir, "*"))
		require.NoError(t, err)
		text, err := os.ReadFile(paths[0])
		require.NoError(t, err)
		for i := 1; i < files; i++ {
			paths = append(paths, filepath.Join(dir, fmt.Sprintf("more-%c%c.jsonl", 'a'+i/26, 'a'+i%26)))
			require.NoError(t, os.WriteFile(paths[i], text, 0o600))
		}
		rotated, grown, rewritten := paths[files-3], paths[files-2], paths[files-1]
		out := &changingOutput{change: func() {
			require.NoError(t, os.Rename(rotated, rotated+".1"))
			require.NoError(t, os.WriteFile(rotated, []byte("{}\n"), 0o600))
			require.NoError(t, os.WriteFile(grown, append(text, "{\"late\":1}\n"...), 0o600))
			require.NoError(t, os.WriteFile(rewritten, []byte("{\n\"a\": 1\n}\n"), 0o600))
		}}
		require.Equal(t, exitOK, newApp(nil, out, io.Discard).run(append(strings.Fields(c.command), paths...)))
		want := strings.Repeat(string(text), files-1) + "{\"late\":1}\n" + c.rewritten
		require.Equal(t, len(want), out.text.Len(), c.command)
		require.True(t, want == out.text.String(), c.command)
	}
}

func TestBadLineIsBlamedOnItsFile(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("good.log", []byte("{}\n"), 0o600))
	for _, lines := range []int{1, 100_000} { // A large file is copied in blocks.
		require.NoError(t, os.WriteFile("bad.jsonl", []byte(strings.Repeat("{}\n", lines)+"{\"a\":\n{}\n"), 0o600))
		var stderr bytes.Buffer
		newApp(nil, io.Discard, &stderr).run([]string{"cat", "--on-bad", "fail", "good.log", "bad.jsonl"})
		require.Contains(t, stderr.String(), "bad.jsonl: kept lines that are not JSON")
		require.NotContains(t, stderr.String(), "good.log")
	}
}

// smallFileCommands are the commands whose cost for each small file has a budget.
var smallFileCommands = []string{
	"grep Needle", "grep -c -m 1 Needle", "grep -C 1 Needle", "count", "count --by level", "count --since 2026-05-04T10:00:01Z",
	"cat --level error", "tail",
}

func TestSmallFileAllocations(t *testing.T) {
	testplan.SkipRace(t)
	const files, budget = 200, 8 << 10
	// With one processor and no collection, the pools lose no buffer.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	few, many := writeSmallLogs(t, files), writeSmallLogs(t, 2*files) // Even the few fill every batch.
	for _, command := range smallFileCommands {
		allocated := func(dir string) int64 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			require.Equal(t, exitOK, newApp(nil, io.Discard, io.Discard).run(append(strings.Fields(command), "--recursive", dir)))
			runtime.ReadMemStats(&after)
			return int64(after.TotalAlloc - before.TotalAlloc)
		}
		allocated(few) // This fills the pools.
		perFile := (allocated(many) - allocated(few)) / files
		t.Logf("%s: %d bytes for each file", command, perFile)
		require.LessOrEqual(t, perFile, int64(budget), command)
	}
}
