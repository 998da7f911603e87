package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/frame"
)

// sampleData is an optional directory of real-world files next to the checkout.
var sampleData = testplan.DataPath("")

// samplePaths returns the files in sampleData, or skips the test if it is absent.
func samplePaths(t *testing.T) (paths []string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(testplan.NeedData(t, ""), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && d.Name() != "SOURCE.txt" {
			paths = append(paths, path)
		}
		return err
	}))
	require.Greater(t, len(paths), 400)
	return paths
}

// TestSampleData appends, indexes and reads real files. Valid lines must come back
// byte for byte, and invalid ones must be rejected.
func TestSampleData(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	for _, path := range testplan.Sample(t, samplePaths(t), 25, testplan.All) {
		t.Run(filepath.ToSlash(path[len(sampleData)+1:]), func(t *testing.T) {
			content, err := os.ReadFile(path)
			require.NoError(t, err)
			t.Chdir(t.TempDir())
			require.NoError(t, os.WriteFile("in.jsonl", content, 0o600))
			if !storedAsLines(t, content) {
				otherFormatSample(t, content)
				return
			}
			appendSample(t, content)
			indexSample(t, content)
		})
	}
}

// storedAsLines reports whether content is read without decoding, as valid JSON lines must be.
func storedAsLines(t *testing.T, content []byte) bool {
	format, err := frame.Detect(bytes.NewReader(content), int64(len(content)))
	require.NoError(t, err)
	require.True(t, format.Plain() || !valid(linesOf(content)[0]))
	return format.Plain()
}

// otherFormatSample checks that a file is protected, and that append stores what cat prints.
func otherFormatSample(t *testing.T, content []byte) {
	jlq(t, exitUsage, "index", "in.jsonl")
	require.NoFileExists(t, "in.jsonl.index")
	var printed bytes.Buffer
	if run([]string{"cat", "--where", "true", "-"}, bytes.NewReader(content), &printed, io.Discard) == exitOK {
		jlq(t, 0, "append", "--sync=os", "log", "in.jsonl")
		stored, _ := jlq(t, 0, "cat", "log")
		require.Equal(t, printed.String(), stored)
	}
}

// linesOf splits as an editor does: what follows the last newline is a line
// only when it is not empty.
func linesOf(content []byte) [][]byte {
	lines := bytes.Split(content, []byte("\n"))
	if last := len(lines) - 1; len(lines[last]) == 0 {
		lines = lines[:last]
	}
	return lines
}

// unmarked removes the byte order mark that begins a line wherever files were joined.
func unmarked(line []byte) []byte {
	return bytes.TrimPrefix(line, []byte("\uFEFF"))
}

// valid is the oracle: the standard library's opinion of a record.
func valid(line []byte) bool {
	return utf8.Valid(line) && json.Valid(line) && depth(line) <= 1000
}

// depth counts brackets, which is exact for valid JSON without any in strings
// and more than enough for these files.
func depth(line []byte) int {
	deepest, now, inString := 0, 0, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case !inString && (c == '[' || c == '{'):
			now++
			deepest = max(deepest, now)
		case !inString && (c == ']' || c == '}'):
			now--
		}
	}
	return deepest
}

// jlq runs the program in this process and returns what it printed.
func jlq(t *testing.T, wantCode int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, err bytes.Buffer
	code := run(args, strings.NewReader(""), &out, &err)
	require.Equal(t, wantCode, code, "%q: %s", args, err.String())
	return out.String(), err.String()
}

func appendSample(t *testing.T, content []byte) {
	var good, bad []byte
	firstBad, count := 0, 0
	for i, line := range linesOf(content) {
		line = unmarked(line)
		if len(bytes.Trim(line, " \t\r")) == 0 {
			continue
		}
		if valid(line) {
			good = append(append(good, line...), '\n')
			count++
			continue
		}
		bad = append(append(bad, line...), '\n')
		if firstBad == 0 {
			firstBad = i + 1
		}
	}

	if firstBad > 0 {
		_, stderr := jlq(t, exitInvalid, "append", "--sync=os", "refused", "in.jsonl")
		require.Contains(t, stderr, fmt.Sprintf("in.jsonl:%d: ", firstBad), "file, line and reason")
	}
	jlq(t, 0, "append", "--sync=os", "--on-bad", "bad", "log", "in.jsonl")
	if firstBad > 0 {
		aside, err := os.ReadFile("bad")
		require.NoError(t, err)
		require.Equal(t, string(bytes.TrimSuffix(bad, []byte("\n"))), strings.TrimSuffix(string(aside), "\n"))
	}
	out, _ := jlq(t, 0, "cat", "log")
	require.Equal(t, string(good), out)
	stored, err := os.ReadFile(filepath.Join("log", "00000000000000000000.jsonl"))
	require.NoError(t, err)
	require.Equal(t, string(good), string(stored))
	out, _ = jlq(t, 0, "count", "log")
	require.Equal(t, strconv.Itoa(count)+"\n", out)
	for i, line := range linesOf(good) {
		if i < 3 || i == count-1 {
			out, _ = jlq(t, 0, "get", "log", strconv.Itoa(i))
			require.Equal(t, string(line)+"\n", out)
		}
	}
	jlq(t, 0, "verify", "log")
}

func indexSample(t *testing.T, content []byte) {
	lines := linesOf(content)
	if code := run([]string{"index", "in.jsonl"}, nil, io.Discard, io.Discard); code != exitOK {
		require.Equal(t, exitUsage, code)
		require.False(t, slices.ContainsFunc(lines, valid), "only a file without records can pass for another format")
		require.NoFileExists(t, "in.jsonl.index")
		return
	}
	jlq(t, 0, "index", "--check", "in.jsonl")
	lines = recordsOf(content)
	for i, line := range lines {
		if i < 3 || i == len(lines)-1 {
			out, _ := jlq(t, 0, "get", "in.jsonl", strconv.Itoa(i))
			require.Equal(t, string(line)+"\n", out, "line %d", i+1)
		}
	}
	jlq(t, 1, "get", "in.jsonl", strconv.Itoa(len(lines)))
	out, _ := jlq(t, 0, "tail", "-n", "2", "in.jsonl")
	want := bytes.Join(append(lines[max(0, len(lines)-2):len(lines):len(lines)], nil), []byte("\n"))
	require.Equal(t, string(want), out)
	after, err := os.ReadFile("in.jsonl")
	require.NoError(t, err)
	require.Equal(t, content, after, "reading changes nothing")
}

// isLastRecord reports whether a last line without a newline is read. It is, unless the standard library finds it
// blank or the beginning of a JSON value. NUL bytes at its end are space that was never written.
func isLastRecord(line []byte) bool {
	written := bytes.TrimRight(unmarked(line), "\x00")
	err := json.NewDecoder(bytes.NewReader(written)).Decode(new(json.RawMessage))
	return err != io.EOF && err != io.ErrUnexpectedEOF
}
