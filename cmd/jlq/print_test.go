package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestPrintInWorkers compares one worker and several with a run that has a limit, which
// formats every record in the printer.
func TestPrintInWorkers(t *testing.T) {
	testplan.Concurrent(t)
	// The oddities come late, so that they reach workers that already have a formatter.
	const records = 4000
	odd := map[int]string{3500: "not JSON", 3501: "", 3600: "[1]", 3700: `{"late":1}`, 3800: `{"later":2}`, 3900: `{"a":`}
	var clean, dirty bytes.Buffer
	dirty.WriteString("\ufeff")
	for i := range records {
		line := fmt.Sprintf(`{"ts":%d,"level":"info","msg":"a \"b\", %d","pad":"%s"}`, 1772409600+i, i, strings.Repeat("x", 800))
		fmt.Fprintln(&clean, line)
		if other, ok := odd[i]; ok {
			line = other
		}
		fmt.Fprintln(&dirty, line)
	}
	file, part := filepath.Join(t.TempDir(), "f.jsonl"), filepath.Join(t.TempDir(), "p")
	require.NoError(t, os.WriteFile(file, dirty.Bytes(), 0o600))
	require.Equal(t, exitOK, run([]string{"append", part}, &clean, new(bytes.Buffer), new(bytes.Buffer)))

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	compare := func(code int, note string, args ...string) {
		t.Helper()
		wantOut, wantNotes := jlq(t, code, append(args, "-n", "1000000")...)
		require.Contains(t, wantNotes, note, args)
		for _, workers := range []int{1, 3} {
			runtime.GOMAXPROCS(workers)
			out, notes := jlq(t, code, args...)
			require.Equal(t, wantNotes, notes, args)
			require.True(t, wantOut == out, "%v differs with %d workers", args, workers)
		}
	}
	compare(exitInvalid, "offset 3600: not shown", "cat", "-F", "csv", file)
	compare(exitOK, "no printed record has the field levle", "cat", "-F", "tsv", "--fields", "ts,late,levle", "--on-bad", "skip", file)
	compare(exitInvalid, "offset 3500: not valid JSON", "cat", "-F", "json", "--on-bad", "fail", file)
	compare(exitInvalid, "offset 3900: not shown", "cat", "-F", `%i %{late}\n`, part, file)
	compare(exitOK, "", "cat", "-F", "log", "--offsets", "--color=always", file)
	compare(exitInvalid, "not JSON", "filter", file, ".ts > 1772410000", "--vimgrep", "--fields", "ts,msg")

	// A parallel scan ends at the last sound record, so it would miss this damage.
	segment := filepath.Join(part, "00000000000000000000.jsonl")
	require.NoError(t, os.Truncate(segment, 100_000))
	compare(exitIndex, "extends past the end of the file", "cat", "--on-mismatch", "warn", "-F", "csv", part)
}
