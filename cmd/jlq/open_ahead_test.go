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
	"example.com/jlq/query"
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

// TestFilesAfterFailureAreSilent: a file that was opened ahead gives no warning if the command ends before its turn.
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

// TestFileChangesBeforeItsTurn: a file is read in the format that it has when its turn comes.
func TestFileChangesBeforeItsTurn(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(writeSmallLogs(t, 3), "*"))
	require.NoError(t, err)
	var stderr bytes.Buffer
	a := newApp(nil, io.Discard, &stderr)
	var f readFlags
	var counts []uint64
	for group := range a.groupsAhead(paths, 1, &f) {
		if group[0] == paths[2] {
			require.NotNil(t, f.early)
			require.NoError(t, os.WriteFile(paths[2], []byte("{\n\"a\": 1\n}\n{\n\"a\": 2\n}\n"), 0o600))
		}
		s, err := a.openAll(group, nil, f)
		require.NoError(t, err)
		n, err := s.Count(t.Context(), &query.Query{})
		require.NoError(t, s.finish(err))
		counts = append(counts, n)
	}
	require.Equal(t, []uint64{75, 75, 2}, counts)
	require.Empty(t, stderr.String())
}

// smallFileCommands are the commands whose cost for each small file has a budget.
var smallFileCommands = []string{"grep Needle", "count", "cat --level error"}

func TestSmallFileAllocations(t *testing.T) {
	testplan.SkipRace(t)
	const files, budget = 200, 36 << 10
	// With one processor and no collection, the pools lose no buffer.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	few, many := writeSmallLogs(t, 2), writeSmallLogs(t, 2+files)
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
